import { isDeepStrictEqual } from "node:util";
import { answerDeadlineMs, type ClusterContext, reach } from "../../core/context.ts";
import { holdingsOf, isData } from "../../core/data/holdings.ts";
import { dataNote, dataOfLabel, keepersOn, servicesAtHome, tellsOf } from "../../core/data/homes.ts";
import { dataOn } from "../../core/data/local-volumes.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import { findRoot, usualRoot } from "../../core/hosts/swarm-state.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { lostDataLabel } from "../../core/plan/owned-labels.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine, SwarmNode, SwarmService, TaskRecord } from "../../swarm/engine.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { fits } from "../../swarm/tasks/placement.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { digest } from "../../util/digest.ts";
import { BeltError } from "../../util/errors.ts";

/**
 * The label of a node with what a watcher last saw there: `data`; or `none`, a mark of its volumes and one for each task that ran. `disk` is
 * like `none`, for a node with all its data on data disks.
 */
const seenLabel = "belt.data-seen";

function marksOn({ id }: SwarmNode, history: readonly TaskRecord[]): readonly string[] {
  const running = tasksOnNode(history, id).filter(({ state }) => state === "running");
  return running.map(({ atMs }) => atMs.toString(36)).sort();
}

/** Whether a node was seen without data that ends with its machine, and has started no task since. Pure. */
export function isSeenEmpty(node: SwarmNode, history: readonly TaskRecord[]): boolean {
  const [verdict, , ...seen] = node.labels[seenLabel]?.split(" ") ?? [];
  return (verdict === "none" || verdict === "disk") && marksOn(node, history).every((mark) => seen.includes(mark));
}

/** Whether a lost node may have held data that something would miss on its successor. Tasks that mount nothing miss nothing. Pure. */
export function mayHaveKept(node: SwarmNode, work: Pick<Survey, "history" | "services">): boolean {
  return !node.labels[seenLabel]?.startsWith("none") || servicesAtHome(node, work).length > 0;
}

/** Whether a node was seen with all its data on data disks, and has started no task since that may keep data. Pure. */
export function isSeenOnDisks(node: SwarmNode, work: Pick<Survey, "history" | "services">): boolean {
  const keepers = new Set(keepersOn(node, work).map(({ id }) => id));
  const tasks = tasksOnNode(work.history, node.id).filter(({ serviceId }) => keepers.has(serviceId));
  return node.labels[seenLabel]?.startsWith("disk") === true && isSeenEmpty(node, tasks);
}

/** Whether a node held data when it was last asked. Pure. */
export function isSeenWithData(node: SwarmNode): boolean {
  return node.labels[seenLabel] === "data";
}

/** Whether what is noted on a node does not tell if it holds data, and whose. Pure. */
export function isUnseen(node: SwarmNode, work: Pick<Survey, "history" | "services">): boolean {
  if (!isSeenWithData(node)) return !isSeenEmpty(node, work.history);
  return !(dataOfLabel in node.labels) || keepersOn(node, work).some((service) => !tellsOf(node, service));
}

/** The label with the names of the first few containers on a node that run, and belong to no service. */
const containersLabel = "belt.containers";

/** The plain containers that a node ran when it was last asked, as text; empty if there were none. Pure. */
export function plainContainersOn({ labels }: SwarmNode): string {
  return labels[containersLabel] ?? "";
}

/** A node that answers, and what the managers know of its tasks. */
interface Survey {
  readonly machine: Machine;
  readonly node: SwarmNode;
  readonly manager: Pick<Engine, "nodes">;
  readonly services: readonly SwarmService[];
  readonly history: readonly TaskRecord[];
}

/**
 * Asks a machine what it keeps and runs, and notes that on its node. For keeping the machine, an empty volume counts too: it may be
 * filled a moment later. Resolves with the node as it is then.
 */
export async function noteData(
  context: Pick<ClusterContext, "deps" | "sessions">,
  { machine, node, manager, services, history }: Survey,
  signal: AbortSignal,
): Promise<SwarmNode> {
  const late = { ms: 2 * readingDeadlineMs, what: `${machine.name} did not list its data` };
  const [containers, volumes] = await withDeadline(late, context.deps.clock, signal, async (inner) => {
    const { storage } = (await reach(context, machine, inner, readingDeadlineMs)).engine;
    return await Promise.all([storage.containers(inner), storage.volumes(inner)]);
  });
  const mayHaveRun = ({ constraints }: SwarmService) => constraints.every((one) => fits(one, node));
  const holdings = holdingsOf({ containers, volumes, services, mayHaveRun });
  const mayHold = holdings.some((one) => isData(one, usualRoot));
  const query = { machine, node, services, measures: false, stops: true };
  const { data, unknown } = mayHold ? await dataOn(context, query, signal) : { data: [] };
  const marks = [
    markOf(volumes.flatMap(({ name, driver }) => (driver === "local" ? name : []))),
    ...marksOn(node, history),
  ];
  const isOnDisks = data.length > 0 && data.every(({ disk }) => disk);
  const seen = mayHold && !isOnDisks ? "data" : [isOnDisks ? "disk" : "none", ...marks].join(" ");
  const plain = containers.filter(({ isRunning, labels }) => isRunning && !("com.docker.swarm.service.id" in labels));
  const { [containersLabel]: _, [lostDataLabel]: lost, ...others } = node.labels;
  const labels = {
    ...others,
    [seenLabel]: seen,
    ...(unknown === undefined && { [dataOfLabel]: dataNote(data, node, { services, history }) }),
    ...(plain.length > 0 && {
      [containersLabel]: plain
        .slice(0, 3)
        .map(({ name }) => name)
        .join(", "),
    }),
    ...(lost !== undefined && node.availability !== "active" && { [lostDataLabel]: lost }),
  };
  if (!isDeepStrictEqual(labels, node.labels)) await manager.nodes.update(node, { labels }, signal);
  return { ...node, labels };
}

/**
 * Compares the volumes on the disk of a machine whose engine is down with those that were seen: a service that has been removed leaves
 * its volume, but no task. Passes if nobody can log in.
 *
 * @throws BeltError `guard.data` if they differ; the node then counts as holding data.
 */
export async function requireSameVolumes(
  { sessions }: Pick<ClusterContext, "sessions">,
  survey: Pick<Survey, "machine" | "manager" | "node">,
  signal: AbortSignal,
): Promise<void> {
  const { machine, node } = survey;
  const text = `${findRoot}\nfor one in "$root"/volumes/*/; do [ ! -d "$one" ] || say volume "$(basename "$one")"; done`;
  const fields = await sessions
    .connect(machine, answerDeadlineMs, signal)
    .then((connection) => mustRunScript(connection, { title: "list the volumes on the disk", text }, signal))
    .catch(() => void signal.throwIfAborted());
  if (!fields || markOf(fields.get("volume") ?? []) === node.labels[seenLabel]?.split(" ")[1]) return;
  await survey.manager.nodes.update(node, { labels: { ...node.labels, [seenLabel]: "data" } }, signal);
  throw new BeltError(
    "guard.data",
    `${machine.name} is not replaced: its volumes have changed since its engine last answered, so it may hold data`,
  );
}

function markOf(volumes: readonly string[]): string {
  return digest(volumes.toSorted());
}
