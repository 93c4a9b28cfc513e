import { type ClusterSpec, isNodeSpec } from "../../config/types.ts";
import { tasklessWatchers } from "../../core/hosts/watcher-files.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { usualSize } from "../../core/plan/address-pools.ts";
import { opensPort } from "../../core/plan/open-ports.ts";
import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { hostNameOf, machineNameOf } from "../../swarm/machine-name.ts";
import {
  constraintsOf,
  fitsOn,
  labelOf,
  listAt,
  nameOf,
  needsLabel,
  optionalReason,
  replicasOf,
  valueAt,
} from "../../swarm/stacks/spec.ts";
import { resourcesText, roomFixes } from "../../swarm/tasks/no-node.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { belt, type Command, type Finding, finding, warning } from "../../util/finding.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { crowdedNetworks } from "./compare/addresses.ts";
import { runsForGood } from "./compare/room.ts";
import { replacesTasks } from "./differences.ts";
import type { StackPlan } from "./plan.ts";

interface Setting {
  readonly cluster: Pick<ClusterSpec, "machines" | "extras" | "firewall" | "balancer" | "swarm" | "watch">;
  readonly plan: StackPlan;
  readonly nodes: readonly SwarmNode[];
}

/** Compares the services that a plan writes with the cluster's nodes, firewall and addresses. */
export async function misfitsOf(
  cluster: Setting["cluster"],
  { plan, managers }: { readonly plan: StackPlan; readonly managers: OpenSwarm },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const setting = { cluster, plan, nodes: managers.observed.nodes };
  const own = plan.writes.flatMap((write) => [
    ...unplaced(setting, write),
    ...oversized(setting, write),
    ...closedPorts(setting, write.spec),
  ]);
  const expected = cluster.swarm.addressPools[0]?.size ?? usualSize;
  if (crowdedNetworks(setting, expected).length === 0) return own;
  // A large swarm has larger subnets than its file says.
  const { settings } = await managers.swarm.inspect(signal);
  return [...own, ...crowdedNetworks(setting, settings.subnetSize)];
}

function unplaced(setting: Setting, { spec, changed }: StackPlan["writes"][number]): readonly Finding[] {
  const { plan, nodes } = setting;
  const [name, replicas, need] = [nameOf(spec), replicasOf(spec), labelOf(spec, needsLabel)];
  if (replicas === 0) return [];
  const constraints = [...constraintsOf(spec), ...(need && replicas === undefined ? [need] : [])];
  const matching = nodes.filter((node) => constraints.every((one) => fits(one, node)));
  if (matching.some(isOpen)) {
    const left = nodes.filter((node) => replicas === undefined && node.availability === "drain" && fitsOn(spec, node));
    if (left.length === 0) return [];
    const message = `${name} is global, but gets no task on drained nodes: ${subject(namesOf(left), "is", "are")} drained`;
    const fix = `If that is intended, exclude those nodes with a constraint. Otherwise: ${activation(left)}`;
    return [warning("placement.drained-nodes", name, message, fix)];
  }
  const held = matching.filter(({ status }) => status === "ready");
  const watchers = tasklessWatchers(setting.cluster);
  const [chosen] = [...held.filter((node) => !watchers.includes(machineNameOf(node))), ...held];
  const states = Map.groupBy(matching, ({ status, availability }) =>
    status !== "ready" ? "down" : availability === "drain" ? "drained" : "paused",
  );
  const found = [...states].map(([state, some]) => `${subject(namesOf(some), "is", "are")} ${state}`).join(", ");
  const wanted = constraints.length === 0 ? "a node" : `a node with ${constraints.join(", ")}`;
  const loss = optionalReason(spec);
  const message = `${name} needs ${wanted}, and ${found || "there is none"}${loss ? `; ${loss}` : ""}`;
  if (isExpected(setting, constraints)) {
    const fix = "A matching machine is in the cluster file, but has not joined the swarm yet.";
    return [warning("placement.node-expected", name, message, fix)];
  }
  const fix = chosen
    ? `To let ${machineNameOf(chosen)} take tasks, including tasks of other services, run "${activation([chosen])}".`
    : constraints.some((one) => /platform\.arch\s*==\s*a(md|rm)64/.test(one))
      ? "In a constraint, write x86_64 for amd64, and aarch64 for arm64."
      : 'Compare its constraints with the nodes, which "belt status" lists.';
  // Tasks that stay, such as a one-shot that has completed, need no node.
  const needsNew =
    changed.length === 0 || replacesTasks(changed) || changed.some(({ path }) => path.includes(needsLabel));
  const mayCome = matching.some(({ availability }) => availability !== "drain");
  const isMoved = plan.nodesOf(name).some((node) => !fitsOn(spec, node));
  const severity = (needsNew || isMoved) && !mayCome && !loss ? "problem" : "warning";
  return [finding(severity, "placement.no-node", name, message, fix)];
}

/** Whether the file has a machine for these constraints that is no node yet, such as a watcher's extra. */
export function isExpected(
  { cluster: { machines, extras = [] }, nodes }: Omit<Setting, "plan">,
  constraints: readonly string[],
): boolean {
  const joined = new Set(namesOf(nodes));
  // A node gets belt's own labels only when it joins.
  const known = constraints.filter((one) => !one.includes("node.labels.belt."));
  return [...machines, ...extras].filter(isNodeSpec).some(({ name, role, labels, availability }) => {
    const node = { id: "", hostname: hostNameOf(name), role, labels, availability, status: "ready" } as const;
    return !joined.has(name) && isOpen(node) && known.every((one) => fits(one, node));
  });
}

function namesOf(nodes: readonly SwarmNode[]): readonly string[] {
  return nodes.map(machineNameOf);
}

function activation(nodes: readonly SwarmNode[]): Command {
  return belt("swarm activate", compressNames(namesOf(nodes)));
}

function closedPorts({ cluster, plan, nodes }: Setting, spec: RawObject): readonly Finding[] {
  const { firewall, machines } = cluster;
  if (!firewall) return [];
  const hosts = new Set(namesOf(nodes.filter((node) => fitsOn(spec, node))));
  const own = new Set(machines.filter(({ name }) => hosts.has(name)).map(({ group }) => group));
  const portsOf = (one: RawObject) => listAt(one, "EndpointSpec", "Ports").filter(({ PublishedPort }) => PublishedPort);
  const had = portsOf(plan.live.services.get(nameOf(spec))?.spec ?? {}).map(({ PublishedPort }) => PublishedPort);
  const closed = portsOf(spec).flatMap(({ PublishedPort, Protocol, PublishMode }) => {
    const [port, protocol] = [Number(PublishedPort), String(Protocol || "tcp")];
    if (had.includes(port) || opensPort(cluster, { port, protocol }, PublishMode === "host" ? [...own] : [])) return [];
    return [protocol === "tcp" ? port : `${port}/${protocol}`];
  });
  if (closed.length === 0) return [];
  const message = `${nameOf(spec)} publishes ${closed.join(", ")}, which the firewall does not open on its nodes`;
  const fix = `To allow access from a network, add { ports: [${closed.join(", ")}], from: NETWORK } to firewall.publish, and run: belt up`;
  return [warning("stack.port-closed", nameOf(spec), message, fix)];
}

/** Finds a service whose tasks would not fit even on empty nodes. */
function oversized(setting: Setting, { spec, changed }: StackPlan["writes"][number]): readonly Finding[] {
  const [name, replicas] = [nameOf(spec), replicasOf(spec)];
  const nodes = setting.nodes.filter((node) => node.availability !== "drain" && fitsOn(spec, node));
  const isNews = changed.length === 0 || changed.some(({ path }) => /^Mode|\.(?:Resources|Placement)/.test(path));
  if (!isNews || replicas === 0 || nodes.length === 0 || isExpected(setting, constraintsOf(spec))) return [];
  const at = (...path: readonly string[]): number => Number(valueAt(spec, "TaskTemplate", ...path)) || 0;
  const reserves = {
    nanoCpus: at("Resources", "Reservations", "NanoCPUs"),
    memoryBytes: at("Resources", "Reservations", "MemoryBytes"),
  };
  const most = replicas === undefined ? 1 : at("Placement", "MaxReplicas") || replicas;
  const roomOn = ({ resources }: SwarmNode): number =>
    Math.min(
      most,
      ...(["nanoCpus", "memoryBytes"] as const).map((kind) =>
        resources?.[kind] && reserves[kind] ? Math.floor(resources[kind] / reserves[kind]) : most,
      ),
    );
  const room = nodes.reduce((sum, node) => sum + roomOn(node), 0);
  const needed = runsForGood(spec) ? (replicas ?? nodes.length) : 1;
  if (room >= needed) return [];
  const [limit, fix] =
    room === most * nodes.length
      ? [`max_replicas_per_node: ${most}`, roomFixes["max replicas per node"]]
      : [`a reservation of ${resourcesText(reserves)}`, roomFixes["insufficient resources"]];
  const message = `${name} has ${limit}, so there is ${room === 0 ? "no room for a task" : `room for at most ${room} of its ${needed} tasks`} on ${compressNames(namesOf(nodes))}`;
  return [finding(room === 0 ? "problem" : "warning", "placement.no-room", name, message, fix)];
}
