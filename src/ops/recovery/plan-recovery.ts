import type { LiveCluster } from "../../core/context.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { findingLine, reportOf } from "../../util/finding.ts";
import { diagnose } from "../doctor/ladder/diagnose.ts";
import { findRecovery } from "./find-recovery.ts";
import type { Recovery } from "./plan.ts";

/**
 * The way back, with what the diagnosis finds. Where there is no way, the findings come before any advice that loses something.
 *
 * @throws BeltError like `findRecovery`.
 */
export async function planRecovery(
  context: LiveCluster,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Recovery> {
  try {
    const { recovery, observed } = await findRecovery(context, givenUp, signal);
    if (recovery.moved) return recovery; // it names the cause itself
    const findings = (await diagnose(context, observed, [], signal)).map(reportOf);
    return { ...recovery, ...(findings.length > 0 && { findings }) };
  } catch (error) {
    if (!isBeltError(error, "swarm.no-leader", "guard.quorum", "ssh.auth-refused")) throw error;
    const faults = await diagnose(context, await observe(context, true, signal, readingDeadlineMs), [], signal);
    const lines = faults.filter(({ rung, fix }) => rung !== "provider" && `${fix}` !== "belt recover").map(findingLine);
    if (lines.length === 0) throw error;
    throw new BeltError(error.code, error.message, { hint: [...lines, error.hint].join("\n"), cause: error });
  }
}
