import { answerDeadlineMs, type ClusterContext, emit, reach } from "../../core/context.ts";
import { findKeptEngine, type KeptEngine, restoreEngine } from "../../core/hosts/engine/kept-engine.ts";
import { inspectHost } from "../../core/hosts/inspect/inspect-host.ts";
import { upgradeEngine } from "../../core/hosts/packages/upgrade-engine.ts";
import { probeContainer } from "../../core/hosts/probe-container.ts";
import { runSteps } from "../../core/hosts/run-steps.ts";
import { observe, observeKnownNodes } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { runtimeText } from "../../core/plan/engine-upgrade.ts";
import { type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { noteSettings } from "../membership/reach-again.ts";
import { giveKey } from "../membership/unlock.ts";
import { admitTasks, faultOf } from "./health.ts";
import { rollOrder } from "./order.ts";
import type { UpgradeKind } from "./packages.ts";
import { type RolloutKind, type RolloutOptions, Runner } from "./runner.ts";

const maxAtOnce = 16;
/** How long nodes whose engines run again may take to return to the swarm. */
const returnMs = 60_000;

/**
 * Brings engines back to the packages and settings that they had before a rollout.
 *
 * @param since when that rollout was started.
 * @param results absent for a preview.
 */
export function engineReturns(context: ClusterContext, since: string, results: RunResults | undefined): UpgradeKind {
  const found = new Map<Machine["id"], KeptEngine>();
  return {
    phase: "engine",
    find: async (machine, signal) => {
      const kept = await findKeptEngine(
        await context.sessions.connect(machine, answerDeadlineMs, signal),
        since,
        signal,
      );
      if (!kept) return undefined;
      found.set(machine.id, kept);
      return { former: describe(kept) };
    },
    apply: async (view, signal) => {
      const kept = found.get(view.machine.id);
      if (kept) await noteSettings(context, view, kept.label, signal); // the next plan shows again what differs from the file
      return await restore(context, view.machine, { kept, since, results }, signal);
    },
  };
}

/** The machines to undo a rollout on, and when that was started. */
interface Undoing extends RolloutOptions {
  readonly names: readonly string[];
  readonly since: string;
  readonly results: RunResults;
  /** Gets every engine that has something to undo, by name. */
  readonly found: Map<string, KeptEngine>;
}

/** Whether the managers have lost a node, which can then be neither drained nor demoted. */
function isCutOff(node: SwarmNode | undefined): boolean {
  return node !== undefined && (node.status === "down" || (isMember(node) && !isAlive(node)));
}

/** The swarm as it is expected after {@link restoreBroken} has brought these machines back. */
export function onceRestored(observed: Observed, views: readonly PresentView[]): Observed {
  const nodes = observed.nodes?.map(
    (node): SwarmNode =>
      isMember(node) && views.some((view) => view.node?.id === node.id)
        ? { ...node, status: "ready", manager: { ...node.manager, reachability: "reachable" } }
        : node,
  );
  return { ...observed, nodes };
}

/** Whether an engine says that it has not found its way back into the swarm. The managers may notice late, or have no quorum. */
async function isOutside(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<boolean> {
  const { swarm } = await (await reach(context, machine, signal)).engine.info(signal);
  return swarm.state !== "active" && swarm.state !== "inactive";
}

/**
 * Restores the engines that run no containers or are cut off from the swarm, before all others and with no manager's help: they have
 * no tasks to move, and without them the swarm may have no manager, or no place for the tasks of the others. Those that run are
 * restarted one at a time, under the quorum guard. Returns whether that went well.
 */
export async function restoreBroken(context: ClusterContext, request: Undoing, signal: AbortSignal): Promise<boolean> {
  const { names, since, results } = request;
  const broken = new Map<string, KeptEngine>();
  const targets = pickViews(names, (await observeKnownNodes(context, signal)).machines);
  await mapBounded(targets, maxAtOnce, async ({ name, machine, node }) => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
    const kept = await findKeptEngine(connection, since, signal);
    if (!kept) return;
    request.found.set(name, kept);
    if (
      kept.isDown ||
      isCutOff(node) ||
      (await faultOf(() => probeContainer(connection, signal), signal)) ||
      (await isOutside(context, machine, signal))
    )
      broken.set(name, kept);
  });
  signal.throwIfAborted();
  if (broken.size === 0) return true;
  const kind: RolloutKind = {
    change: { kind: "undo", since },
    phase: "engine",
    guard: "restart-engine",
    method: ({ name }) => (broken.get(name)?.isDown ? "together" : "alone"),
    apply: ({ name, machine }) => restore(context, machine, { kept: broken.get(name), since, results }, signal),
  };
  const due = targets.filter(({ name }) => broken.has(name));
  // The restart of a manager that the swarm has lost already uses up no spare one.
  const acceptNoSpare = request.acceptNoSpare || !due.some(({ node }) => node && isAlive(node));
  const runner = new Runner(context, kind, { ...request, acceptNoSpare }, results);
  await runner.enlist(names, signal);
  await runner.run(rollOrder(due.map((view) => ({ ...view, node: undefined }))), signal); // a dead engine stops no tasks
  if (runner.failed.size > 0 || context.journal.state.swarmId === undefined) return runner.failed.size === 0;
  const hasManager = due.some(({ role, node }) => role === "manager" || node !== undefined);
  const wait = { ms: hasManager ? returnMs : 0, everyMs: 250, what: "the restored nodes are not back in the swarm" };
  let isNoted = false;
  await poll(context.deps, wait, signal, async () => {
    const { nodes, machines } = await observe(context, true, signal);
    for (const view of nodes ? machines : []) await noteSettings(context, view, broken.get(view.name)?.label, signal);
    isNoted = nodes !== undefined;
    // The guard lets no other manager follow before the swarm counts these again.
    return isNoted && !machines.some(({ name, node }) => broken.has(name) && isCutOff(node));
  });
  if (!isNoted)
    emit(context, {
      event: "note",
      message: "the engines run again, but no manager answers. Once a manager answers, run: belt up",
    });
  else for (const { machine } of runner.done.values()) await admitTasks(context, machine, undefined, signal);
  return true;
}

/** Lets the next plan inspect the machines on which an undo has failed: their labels name settings that they may not have. */
export async function forgetSettings(
  context: ClusterContext,
  names: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<void> {
  if (names.size === 0) return;
  const fault = await faultOf(async () => {
    for (const view of (await observe(context, true, signal)).machines)
      if (names.has(view.name)) await noteSettings(context, view, "", signal);
  }, signal);
  if (fault) emit(context, { event: "note", message: `the next plan may miss changed settings: ${fault.message}` });
}

interface Return {
  /** Absent if an interrupted command has only its end to do. */
  readonly kept: KeptEngine | undefined;
  readonly since: string;
  readonly results: RunResults | undefined;
}

/** An engine that refuses its previous settings is reported, not thrown: it runs, and its node must return to service. */
async function restore(
  context: ClusterContext,
  machine: Machine,
  { kept, since, results }: Return,
  signal: AbortSignal,
): Promise<string> {
  const session = await reach(context, machine, signal);
  const packages = kept ? [upgradeEngine({ ...kept, isInstalled: kept.packages.length === 0, mayGoBack: true })] : [];
  let refusal: string | undefined;
  const onRefused = (why: string): void => {
    refusal = why;
  };
  const steps = [inspectHost, ...packages, restoreEngine({ rollout: since, keys: kept?.keys, onRefused })];
  await runSteps(context, { session, operation: "bootstrap", isNew: false }, steps, signal);
  // Its quorum may need the managers that are restored next.
  if ((await context.unlockKeys.read()).length > 0) await giveKey(context, session.engine, signal);
  if (refusal === undefined) return kept ? describe(kept) : "";
  const message = `${machine.name} keeps its present settings, because ${refusal}`;
  const hint = "Put the settings that you want into the cluster file, then run: belt up";
  await results?.fail(machine.name, "configure", new BeltError("engine.unfit", message, { hint }));
  return kept ? describe({ ...kept, hasOtherSettings: false }) : "";
}

function describe(kept: KeptEngine): string {
  const { from, to, packages, runtime, staying, hasOtherSettings } = kept;
  return [
    from === to
      ? `${to}${packages.length > 0 && runtime.length === 0 ? " (the previous package)" : ""}`
      : `${to} (from ${from})`,
    ...runtime.map(runtimeText),
    ...(hasOtherSettings ? ["previous settings"] : []),
    ...staying.map((one) => `but not ${one}, which apt no longer has`),
  ].join(", ");
}
