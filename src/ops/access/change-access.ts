import { answerDeadlineMs, type ClusterContext, emit } from "../../core/context.ts";
import type { Managers } from "../../core/observe/managers.ts";
import { conclude, upCommand } from "../../core/run/outcome.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { generateKeyPair } from "../../ssh/keys.ts";
import { operatorComment, parsePublicKey, publicKeyLine } from "../../ssh/public-key.ts";
import type { Outcome } from "../../state/result.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import type { Secret } from "../../util/secret.ts";
import { namePattern } from "../../util/text/names.ts";
import { sealAccess } from "./export-cluster.ts";
import { applyTo, recordOperators } from "./keep-access.ts";
import {
  isActive,
  knownOperators,
  mergeOperators,
  type Operator,
  stampAfter,
  stampOf,
  type WantedAccess,
} from "./operators.ts";
import { partOf, settle } from "./settle.ts";
import { type AccessContext, accepting, concurrency, findRecord, keysOn, type Survey, surveyAccess } from "./survey.ts";

const dayMs = 86_400_000;

/**
 * Gives an operator a key and a certificate. The access is recorded, so the next `up` adds the key to machines that do not
 * answer now.
 *
 * @throws BeltError `usage.invalid` for an invalid name or key, `state.no-authority`
 */
export async function giveAccess(
  context: ClusterContext,
  { wanted, passphrase }: { readonly wanted: WantedAccess; readonly passphrase: Secret },
  signal: AbortSignal,
): Promise<{ readonly outcome: Outcome; readonly sealed: string }> {
  const { name, days } = wanted;
  requireName(name);
  const nowMs = context.deps.clock.now();
  const { authority } = await context.keys();
  const client = authority.issueClient(name, days);
  const pair = keysFor(wanted);
  const sealed = await sealAccess(context, { ...pair, client }, passphrase);
  const until = new Date(nowMs + days * dayMs).toISOString();
  const survey = await surveyNow(context, signal);
  const since = nextStamp(survey, name);
  const key = plain(pair.publicKey);
  const operator: Operator = { name, key, since, changedAt: since, until, certifiedUntil: until, ended: false };
  const work = async () => {
    await record(context, survey, [operator], signal);
    return await keepOnAll(context, { survey, operator, resumeCommand: upCommand(context) }, signal);
  };
  return { outcome: await context.journal.around("grant", `operator ${name}`, work), sealed };
}

/** Ends an operator's access. @throws BeltError `usage.invalid` for an unknown name. */
export async function endAccess(
  context: AccessContext,
  name: string,
  signal: AbortSignal,
): Promise<Outcome & Pick<Found, "operator">> {
  const ended = await markEnded(context, name, signal);
  const work = () => keepOnAll(context, { ...ended, resumeCommand: `belt access rm ${name}` }, signal);
  return { ...(await context.journal.around("revoke", `operator ${name}`, work)), operator: ended.operator };
}

type SurveyNow = Survey & { readonly managers: Managers | undefined };

async function surveyNow(context: AccessContext, signal: AbortSignal): Promise<SurveyNow> {
  const found = await findRecord(context, signal);
  return { ...(await surveyAccess(context, found, signal)), managers: found.managers };
}

function nextStamp({ operators, hosts, nowMs }: Survey, name: string): string {
  const recorded = operators.filter((one) => one.name === name).map(stampOf);
  const received = hosts.flatMap(({ receipts }) => receipts.flatMap((one) => (one.name === name ? one.at : [])));
  return stampAfter(nowMs, [...recorded, ...new Set(received)]);
}

async function record(
  context: AccessContext,
  { operators, managers, unread }: SurveyNow,
  changed: readonly Operator[],
  signal: AbortSignal,
): Promise<void> {
  await recordOperators(context, { operators: mergeOperators([...operators, ...changed]), managers }, signal);
  const message = "no manager answers, so the swarm's record of access gets this change with the next belt up";
  if (unread && !managers) emit(context, { event: "note", message });
}

interface Found {
  readonly survey: SurveyNow;
  readonly operator: Operator;
}

/** An operator whose key or certificate has not expired. @throws BeltError `usage.invalid` for an unknown name. */
export async function findOperator(context: AccessContext, name: string, signal: AbortSignal): Promise<Found> {
  const survey = await surveyNow(context, signal);
  const operator = survey.operators.find((one) => one.name === name);
  if (operator) return { survey, operator };
  throw nobody(context, name, survey);
}

/** Records that an operator's access has ended. @throws BeltError `usage.invalid` for an unknown name. */
export async function markEnded(context: AccessContext, name: string, signal: AbortSignal): Promise<Found> {
  const { survey, operator: before } = await findOperator(context, name, signal);
  const ended = { ...before, ended: true, changedAt: nextStamp(survey, name) };
  const operator = settle([ended], { ...survey, isComplete: false }).find((one) => one.name === name) ?? ended;
  await record(context, survey, [operator], signal);
  return { survey, operator };
}

/** After a restore, ends the access that no machine still grants: it may have been ended since the backup. Returns those operators. */
export async function endLostAccess(context: AccessContext, signal: AbortSignal): Promise<readonly Operator[]> {
  const { operators } = await knownOperators(context);
  if (operators.length === 0) return [];
  const survey = await surveyNow(context, signal);
  const isEndKnown = (one: Operator): boolean => survey.hosts.some((host) => partOf(host, one).receipts.length > 0);
  const lost = operators
    .filter((one) => isActive(one, survey.nowMs) && accepting(survey, one).length === 0 && !isEndKnown(one))
    .map((one) => ({ ...one, ended: true, changedAt: nextStamp(survey, one.name) }));
  await record(context, survey, lost, signal);
  return lost;
}

async function keepOnAll(
  context: AccessContext,
  { survey, operator, resumeCommand }: Found & { readonly resumeCommand: string },
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const machines = [...survey.hosts, ...survey.silent].map(({ machine }) => machine);
  const keep = (machine: Machine) =>
    results.phase(machine.name, "access", () => keepOn(context, machine, { survey, operator }, signal));
  const settled = await mapBounded(machines, concurrency, keep);
  signal.throwIfAborted();
  results.changed = true; // at least the record
  const done = machines.filter((_, index) => settled[index]?.status === "fulfilled");
  return conclude(context, results, done, resumeCommand);
}

/** Adds an operator's key to one machine, or removes it. @throws BeltError `partial` if another line has the removed key. */
export async function keepOn(
  context: Pick<ClusterContext, "deps" | "sessions">,
  machine: Machine,
  { survey, operator }: Found,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const { name, ended, source } = operator;
  const host =
    survey.hosts.find((one) => one.machine.id === machine.id) ??
    (await keysOn(context, machine, { operators: [operator], ms: answerDeadlineMs }, signal));
  // What the user asks for now outranks any receipt.
  const receipts = host.receipts.map((one) => ({ ...one, at: "" }));
  const { effect } = await applyTo(context, { ...host, receipts, machine }, [operator], signal);
  if (ended && partOf(host, operator).others.some((line) => !(source && host.seeded.includes(line))))
    throw new BeltError(
      "partial",
      `${name} can still log in to ${machine.name}: authorized_keys has the same key in a line that belt access add did not write`,
      {
        hint: `If the key is in ssh.authorizedKeys, remove it there and run belt up. Otherwise, remove it from ~/.ssh/authorized_keys on the machine: belt ssh ${machine.name}`,
      },
    );
  return { effect, detail: ended ? `revoked for ${name}` : `granted to ${name}` };
}

function keysFor({ name, publicKey }: WantedAccess): { readonly publicKey: string; readonly privateKey?: Secret } {
  if (publicKey === undefined) return generateKeyPair(operatorComment(name));
  return { publicKey: `${plain(publicKey)} ${operatorComment(name)}` };
}

function plain(line: string): string {
  const key = parsePublicKey(line);
  if (key) return publicKeyLine(key);
  throw new BeltError("usage.invalid", "this is not a valid OpenSSH public key", {
    reason: "bad-file",
    hint: "A public key is one line such as: ssh-ed25519 AAAAC3… you@host",
  });
}

function requireName(name: string): void {
  if (namePattern.test(name)) return;
  throw new BeltError("usage.invalid", `"${name}" cannot be an operator's name`, {
    hint: "Use letters, digits and dashes: belt access add anna",
  });
}

function nobody({ spec }: Pick<ClusterContext, "spec">, name: string, { operators, unread }: Survey): BeltError {
  const others = operators.filter(({ ended }) => !ended).map((one) => one.name);
  const doubt = unread ? `, as far as belt can tell: ${unread}` : "";
  return new BeltError("usage.invalid", `no operator named ${name} has access to ${spec.name}${doubt}`, {
    reason: "not-found",
    hint: others.length > 0 ? `Operators: ${others.join(", ")}` : "Give access: belt access add NAME",
  });
}
