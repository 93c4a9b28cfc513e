import { BeltError } from "../errors.ts";
import { parseDurationMs } from "../text/durations.ts";
import type { Clock } from "./clock.ts";

/*
 * Limits on answers are short, so that a dead host holds nobody up. Two things lengthen them: the user's answer timeout, for all
 * hosts, and a slow login, for the host that has shown by it that it is alive.
 */

/** What a message about such a limit ends with. */
export const waitLonger = "(to wait longer, use --answer-timeout)";

/** How long a host may take for an answer, in milliseconds, if its greeting or its login took `tookMs`. */
export function patienceAfter(tookMs: number): number {
  return Math.min(10 * Math.round(tookMs), 60_000);
}

/**
 * The answer timeout in milliseconds: that of the flag or the library's option, else `BELT_ANSWER_TIMEOUT`, else 0.
 *
 * @param given a duration such as `90s`, in which a bare number is seconds; or milliseconds.
 * @throws BeltError `usage.invalid`
 */
export function answerTimeoutOf(
  given: string | number | undefined,
  env: Readonly<Record<string, string | undefined>>,
): number {
  return durationOf(given, env, {
    option: "answerTimeoutMs",
    flag: "--answer-timeout",
    variable: "BELT_ANSWER_TIMEOUT",
    most: [3_600_000, "an hour"],
  });
}

/**
 * How long to wait for another command's lock, in milliseconds: as the flag or the library's option says, else `BELT_WAIT_FOR_LOCK`.
 * `undefined` leaves the choice to the command.
 *
 * @throws BeltError `usage.invalid`
 */
export function lockWaitOf(
  given: string | number | undefined,
  env: Readonly<Record<string, string | undefined>>,
): number | undefined {
  if (given === undefined && !env["BELT_WAIT_FOR_LOCK"]) return undefined;
  return durationOf(given, env, {
    option: "lockWaitMs",
    flag: "--wait-for-lock",
    variable: "BELT_WAIT_FOR_LOCK",
    most: [86_400_000, "a day"],
  });
}

/** The names of one setting, and its limit in milliseconds and in words. */
interface Setting extends Readonly<Record<"flag" | "option" | "variable", string>> {
  readonly most: readonly [number, string];
}

function durationOf(
  given: string | number | undefined,
  env: Readonly<Record<string, string | undefined>>,
  { option, flag, variable, most: [mostMs, most] }: Setting,
): number {
  const value = given ?? (env[variable] || 0);
  const ms = typeof value === "number" ? value : parseDurationMs(value.replace(/\d$/, "$&s"));
  if (ms !== undefined && ms >= 0 && ms <= mostMs) return ms;
  const [name, hint] =
    typeof given === "number"
      ? [option, "Give milliseconds, such as 60000."]
      : [given === undefined ? variable : flag, "Write it as 30s or 2m."];
  throw new BeltError("usage.invalid", `${name}: "${value}" is not a duration of at most ${most}`, {
    reason: "setting",
    hint,
  });
}

/** The same clock, on which no limit on an answer is shorter than `answerTimeoutMs`. */
export function withAnswerTimeout(clock: Clock, answerTimeoutMs: number): Clock {
  if (answerTimeoutMs === 0) return clock;
  return {
    now: () => clock.now(),
    elapsed: () => clock.elapsed(),
    sleep: (ms, signal) => clock.sleep(ms, signal),
    answerTimeoutMs,
  };
}
