import type { Machine } from "../../providers/provider.ts";
import type { ClusterContext, ProviderScope } from "../context.ts";
import { emit, providerNames } from "../context.ts";
import type { DesiredMachine } from "../desired.ts";
import { plannedMachine, providerSpec } from "../desired.ts";
import type { OpenProvider } from "../fleet.ts";
import type { SharedChange } from "../observe/observed.ts";
import type { RunResults } from "../run/results.ts";

/** What `ensure` would change at every provider of the file. */
export async function inspectShared(context: ProviderScope, signal: AbortSignal): Promise<readonly SharedChange[]> {
  const changes = providerNames(context.spec).map(async (provider) => {
    const { shared } = (await context.fleet.open(provider)).provider;
    const spec = providerSpec(context, provider, []);
    return ((await shared?.inspect(spec, signal)) ?? []).map((what) => ({ provider, what }));
  });
  return (await Promise.all(changes)).flat();
}

/** Makes these changes to shared resources, even if no machine is created, and reports them. */
export async function keepShared(
  context: ProviderScope,
  due: readonly SharedChange[],
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  const byProvider = Map.groupBy(due, ({ provider }) => provider);
  for (const [provider, changes] of byProvider) {
    const { shared } = (await context.fleet.open(provider)).provider;
    const spec = providerSpec(context, provider, []);
    await context.journal.around("share", provider, async () => shared?.ensure(spec, signal));
    results.changed = true;
    for (const { what } of changes) emit(context, { event: "note", message: `${provider}: ${what}` });
  }
}

/**
 * Gives a new machine the public address that is reserved for its name, if the file wants one, before the first connection. Machines
 * that have answered before keep the address that their certificate names.
 */
export async function withReservedAddress(
  context: Pick<ClusterContext, "journal" | "spec">,
  { provider }: OpenProvider,
  { desired, machine }: { readonly desired: DesiredMachine; readonly machine: Machine },
  signal: AbortSignal,
): Promise<Machine> {
  const { addresses } = provider;
  if (!addresses || desired.role !== "manager" || context.journal.state.met.has(machine.name)) return machine;
  return await addresses.attach(machine, plannedMachine(context, desired), signal);
}

/** Releases the addresses that were reserved for machines that are gone and no longer in the file, and reports them. */
export async function releaseAddresses(
  context: Pick<ClusterContext, "deps" | "fleet" | "id" | "journal" | "spec">,
  signal: AbortSignal,
): Promise<void> {
  const { spec } = context;
  for (const name of providerNames(spec)) {
    const { addresses } = (await context.fleet.open(name)).provider;
    if (!addresses) continue;
    const desired = spec.machines.filter(({ provider }) => provider === name);
    const planned = desired.map((machine) => plannedMachine(context, machine));
    for (const what of await addresses.release(context.id, planned, signal))
      emit(context, { event: "note", message: `${name}: released ${what}` });
  }
}
