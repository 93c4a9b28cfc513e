import { isDeepStrictEqual } from "node:util";
import type { JournalRecord } from "./records.ts";
import { JournalFold } from "./state.ts";

/** What readers work out from the records besides the state, such as the last rollout, as plain data. */
export type Views = (records: readonly JournalRecord[]) => unknown;

/** How many of the latest records stay as they are, in whole commands. The last command always does. */
export const recentRecords = 1000;

/** How many rollouts before those stay whole too: one that no view shows yet may matter once it is resumed. */
const wholeRollouts = 10;

/** A `command` record with what follows it, or the records before the first one. */
type Command = readonly JournalRecord[];

/**
 * Leaves out the records that no reader needs any more. The result is an ordinary journal: some of the same records in the same
 * order, with the same state and the same views. Of an old command, only what the state needs stays, unless a view would change:
 * then it stays whole. So the size depends on the number of names, not on the cluster's age.
 */
export function compact(
  records: readonly JournalRecord[],
  views: Views,
  mostRecent = recentRecords,
): readonly JournalRecord[] {
  const old = commandsIn(records);
  let recent = old.pop() ?? [];
  while (old.length > 0 && recent.length + (old.at(-1)?.length ?? 0) <= mostRecent)
    recent = [...(old.pop() ?? []), ...recent];

  const needed = neededForState(old.flat());
  const whole = new Set(old);
  const result = (): readonly JournalRecord[] => [...keptOf(old, needed, whole), ...recent];

  const expected = views(records);
  /** Thins these commands, or else each half of them, as far as the views stay the same. */
  const thin = (some: readonly Command[]): void => {
    for (const command of some) whole.delete(command);
    if (isDeepStrictEqual(views(result()), expected)) return;
    for (const command of some) whole.add(command);
    if (some.length <= 1) return;
    thin(some.slice(0, some.length >> 1));
    thin(some.slice(some.length >> 1));
  };
  const lastRollouts = old.filter((command) => command.some(isOfRollout)).slice(-wholeRollouts);
  thin(old.filter((command) => !lastRollouts.includes(command)));

  // The fold may have learned a rule that `keyOf` does not know: a long journal is better than a wrong one.
  const summary = (some: readonly JournalRecord[]): unknown => {
    const { state } = new JournalFold(some);
    return [{ ...state, made: new Set(state.made) }, views(some)];
  };
  const compacted = result();
  return isDeepStrictEqual(summary(compacted), summary(records)) ? compacted : records;
}

/** The needed records and the whole commands, each record under its `command` record and each intent with its outcome. */
function keptOf(commands: readonly Command[], needed: ReadonlySet<JournalRecord>, whole: ReadonlySet<Command>) {
  const intents = new Set<number>();
  return commands.flatMap((command) => {
    const kept = command.filter((record) => {
      if (record.kind === "outcome") return intents.delete(record.seq); // a later command may have closed it
      // A former node that is over would come back if the spec that ended it is left out.
      const isKept = needed.has(record) || (whole.has(command) && record.kind !== "former-node");
      if (isKept && record.kind === "intent") intents.add(record.seq);
      return isKept;
    });
    const [head] = command;
    return head?.kind === "command" && kept.length > 0 && kept[0] !== head ? [head, ...kept] : kept;
  });
}

function commandsIn(records: readonly JournalRecord[]): Command[] {
  const commands: JournalRecord[][] = [[]];
  for (const record of records) {
    if (record.kind === "command") commands.push([]);
    commands.at(-1)?.push(record);
  }
  return commands;
}

/**
 * The records that lead to the same state as all: the last of each kind about each subject, the last intent of each operation on it
 * with each result, and the open intents. The highest numbers stay too, because commands count on from them.
 */
function neededForState(records: readonly JournalRecord[]): ReadonlySet<JournalRecord> {
  const { formerNodes, fence } = new JournalFold(records).state;
  const last = new Map<string, readonly JournalRecord[]>();
  const open = new Map<number, Extract<JournalRecord, { kind: "intent" }>>();
  let highestSeq = 0;
  for (const record of records) {
    if (record.kind === "intent") {
      open.set(record.seq, record);
      highestSeq = Math.max(highestSeq, record.seq);
    } else if (record.kind === "outcome") {
      const intent = open.get(record.seq);
      if (!intent) continue;
      open.delete(record.seq);
      last.set(`${intent.operation} ${record.ok} ${intent.on}`, [intent]);
      if (record.seq === highestSeq) last.set("seq", [intent]);
    } else if (record.kind === "former-node") {
      // It counts only after a spec that names its machine.
      if (formerNodes.get(record.machine) === record) last.set(keyOf(record), [...(last.get("spec") ?? []), record]);
    } else if (record.kind === "command" ? record.fence === fence : !isOfRollout(record))
      last.set(keyOf(record), [record]);
  }
  return new Set([...open.values(), ...[...last.values()].flat()]);
}

/** Records with the same key overwrite each other in the state. */
function keyOf(record: JournalRecord): string {
  if (record.kind === "failure") return `failure ${record.phase} ${record.machine}`;
  if ("machine" in record && record.kind !== "rebuilt") return `${record.kind} ${record.machine}`;
  return "provider" in record ? `${record.kind} ${record.provider}` : record.kind;
}

/** These make sense only in their whole command. */
function isOfRollout({ kind }: JournalRecord): boolean {
  return kind === "rollout" || kind === "paused";
}
