import type { CreateOutcome, Machine, MachineRequest } from "../../providers/provider.ts";
import { type RetryPolicy, retry } from "../../util/async/retry.ts";
import { waitFor } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type ClusterContext, emit } from "../context.ts";
import type { OpenProvider } from "../fleet.ts";

/** How long a machine that is being removed may still be listed. */
const goneDeadlineMs = 10 * 60_000;
/** The retry policy for a failing list. */
const listing: RetryPolicy = { attempts: 6, firstDelayMs: 2000, maxDelayMs: 60_000, factor: 2 };

/**
 * Creates machines, even if a name is taken by one that will never run: waits until a machine that is being removed is gone, and
 * removes a failed one if it is expendable. Each is then requested again, once.
 *
 * @param making `expendable` has the ids of the failed machines that may be removed; nothing else is ever removed.
 * @returns one outcome a request, in their order; only an interrupt is thrown.
 */
export async function createOrReplace(
  context: Pick<ClusterContext, "deps" | "id" | "journal">,
  making: { readonly open: OpenProvider; readonly expendable: ReadonlySet<string> },
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  const { open, expendable } = making;
  const outcomes = await createWithRetries(context, open, requests, signal);
  const inTheWay = outcomes
    .flatMap((one) => (one.kind === "refused" ? [] : [one.machine]))
    .filter(({ id, state }) => state.kind === "removing" || (state.kind === "failed" && expendable.has(id)));
  if (inTheWay.length === 0) return outcomes;
  for (const { name, state } of inTheWay) {
    const why =
      state.kind === "failed" ? `its creation had failed: ${state.reason}` : "the old machine is being removed";
    emit(context, { event: "note", machine: name, message: `recreated because ${why}` });
  }
  const removed = await removeAll(context, open, inTheWay, signal);
  const free = requests.filter(({ name }) => removed.has(name) && !removed.get(name));
  const later = new Map((await createWithRetries(context, open, free, signal)).map((one) => [nameOf(one), one]));
  for (const [name, error] of removed) if (error) later.set(name, refusedFor(name, error));
  return outcomes.map((outcome) => later.get(nameOf(outcome)) ?? outcome);
}

/** Removes machines, each with its intent, and waits until none is listed any more. Returns the errors by name. */
async function removeAll(
  context: Pick<ClusterContext, "deps" | "id" | "journal">,
  open: OpenProvider,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Error | undefined>> {
  const closes = await Promise.all(machines.map(({ name }) => context.journal.intend("remove", name)));
  const errors = await removeAndWait(context, open, machines, signal).catch((error: unknown) => {
    const known = error instanceof Error ? error : new BeltError("internal", messageOf(error));
    return new Map(machines.map(({ id }) => [id, known]));
  });
  await Promise.all(machines.map(({ id }, index) => closes[index]?.(errors.get(id))));
  signal.throwIfAborted();
  return new Map(machines.map(({ name, id }) => [name, errors.get(id)]));
}

/**
 * Only failed machines are removed here; the others are already being removed.
 *
 * @returns the errors of those that the provider did not remove, by the machine's id.
 */
async function removeAndWait(
  context: Pick<ClusterContext, "deps" | "id">,
  { provider, plugin }: OpenProvider,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Error>> {
  const failed = machines.filter(({ state }) => state.kind === "failed");
  const outcomes = failed.length === 0 ? [] : await provider.remove(failed, signal);
  const errors = new Map(outcomes.flatMap((one) => (one.kind === "failed" ? [[one.machine.id, one.error]] : [])));
  const going = new Set(machines.map(({ id }) => id).filter((id) => !errors.has(id)));
  const { clock, random } = context.deps;
  const list = (inner: AbortSignal) => retry(listing, { clock, random }, inner, () => provider.list(context.id, inner));
  const what = "the machines to replace did not disappear from the provider's list";
  const areGone = async (inner: AbortSignal) => !(await list(inner)).some(({ id }) => going.has(id));
  await waitFor(context.deps, { ms: goneDeadlineMs, everyMs: plugin.pace.pollMs, what }, signal, areGone);
  return errors;
}

/**
 * The retry policy for a create that may succeed later. An error that is not a BeltError comes from a call that broke off:
 * whether it took effect is unknown.
 */
const again: RetryPolicy = {
  attempts: 5,
  firstDelayMs: 1000,
  maxDelayMs: 30_000,
  factor: 2,
  retryIf: (error) => !isBeltError(error) || error.retryable,
};

/**
 * Requests machines until each exists, is refused for good, or has no retries left. Reads the provider's list before each retry:
 * a reply may have been lost although the machine was created.
 *
 * @returns one outcome a request, in their order; only an interrupt is thrown.
 */
export async function createWithRetries(
  context: Pick<ClusterContext, "deps" | "id">,
  { provider }: OpenProvider,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  const outcomes = new Map<string, CreateOutcome>();
  const open = (): readonly MachineRequest[] => requests.filter(({ name }) => mayBeRequested(outcomes.get(name)));
  const { clock, random } = context.deps;
  const onRetry = (error: unknown, _attempt: number, delayMs: number): void => {
    const names = compressNames(open().map(({ name }) => name));
    const when = `retrying in ${Math.ceil(delayMs / 1000)} s`;
    const done = requests.some(({ host }) => host) ? "reached" : "created";
    emit(context, { event: "note", message: `${names} not ${done} yet: ${messageOf(error)}; ${when}` });
  };
  await retry(again, { clock, random, onRetry }, signal, async (attempt) => {
    if (attempt > 1) take(await provider.list(context.id, signal), open(), outcomes);
    const asked = open();
    if (asked.length === 0) return;
    for (const outcome of await provider.create(asked, signal)) outcomes.set(nameOf(outcome), outcome);
    const [left] = open();
    if (left) throw whyNot(left.name, outcomes);
  }).catch((error: unknown) => {
    signal.throwIfAborted();
    for (const { name } of open()) if (!outcomes.has(name)) outcomes.set(name, refusedFor(name, error));
  });
  return requests.map(({ name }) => outcomes.get(name) ?? refusedFor(name, whyNot(name, outcomes)));
}

function mayBeRequested(outcome: CreateOutcome | undefined): boolean {
  return outcome === undefined || (outcome.kind === "refused" && isBeltError(outcome.error) && outcome.error.retryable);
}

/** Records the machines that exist by now; a machine that failed is requested again. */
function take(listed: readonly Machine[], open: readonly MachineRequest[], outcomes: Map<string, CreateOutcome>): void {
  const there = new Map(listed.map((machine) => [machine.name, machine]));
  for (const { name } of open) {
    const machine = there.get(name);
    if (machine && machine.state.kind !== "failed") outcomes.set(name, { kind: "exists", machine });
  }
}

function whyNot(name: string, outcomes: ReadonlyMap<string, CreateOutcome>): Error {
  const outcome = outcomes.get(name);
  if (outcome?.kind === "refused") return outcome.error;
  return new BeltError("provider.unavailable", `the provider did not report ${name}`, { retryable: true });
}

function refusedFor(name: string, error: unknown): CreateOutcome {
  return { kind: "refused", name, error: error instanceof Error ? error : new Error(messageOf(error)) };
}

function nameOf(outcome: CreateOutcome): string {
  return outcome.kind === "refused" ? outcome.name : outcome.machine.name;
}
