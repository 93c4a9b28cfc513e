import type { Machine } from "../../providers/provider.ts";
import type { AwayReason } from "../../state/journal/records.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { withProgress } from "../../util/async/wait.ts";
import { credentialsIn, hidingCredentials } from "../../util/credentials.ts";
import { BeltError } from "../../util/errors.ts";
import { guardChange } from "../../util/read-only.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type ClusterContext, emit } from "../context.ts";

/** One call of a hook. */
interface HookCall {
  readonly hook: "beforeDrain" | "afterReturn";
  readonly machine: Machine;
  readonly reason: AwayReason;
  /** Such as `restart`. */
  readonly command: string;
}

const hints = {
  beforeDrain: "The machine's tasks were not stopped. Correct the hook, then run the same command again.",
  afterReturn: "Correct the hook. The next command that changes the cluster runs it again, such as: belt up",
};

/**
 * Runs a hook of the cluster file on this host, if the file has it.
 *
 * @throws BeltError `hook.failed` with its last line, in which credentials are hidden.
 */
export async function runTrafficHook(
  context: Pick<ClusterContext, "deps" | "spec">,
  { hook, machine, reason, command }: HookCall,
  signal: AbortSignal,
): Promise<void> {
  const { deps, spec } = context;
  const text = spec.hooks?.[hook];
  if (!spec.hooks || text === undefined) return;
  guardChange(`run hooks.${hook}`);
  const env = {
    ...deps.env,
    BELT_HOOK: hook,
    BELT_HOOK_CLUSTER: spec.name,
    BELT_HOOK_COMMAND: command,
    BELT_HOOK_REASON: reason,
    BELT_HOOK_MACHINE: machine.name,
    BELT_HOOK_GROUP: machine.group,
    BELT_HOOK_PUBLIC_ADDRESS: machine.publicAddress ?? "",
    BELT_HOOK_PRIVATE_ADDRESS: machine.privateAddress ?? "",
  };
  const [title, hint] = [`hooks.${hook} for ${machine.name}`, hints[hook]];
  const late = {
    ms: spec.hooks.timeoutMs,
    what: `${title} did not end`,
    code: "hook.failed",
    hint,
    isExact: true,
  } as const;
  emit(context, { event: "note", machine: machine.name, message: `running hooks.${hook}` });
  const { code, stdout, stderr } = await withProgress(deps, late, signal, () =>
    withDeadline(late, deps.clock, signal, (inner) =>
      deps.run(["sh", "-c", text], { env, cwd: deps.cwd, signal: inner }),
    ),
  );
  if (code === 0) return;
  signal.throwIfAborted(); // a terminal sends Ctrl-C to the hook, too
  const line = (stderr.trim() || stdout.trim()).split("\n").at(-1) ?? "";
  const said = visibleLine(hidingCredentials(credentialsIn(deps.env))(line).slice(0, 300));
  const how = code === null ? "was killed" : `exited with code ${code}`;
  throw new BeltError("hook.failed", `${title} ${how}${said && `: ${said}`}`, { hint });
}
