import { z } from "zod";
import { type LiveCluster, reach } from "../../core/context.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import { isPresent, pickViews } from "../../core/plan/pick.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Held } from "../../core/run/under-lock.ts";
import type { Session } from "../../core/sessions.ts";
import type { Outcome } from "../../state/result.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { contentOf, revisionLabel, revisionsAmong } from "../../swarm/stacks/revisions.ts";
import { imageOf } from "../../swarm/stacks/spec.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { lastTasks } from "../drain/note-endings.ts";
import { type Needed, unusedIn, usageSchema } from "./unused.ts";

/** What was removed from one node, or would be. */
export interface NodePruning {
  readonly name: string;
  readonly images: readonly string[];
  readonly containers: readonly string[];
  readonly buildCacheBytes: number;
  /** The total. A plan leaves out layers that several images share, so more may be freed. */
  readonly bytes: number;
}

/** What pruning would remove. */
export interface PrunePlan {
  readonly nodes: readonly NodePruning[];
  /** The nodes that could not be asked. */
  readonly unknown: readonly { readonly name: string; readonly why: string }[];
}

/** The result of pruning. */
export interface PruneOutcome extends Outcome {
  readonly nodes: readonly NodePruning[];
}

const maxAtOnce = 16;

/** Leaves out volumes, which are slow to measure. Engines before 23 ignore the filter. */
const usagePath = "/system/df?type=image&type=container&type=build-cache";

/** What {@link prune} would remove. Changes nothing. */
export async function planPrune(
  context: LiveCluster,
  names: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<PrunePlan> {
  const { targets, needed } = await prepare(context, names, signal);
  const results = await mapBounded(targets, maxAtOnce, async ({ name, machine }): Promise<NodePruning> => {
    const { calls } = await reach(context, machine, signal);
    const { containers, images, cache } = unusedIn(await calls.get(usagePath, usageSchema, signal), needed);
    const buildCacheBytes = sum(cache.map(({ Size }) => Size));
    const sizes = [
      ...containers.map(({ SizeRw }) => SizeRw),
      ...images.map(({ Size, SharedSize }) => Size - SharedSize),
    ];
    return { name, ...titlesOf({ containers, images }), buildCacheBytes, bytes: buildCacheBytes + sum(sizes) };
  });
  signal.throwIfAborted();
  return {
    nodes: results.flatMap((one) => (one.status === "fulfilled" ? one.value : [])),
    unknown: results.flatMap((one, index) =>
      one.status === "rejected" ? { name: targets[index]?.name ?? "", why: messageOf(one.reason) } : [],
    ),
  };
}

/**
 * Removes stopped containers, unused images and build cache from these nodes, or from all running nodes. It never removes a volume.
 *
 * @param aside lets other commands run during the removals.
 * @throws BeltError `swarm.no-leader`, `state.damaged`: then it is unknown which images a rollback needs.
 */
export async function prune(
  context: LiveCluster,
  names: readonly string[] | undefined,
  signal: AbortSignal,
  aside: Held["aside"] = (waiting) => waiting,
): Promise<PruneOutcome> {
  const results = new RunResults(context);
  const { targets, needed } = await prepare(context, names, signal);
  await context.lock.assertHeld();
  const pruning = mapBounded(targets, maxAtOnce, ({ name, machine }) =>
    results.phase(name, "images", async () => {
      const node = await pruneOn(await reach(context, machine, signal), needed, signal);
      const effect = node.bytes + node.images.length + node.containers.length > 0 ? "changed" : "unchanged";
      return { effect, detail: `${bytesText(node.bytes)} freed`, node } as const;
    }),
  );
  const pruned = await aside(pruning);
  signal.throwIfAborted();
  const done = targets.flatMap(({ name, machine }) => (results.failed.has(name) ? [] : machine));
  const again = quoteCommand(["belt", "prune", compressNames([...results.failed])]);
  const nodes = pruned.flatMap((one) => (one.status === "fulfilled" ? one.value.node : []));
  return { ...conclude(context, results, done, again), nodes };
}

async function prepare(context: LiveCluster, names: readonly string[] | undefined, signal: AbortSignal) {
  const managers = await openSwarm(context, signal);
  const { machines } = managers.observed;
  const all = machines.filter(isPresent).filter(({ machine, node }) => node && machine.state.kind === "running");
  const targets = names ? pickViews(names, machines) : all;
  return { targets, needed: await readNeeded(managers, signal) };
}

const spec = z.record(z.string(), z.unknown());
const serviceSchema = z.object({ Spec: spec, PreviousSpec: spec.nullish() });

async function readNeeded(swarm: OpenSwarm, signal: AbortSignal): Promise<Needed> {
  const [services, configs, tasks] = await Promise.all([
    swarm.calls.list("/services", serviceSchema, signal),
    swarm.configs.list(revisionLabel, signal),
    swarm.tasks.history(signal),
  ]);
  const specs = [
    ...services.flatMap(({ Spec, PreviousSpec }) => [Spec, PreviousSpec ?? Spec]),
    ...revisionsAmong(configs).flatMap((one) => contentOf(one).services),
  ];
  return { images: [...new Set(specs.map(imageOf))], taskIds: new Set(lastTasks(tasks).map(({ id }) => id)) };
}

/** Nothing is forced, so the engine keeps whatever has come into use meanwhile. */
async function pruneOn({ calls, machine }: Session, needed: Needed, signal: AbortSignal): Promise<NodePruning> {
  const before = await calls.get(usagePath, usageSchema, signal);
  const unused = unusedIn(before, needed);
  for (const { Id } of unused.containers) await remove(calls, `/containers/${Id}`, signal);
  for (const { Id, RepoTags, RepoDigests } of unused.images)
    for (const name of [...RepoTags, ...RepoDigests, Id]) await remove(calls, `/images/${encodeURI(name)}`, signal);
  const reclaimed = z.object({ SpaceReclaimed: z.number() });
  const cache = unused.cache.length > 0 && (await calls.create("/build/prune?all=true", {}, reclaimed, signal));
  const hasRemoved = unused.containers.length + unused.images.length > 0;
  const after = hasRemoved ? await calls.get(usagePath, usageSchema, signal) : before;
  const left = new Set([...after.Containers, ...after.Images].map(({ Id }) => Id));
  const containers = unused.containers.filter(({ Id }) => !left.has(Id));
  const images = unused.images.filter(({ Id }) => !left.has(Id));
  const buildCacheBytes = cache ? cache.SpaceReclaimed : 0;
  const sizes = [Math.max(0, before.LayersSize - after.LayersSize), ...containers.map(({ SizeRw }) => SizeRw)];
  return {
    name: machine.name,
    ...titlesOf({ containers, images }),
    buildCacheBytes,
    bytes: buildCacheBytes + sum(sizes),
  };
}

async function remove(calls: EngineCalls, path: string, signal: AbortSignal): Promise<void> {
  await calls.delete(path, signal).catch((error: unknown) => {
    if (!isBeltError(error, "engine.missing", "engine.conflict", "engine.refused")) throw error;
  });
}

function titlesOf({ containers, images }: Pick<ReturnType<typeof unusedIn>, "containers" | "images">) {
  return {
    containers: containers.map(({ Id, Names }) => Names[0]?.replace(/^\//, "") ?? Id.slice(0, 12)),
    images: images.map(({ Id, RepoTags, RepoDigests }) => RepoTags[0] ?? RepoDigests[0] ?? Id),
  };
}

/** The total of some sizes. */
export function sum(sizes: readonly number[]): number {
  return sizes.reduce((all, one) => all + one, 0);
}
