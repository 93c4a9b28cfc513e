/** The addresses of overlay networks. Each task has one, and so has each node with a task, and each service unless it uses `dnsrr`. */
import { z } from "zod";
import { parseIpv4Network } from "../../util/net/ipv4-network.ts";
import type { Requests } from "../api/calls.ts";
import { filtered, text } from "../api/values.ts";
import type { RawObject, SwarmNode } from "../engine.ts";
import { type LiveService, listNetworks } from "../stacks/live.ts";
import { listAt, nameOf, subnetsOf } from "../stacks/spec.ts";
import { hasEnded, type Obstacle, type TaskDetails } from "./evidence.ts";

/** How many addresses an overlay network can give out; `undefined` for other networks, and without an IPv4 subnet. */
export function addressesIn(network: RawObject): number | undefined {
  const subnets = subnetsOf(network).flatMap((one) => parseIpv4Network(one) ?? []);
  if (subnets.length === 0 || (network["Driver"] || "overlay") !== "overlay") return undefined;
  return subnets.reduce((sum, { first, last }) => sum + Math.max(0, last - first - 2), 0);
}

/** Whether a service is on a network, which its spec names or has the id of. */
export function isOnNetwork(spec: RawObject, network: RawObject, id?: string): boolean {
  return network["Ingress"]
    ? listAt(spec, "EndpointSpec", "Ports").some(({ PublishMode }) => PublishMode !== "host")
    : listAt(spec, "TaskTemplate", "Networks").some(({ Target }) => Target === id || Target === nameOf(network));
}

/** The advice for a network that exists and is too small. Docker cannot change its subnet. */
export function moreAddresses(network: RawObject): string {
  return network["Ingress"]
    ? `Run fewer tasks with published ports, or publish them with mode: host, which needs no address in ${nameOf(network)}.`
    : `Run fewer tasks on ${nameOf(network)}, or replace it: give the network another name and a larger, free subnet in the Compose file.`;
}

const holderSchema = z.object({
  NodeID: text,
  DesiredState: text,
  Status: z.object({ State: text }),
  Spec: z.object({ RestartPolicy: z.object({ Condition: text }).nullish() }).nullish(),
  NetworksAttachments: z.array(z.object({ Network: z.object({ ID: text }) })).nullish(),
});

/** Counts the addresses in use, and tells for a task which of its networks has none for it. Docker only logs that, on the leader. */
export async function addressShortages(
  calls: Requests,
  { services, nodes }: { readonly services: readonly LiveService[]; readonly nodes: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<(task: TaskDetails, spec: RawObject) => Obstacle | undefined> {
  const [networks, tasks] = await Promise.all([
    listNetworks(calls, signal),
    // An attachment is a plain container on an attachable network.
    calls.list(`/tasks${filtered({ runtime: ["container", "attachment"] })}`, holderSchema, signal),
  ]);
  const down = new Set(nodes.flatMap(({ id, status }) => (status === "down" ? id : [])));
  const living = tasks.filter(({ Status: { State: state } }) => state !== "new" && !hasEnded({ state }));
  const virtual = services.flatMap(({ endpoint = {} }) => listAt(endpoint, "VirtualIPs"));
  const full = networks.flatMap(({ id, name, settings }) => {
    const holders = living.filter((one) => one.NetworksAttachments?.some(({ Network }) => Network.ID === id));
    const hosts = settings["Ingress"] ? nodes.length : new Set(holders.flatMap(({ NodeID }) => NodeID || [])).size;
    const vips = virtual.filter(({ NetworkID }) => NetworkID === id).length;
    const [used, room] = [holders.length + hosts + vips, addressesIn(settings)];
    if (room === undefined || used < room) return [];
    // A task that is starting may replace another one.
    const mayFree = holders.some(
      ({ NodeID, DesiredState, Status, Spec }) =>
        !down.has(NodeID) &&
        (!/running|ready/.test(DesiredState) ||
          (Status.State === "running"
            ? Spec?.RestartPolicy?.Condition === "none"
            : Status.State === "starting" || (NodeID !== "" && used === room))),
    );
    const served = new Set(holders.flatMap(({ NodeID, Status }) => (Status.State === "running" ? NodeID : [])));
    const why = `the network ${name} has no address left: ${subnetsOf(settings).join(" ")} has room for ${room} (tasks: ${holders.length}, nodes: ${hosts}, virtual IPs: ${vips})`;
    // Tasks get their addresses first, and then wait on a node that gets none.
    const stops = ({ state, nodeId }: TaskDetails) =>
      /new|rejected/.test(state) || (used > room && !served.has(nodeId));
    return { id, settings, stops, obstacle: { why, fix: moreAddresses(settings), isLasting: !mayFree } };
  });
  return (task, spec) => {
    const found = full.find(({ id, settings, stops }) => isOnNetwork(spec, settings, id) && stops(task));
    if (found || task.state !== "new") return found?.obstacle;
    const own = networks.filter(({ id, settings }) => isOnNetwork(spec, settings, id));
    const bare = own.find(({ settings }) => settings["Driver"] === "" && subnetsOf(settings).length === 0);
    if (bare)
      return {
        why: `the network ${bare.name} has got no subnet: its own overlaps another, or the swarm's address pools are used up`,
        fix: `Replace ${bare.name}: give the network another name and a free subnet in the Compose file.`,
        isLasting: true,
      };
    if (own.length === 0) return undefined;
    return {
      why: `it still waits for its addresses in ${own.map(({ name }) => name).join(", ")}, or for a published port`,
      fix: "If that lasts, look for the word allocate in the log of the leader's engine.",
    };
  };
}
