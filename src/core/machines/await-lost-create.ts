import type { JournalRecord } from "../../state/journal/records.ts";
import { poll } from "../../util/async/wait.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type ClusterContext, emit } from "../context.ts";
import type { OpenProvider } from "../fleet.ts";

/**
 * Waits for machines that an earlier, interrupted command may have requested. If the same call twice creates two machines, a name
 * is not requested again until the first call has taken effect or can no longer do so. Resolves when all of these names are
 * listed, or when the provider's `settleMs` have passed since the last such call.
 */
export async function awaitLostCreates(
  context: Pick<ClusterContext, "deps" | "id" | "journal">,
  { plugin, provider }: OpenProvider,
  wanted: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { settleMs, pollMs } = plugin.pace;
  if (settleMs === undefined) return;
  const { clock } = context.deps;
  const asked = cutOffAt(context.journal.records, new Set(wanted));
  const ages = [...asked].map(([name, atMs]) => ({ name, restMs: Math.min(settleMs, atMs + settleMs - clock.now()) }));
  const young = ages.filter(({ restMs }) => restMs > 0);
  if (young.length === 0) return;
  const names = young.map(({ name }) => name);
  const ms = Math.max(...young.map(({ restMs }) => restMs));
  const message = `an earlier command that was cut off may have created ${compressNames(names)}: looking for up to ${Math.ceil(ms / 1000)} s`;
  emit(context, { event: "note", message });
  const wait = { ms, everyMs: pollMs, what: `the provider does not list ${compressNames(names)}` };
  await poll(context.deps, wait, signal, async () => {
    // Ignore a failing list: the problem shows again when the machines are requested.
    const listed = await provider.list(context.id, signal).catch(() => []);
    const there = new Set(listed.map(({ name }) => name));
    return names.every((name) => there.has(name));
  });
}

/** When each of these machines was last requested, in milliseconds since the epoch, if the result is unknown. */
function cutOffAt(records: readonly JournalRecord[], wanted: ReadonlySet<string>): ReadonlyMap<string, number> {
  const open = new Map<number, { readonly name: string; readonly atMs: number }>();
  const cutOff = new Map<string, number>();
  for (const record of records) {
    if (record.kind === "intent" && record.operation === "create" && wanted.has(record.on)) {
      open.set(record.seq, { name: record.on, atMs: Date.parse(record.at) });
      cutOff.set(record.on, Date.parse(record.at));
    }
    // An interrupted command does not wait for its calls to end either.
    const ended = record.kind === "outcome" && record.detail !== "interrupted" ? open.get(record.seq) : undefined;
    if (ended && cutOff.get(ended.name) === ended.atMs) cutOff.delete(ended.name);
  }
  return cutOff;
}
