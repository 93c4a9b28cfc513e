import type { Journal } from "../../state/journal/journal.ts";
import type { Operation } from "../../state/journal/records.ts";
import { once } from "../../util/async/concurrency.ts";
import type { ClusterContext, LiveCluster } from "../context.ts";
import type { PictureContext } from "./picture.ts";
import type { ChangeVerdict } from "./verdict.ts";

/** These change no running program. */
const harmless: ReadonlySet<Operation> = new Set(["host-key", "grant", "revoke", "rotate"] as const);

/** By the journal, which every copy of a cluster's context shares, and which one command writes at a time. */
const underWay = new WeakMap<Journal, () => Promise<ChangeVerdict>>();

/** The verdict on the command that holds the lock. */
export async function verdictOf({ journal }: Pick<ClusterContext, "journal">): Promise<ChangeVerdict | undefined> {
  return await underWay.get(journal)?.();
}

/** Has every intent of a command pass its verdict first, until the result is disposed. Without an intent, nothing is loaded or asked. */
export function openVerdict(
  context: LiveCluster & PictureContext,
  { command, isUnjudged }: { readonly command: string; readonly isUnjudged: boolean },
  signal: AbortSignal,
): Disposable & { end(): Promise<void> } {
  const { journal } = context;
  const load = once(async () => new (await import("./verdict.ts")).ChangeVerdict(context, command));
  let verdict: ChangeVerdict | undefined;
  const hadOpenWork = journal.state.open.length > 0;
  underWay.set(journal, load);
  journal.beforeIntent = async (intent) => {
    if (harmless.has(intent.operation)) return;
    verdict = await load();
    if (!isUnjudged && !signal.aborted) await verdict.approach(intent, signal);
    verdict.changes.add(intent);
  };
  return {
    end: async () => {
      await verdict?.end(signal);
      if (!isUnjudged && (hadOpenWork || context.lock.wasAbandoned)) await (await load()).reviewInterrupted(signal);
    },
    [Symbol.dispose]: () => {
      underWay.delete(journal);
      journal.beforeIntent = undefined;
    },
  };
}
