import type { Plan } from "../../../core/plan/planned.ts";
import { count } from "../../arguments/units.ts";
import type { Call } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { askGuard } from "../../named-work.ts";
import { say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";
import { planText } from "../../render/plan.ts";

/**
 * Refuses changes that destroy machines, unless `--allow-remove` was given: then it shows them and asks. It also asks if no
 * manager may fail afterwards.
 *
 * @throws BeltError `guard.removal` without `--allow-remove`.
 */
export async function agreedToRemoval(
  context: CliContext,
  { call, plan: { changes, disturbs } }: { readonly call: Call; readonly plan: Plan },
): Promise<boolean> {
  const { destructive } = await import("../../../core/plan/plan.ts");
  const going = destructive(changes);
  if (going.length === 0) return await askGuard(context, disturbs.guard);
  if (!call.flag("--allow-remove")) {
    const { refuseRemoval } = await import("../../../ops/apply/up.ts");
    refuseRemoval(going);
  }
  say(
    context,
    planText({ changes: going, findings: [], prices: [], swarmError: undefined, swarm: { kind: "none" } }).trimEnd(),
  );
  const names = going.map(({ machine }) => machine);
  const machines = count(names.length, "machine");
  const question = { text: `Remove or replace ${machines}?`, what: `removing ${machines}`, flag: "--yes" };
  return (await confirm(context, question)) && (await askGuard(context, disturbs.guard));
}
