import { z } from "zod";
import type { LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { SwarmFollower } from "../../core/observe/open-swarm.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { EngineCalls } from "../../swarm/api/calls.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { IdleDeadline } from "../../util/async/idle-deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { justAfter, type LogLine, LogParser, mostParts } from "./log-lines.ts";
import { Merge, type MergeSource } from "./merge.ts";
import { containerPath, hasEnded, machineOfTask, type NamedTask, openWithTasks, selectTasks } from "./select.ts";
import type { NodeFailure } from "./stats.ts";
import { StreamPool } from "./stream-pool.ts";

/** Which lines of logs to read. */
export interface TaskLogOptions {
  /** Whether to go on with new lines and new tasks, until the signal aborts or all that was named is removed. */
  readonly follow?: boolean;
  /** How many of each task's last lines to begin with; all by default. */
  readonly tail?: number | undefined;
  /** The earliest time, in milliseconds since the epoch. */
  readonly sinceMs?: number | undefined;
  /** Whether to leave out the tasks that have ended before the call. */
  readonly running?: boolean | undefined;
  /** Called with the tasks that have logs, before the first line. */
  readonly onStart?: (
    tasks: readonly (Pick<LogLine, "task" | "node"> & { readonly taskId?: string; readonly hasEnded?: boolean })[],
  ) => void;
  /** Called once for a node whose lines are missing, and again only if it has answered in between. The other nodes go on. */
  readonly onFailure?: (failure: NodeFailure) => void;
}

/** How long a node may take to begin its reply, and to go on with a log that is not followed. */
const openMs = 2.5 * readingDeadlineMs;
const idleMs = 60_000;

/** After how long a silence a followed log counts as read up to the present. */
const caughtUpMs = 1000;

/** How often a manager is asked for new tasks, and how long to wait for a node that has failed. */
const pollMs = 1000;
const retryMs = 5000;

const runningSchema = z.object({ State: z.object({ Running: z.boolean() }) }).transform(({ State }) => State.Running);

/** How far the log of one task was read. */
interface Cursor {
  tail: number | undefined;
  lastTime?: string | undefined;
  /** Whether the last followed stream ended by itself, as it does when the container stops. */
  hasEnded?: boolean;
  /** Whether only new lines can be read: the engine finds a time by reading from the start, which fails at a damaged line. */
  isDamaged?: boolean;
  /** When to read on, by the monotonic clock; never while it is being read, or is complete. */
  dueMs: number;
}

/**
 * The logs of the tasks that the names mean, each from its own node, merged by time. Followed logs are merged until they reach the
 * present; from then on, lines pass as they arrive.
 */
export async function* taskLogs(
  context: LiveCluster,
  options: TaskLogOptions & { readonly names: readonly string[] },
  outer: AbortSignal,
): AsyncGenerator<readonly LogLine[]> {
  const { names, tail, follow, sinceMs } = options;
  if (tail !== undefined && !(Number.isSafeInteger(tail) && tail >= 0))
    throw new BeltError("usage.invalid", `the number of lines must be a whole number, not ${tail}`);
  if (sinceMs !== undefined && !Number.isFinite(sinceMs))
    throw new BeltError("usage.invalid", `the start time of the logs must be a finite number, not ${sinceMs}`);
  const { swarm, tasks } = await openWithTasks(context, names, outer);
  const ended = new AbortController();
  const signal = AbortSignal.any([outer, ended.signal]);
  await using pool = new StreamPool(context, signal);
  const reader = new LogReader(context, { pool, options, signal });
  try {
    const { shown = [], left = [] } = Object.groupBy(tasks.filter(hasLog), (task) =>
      options.running && hasEnded(task) ? "left" : "shown",
    );
    options.onStart?.(
      shown.map((task) => ({ task: task.name, node: task.nodeName, taskId: task.id, hasEnded: hasEnded(task) })),
    );
    reader.skip(left);
    reader.read(shown, true);
    if (follow) {
      const more = reader.merge.add(false);
      watchTasks(context, { swarm, names, reader }, signal).then(more.end, (error) => ended.abort(error));
    }
    yield* reader.merge.read(signal);
  } finally {
    ended.abort();
  }
}

/** The logs of a node that has left the swarm went with it. */
function hasLog({ containerId, node, desiredState }: NamedTask): boolean {
  return containerId !== "" && (node !== undefined || desiredState === "running");
}

/** Hands new tasks to the reader until nothing that was named exists. The open logs go on while no manager answers. */
async function watchTasks(
  context: LiveCluster,
  { swarm, names, reader }: { swarm: OpenSwarm; names: readonly string[]; reader: LogReader },
  signal: AbortSignal,
): Promise<void> {
  const { clock } = context.deps;
  const follower = new SwarmFollower(context, swarm);
  const list = async (session: OpenSwarm, inner: AbortSignal): Promise<readonly NamedTask[] | undefined> => {
    const each = (names.length === 0 ? [[]] : names.map((name) => [name])).map((some) =>
      selectTasks(session, some, inner).catch((error: unknown) => {
        // A slot or a node may get a task again; a service that is gone has left its name too.
        if (!isBeltError(error, "usage.no-such-task")) throw error;
        const [service, place] = some[0]?.split(".") ?? [];
        if (service === undefined || place === undefined) return undefined;
        return selectTasks(session, [service], inner).then(
          () => [],
          () => undefined,
        );
      }),
    );
    const found = (await Promise.all(each)).filter((tasks) => tasks !== undefined);
    return found.length === 0 ? undefined : found.flat().filter(hasLog);
  };
  for (let hasFailed = false; ;) {
    await clock.sleep(pollMs, signal);
    try {
      const tasks = await follower.read(openMs, signal, list);
      if (!tasks) return;
      hasFailed = false;
      reader.answered("the managers");
      const isStale = ({ node, desiredState }: NamedTask) => desiredState === "running" && node?.status !== "ready";
      if (tasks.some(isStale)) follower.outdate();
      reader.read(
        tasks.filter((task) => !isStale(task)),
        false,
      );
    } catch (error) {
      signal.throwIfAborted();
      // The first time, the managers may be electing a leader, or a service may have gone between two calls.
      if (hasFailed) reader.failed("the managers", error);
      hasFailed = true;
    }
  }
}

/** Reads the logs of tasks into one merge, each line once. */
class LogReader {
  readonly merge = new Merge<LogLine>();
  readonly #context: Pick<LiveCluster, "deps">;
  readonly #pool: StreamPool;
  readonly #options: TaskLogOptions;
  readonly #signal: AbortSignal;
  readonly #cursors = new Map<string, Cursor>();
  readonly #failing = new Set<string>();

  constructor(
    context: Pick<LiveCluster, "deps">,
    { pool, options, signal }: { pool: StreamPool; options: TaskLogOptions; signal: AbortSignal },
  ) {
    this.#context = context;
    this.#pool = pool;
    this.#options = options;
    this.#signal = signal;
  }

  /** Starts on the tasks that have more to read. Those that appear later are read from their first line, and hold up no others. */
  read(tasks: readonly NamedTask[], isFirst: boolean): void {
    const { clock } = this.#context.deps;
    for (const task of tasks) {
      const cursor = this.#cursors.getOrInsertComputed(task.id, () => ({
        tail: isFirst ? this.#options.tail : undefined,
        dueMs: 0,
      }));
      if (cursor.dueMs > clock.elapsed()) continue;
      cursor.dueMs = Number.POSITIVE_INFINITY;
      const source = this.merge.add(isFirst);
      const failed = (error: unknown): void => {
        if (this.#signal.aborted || isBeltError(error, "engine.missing")) return; // old containers are removed
        if (isBeltError(error, "engine.refused")) {
          // A log driver that keeps nothing refuses for every task of its service.
          const subject = `service ${task.service.name}`;
          this.failed(task.nodeName, `${subject}: ${error.message.replace(/^.*?\/logs: /, "")}`, subject);
          return;
        }
        cursor.dueMs = clock.elapsed() + retryMs;
        this.failed(task.nodeName, error);
      };
      this.#readOne(task, cursor, source).catch(failed).finally(source.end);
    }
  }

  /** Never reads these tasks, also when they are listed again. */
  skip(tasks: readonly NamedTask[]): void {
    for (const { id } of tasks) this.#cursors.set(id, { tail: undefined, dueMs: Number.POSITIVE_INFINITY });
  }

  /** Reports a failure, unless one with the same key stands. */
  failed(node: string, error: unknown, key = node): void {
    if (!this.#failing.has(key)) this.#options.onFailure?.({ node, message: messageOf(error) });
    this.#failing.add(key);
  }

  answered(node: string): void {
    if (this.#options.follow) this.#failing.delete(node);
  }

  async #readOne(task: NamedTask, cursor: Cursor, source: MergeSource<LogLine>): Promise<void> {
    const { clock } = this.#context.deps;
    const follows = this.#options.follow === true && !hasEnded(task);
    using place = await this.#pool.take(machineOfTask(task));
    using idle = new IdleDeadline({ ms: idleMs, what: `${task.nodeName} sent no log data` }, clock, this.#signal);
    const late = { ms: openMs, what: `${task.nodeName} did not answer` };
    const ask = <T>(work: (inner: AbortSignal) => Promise<T>): Promise<T> =>
      withDeadline(late, clock, idle.signal, work);
    const open = (tail: number | undefined) => {
      const path = `${containerPath(task)}/logs?${this.#query({ ...cursor, tail }, follows)}`;
      return ask((inner) => place.calls.open({ method: "GET", path, isCheap: true }, inner));
    };
    const last = !follows && !cursor.lastTime && cursor.tail && cursor.tail < mostParts ? cursor.tail : 0;
    // An engine does not always say that it has given up in the middle of a log.
    const ending = follows || cursor.tail === 0 ? "" : ask((inner) => this.#endTime(place.calls, task, inner));
    if (cursor.tail && last === 0) await ending; // a tail that is too long to hold cannot be read twice
    const opening = open(last > 0 ? last + 1 : cursor.tail);
    const [endTime, { body, headers }] = await Promise.all([ending, opening]).catch((error: unknown) => {
      opening.then((reply) => reply.body.destroy()).catch(() => {});
      throw error;
    });
    const unread = [body];
    async function* lastParts(parts: number): AsyncIterable<Buffer> {
      for await (const chunk of unread.pop() ?? (await open(parts)).body) {
        idle.restart();
        yield chunk;
      }
    }
    this.answered(task.nodeName);
    // The node's own time, because its clock may differ from ours.
    const present = new Date(Date.parse(headers.date ?? "") || 0).toISOString().slice(0, 19);
    if (cursor.tail === 0) cursor.lastTime ??= `${present}.000000000Z`; // where to resume, if no line comes before a break
    using quiet = new IdleDeadline({ ms: caughtUpMs, what: "no line came" }, clock, idle.signal);
    if (follows) quiet.signal.addEventListener("abort", source.release);
    const counted = follows ? quiet : idle;
    const parser = new LogParser(task);
    const fromTime = cursor.lastTime ?? "";
    const pass = async (lines: readonly LogLine[]): Promise<void> => {
      counted.pause();
      await source.push(lines);
      counted.restart();
      // Lines of stdout and stderr may be slightly out of order.
      for (const { time } of lines) if (time > (cursor.lastTime ?? "")) cursor.lastTime = time;
      if (follows && (cursor.lastTime ?? "") >= present) source.release();
    };
    (follows ? idle : quiet).pause();
    const passAll = async (chunks: AsyncIterable<Buffer>): Promise<void> => {
      for await (const chunk of chunks) await pass(parser.push(chunk));
      await pass(parser.flush());
    };
    // The last line may have been written between the two replies, so only a second reading proves a log short.
    const isShort = (time = ""): boolean => parser.error === "" && time < endTime;
    try {
      if (last > 0) {
        const lines = await parser.lastLines(last, lastParts);
        const isBehind = isShort() && lines.every(({ time }) => isShort(time));
        await pass(isBehind ? await parser.lastLines(last, lastParts) : lines);
      } else {
        await passAll(body);
        if (!cursor.tail && isShort(cursor.lastTime)) await passAll((await open(undefined)).body);
      }
    } catch (cause) {
      idle.signal.throwIfAborted();
      throw new BeltError("engine.unreachable", `the connection to ${task.nodeName} broke`, { cause });
    }
    const reachedTime = cursor.lastTime ?? "";
    const isStuck = follows && task.state === "running" && cursor.hasEnded === true && reachedTime === fromTime;
    const runs = (inner: AbortSignal) => place.calls.get(`${containerPath(task)}/json`, runningSchema, inner);
    if (parser.error !== "" || reachedTime < endTime || (isStuck && (await ask(runs))))
      this.#cutShort(task, cursor, parser.error);
    cursor.hasEnded = follows;
    // Its container has stopped or has yet to start: the next list of tasks tells which.
    if (follows) cursor.dueMs = 0;
  }

  /** The time of a log's last line; empty if it has none that is wanted. */
  async #endTime(calls: EngineCalls, task: NamedTask, signal: AbortSignal): Promise<string> {
    const path = `${containerPath(task)}/logs?${this.#query({ tail: 1 }, false)}`;
    const parser = new LogParser(task);
    let time = "";
    for await (const chunk of (await calls.open({ method: "GET", path, isCheap: true }, signal)).body)
      time = parser.push(chunk).at(-1)?.time ?? time;
    return time;
  }

  #cutShort({ id, name, nodeName }: NamedTask, cursor: Cursor, error: string): void {
    const said = error.trim() && ` (${error.trim()})`;
    const next = this.#options.follow
      ? "Only its new lines follow."
      : `For its last lines: belt logs ${name} --tail 10`;
    this.failed(nodeName, `Docker cannot read the whole log of ${name}${said}. ${next}`, id);
    Object.assign(cursor, { isDamaged: true, tail: 0, lastTime: undefined });
  }

  #query({ lastTime, tail, isDamaged }: Omit<Cursor, "dueMs">, follows: boolean): URLSearchParams {
    const { sinceMs } = this.#options;
    const query = new URLSearchParams({ stdout: "1", stderr: "1", timestamps: "1", follow: follows ? "1" : "0" });
    if (isDamaged) return new URLSearchParams([...query, ["tail", "0"]]);
    if (sinceMs !== undefined) query.set("since", (Math.max(0, sinceMs) / 1000).toFixed(3));
    if (lastTime !== undefined) query.set("since", justAfter(lastTime));
    else if (tail !== undefined) query.set("tail", String(tail));
    return query;
  }
}
