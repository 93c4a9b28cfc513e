import { ScriptedHook } from "../../../config/read/hook-script.ts";
import type { HookName } from "../../../config/schema/host-settings.ts";
import type { EngineSpec } from "../../../config/types.ts";
import type { Connection } from "../../../ssh/connection.ts";
import { hidingCredentials } from "../../../util/credentials.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import type { Secret } from "../../../util/secret.ts";
import { base64, sha256, stageFunctions, writeLines } from "./file-scripts.ts";
import { folder } from "./paths.ts";
import { field, mustRunScript, runScript } from "./script.ts";
import { inspectingFirst, type Step } from "./step.ts";

/** How long a script of the user's may take, in seconds. */
const secondsFor = (name: HookName): number => (name === "healthy" ? 60 : 600);

/**
 * Runs a script of the cluster file on a host, unless the same text has run there without a failure before.
 *
 * @throws BeltError `host.unfit` if it fails, with its last line.
 */
export function hook(name: Exclude<HookName, "healthy">): Step {
  const done = `${folder}/hooks/${name}`;
  const detail = `${name} has run`;
  return {
    ...inspectingFirst({
      phase: "host",
      title: `Hook ${name}`,
      look: async ({ connection, hostSpec }, signal) => {
        const text = hostSpec?.hooks[name];
        const script = { title: "check which hooks have run", text: `say done "$(cat ${done} 2>/dev/null)"` };
        const digest = sha256(text?.reveal() ?? "");
        if (!text || field(await mustRunScript(connection, script, signal), "done") === digest)
          return { detail, changes: [] };
        return {
          detail,
          changes: [`run the hook ${name}`],
          act: async (context, inner) => {
            const work = async (): Promise<void> => {
              await context.beforeChange();
              await runHook(context.connection, { name, text, engine: context.engineSpec }, inner);
              const note = [stageFunctions, ...writeLines(done, digest, "600")].join("\n");
              await mustRunScript(context.connection, { title: "record that the hook has run", text: note }, inner);
            };
            await (context.facts.swarmState && context.inPlace ? context.inPlace(work, inner) : work());
            return { effect: "changed", detail };
          },
        };
      },
    }),
    isDue: ({ hostSpec }) => hostSpec?.hooks[name] !== undefined,
  };
}

/**
 * Runs a script of the user's as root. One that does not end is ended with all that it started, also if beltkit was killed: then by
 * the next one.
 *
 * @throws BeltError `host.unfit` if it fails, with its last line, in which credentials are hidden.
 */
export async function runHook(
  connection: Connection,
  { name, text, engine }: { readonly name: HookName; readonly text: Secret; readonly engine: EngineSpec },
  signal: AbortSignal,
): Promise<void> {
  const seconds = secondsFor(name);
  const script = {
    title: `run the hook ${name}`,
    text: `export BELT_HOOK=${name} BELT_HOOK_MACHINE=${quoteArgument(connection.name)}${hookScript(ScriptedHook.scriptOf(text), seconds)}`,
    deadlineMs: (seconds + 60) * 1000,
  };
  const { code, output } = await runScript(connection, script, signal);
  if (code === 0) return;
  const hide = hidingCredentials(engine.registries?.map(({ password }) => password.reveal()) ?? []);
  const said = hide(output).split("\n").at(-1) || "no output";
  const how = code === 124 ? `timed out after ${seconds} s` : `exited with code ${code}`;
  throw new BeltError("host.unfit", `${connection.name}: the hook ${name} ${how}: ${said}`, {
    hint: `Fix the reported problem on the host, or correct the script host.hooks.${name} in the cluster file (at the top level or in this machine's group).`,
    retryable: true,
  });
}

/** `timeout` leads a group of processes. The text comes over stdin: it may contain credentials, and must appear in no argv. */
function hookScript(text: string, seconds: number): string {
  return `
note=/run/beltkit-hook
old=$(cat $note 2>/dev/null)
if [ -n "$old" ] && [ "$(cat "/proc/$old/comm" 2>/dev/null)" = timeout ]; then
  kill -- "-$old"
  for _ in 1 2 3 4 5 6 7 8 9 10; do ! kill -s 0 -- "-$old" 2>/dev/null || sleep 1; done
  kill -s KILL -- "-$old" 2>/dev/null
fi
timeout -k 10 ${seconds} sh -c 'echo $PPID >"$0"; text=$(base64 -d); exec </dev/null; eval "$text"' $note <<END
${base64(text)}
END
code=$?
rm -f $note
return $code`;
}
