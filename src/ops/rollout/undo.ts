import { answerDeadlineMs, type ClusterContext, emit, reach } from "../../core/context.ts";
import { findKeptEngine, type KeptEngine, restoreEngine } from "../../core/hosts/engine/kept-engine.ts";
import { inspectHost } from "../../core/hosts/inspect/inspect-host.ts";
import { upgradeEngine } from "../../core/hosts/packages/upgrade-engine.ts";
import { probeContainer } from "../../core/hosts/probe-container.ts";
import { runSteps } from "../../core/hosts/run-steps.ts";
import { observe } from "../../core/observe/observe.ts";
import { runtimeText } from "../../core/plan/engine-upgrade.ts";
import { pickViews } from "../../core/plan/pick.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { noteSettings } from "../membership/reach-again.ts";
import { admitTasks, faultOf } from "./health.ts";
import { rollOrder } from "./order.ts";
import type { UpgradeKind } from "./packages.ts";
import { type RolloutKind, type RolloutOptions, Runner } from "./runner.ts";

const maxAtOnce = 16;
/** How long managers whose engines run again may take to answer. */
const managersMs = 60_000;

/**
 * Brings engines back to the packages and settings that they had before a rollout.
 *
 * @param since when that rollout was started.
 */
export function engineReturns(context: ClusterContext, since: string): UpgradeKind {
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
      return await restore(context, view.machine, { kept, since }, signal);
    },
  };
}

/** The machines to undo a rollout on, and when that was started. */
interface Undoing extends RolloutOptions {
  readonly names: readonly string[];
  readonly since: string;
  readonly results: RunResults;
}

/**
 * Restores the engines that run no containers, before all others and with no manager's help: they have no tasks to move, and without
 * them the swarm may have no manager, or no place for the tasks of the others. Returns whether that went well.
 */
export async function restoreBroken(context: ClusterContext, request: Undoing, signal: AbortSignal): Promise<boolean> {
  const { names, since, results } = request;
  const broken = new Map<string, KeptEngine>();
  const targets = pickViews(names, (await observe(context, false, signal)).machines);
  await mapBounded(targets, maxAtOnce, async ({ name, machine }) => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
    const kept = await findKeptEngine(connection, since, signal);
    if (kept && (kept.isDown || (await faultOf(() => probeContainer(connection, signal), signal))))
      broken.set(name, kept);
  });
  signal.throwIfAborted();
  if (broken.size === 0) return true;
  const kind: RolloutKind = {
    change: { kind: "undo", since },
    phase: "engine",
    guard: "restart-engine",
    method: ({ name }) => (broken.get(name)?.isDown ? "together" : "alone"),
    apply: ({ name, machine }) => restore(context, machine, { kept: broken.get(name), since }, signal),
  };
  const runner = new Runner(context, kind, request, results);
  await runner.enlist(names, signal);
  await runner.run(rollOrder(targets.filter(({ name }) => broken.has(name))), signal);
  if (results.failures.length > 0 || context.journal.state.swarmId === undefined) return results.failures.length === 0;
  const hasManager = runner.done.values().some(({ role }) => role === "manager");
  const wait = { ms: hasManager ? managersMs : 0, everyMs: 250, what: "the engines run again, but no manager answers" };
  const isNoted = await poll(context.deps, wait, signal, async () => {
    const { nodes, machines } = await observe(context, true, signal);
    for (const view of nodes ? machines : []) await noteSettings(context, view, broken.get(view.name)?.label, signal);
    return nodes !== undefined;
  });
  if (!isNoted) emit(context, { event: "note", message: `${wait.what}. Once a manager answers, run: belt up` });
  else for (const { machine } of runner.done.values()) await admitTasks(context, machine, undefined, signal);
  return true;
}

/** @param kept absent if an interrupted command has only its end to do. */
async function restore(
  context: ClusterContext,
  machine: Machine,
  { kept, since }: { readonly kept: KeptEngine | undefined; readonly since: string },
  signal: AbortSignal,
): Promise<string> {
  const session = await reach(context, machine, signal);
  const packages = kept ? [upgradeEngine({ ...kept, isInstalled: kept.packages.length === 0, mayGoBack: true })] : [];
  const steps = [inspectHost, ...packages, restoreEngine(since)];
  await runSteps(context, { session, operation: "bootstrap", isNew: false }, steps, signal);
  return kept ? describe(kept) : "";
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
