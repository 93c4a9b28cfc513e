import type { Problem } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { guardChange } from "../../util/read-only.ts";
import { count } from "../arguments/units.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";
import { confirm } from "./prompt.ts";

/** Something whose requirements can be checked: a cluster, or the images of a provider. */
export interface Checked {
  check(signal: AbortSignal): Promise<readonly Problem[]>;
}

/**
 * Asks the provider which requirements are not met, shows all of them at once, and applies the fixes that the user agrees to.
 * Resolves with whether all requirements are now met.
 *
 * @throws BeltError `provider.requirements` for problems that only the user can fix.
 */
export async function meetRequirements(context: CliContext, checked: Checked): Promise<boolean> {
  const problems = await checked.check(context.signal);
  if (problems.length === 0) return true;
  if (problems.length === 1) refuseUnfixable(problems); // the error says it all
  for (const problem of problems) {
    say(context, `${context.paint.stderr("yellow", "missing:")} ${problem.message}`);
    if (!problem.fix) say(context, `  ${problem.hint}`);
  }
  refuseUnfixable(problems);
  const fixes = problems.flatMap((problem) => problem.fix ?? []);
  for (const fix of fixes) say(context, `  to do: ${fix.title}`);
  guardChange("prepare this host");
  const agreed = await confirm(context, {
    text: fixes.length === 1 ? "Do this now?" : "Do all of this now?",
    what: `preparing this host (${fixes.map((fix) => fix.title).join("; ")})`,
  });
  if (!agreed) return false;
  for (const fix of fixes) {
    context.signal.throwIfAborted();
    say(context, `${fix.title} ...`);
    await fix.apply(context.signal);
  }
  return true;
}

function refuseUnfixable(problems: readonly Problem[]): void {
  const unfixable = problems.filter((problem) => problem.fix === undefined);
  const [first] = unfixable;
  if (!first) return;
  const others =
    unfixable.length === 1 ? "" : ` (and ${count(unfixable.length - 1, "more problem", "more problems")} above)`;
  throw new BeltError("provider.requirements", `${first.message}${others}`, { hint: first.hint });
}
