import type { Machine } from "../../providers/provider.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";

/** Finds the nodes that machines have been. The swarm's list is read once for all machines: it grows with their number. */
export class EarlierNodes {
  #ids: Promise<ReadonlyMap<string, readonly string[]>> | undefined;

  /** The nodes that had a machine's link, name or written id when the first machine asked, as they are now; but not `except`. */
  async of(
    { nodes }: Pick<Engine, "nodes">,
    { machine: { id, name, given }, except }: { readonly machine: Machine; readonly except?: string },
    signal: AbortSignal,
  ): Promise<readonly SwarmNode[]> {
    this.#ids ??= nodes.list(signal).then(idsByKey, (error: unknown) => {
      this.#ids = undefined;
      throw error;
    });
    const ids = await this.#ids;
    const own = new Set([`machine ${id}`, `name ${name}`, `id ${given?.node}`].flatMap((key) => ids.get(key) ?? []));
    const found = await Promise.all([...own].filter((one) => one !== except).map((one) => nodes.get(one, signal)));
    return found.filter((node) => node !== undefined);
  }
}

function idsByKey(nodes: readonly SwarmNode[]): ReadonlyMap<string, readonly string[]> {
  const ids = new Map<string, string[]>();
  for (const node of nodes)
    for (const key of [`machine ${machineOf(node)}`, `name ${machineNameOf(node)}`, `id ${node.id}`])
      if (!ids.get(key)?.push(node.id)) ids.set(key, [node.id]);
  return ids;
}
