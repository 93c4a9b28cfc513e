import type { Machine } from "../../providers/provider.ts";
import { type ClusterContext, emit, providerNames } from "../context.ts";
import { type DesiredMachine, plannedMachine } from "../desired.ts";
import type { OpenProvider } from "../fleet.ts";

/**
 * Gives a new machine the public address that is reserved for its name, if the file wants one, before the first connection. Machines
 * that have answered before keep the address that their certificate names.
 */
export async function withReservedAddress(
  context: Pick<ClusterContext, "journal" | "spec">,
  { provider }: OpenProvider,
  { wanted, machine }: { readonly wanted: DesiredMachine; readonly machine: Machine },
  signal: AbortSignal,
): Promise<Machine> {
  const { addresses } = provider;
  if (!addresses || wanted.role !== "manager" || context.journal.state.met.has(machine.name)) return machine;
  return await addresses.attach(machine, plannedMachine(context, wanted), signal);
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
    const wanted = spec.machines.filter(({ provider }) => provider === name);
    const planned = wanted.map((machine) => plannedMachine(context, machine));
    for (const what of await addresses.release(context.id, planned, signal))
      emit(context, { event: "note", message: `${name}: released ${what}` });
  }
}
