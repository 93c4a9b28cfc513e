import type { SwarmSpec } from "../../../config/types.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { LocalSwarm, SwarmNode } from "../../../swarm/engine.ts";
import { isStillJoining, membershipOf } from "../../../swarm/join/membership.ts";
import { settingAside } from "../../../swarm/join/trouble.ts";
import { isBeltError } from "../../../util/errors.ts";
import { type Finding, problem, problemOf } from "../../../util/finding.ts";
import { closedSwarm } from "../../plan/closed-swarm.ts";
import { swarmAddresses } from "../advertise.ts";
import type { HostFacts } from "../inspect/facts.ts";

/** The swarm that a new host is to join. */
export interface SwarmToJoin {
  /** How the cluster file chooses the addresses of its nodes. */
  readonly addresses: Pick<SwarmSpec, "advertise" | "dataPathAddr">;
  /** Absent if it is yet to be started. */
  readonly swarmId: string | undefined;
  /** Whether it runs already, also if it is yet to be adopted. */
  readonly isRunning?: boolean;
  /** The node of a running swarm that the host is, according to the cluster file. */
  readonly node: string | undefined;
  /** The ids of all nodes that the cluster file names. */
  readonly named?: readonly string[];
  /** Its nodes; undefined if no manager answers. Only asked of a swarm that runs. */
  readonly nodes: (signal: AbortSignal) => Promise<readonly SwarmNode[] | undefined>;
}

/** A host as it is, and what its engine says of its swarm; undefined if no engine answers. */
interface Joining {
  readonly machine: Machine;
  readonly facts: HostFacts;
  readonly local: LocalSwarm | undefined;
}

/** Why a host cannot join the swarm as it is: it has no address to advertise, has that of the manager, or is in another swarm. */
export async function joinObstacles(
  { machine, facts, local }: Joining,
  swarm: SwarmToJoin,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { name } = machine;
  const isUnseen = local === undefined && facts.swarmState;
  const elsewhere = local && (await whereElse(local, swarm, signal));
  return [
    ...withoutAddress(machine, facts, swarm),
    ...(swarm.isRunning && !facts.swarmState ? withManagersAddress(name, facts, await swarm.nodes(signal)) : []),
    ...(isUnseen ? [problem("host.unread-swarm", name, `${name} ${unseen.what}`, unseen.fix)] : []),
    ...(local && elsewhere !== undefined ? [inOtherSwarm(name, local, elsewhere)] : []),
  ];
}

const unseen = {
  what: "has swarm state on its disk, but its engine does not answer, so belt cannot tell which swarm it belongs to",
  fix: "start Docker on that host: sudo systemctl start docker",
};

/** Only a worker is told to leave: any other may hold the last copy of its swarm's state. */
function inOtherSwarm(name: string, local: LocalSwarm, reason: string): Finding {
  const { state, isManager } = local;
  const foreign = (what: string, fix: string): Finding => problem("swarm.foreign", name, `${name} ${what}`, fix);
  if (state === "locked")
    return foreign(`is a manager: ${reason}`, "unlock it, on that host: sudo docker swarm unlock");
  if (isStillJoining(local))
    return foreign(
      `is still trying to join ${local.managers.join(", ")}`,
      "to cancel that join, run on the host: sudo docker swarm leave",
    );
  const what = `is in another swarm: ${reason}`;
  if (state !== "active") return foreign(what, `if it may leave that swarm, ${settingAside}`);
  const leaving = isManager ? "demote it from another manager, then run on the host" : "run on the host";
  return foreign(
    what,
    `if it may leave that swarm, ${leaving}: sudo docker swarm leave; to manage that whole swarm instead: belt adopt --swarm MANAGER`,
  );
}

function withoutAddress(machine: Machine, facts: HostFacts, { addresses }: SwarmToJoin): readonly Finding[] {
  try {
    swarmAddresses(addresses, machine, facts);
    return [];
  } catch (error) {
    if (isBeltError(error)) return [problemOf(machine.name, error)];
    throw error;
  }
}

function withManagersAddress(name: string, facts: HostFacts, nodes: readonly SwarmNode[] = []): readonly Finding[] {
  // A manager on loopback closes the swarm to all machines: that is refused for the whole plan.
  if (closedSwarm(nodes)) return [];
  const closed = closedSwarm(nodes, { joining: { name, addresses: facts.addresses.map(({ address }) => address) } });
  return closed ? [problemOf(name, closed)] : [];
}

/** In which other swarm an engine is, or tries to be; undefined if in none, or if nobody can tell whose it is. */
async function whereElse(
  local: LocalSwarm,
  { swarmId, node, named = [], nodes }: SwarmToJoin,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (local.state === "inactive" || (node !== undefined && node === local.nodeId)) return undefined;
  // No manager can be asked before the swarm is adopted, but a worker knows whom it follows.
  const isWorker = local.state === "active" && !local.isManager;
  if (swarmId === undefined && isWorker && local.managerIds?.some((id) => named.includes(id))) return undefined;
  const listed = swarmId === undefined ? undefined : await nodes(signal);
  if (swarmId !== undefined && !listed && local.swarmId === undefined) return undefined;
  const managers = (listed ?? []).flatMap(({ manager }) => manager?.address ?? []);
  const found = membershipOf(local, { swarmId, nodes: listed, managers });
  if (found.kind === "none" || found.kind === "member") return undefined;
  return local.managers.some((address) => managers.includes(address)) ? undefined : found.reason;
}
