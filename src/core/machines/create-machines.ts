import type { CreateOutcome, Machine, MachineRequest } from "../../providers/provider.ts";
import { generateKeyPair } from "../../ssh/keys.ts";
import { recordAttached, sawMade } from "../../state/attach-machine.ts";
import type { JournalRecord } from "../../state/journal/records.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import type { Clock } from "../../util/async/clock.ts";
import { mapBounded, once } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { digest } from "../../util/digest.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type ClusterContext, emit, type ProviderScope } from "../context.ts";
import { type DesiredMachine, nodeRole, optionsOf } from "../desired.ts";
import type { OpenProvider } from "../fleet.ts";
import { makeBootstrapKey } from "../hosts/host-proof.ts";
import type { HostReading } from "../hosts/read-ahead.ts";
import type { Breaker } from "./breaker.ts";
import { createOrReplace } from "./create-retrying.ts";
import { withLimitHint } from "./fallbacks.ts";

/** Inputs to creating machines. */
export interface Making {
  readonly open: OpenProvider;
  readonly breaker: Breaker;
  /** Existing machines that are requested again, because they failed or are being removed. */
  readonly taken: readonly Machine[];
  /** The ids of failed machines that may be removed and recreated. */
  readonly expendable: ReadonlySet<string>;
  /** Asks for the nodes of the cluster's swarm; undefined if no manager answers. */
  readonly nodes: (signal: AbortSignal) => Promise<readonly SwarmNode[] | undefined>;
  /** Gets what was read from existing hosts before they were adopted, by name. */
  readonly readings: Map<string, HostReading>;
}

/**
 * Starts creating machines, in bulk calls of the provider's preferred size, and returns immediately: each machine's promise
 * resolves when its own call returns. Intents and host keys are on disk before a call is made. Calls that may succeed later are
 * retried after listing the existing machines: a reply may have been lost, and a second machine with the same name must never be
 * requested.
 */
export function createMachines(
  context: ProviderScope & Pick<ClusterContext, "keyring" | "knownHosts">,
  { open, breaker, taken, ...making }: Making,
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): ReadonlyMap<string, Promise<Machine>> {
  const made = new Map(desired.map((machine) => [machine.name, Promise.withResolvers<Machine>()]));
  const { batch, parallel } = open.plugin.pace;
  const managersFirst = desired.toSorted((a, b) => Number(b.role === "manager") - Number(a.role === "manager"));
  const batches = batchesOf(managersFirst, taken, batch);
  const awaitStart = headStart(
    { desired, hasSwarm: context.journal.state.swarmId !== undefined },
    context.deps.clock,
    signal,
  );
  const fail = (machine: DesiredMachine, error: unknown): void => {
    breaker.failed(machine, error);
    made.get(machine.name)?.reject(error);
  };
  // Read once: with a read of the disk for each batch, workers could overtake the managers.
  const keys: Keys = {
    authorized: once(() => context.authorizedKeys()),
    authority: once(() => context.keyring.authority()),
  };
  void mapBounded(batches, parallel, async (some) => {
    const begun = some.filter(({ name, group }) => {
      const refusal = breaker.refusal(group);
      if (refusal) made.get(name)?.reject(refusal);
      return refusal === undefined;
    });
    try {
      if (awaitStart) await awaitStart(begun);
      signal.throwIfAborted();
      const outcomes = begun.length === 0 ? [] : await createBatch(context, { open, keys, ...making }, begun, signal);
      for (const [index, machine] of begun.entries()) {
        const outcome = outcomes[index];
        if (outcome?.kind === "refused") fail(machine, withLimitHint(machine, refused(machine.name, outcome.error)));
        else if (outcome) made.get(machine.name)?.resolve(outcome.machine);
      }
    } catch (error) {
      for (const machine of begun) fail(machine, error);
    }
  });
  for (const { promise } of made.values()) promise.catch(() => {}); // handled by the caller that awaits it
  return new Map([...made].map(([name, { promise }]) => [name, promise]));
}

/**
 * One bulk call creates identical machines. Machines that may have to be removed first get their own calls, so that others do not
 * wait.
 */
function batchesOf(
  desired: readonly DesiredMachine[],
  taken: readonly Machine[],
  size: number,
): readonly (readonly DesiredMachine[])[] {
  const names = new Set(taken.map(({ name }) => name));
  return [false, true].flatMap((isTaken) => {
    const some = desired.filter(({ name }) => names.has(name) === isTaken);
    const alike = Map.groupBy(some, ({ group, size: own, image, placed }) =>
      JSON.stringify([group, own, image, placed]),
    );
    return [...alike.values()].flatMap((machines) => chunks(machines, size));
  });
}

function chunks<T>(all: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(all.length / size) }, (_, index) =>
    all.slice(index * size, (index + 1) * size),
  );
}

interface Keys {
  readonly authorized: ClusterContext["authorizedKeys"];
  readonly authority: ClusterContext["keyring"]["authority"];
}

async function createBatch(
  context: ProviderScope & Pick<ClusterContext, "knownHosts">,
  { open, keys, expendable, ...making }: Omit<Making, "breaker" | "taken"> & { readonly keys: Keys },
  desired: readonly DesiredMachine[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  const authorizedKeys = await keys.authorized();
  const requested = { clusterId: context.id, group: desired[0]?.group ?? "" };
  const ofCall =
    open.plugin.hostKeys === "call"
      ? makeBootstrapKey(await keys.authority(), requested, context.deps.clock.now())
      : undefined;
  const requests = desired.map((machine) =>
    requestFor(context, machine, { authorizedKeys, hostKey: ofCall ?? generateKeyPair(machine.name), ...making }),
  );
  await Promise.all(requests.map((request) => pinBefore(context, open, request)));
  const { journal } = context;
  await awaitLostCreates(
    context,
    open,
    desired.map(({ name }) => name),
    signal,
  );
  const known = new Set(requests.flatMap(({ name }) => (sawMade(journal.state, name) ? [name] : [])));
  const closes = await Promise.all(requests.map((request) => journal.intend("create", request.name)));
  try {
    const outcomes = await createOrReplace(context, { open, expendable }, requests, signal);
    for (const outcome of outcomes) {
      await pinVouched(context, open, outcome);
      // Another command may have just created it.
      if (outcome.kind === "exists" && !known.has(outcome.machine.name))
        await recordAttached(journal, outcome.machine.name);
    }
    await Promise.all(
      outcomes.map((outcome, index) => closes[index]?.(outcome.kind === "refused" ? outcome.error : undefined)),
    );
    return outcomes;
  } catch (error) {
    await Promise.all(closes.map((close) => close(error)));
    throw error;
  }
}

/**
 * Pins a machine's first host key before the machine is requested. The bootstrap keys of earlier calls stay pinned: one of those
 * calls may have succeeded after all.
 */
async function pinBefore(
  { knownHosts }: Pick<ClusterContext, "knownHosts">,
  { plugin }: OpenProvider,
  request: MachineRequest,
) {
  const { name, hostKey } = request;
  if (plugin.hostKeys === "each") await knownHosts.pin(name, [hostKey.publicKey]);
  if (plugin.hostKeys === "call")
    await knownHosts.pin(name, [], [...(await knownHosts.bootstrapKeysOf(name)), hostKey.publicKey]);
}

/** An existing host keeps its host key, which its provider vouches for. */
async function pinVouched(
  context: Pick<ClusterContext, "knownHosts">,
  { plugin }: OpenProvider,
  outcome: CreateOutcome,
): Promise<void> {
  if (outcome.kind === "refused" || outcome.machine.hostKey === undefined) return;
  if (outcome.kind === "exists" || plugin.hostKeys === "own")
    await context.knownHosts.pin(outcome.machine.name, [outcome.machine.hostKey]);
}

function requestFor(
  context: Pick<ClusterContext, "deps" | "id" | "journal" | "spec">,
  machine: DesiredMachine,
  { nodes, readings, ...keys }: Pick<MachineRequest, "authorizedKeys" | "hostKey"> & Pick<Making, "nodes" | "readings">,
): MachineRequest {
  const options = optionsOf(context, machine);
  const { name, group, role, host } = machine;
  return {
    ...keys,
    ...(host && {
      host: { ...host, name, group },
      inspect: async (connection, known, inner, privateAddress) => {
        const { requireFitting } = await import("../hosts/adopt/new-hosts.ts");
        const at = async () => ({ ...known, ...(privateAddress && { privateAddress: await privateAddress }) });
        const reading = await requireFitting(context, { name, group, role, host, connection, at, nodes }, inner);
        if (reading) readings.set(name, reading);
      },
    }),
    name,
    group,
    ...nodeRole(role),
    clusterId: context.id,
    clusterName: context.spec.name,
    size: machine.size,
    specHash: digest({ size: machine.size, options }),
    options,
  };
}

function refused(name: string, cause: Error): BeltError {
  if (cause instanceof BeltError) return cause;
  return new BeltError("provider.refused", `the provider refused to create ${name}: ${cause.message}`, { cause });
}

/** In milliseconds: less than the half second that an engine idles when it starts a swarm, which workers wait for in any case. */
const headStartMs = 400;

type Desired = Pick<DesiredMachine, "role" | "host">;

/**
 * Gives the managers of a new swarm of existing hosts a head start. Each login with OpenSSH takes processor time on this host: if all
 * begin together, all end together, and nothing is left to do while the swarm starts.
 *
 * @returns a function that resolves when some of the wanted machines may begin; `undefined` if none has to wait.
 */
export function headStart(
  { desired, hasSwarm }: { readonly desired: readonly Desired[]; readonly hasSwarm: boolean },
  clock: Clock,
  signal: AbortSignal,
): ((some: readonly Desired[]) => Promise<void>) | undefined {
  if (hasSwarm || !desired.some(({ role, host }) => role === "manager" && host)) return undefined;
  let over: Promise<void> | undefined;
  return async (some) => {
    if (some.some(({ role }) => role !== "worker")) return;
    over ??= clock.sleep(headStartMs, signal);
    await over;
  };
}

/**
 * Waits for machines that an earlier, interrupted command may have requested. If the same call twice creates two machines, a name
 * is not requested again until the first call has taken effect or can no longer do so. Resolves when all of these names are
 * listed, or when the provider's `settleMs` have passed since the last such call.
 */
export async function awaitLostCreates(
  context: Pick<ClusterContext, "deps" | "id" | "journal">,
  { plugin, provider }: OpenProvider,
  desired: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { settleMs, pollMs } = plugin.pace;
  if (settleMs === undefined) return;
  const { clock } = context.deps;
  const asked = cutOffAt(context.journal.records, new Set(desired));
  const ages = [...asked].map(([name, atMs]) => ({ name, restMs: Math.min(settleMs, atMs + settleMs - clock.now()) }));
  const young = ages.filter(({ restMs }) => restMs > 0);
  if (young.length === 0) return;
  const names = young.map(({ name }) => name);
  const ms = Math.max(...young.map(({ restMs }) => restMs));
  const message = `an interrupted earlier command may have created ${compressNames(names)}: checking the provider's list for up to ${Math.ceil(ms / 1000)} s`;
  emit(context, { event: "note", message });
  const wait = { ms, everyMs: pollMs, what: `the provider does not list ${compressNames(names)}` };
  await poll(context.deps, wait, signal, async () => {
    // Ignore a failing list: the problem shows again when the machines are requested.
    const listed = await provider.list(context.id, signal).catch(() => []);
    const there = new Set(listed.map(({ name }) => name));
    return names.every((name) => there.has(name));
  });
}

/** When each of these machines was last requested, in milliseconds since the epoch, if the result is unknown. */
function cutOffAt(records: readonly JournalRecord[], desired: ReadonlySet<string>): ReadonlyMap<string, number> {
  const open = new Map<number, { readonly name: string; readonly atMs: number }>();
  const cutOff = new Map<string, number>();
  for (const record of records) {
    if (record.kind === "intent" && record.operation === "create" && desired.has(record.on)) {
      open.set(record.seq, { name: record.on, atMs: Date.parse(record.at) });
      cutOff.set(record.on, Date.parse(record.at));
    }
    // An interrupted command does not wait for its calls to end either.
    const ended = record.kind === "outcome" && record.detail !== "interrupted" ? open.get(record.seq) : undefined;
    if (ended && cutOff.get(ended.name) === ended.atMs) cutOff.delete(ended.name);
  }
  return cutOff;
}
