import { answerDeadlineMs, type ClusterContext, machinesByName, reach } from "../../core/context.ts";
import { findKeptEngine, type KeptEngine, restoreEngine } from "../../core/hosts/engine/kept-engine.ts";
import { inspectHost } from "../../core/hosts/inspect/inspect-host.ts";
import { upgradeEngine } from "../../core/hosts/packages/upgrade-engine.ts";
import { runSteps } from "../../core/hosts/run-steps.ts";
import { observe } from "../../core/observe/observe.ts";
import { until } from "../../core/run/node-wait.ts";
import { forgetInterrupted } from "../../core/run/note-interrupted.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { noteSettings } from "../membership/reach-again.ts";
import { rolloutToUndo } from "./undoable.ts";
import type { UpgradeKind } from "./upgrade-kind.ts";

/** How many machines are asked or restored at a time. */
const maxAtOnce = 16;

/** An engine to restore. */
interface Returning {
  readonly machine: Machine;
  /** Absent if an interrupted command has only its end to do. */
  readonly kept: KeptEngine | undefined;
}

/**
 * Brings engines back to the packages and settings that they had before the last rollout, and before earlier ones that were neither
 * finished nor undone.
 *
 * @throws BeltError `usage.invalid` if there is none that can be undone.
 */
export function engineReturns(context: ClusterContext): UpgradeKind {
  rolloutToUndo(context.journal.records);
  const found = new Map<Machine["id"], KeptEngine>();
  return {
    phase: "engine",
    find: async (machine, signal) => {
      const kept = await find(context, machine, signal);
      if (!kept) return undefined;
      found.set(machine.id, kept);
      return { former: wordsFor(kept) };
    },
    apply: async (view, signal) => {
      const kept = found.get(view.machine.id);
      if (kept) await noteSettings(context, view, kept.label, signal); // the next plan shows again what differs from the file
      await restore(context, { machine: view.machine, kept }, signal);
      return kept ? wordsFor(kept) : "";
    },
  };
}

/**
 * Restores those engines that do not run, together and before all others: they have no tasks to lose, and without them the swarm may
 * have no manager. Returns whether that went well.
 */
export async function restoreStopped(
  context: ClusterContext,
  { names, results }: { readonly names: readonly string[]; readonly results: RunResults },
  signal: AbortSignal,
): Promise<boolean> {
  const { journal } = context;
  const stopped = new Map<string, Returning & { readonly kept: KeptEngine }>();
  const machines = await machinesByName(context, signal);
  const there = names.flatMap((name) => machines.get(name) ?? []);
  await mapBounded(there, maxAtOnce, async (machine) => {
    const kept = await find(context, machine, signal);
    if (kept?.isDown) stopped.set(machine.name, { machine, kept });
  });
  signal.throwIfAborted();
  if (stopped.size === 0) return true;
  await journal.record({ kind: "rollout", machines: [...names], flags: [] });
  await mapBounded([...stopped.values()], maxAtOnce, (one) => {
    const work = async () => {
      await restore(context, one, signal);
      return { effect: "changed", detail: wordsFor(one.kept) } as const;
    };
    return results.phase(one.machine.name, "engine", () => journal.around("upgrade", one.machine.name, work));
  });
  signal.throwIfAborted();
  if (results.failures.length === 0 && journal.state.swarmId !== undefined)
    await until(context, "the engines run again, but no manager answers", signal, async (inner) => {
      const { nodes, machines: views } = await observe(context, true, inner);
      for (const view of nodes ? views : [])
        await noteSettings(context, view, stopped.get(view.name)?.kept.label, inner);
      return nodes !== undefined;
    });
  return results.failures.length === 0;
}

/** Notes that nobody is to go on with the interrupted commands whose rollouts were undone. */
export async function forgetUndone({ journal }: Pick<ClusterContext, "journal">): Promise<void> {
  for (const command of rolloutToUndo(journal.records).commands)
    await forgetInterrupted(journal, command.replace("belt ", ""));
}

async function find(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<KeptEngine | undefined> {
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  return await findKeptEngine(connection, rolloutToUndo(context.journal.records).startedAt, signal);
}

async function restore(context: ClusterContext, { machine, kept }: Returning, signal: AbortSignal): Promise<void> {
  const session = await reach(context, machine, signal);
  const packages = kept ? [upgradeEngine({ ...kept, isInstalled: kept.packages.length === 0, mayGoBack: true })] : [];
  const steps = [inspectHost, ...packages, restoreEngine(rolloutToUndo(context.journal.records).startedAt)];
  await runSteps(context, { session, operation: "bootstrap", isNew: false }, steps, signal);
}

function wordsFor({ from, to, packages, hasOtherSettings }: KeptEngine): string {
  const version = packages.length > 0 ? `${from} → ${to}` : to;
  return hasOtherSettings ? `${version}, former settings` : version;
}
