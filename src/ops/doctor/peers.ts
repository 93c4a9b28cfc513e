import type { ClusterContext } from "../../core/context.ts";
import { withExec } from "../../core/hosts/read-ahead.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { forAll } from "../../util/async/concurrency.ts";

/** What VXLAN adds to each packet, in bytes. */
export const vxlanBytes = 50;

/** The MTUs that are tried when full-size packets are lost: those of common links and tunnels. */
export const usualMtus = [1500, 1492, 1480, 1460, 1450, 1440, 1420, 1400, 1380, 1350, 1300, 1280, 1200, 1000, 576];

/** Up to this many nodes, all pairs are tried. More are split into groups, so that the time grows linearly. */
export const groupSize = 12;
const groupsAtOnce = 4;

/** Works on groups of nodes. It waits for all even if one fails, so that each has removed what it made. */
export async function eachGroup<Node, T>(
  nodes: readonly Node[],
  work: (group: readonly Node[]) => Promise<T>,
): Promise<readonly T[]> {
  return await forAll(inGroups(nodes, groupSize), work, groupsAtOnce);
}

/** Splits machines into groups of at most `size`, each with machines from everywhere in the list. */
export function inGroups<T>(all: readonly T[], size: number): readonly (readonly T[])[] {
  const count = Math.ceil(all.length / size);
  return Array.from({ length: count }, (_, group) => all.filter((_, index) => index % count === group));
}

/** The address for overlay traffic; `undefined` where only the machine knows it. */
export function dataPathOf(
  { spec }: Pick<ClusterContext, "spec">,
  machine: Machine,
  node: Pick<SwarmNode, "address"> | undefined,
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

/**
 * Connections on which a command gets its input only when there is one on each of them, or it failed: on a busy host, one may start so
 * late that the others have ended.
 */
export function whenAll(count: number): (connection: Connection) => Connection {
  const { promise, resolve } = Promise.withResolvers<void>();
  let started = 0;
  return (connection) => {
    let isCounted = false;
    const start = (): Promise<void> => {
      if (!isCounted) started += 1;
      isCounted = true;
      if (started === count) resolve();
      return promise;
    };
    return withExec(connection, async (argv, options) => {
      try {
        return await connection.exec(argv, { ...options, beforeInput: start });
      } finally {
        void start();
      }
    });
  };
}
