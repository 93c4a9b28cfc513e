import { roomIn } from "../../../core/plan/address-pools.ts";
import type { RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { fitsOn, nameOf, replicasOf, subnetsOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { addressesIn, isOnNetwork, moreAddresses } from "../../../swarm/tasks/addresses.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { type Finding, warning } from "../../../util/finding.ts";
import { replacesTasks } from "../differences.ts";
import type { StackPlan } from "../plan.ts";
import { runsForGood } from "./room.ts";

/** Finds the networks with too few addresses for a plan. Pure. @param subnetSize the prefix length that the swarm gives a new one. */
export function crowdedNetworks(
  { plan, nodes }: { readonly plan: StackPlan; readonly nodes: readonly SwarmNode[] },
  subnetSize: number,
): readonly Finding[] {
  const { live, writes } = plan;
  const now = [...live.services.values(), ...live.otherServices].map(({ spec }) => spec);
  const written = new Set(writes.map(({ spec }) => nameOf(spec)));
  return networksIn(plan).flatMap(({ network, id }) => {
    const [name, subnets] = [nameOf(network), subnetsOf(network).join(" ")];
    const room = id || subnets ? addressesIn(network) : roomIn(subnetSize);
    const own = writes.filter(({ spec }) => isOnNetwork(spec, network, id));
    if (room === undefined || own.length === 0) return [];
    const before = now.filter((spec) => isOnNetwork(spec, network, id));
    const after = [...own.map(({ spec }) => spec), ...before.filter((spec) => !written.has(nameOf(spec)))];
    // One spare address is enough: the other new tasks wait for it.
    const spare = own.some(
      ({ spec, changed }) =>
        replacesTasks(changed) &&
        valueAt(spec, "UpdateConfig", "Order") === "start-first" &&
        replicasOf(spec) !== 0 &&
        before.some((one) => nameOf(one) === nameOf(spec)),
    );
    const { tasks, hosts, virtual } = demandOf(after, nodes, network["Ingress"] === true);
    const needed = tasks + hosts + virtual + Number(spare);
    if (needed <= room) return [];
    const parts = `tasks: ${tasks}, nodes: ${hosts}, virtual IPs: ${virtual}${spare ? ", start-first: 1" : ""}`;
    const message = `${name} needs about ${needed} addresses (${parts}), and ${subnets || `a /${subnetSize}`} has ${room}`;
    const size = 32 - Math.ceil(Math.log2(needed + 4));
    const larger = id
      ? moreAddresses(network)
      : `Give the network a free subnet in the stack file: ipam: { config: [{ subnet: ADDRESS/${size} }] }`;
    const fix = spare && needed === room + 1 ? `${larger} An update with "order: stop-first" fits too.` : larger;
    return warning("stack.network-full", name, message, fix);
  });
}

/** The networks that there will be after a plan; those that exist have an id. */
export function networksIn({
  creates,
  live,
}: StackPlan): readonly { readonly network: RawObject; readonly id?: string }[] {
  return [
    ...creates.flatMap(({ kind, spec }) => (kind === "network" ? { network: spec } : [])),
    ...live.objects.flatMap(({ id, settings }) => (settings ? { network: settings, id } : [])),
  ];
}

/** The addresses that services are likely to take. */
function demandOf(specs: readonly RawObject[], nodes: readonly SwarmNode[], isIngress: boolean) {
  const open = nodes.filter(isOpen);
  const reached = new Set<SwarmNode>();
  let tasks = 0;
  for (const spec of specs.filter((one) => runsForGood(one) && replicasOf(one) !== 0)) {
    const fitting = open.filter((node) => fitsOn(spec, node));
    for (const node of fitting) reached.add(node);
    tasks += replicasOf(spec) ?? fitting.length;
  }
  const hosts = isIngress ? nodes.length : Math.min(tasks, reached.size);
  const virtual = specs.filter((spec) => valueAt(spec, "EndpointSpec", "Mode") !== "dnsrr").length;
  return { tasks, hosts, virtual };
}
