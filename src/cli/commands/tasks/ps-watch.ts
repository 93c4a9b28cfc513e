import type { Task } from "../../../ops/tasks/list.ts";
import type { TaskListing } from "../../../ops/tasks/watch.ts";
import { visible, visibleLine } from "../../../util/text/visible.ts";
import { count } from "../../arguments/units.ts";
import type { Call } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { writeAll } from "../../render/machine-output.ts";
import type { Paint } from "../../render/paint.ts";
import { jsonLines } from "../../render/progress/renderer.ts";
import { taskLine, taskTable } from "../../render/tasks.ts";
import { joinWords } from "../../render/wrap.ts";

/** Turns each listing into the text for standard output. */
interface View extends Partial<Disposable> {
  next(listing: TaskListing): string;
}

/** `belt ps --watch`: shows the tasks until Ctrl-C. */
export async function watchTasks(call: Call, outer: CliContext): Promise<number> {
  const { io, globals } = outer;
  try {
    await using cluster = await openCluster(outer, quiet);
    return await stoppable(outer, async (context) => {
      const signal = AbortSignal.any([context.signal, io.outputClosed]);
      const screen = io.terminal.stdout ? io.screen?.other : undefined;
      const view = globals.json ? jsonChanges(context) : screen ? redrawn(context, screen) : plainChanges(context);
      try {
        for await (const listing of cluster.tasks.watch(call.args, { all: call.flag("--all") }, signal)) {
          context.endHeartbeat?.();
          await writeAll(io.stdout, view.next(listing), signal);
        }
      } catch (error) {
        if (!io.outputClosed.aborted) throw error;
      } finally {
        view[Symbol.dispose]?.();
      }
      return exitCodes.done;
    });
  } catch (error) {
    if (!globals.json) throw error;
    // Without --watch, the error would be a document of several lines.
    await jsonLines((text) => io.stdout.write(visible(text)), io.clock).close({ kind: "threw", error });
    outer.jsonEnd.isPrinted = true;
    throw error;
  }
}

/** The tasks that are new, changed or gone. A task's time alone is no change: an election renews it. */
function changesOf(before: readonly Task[], after: readonly Task[]): readonly { task: Task; isGone: boolean }[] {
  const summary = (task: Task): string => JSON.stringify({ ...task, updatedAt: undefined });
  const [known, ids] = [new Set(before.map(summary)), new Set(after.map(({ id }) => id))];
  return [
    ...before.filter(({ id }) => !ids.has(id)).map((task) => ({ task, isGone: true })),
    ...after.filter((task) => !known.has(summary(task))).map((task) => ({ task, isGone: false })),
  ];
}

function jsonChanges({ io }: CliContext): View {
  let last: TaskListing | undefined;
  return {
    next: (listing) => {
      const { tasks, readAt, staleReason } = listing;
      const time = new Date(io.clock.now()).toISOString();
      const events: object[] = changesOf(last?.tasks ?? [], tasks).map(({ task, isGone }) => ({
        event: isGone ? "task-gone" : "task",
        time,
        task,
      }));
      if (staleReason !== last?.staleReason)
        events.push(
          staleReason === null ? { event: "current", time } : { event: "stale", time, readAt, message: staleReason },
        );
      last = listing;
      return events.map((event) => `${visible(JSON.stringify({ version: 1, ...event }))}\n`).join("");
    },
  };
}

function plainChanges(context: CliContext): View {
  let last: TaskListing | undefined;
  return {
    next: (listing) => {
      const before = last;
      last = listing;
      const { tasks, readAt, staleReason } = listing;
      if (!before && tasks.length === 0) say(context, "There are no tasks.");
      if (!before) return tasks.length === 0 ? "" : taskTable(tasks, Date.parse(readAt), context.io.columns);
      if (staleReason !== before.staleReason)
        say(context, staleReason === null ? "The list is current again." : `belt: the list is ${staleText(listing)}`);
      return changesOf(before.tasks, tasks)
        .map(({ task, isGone }) => `${readAt.slice(0, 19)}Z  ${visibleLine(taskLine(task, isGone))}\n`)
        .join("");
    },
  };
}

function staleText({ readAt, staleReason }: TaskListing): string {
  return visibleLine(`stale since ${readAt.slice(11, 19)} UTC, and belt keeps trying: ${staleReason}`);
}

/** Draws on the terminal's alternate screen, which leaves the user's scrollback alone. The last picture is printed when it ends. */
function redrawn({ io, paint }: CliContext, screen: NodeJS.WriteStream): View {
  let last: TaskListing | undefined;
  const lines = (): readonly string[] =>
    last ? frameOf(last, { columns: screen.columns || 80, rows: screen.rows || 24 }, paint.stdout) : [];
  const picture = (): string =>
    `\u001b[H${lines()
      .map((line) => `\u001b[2K${line}\n`)
      .join("")}\u001b[J`;
  const redraw = (): void => {
    if (last) io.stdout.write(picture());
  };
  screen.on("resize", redraw);
  return {
    next: (listing) => {
      const enter = last ? "" : "\u001b[?1049h";
      last = listing;
      return `${enter}${picture()}`;
    },
    [Symbol.dispose]: () => {
      screen.off("resize", redraw);
      if (last) io.stdout.write(`\u001b[?1049l${lines().join("\n")}\n`);
    },
  };
}

/** The lines of one picture. They leave the last row to the cursor, so that the terminal never scrolls. */
function frameOf(
  listing: TaskListing,
  { columns, rows }: { readonly columns: number; readonly rows: number },
  paint: Paint,
): readonly string[] {
  const { tasks, readAt, staleReason } = listing;
  const clipped = (line: string): string => line.slice(0, columns);
  const status =
    staleReason === null
      ? [paint("dim", clipped(`${count(tasks.length, "task")} at ${readAt.slice(11, 19)} UTC. Ctrl-C to quit.`))]
      : joinWords(`The list is ${staleText(listing)}`.split(" "), columns)
          .slice(0, 3)
          .map((line) => paint("yellow", clipped(line)));
  const height = Math.max(1, rows - 1);
  const isCalm = ({ state, desiredState, reason }: Task): boolean =>
    reason === null && state === "running" && desiredState === "running";
  const byUrgency = tasks.toSorted((a, b) => Number(isCalm(a)) - Number(isCalm(b)));
  for (let shown = Math.min(tasks.length, height); ; shown -= 1) {
    const chosen = new Set(byUrgency.slice(0, shown));
    const some = tasks.filter((task) => chosen.has(task));
    const body = shown === 0 ? [] : taskTable(some, Date.parse(readAt), columns).trimEnd().split("\n");
    const more = shown < tasks.length ? [`and ${tasks.length - shown} more; belt ps lists all`] : [];
    const all = [...status, ...[...body, ...more].map(clipped)];
    if (all.length <= height || shown === 0) return all.slice(0, height);
  }
}
