import { poll, type Waiter } from "../../util/async/wait.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { errorOf, type RemovalErrors, removeOutcomes } from "../outcomes.ts";
import type { Machine, Provider } from "../provider.ts";
import { notYet } from "./api/explain.ts";
import type { Inventory } from "./inventory.ts";

/** How one cloud removes machines. */
interface Removal {
  /** The message for a machine that is still there although the cloud accepted its deletion. */
  stillThere(name: string): string;
  /** How long a machine may still be listed after that, and how often to check: one list for all. */
  readonly timeoutMs: number;
  readonly everyMs: number;
  /** Requests the removal of machines of one cluster. */
  request(clusterId: string, machines: readonly Machine[], signal: AbortSignal): Promise<RemovalErrors>;
  /** The ids of those that still exist; by default, the ids in the inventory's list. */
  remaining?(clusterId: string, machines: readonly Machine[], signal: AbortSignal): Promise<readonly string[]>;
}

/** A cloud whose names are unique has no twins. */
type Remover = Waiter & { readonly inventory: Pick<Inventory, "list" | "drop"> & Partial<Pick<Inventory, "twinsOf">> };

/**
 * Removes machines, and resolves when they are no longer listed. The id distinguishes a machine from a newer one with its name. A twin
 * that a repeated call has made goes too: nobody was told of it, and it would take the machine's place.
 */
export function removeWith(cloud: Remover, removal: Removal): Provider["remove"] {
  return async (machines, signal) => {
    const errors = new Map<string, Error>();
    const all = machines.flatMap((machine) => [machine, ...(cloud.inventory.twinsOf?.(machine) ?? [])]);
    for (const [clusterId, some] of Map.groupBy(all, (machine) => machine.clusterId)) {
      for (const [id, error] of await removal.request(clusterId, some, signal)) errors.set(id, error);
      signal.throwIfAborted();
      const accepted = some.filter(({ id }) => !errors.has(id));
      cloud.inventory.drop(accepted);
      for (const { id, name } of await waitUntilGone(cloud, removal, accepted, signal))
        errors.set(id, notYet(removal.stillThere(name)));
    }
    return removeOutcomes(machines, errors);
  };
}

/** The same error for every machine of a failed call. */
export function refusedAll(machines: readonly Machine[], reason: unknown): RemovalErrors {
  return new Map(machines.map(({ id }) => [id, errorOf(reason)]));
}

/** Resolves with those of one cluster's machines that are still there in the end. */
async function waitUntilGone(
  cloud: Remover,
  { timeoutMs, everyMs, remaining }: Removal,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const clusterId = machines[0]?.clusterId;
  if (clusterId === undefined) return [];
  const listed = async () => (await cloud.inventory.list(clusterId, signal)).map(({ id }) => id);
  let left = machines;
  const what = () => `the cloud still lists ${compressNames(left.map(({ name }) => name))}`;
  await poll(cloud, { ms: timeoutMs, everyMs, what }, signal, async () => {
    const ids = new Set(await (remaining?.(clusterId, machines, signal) ?? listed()));
    left = machines.filter(({ id }) => ids.has(id));
    return left.length === 0;
  });
  return left;
}
