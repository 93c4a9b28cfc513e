import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { hostIn } from "../../swarm/ports.ts";
import { BeltError } from "../../util/errors.ts";
import { isLoopback } from "../../util/net/loopback.ts";
import { quoteCommand } from "../../util/process/shell.ts";

/** A host that is to join, and its own addresses. */
interface Joining {
  readonly name: string;
  readonly addresses: readonly string[];
}

/**
 * The error for a swarm whose only manager advertises an address that leads a new node back to itself: loopback, or one that the new
 * host has too, such as that of docker0. The join may succeed, but no overlay network does. `undefined` for other swarms. Pure.
 *
 * @param nameOf the manager's name in the cluster file.
 */
export function closedSwarm(
  nodes: readonly SwarmNode[],
  {
    nameOf,
    joining,
  }: { readonly nameOf?: (manager: SwarmNode) => string | undefined; readonly joining?: Joining } = {},
): BeltError | undefined {
  const [only, ...others] = nodes.filter(({ manager }) => manager);
  if (!only?.manager || others.length > 0) return undefined;
  const address = hostIn(only.manager.address);
  if (!isLoopback(address) && !joining?.addresses.includes(address)) return undefined;
  const name = nameOf?.(only) ?? machineNameOf(only);
  const why = isLoopback(address)
    ? "which no other host can reach, so no other node can join the swarm"
    : `but ${joining?.name} has that address too, so it cannot join the swarm`;
  // Raft keeps a member's address even through --force-new-cluster; a restore renews it.
  const leave = quoteCommand(["belt", "ssh", name, "--", "sudo", "docker", "swarm", "leave", "--force"]);
  return new BeltError("host.unfit", `the manager ${name} advertises ${address}, ${why}`, {
    hint: `To move the swarm to the host's privateAddress, back it up and restore it. Services stop meanwhile; named volumes are kept. Leave new nodes out of the cluster file, then run: belt up && belt backup --to backups && ${leave} && belt restore backups`,
  });
}
