import type { RolloutStatus } from "../../ops/rollout/status.ts";
import { culprit } from "../../state/journal/rollouts.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { table } from "./table.ts";

/** A machine that failed, and why in the words of its log, if that is still there. */
export type ReportedFailure = RolloutStatus["failed"][number] & { readonly message: string | undefined };

/** A rollout for people: who, how far, why it stopped, and the commands that go on and back. */
export function rolloutText(rollout: RolloutStatus, failures: readonly ReportedFailure[]): string {
  const { command, startedAt, user, host, state, done, underWay, left, next } = rollout;
  const failed = failures.map(culprit);
  const waiting = failures.flatMap(({ machine, spare }) => (spare === undefined ? [] : [machine]));
  const rows = [
    ["done", namesOf(done)],
    [state === "under way" ? "under way" : "begun", namesOf([...underWay, ...waiting])],
    ...(failed.length > 0 ? [["failed", namesOf(failed)]] : []),
    ["left", namesOf(left)],
  ];
  const why = [...pauseText(rollout), ...failures.map(failureText)].join("; ");
  const lines = [
    `\`${command}\` of ${user} on ${host}, started at ${startedAt}: ${state}${why === "" ? "" : `, ${why}`}`,
    table(["", "MACHINES"], rows).trimEnd(),
    ...(next ? [`Next: belt rollout resume, which runs ${quoteCommand(["belt", ...next])}`] : []),
    ...undoText(rollout),
  ];
  return `${lines.join("\n")}\n`;
}

/** The way back, unless it is what goes on. */
function undoText({ startedAt, state, next, undo }: RolloutStatus): readonly string[] {
  if (!undo || state === "under way" || next?.join(" ").startsWith("rollout undo")) return [];
  const since =
    undo.startedAt === startedAt ? "" : ` \`${undo.command}\`, started at ${undo.startedAt} and not finished`;
  return [`${next ? "Or back" : "Back"} to what was before${since}: belt rollout undo`];
}

function namesOf(names: readonly string[] | undefined): string {
  if (!names) return "known where it was started";
  return names.length === 0 ? "none" : compressNames(names);
}

function pauseText({ stop, pausing }: RolloutStatus): readonly string[] {
  if (pausing !== undefined) return [`pausing, as ${pausing} asked`];
  return stop?.kind === "paused" ? [`as ${stop.by} asked`] : [];
}

function failureText({ code, message, ...turn }: ReportedFailure): string {
  return message ?? `${culprit(turn)} with ${code}`;
}
