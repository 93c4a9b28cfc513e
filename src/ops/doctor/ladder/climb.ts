import { isIPv4 } from "node:net";
import { reach } from "../../../core/context.ts";
import type { Observed } from "../../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../../core/observe/query-swarm.ts";
import type { PresentView } from "../../../core/plan/pick.ts";
import type { LocalSwarm } from "../../../swarm/engine.ts";
import { isAlive } from "../../../swarm/members.ts";
import { defaultDataPathPort, hostIn, managementPort } from "../../../swarm/ports.ts";
import { majorityOf } from "../../../swarm/quorum.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { isBeltError, messageOf } from "../../../util/errors.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { eachGroup, groupSize } from "../peers.ts";
import { type Path, type Peer, tryPorts } from "../ports.ts";
import { type MachineReading, readMachine } from "../read-machine.ts";
import { accessFault } from "./access.ts";
import { damagedFile } from "./damaged-files.ts";
import { engineFault, type Standing } from "./engine.ts";
import { byHand, byRestart, fault } from "./fault.ts";
import { lastResort } from "./last-resort.ts";
import { membershipFault, renumberedFault } from "./membership.ts";
import { lostLargePackets } from "./packet-sizes.ts";
import { pathFaults } from "./paths.ts";
import { portFault, takenOn } from "./port-faults.ts";
import { type Diagnosing, managersFirst, mayBeAsked, restartFailed, seenFaults, symptomOf } from "./symptoms.ts";
import { beyondTried } from "./tried.ts";

/** A machine that has answered. */
export type Node = Peer & MachineReading & Standing & Pick<PresentView, "node">;

/** How far one machine got: `node` if it answered, `fault` at its first rung that failed. */
interface Reached {
  readonly name: string;
  readonly node?: Node | undefined;
  readonly fault?: Finding | undefined;
}

/** What the ladder has shown, up to the paths between nodes. */
export interface Climb {
  readonly faults: readonly Finding[];
  readonly nodes: readonly Node[];
  readonly paths: readonly Path[];
  /** The nodes that could not try their ports, with the reason. */
  readonly unable: ReadonlyMap<string, string>;
}

/** How many machines are asked at a time. */
const maxAtOnce = 48;

/** The machines to climb the ladder for. */
interface Climbing {
  readonly views: readonly PresentView[];
  /** Whether slow machines get more time, and the paths are tried even if no failure is left to explain. */
  readonly isThorough: boolean;
}

/** Climbs the ladder up to the paths between nodes. */
export async function climb(
  context: Diagnosing,
  observed: Observed,
  { views, isThorough }: Climbing,
  signal: AbortSignal,
): Promise<Climb> {
  const { state } = context.journal;
  const first = await climbEach(context, observed, { views, isThorough }, signal);
  const lower = [...seenFaults(observed, state), ...first.flatMap((one) => one.fault ?? [])];
  const symptoms = new Map(views.map((view) => [view.name, symptomOf(view, observed, state)]));
  // A join that has failed may only have met a closed port.
  const mayBeCutOff = ({ name, fault: found }: Reached): boolean =>
    !found || (found.rung === "membership" && (!found.cause || state.failures.get(name)?.phase === "join"));
  const unexplained = isQuorumExplained(observed, lower)
    ? []
    : first.filter((one) => one.node && mayBeCutOff(one) && symptoms.get(one.name));
  const untried = (found: Finding) => beyondTried(context, observed, found);
  if (!isThorough && unexplained.length === 0)
    return { faults: lower.map(untried), nodes: [], paths: [], unable: new Map() };

  const others = await climbEach(
    context,
    observed,
    { views: isThorough ? [] : witnesses(observed, views), isThorough },
    signal,
  );
  const all = [...first, ...others].map((one, index) => ({ ...one, node: one.node && { ...one.node, index } }));
  const peers = all
    .filter(mayBeCutOff)
    .flatMap(({ node }) => (node && isIPv4(node.address) && isIPv4(node.dataPath) ? node : []));
  const managers = peers.filter(({ managerPort }) => managerPort !== undefined);
  const dataPathPort = observed.swarm?.dataPathPort ?? context.spec.swarm.dataPathPort ?? defaultDataPathPort;
  const tried = await eachGroup(peers, (group) => tryPorts(group, { managers, dataPathPort }, signal));
  const paths = tried.flatMap((one) => one.paths);
  const closed = await pathFaults(paths, { peers, hasFirewall: context.spec.firewall !== undefined }, signal);
  const nodes = all.flatMap(({ node }) => node ?? []);
  const cutOff = new Set([
    ...paths.flatMap(({ from, to, isOpen, use }) => (!isOpen && use === "management" ? [from, to] : [])),
    ...closed.flatMap(({ code, machines = [] }) => (code === "paths.lossy" ? machines : [])),
  ]);
  const own = [...lower, ...others.flatMap((one) => one.fault ?? [])].filter(
    (found) => !unexplained.some((one) => one.fault === found && cutOff.has(one.name)),
  );
  // A worker is not to blame while every manager has a fault of its own.
  const hasManager = managers.length > 0 || !all.some(({ node, fault: found }) => node?.isManager && found);
  const left = unexplained.flatMap(({ name, node, fault: found }) =>
    node && !found && !cutOff.has(name) && hasManager ? [{ node, symptom: symptoms.get(name) ?? "" }] : [],
  );
  const sized = left.slice(0, groupSize).map(async ({ node }) => {
    const manager = managers.find(({ name }) => name !== node.name && !cutOff.has(name));
    return [node.name, manager && (await lostLargePackets(node, manager, signal))] as const;
  });
  const narrow = new Map(await Promise.all(sized));
  const faults = [...own, ...closed, ...lastResort(left, { nodes, paths, narrow, observed })].map(untried);
  return { faults, nodes, paths, unable: new Map(tried.flatMap((one) => [...one.unable])) };
}

/** Managers that only lack a leader are not at fault, if too few of the others are left to elect one. */
function isQuorumExplained({ nodes, machines }: Observed, faults: readonly Finding[]): boolean {
  const failing = new Set(faults.flatMap((one) => one.machines));
  const managers = machines.filter(({ role }) => role === "manager");
  return !nodes && managers.filter(({ name }) => !failing.has(name)).length < majorityOf(managers.length);
}

/** Other nodes to try the paths with. */
function witnesses(observed: Observed, asked: readonly PresentView[]): readonly PresentView[] {
  const others = observed.machines
    .filter(mayBeAsked)
    .filter((view) => !asked.includes(view) && (observed.nodes ? view.node : view.role))
    .toSorted(managersFirst);
  const managers = others.filter(({ role, node }) => (node?.role ?? role) === "manager");
  return others.slice(0, Math.max(managers.length, groupSize - asked.length));
}

async function climbEach(
  context: Diagnosing,
  observed: Observed,
  { views, isThorough }: Climbing,
  signal: AbortSignal,
): Promise<readonly Reached[]> {
  const results = await mapBounded(views, maxAtOnce, async (view) => {
    const reached = await climbOne(context, observed, { view, isThorough }, signal);
    return { ...reached, fault: portFault(view, takenOn(context, observed, view, reached.node?.ports), reached.fault) };
  });
  signal.throwIfAborted();
  return results.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}

/** The rungs of one machine, from its address to its membership. */
async function climbOne(
  context: Diagnosing,
  observed: Observed,
  { view, isThorough }: { readonly view: PresentView; readonly isThorough: boolean },
  signal: AbortSignal,
): Promise<Reached> {
  const { name, machine, role } = view;
  let node: Node;
  try {
    if (machine.state.kind === "failed") throw machine.state.error ?? new Error(machine.state.reason);
    const silence = context.sessions.lastSilence(machine);
    if (silence) throw silence;
    const late = {
      ms: isThorough ? 300_000 : 20_000,
      what: `${name} did not answer`,
      patienceMs: () => context.sessions.patienceMs([machine]),
    };
    node = await withDeadline(late, context.deps.clock, signal, (inner) => readNode(context, view, inner));
  } catch (error) {
    signal.throwIfAborted();
    return { name, fault: await accessFault(context, { view, error, observed }, signal) };
  }
  const { journal, deps } = context;
  if (!role && !view.node) return { name };
  const ofEngine = renumberedFault(view, observed) ?? engineFault(node, node, journal.state);
  // A manager without a leader is a member, and would keep the question waiting.
  const waits = observed.trouble?.kind === "no-quorum" && observed.trouble.machines.includes(name);
  if (ofEngine || waits) return { name, node, fault: ofEngine };
  try {
    const wasRestarted = restartFailed(journal.state, name);
    const expected = { ...node, wasRestarted, nodes: observed.nodes, swarmId: journal.state.swarmId };
    const local = await askEngine(context, view, signal);
    const damage = local.state === "error" && damagedFile(node, node.isManager);
    const found = damage
      ? fault("engine.damaged", [name], `the engine on ${name} says "${local.error}"`, damage)
      : membershipFault(node, local, { ...expected, isGiven: machine.given !== undefined, nowMs: deps.clock.now() });
    return { name, node, fault: found };
  } catch (error) {
    signal.throwIfAborted();
    if (isBeltError(error, "timeout")) return { name, node };
    const hint = (isBeltError(error) && error.hint) || `look at ${name}`;
    return {
      name,
      node,
      fault: fault("engine.api-error", [name], `the engine on ${name} runs, but ${messageOf(error)}`, byHand(hint)),
    };
  }
}

async function askEngine(context: Diagnosing, { machine }: PresentView, signal: AbortSignal): Promise<LocalSwarm> {
  const late = { ms: readingDeadlineMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([machine]) };
  return await withDeadline(late, context.deps.clock, signal, async (inner) => {
    const { engine } = await reach(context, machine, inner);
    return (await engine.info(inner)).swarm;
  });
}

async function readNode(context: Diagnosing, view: PresentView, signal: AbortSignal): Promise<Node> {
  const { name, machine, node, role } = view;
  const connection = await context.sessions.connect(machine, readingDeadlineMs, signal);
  const managing = node?.manager?.address;
  const listed = managing === undefined ? node?.address : hostIn(managing);
  const reading = await readMachine(connection, context.deps.clock, signal);
  // The managers list the address that a node calls from, which need not be the one that it gives other nodes.
  const address =
    reading.swarmAddress || (listed !== "0.0.0.0" && listed) || machine.privateAddress || machine.publicAddress || "";
  const dataPath = reading.dataPathAddress || address;
  const isOdd =
    /^(private|public)$/.test(context.spec.swarm.advertise) &&
    ![machine.privateAddress, machine.publicAddress].includes(address);
  const remark = isOdd
    ? `${name} advertises ${address} to the swarm, which is not its address in the cluster file`
    : undefined;
  const isManager = (node?.role ?? role) === "manager";
  const managerPort = isManager ? Number(managing?.split(":").at(-1) ?? managementPort) : undefined;
  // The guard restarts no manager while none answers, nor one that the majority has lost.
  const isLost = isManager && !(node && isAlive(node));
  const restart = isLost ? { fix: belt("recover") } : byRestart([name]);
  return { ...reading, index: 0, connection, node, address, dataPath, managerPort, isManager, restart, remark };
}
