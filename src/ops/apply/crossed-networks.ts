import { answerDeadlineMs, emit, type SwarmContext } from "../../core/context.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";

/** How many hosts are asked; `belt doctor` asks all. */
const mostAsked = 8;

/**
 * Warns of existing hosts that reach the leader from another address than the one that they advertise. Their nodes are ready, and
 * their overlay packets can be dropped. Asks no machine unless the list of nodes shows such an address.
 */
export async function warnOfCrossedNetworks(
  context: SwarmContext,
  nodes: readonly SwarmNode[],
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<void> {
  const { advertise, dataPathAddr = advertise } = context.spec.swarm;
  const leader = nodes.find(({ manager }) => manager?.leader);
  const hub = leader && machines.get(machineNameOf(leader));
  if (dataPathAddr !== "private" || !hub?.privateAddress) return;
  const odd = nodes.flatMap((node) => {
    const machine = machines.get(machineNameOf(node));
    const isJoinedByBelt = machine?.given && machine.given.node === undefined && machine.privateAddress;
    return isJoinedByBelt && machine !== hub && node.status === "ready" && node.address !== machine.privateAddress
      ? machine
      : [];
  });
  if (odd.length === 0) return;
  const hubAddress = advertise === "private" ? leader?.manager?.address.replace(/^\[|]?:\d+$/g, "") : undefined;
  const connected = await Promise.allSettled(
    [hub, ...odd.slice(0, mostAsked)].map(async (machine) => ({
      name: machine.name,
      dataPath: (machine === hub ? hubAddress : undefined) ?? machine.privateAddress ?? "",
      connection: await context.sessions.connect(machine, answerDeadlineMs, signal),
      managerPort: undefined,
    })),
  );
  const ends = connected.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const links = odd.flatMap(({ name }) => [
    { from: name, to: hub.name },
    { from: hub.name, to: name },
  ]);
  const found = await (await import("../doctor/ladder/sources.ts")).wrongSource(links, ends, signal);
  if (!found) return;
  const message = `overlay networks may pass no traffic: ${found.cause}. To test them, and get the fix: belt doctor`;
  emit(context, { event: "note", message });
}
