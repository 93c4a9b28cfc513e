import { type ClusterContext, type EngineContext, hasPowerSwitch } from "../../../core/context.ts";
import { machinesIn, type Observed } from "../../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../../core/observe/query-swarm.ts";
import type { PresentView } from "../../../core/plan/pick.ts";
import { swarmHealth } from "../../../core/plan/swarm-health.ts";
import { isSpokenTo, isTurnedAway, isUnroutable } from "../../../ssh/unreachable.ts";
import { type ErrorCode, isBeltError, messageOf } from "../../../util/errors.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { byHand, byUp, doubt, fault, type Remedy } from "./fault.ts";
import { knock } from "./trace.ts";

/** The rungs at which the host itself says why it lets nobody in, each with what belt could not do. */
const refusals: Partial<Record<ErrorCode, readonly ["host-key" | "login" | "sudo", string]>> = {
  "ssh.host-key": ["host-key", "verify"],
  "ssh.auth-refused": ["login", "log in to"],
  "ssh.command-failed": ["login", "run commands on"],
  "ssh.sudo": ["sudo", "become root on"],
};

/** The fault behind a failed connection: the rungs from the address to sudo. It does not try the connection again. */
export async function accessFault(
  context: EngineContext & Pick<ClusterContext, "fleet" | "spec">,
  { view, error, observed }: { readonly view: PresentView; readonly error: unknown; readonly observed: Observed },
  signal: AbortSignal,
): Promise<Finding> {
  const { name, machine } = view;
  const said = messageOf(error);
  const { code = "internal", hint = `look at ${name}` } = isBeltError(error) ? error : {};
  const [rung, verb] = refusals[code] ?? [];
  if (rung) {
    // The operator's own login puts the cluster's key back.
    const isKey = code === "ssh.auth-refused" && machine.given?.taken !== false;
    // If no manager accepts it, the key has more likely been replaced.
    const health = swarmHealth(observed);
    const remedy =
      isKey && machine.given && !(health.kind === "silent" && health.isShutOut)
        ? byUp
        : byHand(isKey ? `${hint}. The key is .belt/${context.spec.name}/keys/ssh.pub` : hint);
    return fault(`${rung}.refused`, [name], `belt cannot ${verb} ${name}`, { ...remedy, cause: said });
  }
  if (code === "ssh.deadline") return doubt("sudo", [name], said);
  if (!["ssh.unreachable", "ssh.closed", "timeout"].includes(code))
    return fault("login.failed", [name], said, byHand(hint));
  if (isSpokenTo(error))
    return fault("port.refused", [name], `${name} is not accepting SSH connections`, { ...byHand(hint), cause: said });
  const neighbor = await fromNeighbor(context, view, observed, signal);
  return judgeSilence({
    ...view,
    error,
    neighbor,
    hasPower: await hasPowerSwitch(context, machine),
    waitedMs: context.deps.clock.answerTimeoutMs ?? 0,
  });
}

/** What a manager finds at a machine's SSH port. */
interface Neighbor {
  readonly name: string;
  readonly port: "open" | "refused" | "silent";
}

async function fromNeighbor(
  { sessions }: EngineContext,
  { name, machine }: PresentView,
  observed: Observed,
  signal: AbortSignal,
): Promise<Neighbor | undefined> {
  const manager = machinesIn(observed).get(observed.by ?? "");
  const address = machine.privateAddress ?? machine.publicAddress;
  if (!manager || manager.name === name || address === undefined) return undefined;
  try {
    const connection = await sessions.connect(manager, readingDeadlineMs, signal);
    const port = await knock(connection, { address, port: machine.port }, signal);
    // Behind a tunnel or a forward, the port that belt dials is not the host's own, and sshd may be well on the usual one.
    const isDoubtful = machine.port !== 22 && port !== "open";
    if (isDoubtful && (await knock(connection, { address, port: 22 }, signal)) !== port) return undefined;
    return port && { name: manager.name, port };
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

interface Silence extends Pick<PresentView, "machine" | "name" | "node"> {
  readonly error: unknown;
  readonly neighbor: Neighbor | undefined;
  readonly hasPower: boolean;
  /** The least time that the user had belt wait. */
  readonly waitedMs: number;
}

/** No load keeps a host from this computer and from its neighbor for so long, in milliseconds. */
const patientMs = 30_000;

/** Tells a dead host from a closed port and from a slow host, by who else hears from it. Pure. */
export function judgeSilence({ name, machine, node, error, neighbor, hasPower, waitedMs }: Silence): Finding {
  const isHeard = node?.status === "ready";
  const seen = { open: "the port is open", refused: "the port is closed", silent: "nothing answers either" };
  const measured = [
    messageOf(error),
    ...(neighbor ? [`from ${neighbor.name}, ${seen[neighbor.port]}`] : []),
    ...(node ? [`the managers list the node as ${node.status}`] : []),
  ].join("; ");
  const isAlive = isHeard || isTurnedAway(error) || (neighbor && neighbor.port !== "silent");
  const rung = isAlive && !isUnroutable(error) ? "port" : "address";
  const isShut = waitedMs >= patientMs && neighbor?.port === "silent";
  const isCertain = isTurnedAway(error) || isUnroutable(error) || isShut || (!isAlive && node?.status === "down");
  if (!isCertain)
    return doubt(rung, [name], `${measured}; ${name} may just be slow, or may be dropping packets from this computer`);
  if (neighbor?.port === "open")
    return fault(`${rung}.blocked`, [name], measured, {
      cause: `${name} accepts SSH, but not from this computer`,
      ...byHand(`check the way from here to ${name}, and its firewall for a ban of this address`),
    });
  const restart: Remedy = { fix: belt("restart", name) };
  if (!isAlive) {
    const moved = `check that ${name} is on and connected; if it has another address now, write that into the cluster file`;
    return fault(
      `${rung}.unreachable`,
      [name],
      measured,
      hasPower && node?.status === "down" ? restart : byHand(moved),
    );
  }
  const advice = `at the console of ${name}, check that sshd runs on port ${machine.port}, and that the firewall lets it in`;
  const isClosed = neighbor?.port === "refused" && isTurnedAway(error);
  return fault(`${rung}.unreachable`, [name], measured, {
    cause: isClosed ? `nothing on ${name} accepts connections on port ${machine.port}` : undefined,
    ...byHand(advice),
  });
}
