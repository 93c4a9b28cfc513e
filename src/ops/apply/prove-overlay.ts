import { answerDeadlineMs, type ClusterContext, emit, type SwarmContext } from "../../core/context.ts";
import type { Leader } from "../../core/observe/leader.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode, SwarmObject } from "../../swarm/engine.ts";
import { clusterLabel } from "../../swarm/identity.ts";
import type { ExpectedNode } from "../../swarm/join/verify.ts";
import { throughElection } from "../../swarm/managers.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type OverlayPeer, tryOverlay } from "./overlay-trial.ts";

/** The nodes to try, and the swarm that they are in. */
export interface Overlay {
  readonly members: readonly ExpectedNode[];
  readonly machines: ReadonlyMap<string, Machine>;
  readonly leader: Leader;
  readonly swarm: SwarmObject;
}

/**
 * Proves with packets that overlay networks connect the nodes, where something may be in the way: a firewall, or the settings of a
 * swarm that beltkit did not start. Nodes say that they are ready without it.
 */
export async function proveOverlay(
  context: SwarmContext & Pick<ClusterContext, "id">,
  { members, machines, leader, swarm }: Overlay,
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  const isForeign = swarm.labels[clusterLabel] !== context.id;
  if (members.length < 2 || !(context.spec.firewall || isForeign)) return;
  const { dataPathPort: port } = swarm.settings;
  const work = async () => {
    const listed = await throughElection(context.deps.clock, signal, () => leader.engine.nodes.list(signal));
    const nodes = new Map(listed.map((node) => [node.id, node]));
    const peers = members.map(async ({ name, nodeId }): Promise<readonly OverlayPeer[]> => {
      const machine = machines.get(name);
      const address = machine && dataPathOf(context, machine, nodes.get(nodeId));
      if (!machine || !address) return [];
      return [{ name, address, connection: await context.sessions.connect(machine, answerDeadlineMs, signal) }];
    });
    const { deaf, unable } = await tryOverlay((await Promise.all(peers)).flat(), port, signal);
    const [first] = unable.values();
    if (first !== undefined) {
      const message = `overlay networks were not tried on ${compressNames([...unable.keys()])}, which lack ${first}`;
      emit(context, { event: "note", message });
    }
    if (deaf.size > 0) throw cut(deaf, port);
    return { effect: "unchanged", detail: `packets on ${port}/udp arrive` } as const;
  };
  // The failure is in the results, so the command ends as partly done.
  await results.phase(leader.name, "verify", work).catch(() => signal.throwIfAborted());
}

/** The address for overlay traffic; `undefined` where only the machine knows it. */
function dataPathOf(
  { spec }: Pick<ClusterContext, "spec">,
  machine: Machine,
  node: SwarmNode | undefined,
): string | undefined {
  switch (spec.swarm.dataPathAddr) {
    case undefined:
      return node?.address === "0.0.0.0" ? machine.privateAddress : node?.address;
    case "private":
      return machine.privateAddress ?? machine.publicAddress;
    case "public":
      return machine.publicAddress;
    default:
      return undefined;
  }
}

function cut(deaf: ReadonlyMap<string, readonly string[]>, port: number): BeltError {
  const receivers = Map.groupBy(deaf, ([, senders]) => compressNames(senders));
  const parts = [...receivers].map(([senders, some]) => `${compressNames(some.map(([name]) => name))} from ${senders}`);
  return new BeltError("swarm.unverified", `packets of overlay networks do not reach ${parts.join("; ")}`, {
    hint: `Open ${port}/udp between all machines, in every firewall between them, then run the same command again.`,
  });
}
