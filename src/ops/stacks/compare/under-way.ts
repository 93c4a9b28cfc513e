import { isJob, isMigration, replicasOf } from "../../../swarm/stacks/spec.ts";
import { belt, type Finding, problem, warning } from "../../../util/finding.ts";
import type { StackPlan } from "../plan.ts";
import type { Sample } from "../sample.ts";
import type { Subject } from "./subject.ts";

/** Finds what any write to a service disturbs: it stops the current run of a job, and resumes a paused update. Pure. */
export function disturbedWork(
  plan: StackPlan,
  subjects: readonly Subject[],
  { tasks, verdicts }: Sample,
): readonly Finding[] {
  return subjects.flatMap(({ name, spec, changed }): Finding | [] => {
    const live = plan.live.services.get(name);
    if (!live || changed.length === 0) return [];
    const runs = tasks.get(live.id)?.some(({ state, isEnding }) => /running|starting/.test(state) && !isEnding);
    // A job that the swarm keeps starting would never let its fix in.
    const { state, failures } = verdicts.get(name) ?? {};
    const isAtWork = runs && state !== "overrun" && failures?.length === 0;
    if (isAtWork && (isMigration(live.spec) || (plan.isInPlace && isJob(spec)))) {
      const message = `the job ${name} is still running, and would be stopped in the middle of its work`;
      const fix = `Wait until "${belt("ps", name)}" shows that it has ended.`;
      return problem("data.job-running", name, message, fix);
    }
    if (!plan.isInPlace || !live.update.endsWith("paused") || replicasOf(spec) === 0) return [];
    const message = `the last update of ${name} is paused, and Docker resumes it with any change to the service`;
    return warning("stack.update-paused", name, message, `To undo that update: ${belt("rollback", name)}`);
  });
}
