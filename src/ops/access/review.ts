import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { type FindingReport, reportOf, unknown } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { isActive, type Operator, readOperators } from "./operators.ts";
import { type AccessContext, accepting, accessFindings, findRecord, surveyAccess } from "./survey.ts";

/** Who has access to a cluster now. */
export interface AccessReview {
  /** Each with the names of the machines that accept their key. */
  readonly operators: readonly (Operator & { readonly machines: readonly string[] })[];
  /** Where machines differ from the record, and what could not be asked. */
  readonly findings: readonly FindingReport[];
}

/** Who has access now. If the machines cannot be listed, as without the provider's token, this is the folder's copy. */
export async function reviewAccess(context: AccessContext, signal: AbortSignal): Promise<AccessReview> {
  const nowMs = context.deps.clock.now();
  const own = await readOperators(context.folder, nowMs);
  const outdated = (why: string) => unknown("access.unread", "access", `the list may be out of date: ${why}`);
  try {
    const survey = await surveyAccess(context, await findRecord(context, signal, readingDeadlineMs), signal);
    const silent = compressNames(survey.silent.map(({ machine }) => machine.name));
    const findings = [
      ...accessFindings(survey).filter(({ code }) => code !== "access.unread"),
      ...(survey.unread ? [outdated(survey.unread)] : []),
      ...(silent ? [unknown("access.unread", "access", `the keys on ${silent} could not be read`)] : []),
    ];
    const active = survey.operators.filter((one) => isActive(one, nowMs));
    return {
      operators: active.map((one) => ({ ...one, machines: accepting(survey, one) })),
      findings: findings.map(reportOf),
    };
  } catch (error) {
    if (signal.aborted || !isBeltError(error)) throw error;
    const operators = own.filter((one) => isActive(one, nowMs)).map((one) => ({ ...one, machines: [] }));
    return { operators, findings: [reportOf(outdated(messageOf(error)))] };
  }
}
