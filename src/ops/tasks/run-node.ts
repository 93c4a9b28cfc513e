import type { LiveCluster } from "../../core/context.ts";
import type { Holding } from "../../core/data/holdings.ts";
import { dataOn, maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { isSourceOf, mountsOf, type SpecMount } from "../../core/data/mounts.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { listTasks } from "../../swarm/api/task-details.ts";
import type { RawObject, SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isOpen, suits } from "../../swarm/tasks/placement.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** Where a run must be to see its service's data. */
export interface RunNode {
  readonly node: SwarmNode;
  /** The slot of the task whose data it is. */
  readonly slot: number;
  /** What to tell the user. */
  readonly note: string;
}

interface Original {
  readonly service: SwarmService;
  readonly spec: RawObject;
  /** All of the swarm. */
  readonly services: readonly SwarmService[];
  /** Whether the run has the service's own command, and so is one more of its tasks. */
  readonly isCopy: boolean;
}

/**
 * The node with a service's data: that of its first running task, or else one whose disk has it. `undefined` if any node will do.
 *
 * @throws BeltError `guard.data` if the run cannot get to the data, or would be a second writer that the service forbids.
 */
export async function nodeForRun(
  context: LiveCluster,
  swarm: OpenSwarm,
  original: Original,
  signal: AbortSignal,
): Promise<RunNode | undefined> {
  const { service, spec, isCopy } = original;
  const mounts = mountsOf(spec).filter(
    ({ kind, isLocal, isReadOnly, mayBeLost }) =>
      isLocal && !mayBeLost && (kind === "volume" || (kind === "bind" && !isReadOnly)),
  );
  if (mounts.length === 0) return undefined;
  const data = visibleLine(mounts.map(({ title }) => title).join(", "));
  const tasks = await listTasks(swarm.calls, { service: [service.id] }, signal);
  const nodesOf = (some: typeof tasks) =>
    some.flatMap(({ nodeId }) => swarm.observed.nodes.find(({ id }) => id === nodeId) ?? []);
  const running = tasks.filter(({ state, desiredState }) => state === "running" && desiredState === "running");
  const isBeside = running.length > 0 && mounts.some(({ isReadOnly }) => !isReadOnly);
  if (isBeside && isCopy && service.moveLabel === "stop-first")
    throw new BeltError("guard.data", `a second task of ${service.name} would write to ${data}`, {
      hint: "The service's label belt.move=stop-first forbids two tasks at once. To run a different command, give it after --.",
    });
  const homes =
    running.length > 0
      ? nodesOf(running.toSorted((a, b) => a.slot - b.slot))
      : await nodesWithData(context, swarm, { ...original, mounts, lately: nodesOf(tasks.toReversed()) }, signal);
  const [first] = homes;
  if (!first) return undefined;
  const node = homes.find(isOpen);
  if (!node) {
    const isUp = first.status === "ready";
    const message = `${service.name} has ${data} on ${machineNameOf(first)}, which ${isUp ? "is not accepting tasks" : "is down"}`;
    throw new BeltError("guard.data", message, {
      hint: isUp ? `To let it take tasks: belt swarm activate ${machineNameOf(first)}` : "To see why: belt status",
    });
  }
  const others = [...new Set(homes)].filter((one) => one !== node).map(machineNameOf);
  const more = others.length > 0 ? ` The service also has data on ${compressNames(others)}.` : "";
  const beside = isBeside ? ", shared with the running task" : "";
  const slot = Math.min(...running.filter(({ nodeId }) => nodeId === node.id).map((task) => task.slot));
  return {
    node,
    slot: running.length > 0 ? slot : 1,
    note: `Running on ${machineNameOf(node)}, with ${data}${beside}.${more}`,
  };
}

/** The nodes whose disks have the data, the one with the latest task first. */
async function nodesWithData(
  context: LiveCluster,
  { observed }: OpenSwarm,
  {
    service,
    services,
    mounts,
    lately,
  }: Original & { readonly mounts: readonly SpecMount[]; readonly lately: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<readonly SwarmNode[]> {
  const allowed = [...new Set([...lately, ...observed.nodes])].filter((node) => suits(service, node));
  if (allowed.length < 2) return allowed;
  const only = ({ name }: Holding): boolean => mounts.some((mount) => isSourceOf(mount, name));
  const answers = await mapBounded(allowed, maxQueriesAtOnce, async (node) => {
    const { machine } = observed.machines.find((one) => one.node?.id === node.id) ?? {};
    if (!machine || node.status !== "ready") return undefined;
    const found = await dataOn(context, { machine, node, services, only, measures: false }, signal);
    return found.unknown === undefined ? found.data.length > 0 : undefined;
  });
  signal.throwIfAborted();
  const hasData = answers.map((answer) => (answer.status === "fulfilled" ? answer.value : undefined));
  // A node that cannot be asked counts as having the data if the service has run there.
  return allowed.filter((node, index) => hasData[index] ?? lately.includes(node));
}
