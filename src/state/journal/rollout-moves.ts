/** What each thing that happens in a rollout makes of the stored value. Each function returns the same value if nothing changes. */
import type { JournalRecord } from "./records.ts";
import { type ChangeKind, isOver, isPowerChange, type Progress, type Rollouts, type Series } from "./rollout-value.ts";

type Of<Kind> = Extract<JournalRecord, { kind: Kind }>;

/** A shorter step only notes that a machine was found up to date. */
const leastMs = 1000;

const without = (names: readonly string[], name: string): string[] => names.filter((one) => one !== name);
const union = (...lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())];
const others = <T extends { machine: string }>(all: readonly T[], name: string): T[] =>
  all.filter(({ machine }) => machine !== name);
const changesEngines = (kind: ChangeKind): boolean => kind === "engine" || kind === "apply";

/** A command begins, so the steps of the one before are over. */
export function commandBegins(now: Rollouts): Rollouts {
  return now.steps.length === 0 ? now : { ...now, steps: [] };
}

/** A command is about to change these machines one after another. */
export function enlisted(now: Rollouts, record: Of<"rollout">, writer: Of<"command">): Rollouts {
  const { machines, change: { kind } = applying, live = false } = record;
  if (isPowerChange(kind))
    return { ...now, power: machines.length > 0 ? progressOf(record, writer, now.power) : undefined };
  const named = new Set(machines);
  const next = {
    ...now,
    last: progressOf(record, writer, now.last),
    power: undefined,
    live: live ? union(now.live, machines) : now.live.filter((name) => !named.has(name)),
    wasHosts: live || kind === "undo" ? now.wasHosts : kind === "hosts",
  };
  if (live || !changesEngines(kind)) return next;
  const { series, planned } = now;
  return series && (!isOver(series) || series.fence === writer.fence)
    ? { ...next, series: extended(series, record, writer) }
    : { ...next, planned: extended(planned?.kind === kind ? planned : undefined, record, writer) };
}

const applying = { kind: "apply", replaces: false } as const;

/** The same kind of change resumes an unfinished rollout, also for some of its machines, unless it names one that was done. */
function progressOf(record: Of<"rollout">, writer: Of<"command">, before: Progress | undefined): Progress {
  const { at, machines, flags, change = applying, options = {}, live = false } = record;
  const same = before?.change.kind === change.kind ? before : undefined;
  const running = same?.fence === writer.fence ? same : undefined; // it has found more machines to change
  const [open, named] = [new Set(same?.unfinished), new Set(machines)];
  const resumed = running ?? (machines.every((name) => open.has(name)) ? same : undefined);
  const { startedAt, user, host } = resumed ?? { ...writer, startedAt: at };
  const failures = same?.failures ?? [];
  return {
    ...{ change, options, flags, command: writer.command, fence: writer.fence, startedAt, storedAt: at, user, host },
    isLive: live,
    hasStep: running?.hasStep ?? false,
    unfinished: union(machines, resumed ? inOrder(resumed).flat() : failures.map(({ machine }) => machine)),
    begun: running?.begun ?? [],
    done: resumed?.done.filter((name) => !named.has(name)) ?? [],
    failures,
    pause: same?.pause,
  };
}

/** The unfinished machines: those under way, those that have failed, and the rest. */
export function inOrder({ unfinished, begun, failures }: Progress): readonly [string[], string[], string[]] {
  const failed = new Set(failures.flatMap(({ machine, stands }) => (stands ? machine : [])));
  const [rest, isBegun] = [unfinished.filter((name) => !failed.has(name)), new Set(begun)];
  return [rest.filter((name) => isBegun.has(name)), [...failed], rest.filter((name) => !isBegun.has(name))];
}

function extended(before: Series | undefined, record: Of<"rollout">, writer: Of<"command">): Series {
  const { at, machines, change: { kind } = applying, former = {} } = record;
  const { command, user, host, fence } = writer;
  const empty = { commands: [], unfinished: [], machines: [], changed: [], former: [] };
  const series: Series = before ?? { ...empty, kind, command, startedAt: at, user, host, fence };
  const due = machines.map((machine) => ({ machine, kind, replaces: Object.hasOwn(former, machine) }));
  const known = new Set(series.former.map(({ machine }) => machine));
  const makes = Object.entries(former).map(([machine, make]) => ({ machine, make, isReplaced: false }));
  return {
    ...series,
    fence,
    commands: union(series.commands, [command]),
    unfinished: [...new Map([...series.unfinished, ...due].map((one) => [one.machine, one])).values()],
    former: [...series.former, ...makes.filter(({ machine }) => !known.has(machine))],
  };
}

/** Changes the rollout of this kind, if there is one. */
function onRollout(now: Rollouts, kind: ChangeKind, change: (progress: Progress) => Progress): Rollouts {
  const place = isPowerChange(kind) ? "power" : "last";
  const progress = now[place];
  return progress?.change.kind === kind ? { ...now, [place]: change(progress) } : now;
}

/** The same for the one that the command with this number works on, or else the last. */
function onCurrent(now: Rollouts, fence: number, change: (progress: Progress) => Progress): Rollouts {
  const current = now.power?.fence === fence ? now.power : now.last;
  return current ? onRollout(now, current.change.kind, change) : now;
}

/** A machine's step begins. */
export function stepBegins(now: Rollouts, { on, at }: Of<"intent">, kind: ChangeKind): Rollouts {
  const next = onRollout({ ...now, steps: [...now.steps, { machine: on, at }] }, kind, (progress) => ({
    ...progress,
    hasStep: true,
    begun: union(progress.begun, [on]),
    failures: others(progress.failures, on).map((one) => (progress.hasStep ? one : { ...one, stands: false })),
    failedSpare: undefined,
    pause: undefined,
  }));
  const series = now.planned ?? now.series;
  if (!series || !changesEngines(kind) || now.live.includes(on)) return next;
  const more = series.unfinished.some(({ machine, replaces }) => machine === on && replaces) ? [] : [on];
  const begun = { machines: union(series.machines, more), changed: union(series.changed, more) };
  return { ...next, planned: undefined, series: { ...series, ...begun } };
}

/** A machine's step ends, in the command with this number. */
export function stepEnds(
  now: Rollouts,
  { on, kind, fence }: { readonly on: string; readonly kind: ChangeKind; readonly fence: number },
  { at, ok, detail }: Of<"outcome">,
): Rollouts {
  const step = now.steps.find(({ machine }) => machine === on);
  if (detail === "superseded")
    return step ? now : onRollout(now, kind, (progress) => ({ ...progress, begun: without(progress.begun, on) }));
  const next = onRollout({ ...now, steps: others(now.steps, on) }, kind, (progress) => {
    if (ok)
      return { ...dropped(progress, on), done: union(progress.done, progress.unfinished.includes(on) ? [on] : []) };
    if (detail === "interrupted") return progress;
    const { failedSpare: spare, failures, begun } = progress;
    const failure = { at, machine: on, code: detail, ...(spare !== undefined && { spare }), stands: true };
    return { ...progress, begun: without(begun, on), failures: [...failures, failure] };
  });
  if (!ok) return next;
  const ms = step && !now.live.includes(on) ? Date.parse(at) - Date.parse(step.at) : 0;
  const timed = ms < leastMs ? next : { ...next, times: withTime(now, { on, kind, fence, ms }) };
  const { series } = now;
  if (series && kind === "undo") return { ...timed, series: { ...series, changed: without(series.changed, on) } };
  if (!series || !changesEngines(kind)) return timed;
  return { ...timed, series: { ...series, unfinished: others(series.unfinished, on) } };
}

function withTime(
  { times, series }: Rollouts,
  { on, kind, fence, ms }: { on: string; kind: ChangeKind; fence: number; ms: number },
): Rollouts["times"] {
  const replaces = kind === "apply" && (series?.unfinished.find(({ machine }) => machine === on)?.replaces ?? false);
  const before = times.find((one) => one.kind === kind && one.replaces === replaces);
  const sum = before?.fence === fence ? before : { kind, replaces, fence, steps: 0, ms: 0 };
  return [...times.filter((one) => one !== before), { ...sum, steps: sum.steps + 1, ms: sum.ms + ms }];
}

function dropped(progress: Progress, name: string): Progress {
  const { unfinished, begun, failures } = progress;
  const rest = { unfinished: without(unfinished, name), begun: without(begun, name), failures: others(failures, name) };
  return { ...progress, ...rest };
}

/** A machine is removed. If that is part of its step, another one takes its place. */
export function removed(now: Rollouts, name: string): Rollouts {
  const isReplaced = now.steps.some(({ machine }) => machine === name);
  const { last, power, series } = now;
  const isNamed = [last?.unfinished, power?.unfinished, series?.machines].some((names) => names?.includes(name));
  if (!isNamed && !series?.unfinished.some(({ machine }) => machine === name)) return now;
  return {
    ...now,
    ...(!isReplaced && { last: last && dropped(last, name), power: power && dropped(power, name) }),
    series: series && {
      ...series,
      machines: without(series.machines, name),
      changed: without(series.changed, name),
      unfinished: isReplaced ? series.unfinished : others(series.unfinished, name),
      former: series.former.map((one) => (isReplaced && one.machine === name ? { ...one, isReplaced } : one)),
    },
  };
}

/** A machine fails. During a step, it may be the spare that was to take another one's work. */
export function machineFails(now: Rollouts, name: string, fence: number): Rollouts {
  if (now.steps.length === 0) return now;
  return onCurrent(now, fence, (progress) =>
    progress.unfinished.includes(name) || progress.done.includes(name) ? progress : { ...progress, failedSpare: name },
  );
}

/** The rollout stops between two machines. */
export function paused(now: Rollouts, { at, by }: Of<"paused">, fence: number): Rollouts {
  return onCurrent(now, fence, (progress) => ({ ...progress, pause: { at, by } }));
}
