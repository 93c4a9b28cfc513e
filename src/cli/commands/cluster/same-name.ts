import type { Plan } from "../../../core/plan/planned.ts";
import { secondOfName } from "../../../ops/apply/second-of-name.ts";
import type { Call } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { say } from "../../output.ts";
import { canAsk, confirm } from "../../prompts/prompt.ts";

/**
 * Asks before a new cluster is created whose provider has another one of the same name: that one would go on beside it. Only
 * `--allow-same-name` answers beforehand.
 *
 * @throws BeltError `guard.namesake` without a terminal, and with `--yes` or `--plan`, which ask nothing.
 */
export async function agreedToSameName(
  context: CliContext,
  name: string,
  { call, plan }: { readonly call: Call; readonly plan: Plan },
): Promise<boolean> {
  const refusal = secondOfName(plan.findings);
  if (!refusal || call.flag("--allow-same-name")) return true;
  if (context.globals.yes || call.text("--plan") !== undefined || !canAsk(context)) throw refusal;
  say(context, `${refusal.message}. ${refusal.hint}`);
  const what = `creating a second cluster named ${name}`;
  const text = `Create a second cluster named ${name}?`;
  return await confirm(context, { text, what, flag: "--allow-same-name" });
}
