import type { SwarmSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ManagerAddresses } from "../../swarm/engine.ts";
import { hostAndPort, managementPort } from "../../swarm/ports.ts";
import { BeltError } from "../../util/errors.ts";
import { isLoopback } from "../../util/net/loopback.ts";
import type { HostFacts } from "./inspect/facts.ts";

/**
 * Every address of a node, because the engine would use the first interface that it finds.
 *
 * @throws BeltError `host.unfit` like {@link advertiseAddress}.
 */
export function swarmAddresses(
  { advertise, dataPathAddr = advertise }: Pick<SwarmSpec, "advertise" | "dataPathAddr">,
  machine: Machine,
  facts: HostFacts,
): ManagerAddresses {
  const address = advertiseAddress(advertise, machine, facts);
  return {
    advertiseAddress: address,
    dataPathAddress: advertiseAddress(dataPathAddr, machine, facts),
    listenAddress: hostAndPort(address, managementPort),
  };
}

/**
 * The address that a machine advertises to the swarm, according to `swarm.advertise`: `private`, `public`, or an interface's
 * name. It must be configured on the machine, or the kernel silently drops VXLAN traffic, so it is checked there.
 *
 * @throws BeltError `host.unfit` if the machine has no such address.
 */
export function advertiseAddress(advertise: string, machine: Machine, facts: HostFacts): string {
  const own = facts.addresses;
  const desired =
    advertise === "private"
      ? (machine.privateAddress ?? machine.publicAddress)
      : advertise === "public"
        ? machine.publicAddress
        : own.find((one) => one.interface === advertise)?.address;
  if (desired !== undefined && own.some(({ address }) => address === desired)) return desired;
  const there = own.map((one) => `${one.interface} ${one.address}`).join(", ") || "none";
  if (desired === undefined)
    throw new BeltError("host.unfit", `${machine.name} has no ${advertise} address to advertise (found: ${there})`, {
      hint: "Set swarm.advertise in the cluster file to private, public, or the name of one of these interfaces.",
    });
  if (machine.given && advertise === "private" && isLoopback(desired))
    throw throughTunnel(machine.name, desired, facts);
  if (machine.given && advertise === "private" && facts.swarmState)
    throw new BeltError("host.unfit", `${machine.name} no longer has the address ${desired} (found: ${there})`, {
      hint: "Correct its privateAddress in the cluster file, then run the same command again.",
    });
  if (!machine.given && advertise === "private" && desired === machine.privateAddress)
    throw new BeltError(
      "host.unfit",
      `${machine.name} has no interface with its private address ${desired} (found: ${there})`,
      {
        hint: `It may have booted before its network was attached: belt restart ${machine.name}, then belt up. If that does not help, use an image that configures every interface by DHCP.`,
      },
    );
  const message = `${machine.name} cannot advertise ${desired}, which is on none of its interfaces (found: ${there}); belt cannot join nodes through NAT`;
  const setting = advertise === "private" ? "its privateAddress" : "swarm.advertise: public";
  throw new BeltError("host.unfit", message, {
    hint: `If the machines can reach each other at the addresses found, remove ${setting} from the cluster file. If not, connect them by a tunnel such as WireGuard, and set swarm.advertise to the name of its interface.`,
  });
}

/** Without a privateAddress, a host's is the one at which SSH arrives: loopback, if that comes out of a tunnel. */
function throughTunnel(name: string, loopback: string, { addresses }: HostFacts): BeltError {
  const candidates = addresses
    .filter((one) => !/^(?:docker|br-|veth)/.test(one.interface) && !/^(?:fe80:|169\.254\.)/.test(one.address))
    .map((one) => `privateAddress: ${one.address} (${one.interface})`);
  const message = `the only known address of ${name} is ${loopback} (as with an SSH tunnel), which no other node can reach`;
  return new BeltError("host.unfit", message, {
    hint: `In the cluster file, give ${name} an address that the other nodes can reach: ${candidates.join(", or ") || "privateAddress: ADDRESS"}`,
  });
}
