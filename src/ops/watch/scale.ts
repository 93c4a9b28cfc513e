import { type ClusterSpec, isNodeSpec, type NodeSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { nodeToBe, strandedIn, strandedText } from "../../core/data/homes.ts";
import { guardPrice } from "../../core/machines/price.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import type { Resources, SwarmNode, SwarmService } from "../../swarm/engine.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { isShort, judgeAll } from "../../swarm/tasks/judge.ts";
import { NodeLoad } from "../../swarm/tasks/node-load.ts";
import { fits, isOpen, suits } from "../../swarm/tasks/placement.ts";
import { isBeltError } from "../../util/errors.ts";
import { hasLeft, type Repair, type Situation, type Watched } from "./decide.ts";
import { isSeenWithData, plainContainersOn } from "./note-data.ts";
import { accepts, firstFit, stayingFinder } from "./packing.ts";
import type { Timers } from "./timers.ts";

/** The services, and their tasks in any state. */
export interface Workload {
  readonly services: readonly SwarmService[];
  readonly history: readonly TaskDetails[];
}

/** The extra machines to add or the one to remove, and why waiting tasks get none or an idle one stays. */
export interface Scaling {
  readonly repair?: Repair;
  readonly alerts: readonly (readonly [key: string, text: string])[];
  /** The subjects that may get an alert once they have lasted. */
  readonly lasting?: readonly string[];
}

/** An extra is removed once less than this part of its processors and of its memory is reserved. */
const leastReserved = 0.5;

/** How long after a failed removal the next is tried, in milliseconds: it doubles each time. */
const retryMs = { first: 60_000, most: 3_600_000 };

/** The cluster with those of its extras as machines that have these names. */
export function withExtras(spec: ClusterSpec, names: ReadonlySet<string>): ClusterSpec {
  const { extras = [], machines } = spec;
  return {
    ...spec,
    machines: [...machines, ...extras.filter(({ name }) => names.has(name))],
    extras: extras.filter(({ name }) => !names.has(name)),
  };
}

/**
 * Decides on extras by fitting tasks on nodes. The engine's own message does not tell whether a new node would help.
 *
 * @param situation its spec has the extras that exist as machines, and the others as extras.
 */
export function decideScaling(
  situation: Situation,
  watched: readonly Watched[],
  workload: Workload,
  timers: Timers,
): Scaling {
  const { observed, watch, extras, record } = situation;
  const { nodes = [] } = observed;
  const { services, history } = workload;
  const live = history.filter(
    ({ isEnding, state }) => !isEnding && !["complete", "failed", "rejected"].includes(state),
  );
  const placed = Map.groupBy(live, ({ nodeId }) => nodeId);
  const byId = new Map(services.map((service) => [service.id, service]));
  const tasksOn = (nodeId: string) => (placed.get(nodeId) ?? []).flatMap(({ serviceId }) => byId.get(serviceId) ?? []);
  const loads = nodes.filter(isOpen).map((node) => new NodeLoad(node, tasksOn(node.id)));
  const own = watched.filter(({ desired }) => extras.has(desired.name));
  // All timers are asked in every round, or they would begin anew.
  const youngestMs = Math.min(
    ...own.map(({ desired, machine }) => timers.ageMs(`extra ${desired.name} ${machine?.id}`)),
  );
  const pending = tasksOn("");
  const waiting = pending.filter(({ id }) => timers.ageMs(`pending ${id}`) >= watch.growAfterMs);
  const growth = grow(situation, { watched, waiting, workload, loads });
  const short = judgeAll({ services, tasks: history, nodes })
    .filter(isShort)
    .map(({ service }) => service);

  const low = own.filter(({ desired, node, state }) => {
    if (node?.status !== "ready" || desired.name === situation.runsOn) return false;
    const reserved = reservedShare(node, tasksOn(node.id));
    return wasCordoned(node) || (state === "well" && reserved < leastReserved);
  });
  const idle = low.filter(({ desired, node }) => {
    const { failures = 0, failure } = record.attempts[desired.name] ?? { failure: "" };
    const lowMs = node ? timers.ageMs(lowKey(node)) : 0;
    if (failure === undefined || lowMs < Math.min(retryMs.first * 2 ** (failures - 1), retryMs.most)) return false;
    // Its removal was interrupted, or has failed.
    return (node && wasCordoned(node)) || Math.min(lowMs, youngestMs) >= watch.shrinkAfterMs;
  });
  const stayingOn = stayingFinder(loads);
  const blockerOf = (node: SwarmNode): string | undefined => {
    if (isSeenWithData(node)) return "it holds data";
    if (plainContainersOn(node)) return `it runs standalone containers (${plainContainersOn(node)})`;
    const needy = short.find((one) => !one.isGlobal && suits(one, node));
    if (needy) return `the service ${needy.name} is short of replicas, and could run there`;
    const staying = stayingOn(node.id, tasksOn(node.id));
    if (staying)
      return staying.isReplicated
        ? `its tasks of ${staying.name} fit on no other node`
        : `the job ${staying.name} runs there`;
    return undefined;
  };
  const judged = idle.flatMap((one) => (one.node ? [{ one, node: one.node, blocker: blockerOf(one.node) }] : []));
  const going = judged.findLast(({ node, blocker }) => !blocker && situation.isEmpty(node))?.one;
  const kept = judged.flatMap(({ one, node, blocker }) => {
    const { name } = one.desired;
    // Only a person knows whether what is on it can go. One that tasks need had better stay.
    const way = isSeenWithData(node) || plainContainersOn(node) ? `. To remove it yourself: belt rm ${name}` : "";
    return blocker
      ? [[`extra ${name}`, `the extra machine ${name} is not removed, because ${blocker}${way}`] as const]
      : [];
  });
  // Taking its removal up again returns it to service, which is quicker than a new machine.
  const needed = judged.find(({ node }) => wasCordoned(node) && waitingFor(node, workload))?.one;
  const removal = (one: Watched | undefined, reason: string) => one && ({ ...one, action: "remove", reason } as const);
  const repair =
    removal(needed, "an earlier attempt to remove it left it out of service") ??
    growth.repair ??
    removal(going, "its tasks fit on the other nodes");
  return {
    alerts: [...growth.alerts, ...kept],
    lasting: [...low.map(({ desired }) => `extra ${desired.name}`), ...pending.map(({ name }) => `growth ${name}`)],
    ...(repair && { repair }),
  };
}

/** A service with a task that waits for a node, and may run on this one. */
export function waitingFor(node: SwarmNode, { services, history }: Workload): SwarmService | undefined {
  const waiting = new Set(history.flatMap((one) => (one.nodeId === "" && !one.isEnding ? one.serviceId : [])));
  return services.find((service) => waiting.has(service.id) && suits(service, node));
}

/** The timer of an extra that may be removed. */
export function lowKey({ id }: SwarmNode): string {
  return `low ${id}`;
}

/** Tasks of global services do not count: they go with their node. */
function reservedShare({ resources }: SwarmNode, tasks: readonly SwarmService[]): number {
  const share = (kind: keyof Resources): number => {
    const used = tasks.reduce((sum, { isGlobal, reserves }) => sum + (isGlobal ? 0 : reserves[kind]), 0);
    return used === 0 ? 0 : used / (resources?.[kind] ?? 0);
  };
  return Math.max(share("nanoCpus"), share("memoryBytes"));
}

interface Demand {
  readonly watched: readonly Watched[];
  /** The service of each task that waits. */
  readonly waiting: readonly SwarmService[];
  readonly workload: Workload;
  readonly loads: readonly NodeLoad[];
}

function grow(situation: Situation, { watched, waiting, workload, loads }: Demand): Scaling {
  if (waiting.length === 0) return { alerts: [] };
  const { spec, observed } = situation;
  const stranded = new Map(strandedIn({ ...workload, nodes: observed.nodes ?? [] }).map((one) => [one.service, one]));
  const { services, history } = workload;
  // A group whose machines are on their way, or do not come, gets no more.
  const coming = watched.filter(
    (one) => ["gone", "unjoined", "unclear"].includes(one.state) && !hasLeft(one, situation) && !one.desired.host,
  );
  const stalled = new Set(coming.map(({ desired }) => desired.group));
  const kindOf = ({ group, size }: Pick<NodeSpec, "group" | "size">): string => JSON.stringify([group, size]);
  const alike = Map.groupBy(
    watched.filter(({ node }) => node?.resources),
    ({ desired }) => kindOf(desired),
  );
  const globals = services.filter(({ isGlobal }) => isGlobal);
  const modelOf = (desired: NodeSpec): NodeLoad => {
    const resources = alike.get(kindOf(desired))?.[0]?.node?.resources;
    const node = { ...nodeToBe(desired), ...(resources && { resources }) };
    const everywhere = globals.filter(({ constraints }) => constraints.every((one) => fits(one, node)));
    return new NodeLoad(node, everywhere);
  };
  const free = (spec.extras ?? []).filter(isNodeSpec).map((desired) => ({ desired, load: modelOf(desired) }));
  const rejected = rejectedOn(new Set(loads.map(({ node }) => node.id)), history);
  const room = spec.limits.maxMachines - observed.machines.filter(({ machine }) => machine).length;
  const added = new Set<NodeSpec>();
  const filled = loads.map((load) => load.copy());
  const nodeFor = firstFit(() => filled, accepts);
  const extraFor = firstFit(
    () => free,
    ({ desired, load }, service) => !added.has(desired) && accepts(load, service),
  );
  const alerts = new Map<string, string>();
  for (const service of waiting) {
    const refuse = (why: string) =>
      void alerts.set(`growth ${service.name}`, `no machine is added for ${service.name}: ${why}`);
    const away = stranded.get(service);
    if (away) refuse(strandedText(away));
    else if (rejected.has(service.id)) refuse("available nodes reject its tasks; belt ps shows why");
    else if (!nodeFor(service)?.add(service)) {
      const next = extraFor(service);
      if (!next) refuse("no unused extra machine in the cluster file could run its tasks");
      else if (added.size >= room) refuse("limits.maxMachines is reached");
      else if (!stalled.has(next.desired.group)) {
        filled.push(next.load.add(service));
        added.add(next.desired);
      }
    }
  }
  const [desired, ...more] = added;
  const reason = `${waiting.length === 1 ? "1 task waits" : `${waiting.length} tasks wait`} for a node`;
  const repair =
    desired && ({ desired, more, machine: undefined, node: undefined, state: "gone", action: "add", reason } as const);
  // What this growth leaves waiting is judged after it.
  const ofStranded = new Set(stranded.keys().map(({ name }) => `growth ${name}`));
  const told = [...alerts].filter(([key]) => !repair || ofStranded.has(key));
  return { alerts: told, ...(repair && { repair }) };
}

/** The ids of the services of which one of these nodes has rejected a task, and runs none. */
function rejectedOn(nodeIds: ReadonlySet<string>, history: Workload["history"]): ReadonlySet<string> {
  const pairOf = ({ serviceId, nodeId }: TaskDetails): string => `${serviceId} ${nodeId}`;
  const running = new Set(history.filter(({ state }) => state === "running").map(pairOf));
  const rejected = history.filter(({ state, nodeId }) => state === "rejected" && nodeIds.has(nodeId));
  return new Set(rejected.flatMap((task) => (running.has(pairOf(task)) ? [] : task.serviceId)));
}

/** Cuts a growth down to the machines that the price limit covers. */
export async function affordable(
  context: ClusterContext,
  scaling: Scaling,
  observed: Observed,
  signal: AbortSignal,
): Promise<Scaling> {
  const { repair, alerts, lasting = [] } = scaling;
  if (repair?.action !== "add") return scaling;
  const { desired, more = [] } = repair;
  const quiet = { ...context, deps: { ...context.deps, emit: () => {} } };
  let refusal = "";
  for (let count = more.length; count >= 0; count -= 1) {
    const some = more.slice(0, count);
    const spec = withExtras(context.spec, new Set([desired, ...some].map(({ name }) => name)));
    try {
      await guardPrice({ ...quiet, spec }, machinesIn(observed), signal);
      return { ...scaling, repair: { ...repair, more: some } };
    } catch (error) {
      if (!isBeltError(error, "guard.budget")) throw error;
      refusal = error.message;
    }
  }
  return { lasting, alerts: [...alerts, ["price", `no machine is added: ${refusal}`]] };
}
