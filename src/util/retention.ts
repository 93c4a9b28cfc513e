import { BeltError } from "./errors.ts";

/** The periods of a rule, in milliseconds. */
const periods: Readonly<Record<string, number>> = { h: 3_600_000, d: 86_400_000, w: 7 * 86_400_000 };

const recentMs = 86_400_000;

/** Weeks begin on Monday; the epoch was a Thursday. */
const firstMonday = 4 * 86_400_000;

/** One backup for each of the last `count` periods that have any. */
export interface KeepRule {
  readonly count: number;
  readonly periodMs: number;
}

/** Reads rules such as `24h,7d,4w`. @throws BeltError `usage.invalid` */
export function parseKeep(text: string): readonly KeepRule[] {
  return text.split(",").map((part) => {
    const [, count, unit = ""] = /^([1-9][0-9]{0,3})([hdw])$/.exec(part.trim()) ?? [];
    if (count !== undefined) return { count: Number(count), periodMs: periods[unit] ?? 0 };
    throw new BeltError("usage.invalid", `"${part}" is not a valid rule for which backups to keep`, {
      hint: "For example 7d,4w: one a day for seven days, and one a week for four weeks.",
    });
  });
}

/**
 * The backups that no rule keeps. Each rule keeps the newest of each of its periods, in UTC; periods without a backup do not
 * count, so nothing is lost while no backups are made. The newest backup is always kept. Pure.
 *
 * @param backups of one cluster.
 * @param nowMs if given, all backups of the last 24 hours stay too: one may have been made just before a risky change.
 */
export function superfluous<B extends { readonly at: number }>(
  backups: readonly B[],
  rules: readonly KeepRule[],
  nowMs = Number.POSITIVE_INFINITY,
): readonly B[] {
  const newestFirst = backups.toSorted((left, right) => right.at - left.at);
  const kept = new Set(newestFirst.slice(0, 1));
  for (const { count, periodMs } of rules) {
    const newest = new Map<number, B>();
    for (const backup of newestFirst) {
      const period = Math.floor((backup.at - firstMonday) / periodMs);
      if (!newest.has(period)) newest.set(period, backup);
    }
    for (const backup of [...newest.values()].slice(0, count)) kept.add(backup);
  }
  return newestFirst.filter((backup) => !kept.has(backup) && nowMs - backup.at >= recentMs);
}
