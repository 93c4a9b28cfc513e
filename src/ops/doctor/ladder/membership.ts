import { keepsGossipPort } from "../../../core/hosts/inspect/taken-ports.ts";
import { onMachines } from "../../../core/hosts/on-machines.ts";
import type { MachineView, Observed } from "../../../core/observe/observed.ts";
import { hasMoved, renumberedManagers } from "../../../core/plan/moved-managers.ts";
import type { LocalSwarm } from "../../../swarm/engine.ts";
import { membershipOf } from "../../../swarm/join/membership.ts";
import { leavingHint, settingAside } from "../../../swarm/join/trouble.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { gossipPort, hostIn } from "../../../swarm/ports.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import type { MachineReading } from "../read-machine.ts";
import { fullDisk, type Standing } from "./engine.ts";
import { byHand, byRejoining, byUp, type Explanation, fault, inNoSwarm } from "./fault.ts";

/** What a machine's membership is compared with. */
export interface Expected extends Standing, Pick<Observed, "nodes"> {
  readonly swarmId: string | undefined;
  /** The present time, in milliseconds since the epoch. */
  readonly nowMs: number;
  /** Whether a restart of its engine was tried in vain. */
  readonly wasRestarted: boolean;
  /** Whether it is an existing host. */
  readonly isGiven?: boolean;
}

/** The fault of every node of a renumbered swarm: it explains whatever else fails there. Pure. */
export function renumberedFault({ name, machine }: MachineView, observed: Observed): Finding | undefined {
  const managers = renumberedManagers(observed).map((one) => one.name);
  if (managers.length === 0) return undefined;
  const cause = hasMoved(machine)
    ? `its address in the swarm, ${machine?.given?.formerAddress}, is on none of its interfaces`
    : `the address of ${compressNames(managers)} has changed`;
  return fault("membership.inactive", [name], `${name} is cut off from the swarm's network`, {
    cause,
    fix: belt("recover"),
  });
}

/** The fault of an engine that runs, but has not taken its place in the cluster's swarm. Pure. */
export function membershipFault(reading: MachineReading, local: LocalSwarm, expected: Expected): Finding | undefined {
  const { name, expiries, lostAddress } = reading;
  const { nodes, swarmId, isManager, nowMs } = expected;
  const found = (why: Explanation) => {
    const words = local.error && `, and its engine says "${local.error}"`;
    return fault("membership.inactive", [name], `${name} is not an active member of the swarm${words}`, why);
  };
  // Without a manager that answers, only `recover` can tell whether the others still have the swarm.
  const rejoin = isManager && !nodes ? { fix: belt("recover") } : byUp;
  if (local.state === "inactive") return found({ ...rejoin, cause: inNoSwarm });
  if (expiries.some(({ of, endMs }) => (of === "manager" || of === "worker") && endMs < nowMs))
    return found({ ...(isManager ? { fix: belt("recover") } : byUp), cause: "its swarm certificate has expired" });
  if (local.state === "locked")
    return found({
      cause: "the manager is locked and needs the swarm's unlock key",
      fix: nodes ? belt("swarm unlock", name) : belt("swarm unlock"), // alone, it would wait for a quorum
    });
  const owner = nodes?.find(({ id, manager }) => id !== local.nodeId && hostIn(manager?.address ?? "") === lostAddress);
  if (lostAddress && owner)
    return found({
      cause: `it listens on ${lostAddress}, which is the address of ${machineNameOf(owner)}`,
      ...byRejoining([name]),
    });
  const managers = (nodes ?? []).flatMap(({ manager }) => manager?.address ?? []);
  const isDown = nodes?.some(({ id, status }) => id === local.nodeId && status === "down");
  if (expected.isGiven && isDown && local.managers.length > 0 && !local.managers.some((at) => managers.includes(at)))
    return found({
      cause: `it looks for the managers at ${local.managers.join(", ")}, where none is now`,
      fix: belt("recover"),
    });
  if (lostAddress)
    return found({
      cause: `its address in the swarm, ${lostAddress}, is on none of its interfaces`,
      ...byHand(`restore that address, or put the new address in the cluster file; then run belt up`),
    });
  const membership = membershipOf(local, { swarmId, nodes, managers });
  if (membership.kind === "foreign" && (nodes || local.swarmId))
    return found({ cause: membership.reason, ...byHand(leavingHint(name, membership.isJoining)) });
  if (membership.kind === "half-joined" && membership.cause === "dropped") {
    const leave = onMachines([name], "docker", "swarm", "leave", "--force");
    const restart = onMachines([name], "systemctl", "restart", "docker");
    return found({
      cause: "the node was removed from the swarm, but its engine still acts as a member",
      fix: (membership.isManager ? restart.and(leave) : leave).and(belt("up")),
    });
  }
  if (local.state === "error") return found(whyFailed(reading, local, expected));
  const isReady = nodes?.some(({ id, status }) => id === local.nodeId && status === "ready");
  if (isReady && reading.ports?.blocksItself)
    return fault("membership.no-gossip", [name], `${name} is ready, but cannot use overlay networks`, {
      ...expected.restart,
      cause: `its engine ${keepsGossipPort}`,
    });
  if (!isReady || reading.hasJustStarted || reading.listening.includes(gossipPort)) return undefined;
  const words = reading.complaint && `, and its last error about the swarm was "${reading.complaint}"`;
  const deaf = `the engine on ${name} does not listen on ${gossipPort}/tcp, which overlay networks need${words}`;
  return fault("membership.no-gossip", [name], deaf, expected.restart);
}

function whyFailed(reading: MachineReading, { error }: LocalSwarm, expected: Expected): Explanation {
  const { name } = reading;
  if (/cannot assign requested address/.test(error))
    return { ...byUp, cause: "the engine started before the machine had its IP address" };
  const full = fullDisk(reading);
  if (full) return full;
  if (!expected.wasRestarted) return { ...byUp, cause: /no space left/.test(error) ? "its disk was full" : undefined };
  return expected.isManager ? { fix: belt("recover") } : byHand(`on ${name}, ${settingAside}; then run belt up`);
}
