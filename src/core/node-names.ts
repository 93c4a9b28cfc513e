import type { Machine } from "../providers/provider.ts";
import type { SwarmNode } from "../swarm/engine.ts";
import { machineOf, nameLabel } from "../swarm/identity.ts";
import { machineNameOf } from "../swarm/machine-name.ts";

/**
 * Gives nodes the names of their machines, from what the command has seen anyway. Every node that a session reads passes through here,
 * so that {@link machineNameOf} needs only the node.
 */
export class NodeNames {
  readonly #byMachineId = new Map<string | undefined, string>();
  /** By the node id that the cluster file gives a host. */
  readonly #written = new Map<string, string>();
  readonly #matched = new Map<string | undefined, string>();

  /** Takes note of the machines that a provider has listed. */
  noteMachines(machines: readonly Machine[]): void {
    for (const { id, name, given } of machines) {
      this.#byMachineId.set(id, name);
      if (given?.node) this.#written.set(given.node, name);
    }
  }

  /** Takes note of each machine's node, by machine id. An engine's own answer may have overruled the labels. */
  noteMatches(machines: readonly Machine[], nodes: ReadonlyMap<string, SwarmNode>): void {
    for (const { id, name } of machines) this.#matched.set(nodes.get(id)?.id, name);
  }

  readonly named = (node: SwarmNode): SwarmNode => {
    const machineName =
      this.#matched.get(node.id) ??
      this.#byMachineId.get(machineOf(node)) ??
      this.#written.get(node.id) ??
      node.labels[nameLabel];
    return machineName === undefined || machineName === machineNameOf(node) ? node : { ...node, machineName };
  };
}
