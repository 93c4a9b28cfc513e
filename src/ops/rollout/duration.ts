import type { JournalRecord } from "../../state/journal/records.ts";

/** A kind of rollout: the command, and whether it replaces machines, which takes longer than changes in place. */
export interface StepKind {
  readonly command: string;
  readonly replaces: boolean;
}

/** A shorter turn is only a note that a machine was found up to date. */
const leastMs = 1000;

/**
 * How long a machine took on average in the last rollout of this kind, in milliseconds, with the wait for its services; `undefined` if
 * none was done.
 */
export function lastStepMs(records: readonly JournalRecord[], { command, replaces }: StepKind): number | undefined {
  const begun = new Map<number, number>();
  let writer: string | undefined;
  let turns: number[] | undefined; // of the rollout that is read, if it is of this kind
  let last: readonly number[] = [];
  for (const record of records) {
    if (record.kind === "command") {
      writer = record.command;
      turns = undefined;
    }
    if (record.kind === "rollout")
      turns = writer === command && (record.former !== undefined) === replaces ? [] : undefined;
    if (record.kind === "intent" && record.operation === "upgrade") begun.set(record.seq, Date.parse(record.at));
    const from = record.kind === "outcome" && record.ok ? begun.get(record.seq) : undefined;
    const ms = from === undefined ? 0 : Date.parse(record.at) - from;
    if (ms < leastMs || !turns) continue;
    turns.push(ms);
    last = turns;
  }
  return last.length === 0 ? undefined : last.reduce((sum, ms) => sum + ms, 0) / last.length;
}
