import type { Provider } from "../../src/providers/provider.ts";
import type { DiskDriver } from "../../src/providers/resources/disk.ts";
import type { DiskKind } from "../../src/providers/resources/disk-kind.ts";
import { inOrder } from "../../src/providers/resources/order.ts";
import type { ResourceKind } from "../../src/providers/resources/resource.ts";
import { kindsOf } from "../../src/providers/resources/shared.ts";
import { errorText } from "./outcomes.ts";

/** What a provider still had of one kind. */
export interface Leftovers {
  readonly kind: string;
  readonly found: readonly string[];
  /** Why it is not known whether anything of this kind remains. */
  readonly unknown?: string;
}

/** The cluster that is searched for. */
interface Sought {
  readonly id: string;
  readonly name: string;
}

/**
 * Asks a provider for a cluster's machines, disks and every other kind of resource, and removes what it finds. A kind has no list
 * of its own: it names what its removal found.
 */
export async function sweep(provider: Provider, cluster: Sought, signal: AbortSignal): Promise<readonly Leftovers[]> {
  const kinds = kindsOf(provider);
  const sweepKind = (kind: ResourceKind): Promise<Leftovers> =>
    search(kind.kind, async (found) => {
      if (isDiskKind(kind)) await removeDisks(kind.driver, cluster, found, signal);
      else found.push(...(await kind.remove(cluster.id, signal)));
    });
  const inFront = kinds.filter(({ stage }) => stage === "after");
  const rest = kinds.filter(({ stage }) => stage !== "after");
  const first = await inOrder(inFront, "removal", sweepKind);
  const machines = await search("machine", (found) => removeMachines(provider, cluster, found, signal));
  // Machines that may still run keep their firewall.
  const last =
    machines.unknown === undefined
      ? await inOrder(rest, "removal", sweepKind)
      : rest.map(({ kind }) => ({ kind, found: [], unknown: "not searched, because machines may remain" }));
  return [...first, machines, ...last];
}

/** Whether every list was read, and empty. */
export function isNothing(all: readonly Leftovers[]): boolean {
  return all.every(({ found, unknown }) => found.length === 0 && unknown === undefined);
}

/** A line for each kind. */
export function leftoversText(all: readonly Leftovers[]): string {
  const lines = all.map(({ kind, found, unknown }) => {
    const parts = [found.length > 0 && `found ${found.join(", ")}`, unknown !== undefined && `unknown: ${unknown}`];
    return `${kind}: ${parts.filter(Boolean).join("; ") || "nothing"}`;
  });
  return lines.join("\n");
}

async function search(kind: string, work: (found: string[]) => Promise<void>): Promise<Leftovers> {
  const found: string[] = [];
  try {
    await work(found);
    return { kind, found };
  } catch (error) {
    return { kind, found, unknown: errorText(error) };
  }
}

async function removeMachines(provider: Provider, { id }: Sought, found: string[], signal: AbortSignal): Promise<void> {
  const machines = await provider.list(id, signal);
  found.push(...machines.map(({ name }) => name));
  if (machines.length === 0) return;
  for (const outcome of await provider.remove(machines, signal)) if (outcome.kind === "failed") throw outcome.error;
}

async function removeDisks(driver: DiskDriver, { name }: Sought, found: string[], signal: AbortSignal): Promise<void> {
  const disks = await driver.list(name, signal);
  found.push(...disks.map((disk) => `${disk.machine}/${disk.name}`));
  for (const disk of disks) {
    if (disk.attachedTo !== undefined) await driver.detach(disk, signal);
    await driver.remove({ ...disk, attachedTo: undefined }, signal);
  }
}

function isDiskKind(kind: ResourceKind): kind is DiskKind {
  return kind.kind === "disk" && "driver" in kind;
}
