import { isDeepStrictEqual } from "node:util";
import type { StoredLine } from "./records.ts";
import { JournalFold } from "./state.ts";

/** How many of the latest records stay as they are, in whole commands. The last command always does. */
export const recentRecords = 1000;

/** A `command` record with what follows it, or the records before the first one. */
type Command = readonly StoredLine[];

/**
 * Leaves out the records that no reader needs any more. The result is an ordinary journal: some of the same records in the same
 * order, with the same state. So the size depends on the number of names, not on the cluster's age.
 */
export function compact(records: readonly StoredLine[], mostRecent = recentRecords): readonly StoredLine[] {
  const old = commandsIn(records);
  let recent = old.pop() ?? [];
  while (old.length > 0 && recent.length + (old.at(-1)?.length ?? 0) <= mostRecent)
    recent = [...(old.pop() ?? []), ...recent];
  const compacted = [...keptOf(old, neededForState(old.flat())), ...recent];

  // The fold may have learned a rule that `keyOf` does not know: a long journal is better than a wrong one.
  const summary = (some: readonly StoredLine[]): unknown => {
    const { state } = new JournalFold(some);
    return { ...state, made: new Set(state.made) };
  };
  return isDeepStrictEqual(summary(compacted), summary(records)) ? compacted : records;
}

/** The needed records, each under its `command` record and each intent with its outcome. */
function keptOf(commands: readonly Command[], needed: ReadonlySet<StoredLine>): readonly StoredLine[] {
  const intents = new Set<number>();
  return commands.flatMap((command) => {
    const kept = command.filter((record) => {
      if (record.kind === "outcome") return intents.delete(record.seq); // a later command may have closed it
      if (needed.has(record) && record.kind === "intent") intents.add(record.seq);
      return needed.has(record);
    });
    const [head] = command;
    return head?.kind === "command" && kept.length > 0 && kept[0] !== head ? [head, ...kept] : kept;
  });
}

function commandsIn(records: readonly StoredLine[]): Command[] {
  const commands: StoredLine[][] = [[]];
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
function neededForState(records: readonly StoredLine[]): ReadonlySet<StoredLine> {
  const { formerNodes, fence } = new JournalFold(records).state;
  const last = new Map<string, readonly StoredLine[]>();
  const open = new Map<number, Extract<StoredLine, { kind: "intent" }>>();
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
function keyOf(record: StoredLine): string {
  if (record.kind === "failure") return `failure ${record.phase} ${record.machine}`;
  if ("machine" in record && record.kind !== "rebuilt") return `${record.kind} ${record.machine}`;
  return "provider" in record ? `${record.kind} ${record.provider}` : record.kind;
}

/** What these said is in the last `rollouts` record. */
function isOfRollout({ kind }: StoredLine): boolean {
  return kind === "rollout" || kind === "paused";
}
