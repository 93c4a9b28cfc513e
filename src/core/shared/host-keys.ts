import type { Machine } from "../../providers/provider.ts";
import { parsePublicKey } from "../../ssh/public-key.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import type { ClusterContext } from "../context.ts";
import { hostKeyLabel } from "../plan/owned-labels.ts";

type Pinning = Pick<ClusterContext, "knownHosts">;

/** The machines that are not pinned here, or whose name is pinned for an earlier machine. */
export async function unpinned({ knownHosts }: Pinning, machines: readonly Machine[]): Promise<readonly Machine[]> {
  const found = machines.map(async (machine) => {
    const [id, keys] = await Promise.all([knownHosts.idOf(machine.name), knownHosts.keysOf(machine.name)]);
    return keys.length === 0 || (id ?? machine.id) !== machine.id ? [machine] : [];
  });
  return (await Promise.all(found)).flat();
}

/** Pins the host keys that other operators have noted on the nodes. A key that is pinned for a machine's id is never replaced. */
export async function learnHostKeys(
  { knownHosts }: Pinning,
  machines: readonly Machine[],
  nodes: readonly SwarmNode[],
): Promise<void> {
  const shared = new Map(nodes.map((node) => [machineOf(node), node.labels[hostKeyLabel] ?? ""]));
  const learning = machines.map(async ({ name, id }) => {
    const key = shared.get(id) ?? "";
    if (parsePublicKey(key) && (await knownHosts.idOf(name)) !== id) await knownHosts.pinFor(name, id, key);
  });
  await Promise.all(learning);
}
