import { onMachines } from "../../../core/hosts/on-machines.ts";
import { field, mustRunScript } from "../../../core/hosts/steps/script.ts";
import { gossipPort } from "../../../swarm/ports.ts";
import { exchange, type Probe } from "../exchange.ts";
import { usualMtus } from "../peers.ts";
import type { Peer } from "../ports.ts";
import { byHand, type Explanation } from "./fault.ts";

/**
 * Why a node fails although its ports are open, if only small packets get through between it and a manager: connections then open,
 * and hang in the TLS handshake. It is asked of failing nodes alone, because a network that clamps the MSS loses such packets too,
 * and works.
 */
export async function lostLargePackets(
  node: Peer,
  manager: Peer,
  signal: AbortSignal,
): Promise<Explanation | undefined> {
  const ways = [
    [manager, node],
    [node, manager],
  ] as const;
  const mtu = Math.min(...(await Promise.all(ways.map(([from, to]) => mtuTowards(from, to, signal)))));
  if (!mtu) return undefined;
  const sizes = [mtu, ...[...usualMtus, 576, 64].filter((size) => size < mtu)];
  const label = (from: Peer, size: number): string => `${from === node ? "node" : "manager"}-${size}`;
  const parties = ways.map(([from, to]) => ({
    ...from,
    probes: sizes.map((size): Probe => {
      const [own, awaits] = [label(from, size), label(to, size)];
      return { kind: "udp", label: own, address: to.address, port: gossipPort, size, awaits };
    }),
  }));
  const { proven } = await exchange(parties, [1, 1], signal);
  for (const [from, to] of ways) {
    const largest = sizes.find((size) => proven.has(label(from, size)));
    if (largest === undefined || largest === mtu) continue;
    const show = onMachines([from.name, to.name], "ip", "link");
    return {
      cause: `packets of ${mtu} bytes do not reach ${to.name} from ${from.name}, while packets of ${largest} bytes do`,
      ...byHand(`let the network between them carry ${mtu} bytes, or lower the MTU of their interfaces: ${show}`),
    };
  }
  return undefined;
}

/** The MTU of a route, if it has one or has learned one, or else of its interface. */
const script = `
route=$(ip -o route get "$1") || return 0
case $route in
  *' mtu '*) say mtu "$(echo "$route" | sed 's/.* mtu [^0-9]*\\([0-9]*\\).*/\\1/')" ;;
  *) link=\${route#* dev }; say mtu "$(ip -o link show "\${link%% *}" | sed 's/.* mtu \\([0-9]*\\).*/\\1/')" ;;
esac`;

/** 0 if the machine cannot tell. */
async function mtuTowards({ connection }: Peer, { address }: Peer, signal: AbortSignal): Promise<number> {
  try {
    const fields = await mustRunScript(connection, { title: "read the MTU", text: script, args: [address] }, signal);
    return Number(field(fields, "mtu"));
  } catch {
    signal.throwIfAborted();
    return 0;
  }
}
