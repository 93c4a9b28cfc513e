import path from "node:path";
import type { Agreement } from "../../../api/approvals.ts";
import { readPlan, writePlan } from "../../../api/plan-document.ts";
import type { Cluster } from "../../../api/types.ts";
import type { Plan } from "../../../core/plan/planned.ts";
import { BeltError } from "../../../util/errors.ts";
import type { CliContext } from "../../context.ts";

/** Writes a plan to a file that only this user can read. */
export async function writePlanFile({ io }: CliContext, file: string, cluster: Cluster, plan: Plan): Promise<void> {
  await io.host.writeFile(path.resolve(io.cwd, file), writePlan(cluster, plan), 0o600);
}

/** Reads the agreement from a plan file. @throws BeltError `usage.invalid` if it is not there, and as {@link readPlan}. */
export async function readPlanFile({ io }: CliContext, file: string, cluster: Cluster, now: Plan): Promise<Agreement> {
  const text = await io.host.readText(path.resolve(io.cwd, file));
  if (text !== undefined) return readPlan({ file, text }, cluster, now);
  throw new BeltError("usage.invalid", `there is no file ${file}`, { hint: `belt plan --out ${file}` });
}
