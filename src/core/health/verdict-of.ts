import type { Journal } from "../../state/journal/journal.ts";
import { once } from "../../util/async/concurrency.ts";
import type { ClusterContext } from "../context.ts";
import type { ChangeVerdict } from "./verdict.ts";

/** By the journal, which every copy of a cluster's context shares, and which one command writes at a time. */
const underWay = new WeakMap<Journal, () => Promise<ChangeVerdict>>();

/** The verdict on the command that holds the lock. */
export async function verdictOf({ journal }: Pick<ClusterContext, "journal">): Promise<ChangeVerdict | undefined> {
  return await underWay.get(journal)?.();
}

/** Has every intent of a command pass its verdict first, until the result is disposed. Without an intent, nothing is loaded or asked. */
export function openVerdict(
  context: ClusterContext,
  { command, isUnjudged }: { readonly command: string; readonly isUnjudged: boolean },
  signal: AbortSignal,
): Disposable {
  const { journal } = context;
  const load = once(async () => new (await import("./verdict.ts")).ChangeVerdict(context, command));
  underWay.set(journal, load);
  journal.beforeIntent = async (intent) => {
    const verdict = await load();
    verdict.changes.add(intent);
    if (!isUnjudged && !signal.aborted) await verdict.begin(signal);
  };
  return {
    [Symbol.dispose]: () => {
      underWay.delete(journal);
      journal.beforeIntent = undefined;
    },
  };
}
