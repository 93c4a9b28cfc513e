/** Writes the record of operators, and makes machines follow it. Call these under the lock. */
import { answerDeadlineMs, emit } from "../../core/context.ts";
import type { Managers } from "../../core/observe/managers.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { isBeltError } from "../../util/errors.ts";
import { findingLine } from "../../util/finding.ts";
import { editKeys } from "./authorized-keys.ts";
import { removeKeyLines } from "./key-lines.ts";
import {
  accessLabel,
  isConfirmed,
  knownOperators,
  type Operator,
  operatorsIn,
  recordText,
  writeOperators,
} from "./operators.ts";
import { describeKey, editFor, type HostKeys } from "./settle.ts";
import { type AccessContext, accessFindings, concurrency, findRecord, surveyAccess } from "./survey.ts";

/** Merges operators into the folder's copy and the swarm's. A damaged copy in the swarm is replaced. @throws BeltError `state.newer` */
export async function recordOperators(
  context: AccessContext,
  { operators, managers }: { readonly operators: readonly Operator[]; readonly managers: Managers | undefined },
  signal: AbortSignal,
): Promise<void> {
  const nowMs = context.deps.clock.now();
  const confirmed = operators.filter(isConfirmed);
  const changedText = (labels: Readonly<Record<string, string>>): string | undefined => {
    try {
      const before = operatorsIn(labels, nowMs);
      const text = recordText([...before, ...confirmed]);
      return text === recordText(before) ? undefined : text;
    } catch (error) {
      if (!isBeltError(error, "state.damaged")) throw error;
      return recordText(confirmed);
    }
  };
  const isDue = managers && changedText(context.keyring.swarm?.labels ?? {});
  if (isDue) await context.lock.assertHeld();
  await writeOperators(context.folder, confirmed, nowMs);
  if (!isDue) return;
  await despiteConflicts(async () => {
    const { labels, version } = await managers.swarm.inspect(signal);
    const text = changedText(labels);
    if (text) await managers.swarm.setLabels({ ...labels, [accessLabel]: text }, version, signal);
  });
}

/** Makes one machine follow these operators. @throws BeltError `ssh.*` */
export async function applyTo(
  { sessions }: Pick<AccessContext, "sessions">,
  host: HostKeys & { readonly machine: Machine },
  operators: readonly Operator[],
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { changes, ...edit } = editFor(host, operators);
  const connection = await sessions.connect(host.machine, answerDeadlineMs, signal);
  const seeded = changes.flatMap(({ verb, operator, key }) => (verb === "remove" && operator.source ? key : []));
  if (seeded.length > 0 && !host.machine.given) await removeKeyLines(connection, seeded, signal);
  if (edit.write.length > 0) await editKeys(connection, edit, signal);
  const done = changes.map(
    ({ verb, operator, key }) => `${verb === "add" ? "added" : "removed"} ${describeKey(operator, key)}`,
  );
  return done.length > 0 ? { effect: "changed", detail: done.join("; ") } : { effect: "unchanged" };
}

interface Keeping {
  /** The machines to change. */
  readonly names: ReadonlySet<string>;
  /** Those of them that were just made. */
  readonly fresh?: ReadonlySet<string>;
  readonly results: RunResults;
  /** Whether this command has started the swarm, which then has no record. */
  readonly isNewSwarm?: boolean;
}

/** Updates the operators' keys on machines that are new, or may have missed a change. A cluster without operators costs no question. */
export async function keepAccess(
  context: AccessContext,
  { names, fresh, results, isNewSwarm }: Keeping,
  signal: AbortSignal,
): Promise<void> {
  const isUnseen = !isNewSwarm && !context.keyring.swarm && context.journal.state.swarmId !== undefined;
  const early = isUnseen ? await findRecord(context, signal, readingDeadlineMs) : undefined;
  if ((await knownOperators(context)).operators.length === 0) return;
  const found = early ?? (await findRecord(context, signal, readingDeadlineMs));
  const isExpected = ({ name }: Machine): boolean => names.has(name) && !results.failed.has(name);
  const deadlineMs = (machine: Machine): number => (isExpected(machine) ? answerDeadlineMs : readingDeadlineMs);
  const survey = await surveyAccess(context, { ...found, fresh, deadlineMs }, signal);
  const { operators, enforced, unread } = survey;
  await recordOperators(context, { operators, managers: unread ? undefined : found.managers }, signal);
  const due = survey.hosts.filter((host) => names.has(host.machine.name) && editFor(host, enforced).write.length > 0);
  await mapBounded(due, concurrency, (host) =>
    results.phase(host.machine.name, "access", () =>
      context.journal.around("grant", host.machine.name, () => applyTo(context, host, enforced, signal)),
    ),
  );
  signal.throwIfAborted();
  for (const { machine, error } of survey.silent)
    if (isExpected(machine)) await results.fail(machine.name, "access", error);
  for (const one of accessFindings(survey))
    if (!one.byUp && fresh?.size) emit(context, { event: "note", message: findingLine(one) });
}
