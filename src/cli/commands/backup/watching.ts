import type { Watching } from "../../../ops/recovery/watch-swarm.ts";
import type { Emit } from "../../../state/events.ts";
import { parseDuration } from "../../arguments/units.ts";
import type { Call, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";

/** The options of commands that end with a look at the whole swarm. */
export const watchingOptions: readonly OptionSpec[] = [
  { flags: "--verify <time>", summary: "How long to wait at the end for the complete swarm (default: 2m)" },
  { flags: "--steady <time>", summary: "How long it must then stay complete (default: 1m; 0 skips this)" },
];

/** How the end of a command is watched. Ctrl-C then ends only the watching. */
export function watchingOf(call: Call, { io }: Pick<CliContext, "io">, emit: Emit): Watching {
  const verifyMs = parseDuration(call.text("--verify") ?? "2m", "--verify");
  const steadyMs = parseDuration(call.text("--steady") ?? "1m", "--steady");
  const onComplete = () => {
    const work = `watch for ${steadyMs / 1000} seconds whether all nodes stay ready; Ctrl-C ends only that`;
    emit({ event: "work-started", at: io.clock.now(), work });
    const held = io.holdInterrupts();
    return {
      signal: held.signal,
      [Symbol.dispose]: () => {
        held[Symbol.dispose]();
        emit({ event: "work-finished", at: io.clock.now(), work, effect: "unchanged" });
      },
    };
  };
  return { verifyMs, steadyMs, onComplete };
}
