import { Progress } from "../../../state/progress.ts";
import { durationText } from "../../arguments/units.ts";
import type { CliContext, Io } from "../../context.ts";
import { listening } from "../../log/listening.ts";
import { say } from "../../output.ts";
import { briefNames, firstLines, withBriefNames } from "../many.ts";
import { isLarge } from "./texts.ts";

/** How long a command may print nothing, in milliseconds. A wait that reports by itself does so a little sooner. */
const silenceMs = 9000;

/**
 * Runs a command, and says on standard error what it waits for whenever it has printed nothing for a while: before its plan as well as
 * after it. Not while a question is open, and no more once live rows, another program or a stream from a machine have the output.
 */
export async function withHeartbeat(outer: CliContext, run: (context: CliContext) => Promise<number>): Promise<number> {
  const { io } = outer;
  const { clock } = io;
  const ended = new AbortController();
  const began = clock.elapsed();
  const progress = new Progress();
  let [lastOutput, questions] = [began, 0];
  let lastWait: string | undefined;
  const watched = (stream: Io["stdout"]): Io["stdout"] =>
    new Proxy(stream, {
      get: (target, key) => {
        if (key === "write") [lastOutput, lastWait] = [clock.elapsed(), undefined];
        const value: unknown = Reflect.get(target, key);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  const asking =
    (ask: Io["ask"]): Io["ask"] =>
    async (question, signal) => {
      questions += 1;
      return await ask(question, signal).finally(() => {
        questions -= 1;
        lastOutput = clock.elapsed();
      });
    };
  const own = {
    stdout: watched(io.stdout),
    stderr: watched(io.stderr),
    ask: asking(io.ask),
    askHidden: asking(io.askHidden),
  };
  const context: CliContext = {
    ...outer,
    io: Object.assign(Object.create(io), own), // not a copy: reading `stdin` opens it
    library: listening(outer.library, (event) => {
      progress.apply(event);
      lastWait = event.event === "note" && isWaitNote(event) ? event.message : undefined;
    }),
    endHeartbeat: () => ended.abort(),
  };
  const beat = async (): Promise<void> => {
    for (;;) {
      await io.sleepInBackground(Math.max(0, lastOutput + silenceMs - clock.elapsed()), ended.signal);
      if (clock.elapsed() - lastOutput < silenceMs) continue;
      const since = durationText(clock.elapsed() - began);
      if (questions === 0)
        say(outer, withBriefNames(lastWait ?? `still waiting (${since}): ${awaited(progress, clock.now())}`));
      [lastOutput, lastWait] = [clock.elapsed(), undefined];
    }
  };
  beat().catch(() => {}); // the command has ended
  try {
    return await run(context);
  } finally {
    ended.abort();
  }
}

/** Whether a note only says that a wait goes on, as those of `util/async/wait.ts` do. */
export function isWaitNote({ message }: { readonly message: string }): boolean {
  return message.startsWith("still waiting (");
}

/** What is under way: `for mg[1:2] at join; for node3 to let root in`. */
function awaited(progress: Progress, nowMs: number): string {
  const doing = [...progress.machines.values()].flatMap(({ name, atWork, waiting }) => {
    if (waiting && waiting.until > nowMs) return [{ name, what: `to ${waiting.owes}`, found: waiting.found }];
    return atWork ? [{ name, what: `at ${atWork.phase}`, found: undefined }] : [];
  });
  const byWhat = [...Map.groupBy(doing, ({ what }) => what)];
  const large = isLarge(progress);
  const parts = byWhat.map(([what, some]) => {
    const names = some.map(({ name }) => name);
    const found = some[0]?.found;
    return `for ${briefNames(names, large)} ${what}${found ? `: ${found}` : ""}`;
  });
  const all = [...parts, ...progress.works.keys()];
  return (large ? firstLines(all) : all).join("; ") || "for the provider, a machine or the swarm";
}
