import { z } from "zod";
import { BeltError, messageOf } from "../../util/errors.ts";
import { ownNetworks } from "../../util/net/own-address.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import type { Problem, ProviderSpec } from "../provider.ts";
import { capacityOf, formatSubnet, freeSubnet, overlaps, parseSubnet, type Subnet, subnetOf } from "../subnet.ts";
import { containersOf, labelsSchema, recordIn } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";
import { label, type Owner, ownedBy, prefixOf } from "./labels.ts";
import { dockerOptions } from "./options.ts";

const mtuOption = "com.docker.network.driver.mtu";

const networkSchema = z.object({
  Id: z.string(),
  Name: z.string(),
  Labels: labelsSchema,
  Options: labelsSchema,
  IPAM: z.object({ Config: z.array(z.object({ Subnet: z.string().optional() })).nullish() }),
});
type Network = z.infer<typeof networkSchema>;

const subnetsOf = ({ IPAM }: Network): Subnet[] =>
  (IPAM.Config ?? []).flatMap(({ Subnet = "" }) => subnetOf(Subnet) ?? []);

/** The engine's networks, a cluster's own, and the subnets that others have. */
async function survey(engine: OuterEngine, clusterId: string, signal: AbortSignal) {
  const [networks, containers] = await Promise.all([
    engine.get("/networks", z.array(networkSchema), signal),
    containersOf(engine, undefined, signal),
  ]);
  // A network may have been pruned while its machines were off. They still have their addresses.
  const kept = containers.flatMap((one) => {
    const subnet = parseSubnet(recordIn(one, z.object({ subnet: z.string() }))?.subnet ?? "");
    return subnet ? [{ subnet, isOwn: one.Labels[label.cluster] === clusterId }] : [];
  });
  const own = networks.find(({ Labels }) => Labels[label.cluster] === clusterId);
  return {
    own,
    subnet: (own && subnetsOf(own)[0]) ?? kept.find(({ isOwn }) => isOwn)?.subnet,
    used: [
      ...networks.flatMap(subnetsOf),
      ...kept.map(({ subnet }) => subnet),
      ...ownNetworks().flatMap((one) => subnetOf(one) ?? []),
    ],
    mtu: networks.find(({ Name }) => Name === "bridge")?.Options[mtuOption],
  };
}

/** What is wrong with the subnet that a file asks for, or that is left. */
export async function networkProblems(
  engine: OuterEngine,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly Problem[]> {
  const [first] = spec.requests;
  if (!first) return [];
  const asked = parseSubnet(dockerOptions.parse(first.options).subnet ?? "");
  const { subnet, used } = await survey(engine, spec.clusterId, signal);
  const hint = "Set docker.subnet in the cluster file, such as 10.80.0.0/22.";
  if (subnet && asked && formatSubnet(subnet) !== formatSubnet(asked))
    return [
      {
        message: `the cluster already uses the subnet ${formatSubnet(subnet)}, which cannot be changed`,
        hint: "Remove docker.subnet from the cluster file.",
      },
    ];
  const clash = !subnet && asked && used.find((one) => overlaps(one, asked));
  if (clash)
    return [
      { message: `${formatSubnet(asked)} overlaps ${formatSubnet(clash)}, which is already in use on this host`, hint },
    ];
  const chosen = subnet ?? asked ?? freeSubnet(used);
  if (!chosen) return [{ message: "no free subnet is left in 172.16.0.0/16 on this host", hint }];
  const count = spec.machineCount ?? spec.requests.length;
  return count < capacityOf(chosen)
    ? []
    : [{ message: `${count} machines do not fit into the subnet ${formatSubnet(chosen)}`, hint }];
}

/** A cluster's network, in which each container has a fixed address. */
export interface ClusterNetwork {
  readonly id: string;
  readonly name: string;
  readonly subnet: Subnet;
}

/** What to do for a network that does not exist. */
interface Making extends Owner {
  readonly subnet?: string | undefined;
  /** Runs before a cluster's first network is made. */
  readonly before?: () => Promise<void>;
}

/** Finds a cluster's network, or makes it, with the MTU of the engine's own. */
export async function ensureNetwork(engine: OuterEngine, making: Making, signal: AbortSignal): Promise<ClusterNetwork> {
  const name = prefixOf(making);
  for (let tries = 1; ; tries += 1) {
    const { own, subnet: former, used, mtu } = await survey(engine, making.clusterId, signal);
    if (own && former) return { id: own.Id, name: own.Name, subnet: former };
    if (tries === 1 && !former) await making.before?.();
    const subnet = former ?? parseSubnet(making.subnet ?? "") ?? freeSubnet(used);
    if (!subnet)
      throw new BeltError("provider.requirements", "no free subnet is left in 172.16.0.0/16 on this host", {
        hint: "Set docker.subnet in the cluster file, such as 10.80.0.0/22.",
      });
    const Options = mtu ? { [mtuOption]: mtu } : {};
    const config = {
      Name: name,
      CheckDuplicate: true,
      Driver: "bridge",
      EnableIPv6: false,
      Options,
      Labels: ownedBy(making),
    };
    try {
      await engine.remember();
      const id = await engine.create(
        "/networks/create",
        { ...config, IPAM: { Config: [{ Subnet: formatSubnet(subnet) }] } },
        signal,
      );
      return { id, name, subnet };
    } catch (error) {
      // Another cluster may have taken the same subnet just now.
      if (tries === 5 || !/overlaps/.test(messageOf(error))) throw error;
    }
  }
}

const attachedSchema = z.object({ Containers: z.record(z.string(), z.object({ Name: z.string() })).nullish() });

/** Removes a cluster's network. @throws BeltError `provider.refused` while containers of the user are on it. */
export async function removeNetwork(engine: OuterEngine, clusterId: string, signal: AbortSignal): Promise<void> {
  const { own } = await survey(engine, clusterId, signal);
  if (!own) return;
  await engine.delete(`/networks/${own.Id}`, signal).catch(async (cause: unknown) => {
    const { Containers } = await engine.get(`/networks/${own.Id}`, attachedSchema, signal);
    const names = Object.values(Containers ?? {}).map(({ Name }) => Name);
    if (names.length === 0) throw cause;
    const commands = names.map((name) => quoteCommand(["docker", "network", "disconnect", own.Name, name]));
    throw new BeltError("provider.refused", `the network ${own.Name} is still used by ${names.join(", ")}`, {
      hint: `Disconnect those containers, then run the same command again: ${commands.join("; ")}`,
      cause,
    });
  });
}

/** A container's place in a network. */
export function endpointAt(address: string, aliases: readonly string[] = []): object {
  return { IPAMConfig: { IPv4Address: address }, Aliases: aliases };
}
