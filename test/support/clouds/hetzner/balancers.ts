import { z } from "zod";
import type { Call } from "../call.ts";
import type { SeenBalancer } from "../resources.ts";
import { balancerTypes, locations } from "./catalog.ts";
import { type Action, beginLocking, invalid, nextId, notFound, type Project, parsed, Refusal } from "./state.ts";

const port = z.int().min(1).max(65_535);

/** Sources: Hetzner's API description; for the ranges, the API's refusals that users of its Terraform provider report. */
const serviceSchema = z.strictObject({
  protocol: z.enum(["tcp", "http", "https"]),
  listen_port: port,
  destination_port: port,
  proxyprotocol: z.boolean(),
  health_check: z
    .strictObject({
      protocol: z.enum(["tcp", "http"]),
      port,
      interval: z.int().min(3),
      timeout: z.int().min(1),
      retries: z.int().min(1).max(5),
      http: z
        .strictObject({
          domain: z.string().nullable(),
          path: z.string().regex(/^\S+$/),
          status_codes: z.array(z.string()).optional(),
        })
        .optional(),
    })
    .refine(({ timeout, interval, protocol, http }) => timeout <= interval && (protocol === "http") === Boolean(http)),
});

const orderSchema = z.strictObject({
  name: z.string().min(1).max(128),
  labels: z.record(z.string(), z.string()).default({}),
  load_balancer_type: z.string(),
  location: z.string(),
  network: z.int().optional(),
  services: z.array(serviceSchema).default([]),
});

const targetSchema = z.union([
  z.strictObject({
    type: z.literal("server"),
    server: z.object({ id: z.int() }),
    use_private_ip: z.boolean().optional(),
  }),
  z.strictObject({ type: z.literal("label_selector"), label_selector: z.object({ selector: z.string() }) }),
  z.strictObject({ type: z.literal("ip"), ip: z.object({ ip: z.string() }) }),
]);

type Service = z.infer<typeof serviceSchema>;
type Target = z.infer<typeof targetSchema> & { readonly sinceMs?: number };

/** A load balancer as the cloud knows it. It is billed from its creation on. */
export interface LoadBalancer {
  readonly id: number;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly location: string;
  type: string;
  hasAddresses: boolean;
  isPublic: boolean;
  isProtected: boolean;
  networkId: number | undefined;
  services: readonly Service[];
  targets: readonly Target[];
  lockedBy: number | undefined;
}

/** Accepts a load balancer, which gets its addresses and its network some time later. */
export function createBalancer(project: Project, call: Call): object {
  const { name, labels, location, network, services, load_balancer_type: type } = parsed(orderSchema, call.body);
  if (services.length > typeNamed(type).max_services) throw invalid("too many services");
  if (new Set(services.map(({ listen_port }) => listen_port)).size < services.length) throw portInUse();
  if (!locations.some((one) => one.name === location)) throw invalid("location not found");
  if (network !== undefined) refuseElsewhere(project, network, location);
  if ([...project.balancers.values()].some((one) => one.name === name))
    throw new Refusal(409, "uniqueness_error", "name is already used");
  if (!project.hasRoom(type, location)) throw new Refusal(412, "resource_unavailable", "no capacity");
  const balancer: LoadBalancer = {
    id: nextId(project),
    name,
    labels,
    location,
    type,
    services,
    targets: [],
    hasAddresses: false,
    isPublic: true,
    isProtected: false,
    networkId: undefined,
    lockedBy: undefined,
  };
  project.balancers.set(balancer.id, balancer);
  const action = beginLocking(project, balancer, "create_load_balancer", () => {
    balancer.hasAddresses = true;
    balancer.networkId = network;
  });
  return { load_balancer: renderBalancer(project, balancer), action };
}

/** Begins an action, which locks the load balancer and takes effect only when it ends. */
export function actOnBalancer(project: Project, call: Call): { readonly action: Action } {
  const balancer = mustFindBalancer(project, call);
  const command = call.parameters["action"] ?? "";
  const plan = plans[command];
  if (!plan) throw notFound("action");
  refuseLocked(balancer);
  const change = plan(balancer, call.body, project);
  return { action: beginLocking(project, balancer, command, () => Object.assign(balancer, change())) };
}

type Plan = (balancer: LoadBalancer, body: unknown, project: Project) => () => Partial<LoadBalancer>;

const plans: Readonly<Record<string, Plan>> = {
  add_service: ({ services, type }, body) => {
    const service = parsed(serviceSchema, body);
    if (services.some(({ listen_port }) => listen_port === service.listen_port)) throw portInUse();
    if (services.length >= typeNamed(type).max_services) throw invalid("too many services");
    return () => ({ services: [...services, service] });
  },
  update_service: (balancer, body) => {
    const service = parsed(serviceSchema, body);
    const services = [...servicesWithout(balancer, service), service];
    return () => ({ services });
  },
  delete_service: (balancer, body) => {
    const services = servicesWithout(balancer, parsed(z.strictObject({ listen_port: port }), body));
    return () => ({ services });
  },
  add_target: (balancer, body, project) => {
    const target = parsed(targetSchema, body);
    if (target.type === "server") {
      const server = mustFindServer(project, target.server.id);
      if (target.use_private_ip && balancer.networkId === undefined)
        throw new Refusal(422, "load_balancer_not_attached_to_network", "load balancer is not attached to a network");
      if (target.use_private_ip && (!server.isAttached || server.networkId !== balancer.networkId))
        throw new Refusal(422, "server_not_attached_to_network", "server is not attached to the network");
    }
    if (balancer.targets.some((one) => keyOf(one) === keyOf(target)))
      throw new Refusal(409, "target_already_defined", "target is already defined");
    if (balancer.targets.length >= typeNamed(balancer.type).max_targets) throw invalid("too many targets");
    return () => ({ targets: [...balancer.targets, { ...target, sinceMs: project.agenda.nowMs() }] });
  },
  remove_target: (balancer, body, project) => {
    const target = parsed(targetSchema, body);
    if (target.type === "server") mustFindServer(project, target.server.id);
    if (balancer.targets.every((one) => keyOf(one) !== keyOf(target)))
      throw new Refusal(404, "load_balancer_target_not_found", "target not found");
    return () => ({ targets: balancer.targets.filter((one) => keyOf(one) !== keyOf(target)) });
  },
  change_type: ({ services, targets }, body) => {
    const type = typeNamed(parsed(z.strictObject({ load_balancer_type: z.string() }), body).load_balancer_type);
    if (services.length > type.max_services || targets.length > type.max_targets)
      throw new Refusal(422, "invalid_load_balancer_type", "the type does not fit");
    return () => ({ type: type.name });
  },
  attach_to_network: ({ networkId, location }, body, project) => {
    const { network } = parsed(z.strictObject({ network: z.int() }), body);
    if (networkId !== undefined) throw new Refusal(422, "load_balancer_already_attached", "already attached");
    refuseElsewhere(project, network, location);
    return () => ({ networkId: network });
  },
  enable_public_interface: () => () => ({ isPublic: true }),
};

/** Deletes a load balancer that is neither locked nor protected. */
export function deleteBalancer(project: Project, call: Call): undefined {
  const balancer = mustFindBalancer(project, call);
  refuseLocked(balancer);
  if (balancer.isProtected) throw new Refusal(423, "protected", "load balancer is delete protected");
  project.balancers.delete(balancer.id);
}

/** Takes a deleted server from the targets. That happens a moment after it is gone. */
export function forgetServer(project: Project, id: number): void {
  project.agenda.after(project.timings.unlistedMs, () => {
    for (const balancer of project.balancers.values())
      balancer.targets = balancer.targets.filter((one) => one.type !== "server" || one.server.id !== id);
  });
}

/** The load balancer of a call's path. */
export function mustFindBalancer(project: Project, call: Call): LoadBalancer {
  const balancer = project.balancers.get(Number(call.parameters["id"]));
  if (!balancer) throw notFound("load balancer");
  return balancer;
}

/** A load balancer as the API shows it. */
export function renderBalancer(project: Project, balancer: LoadBalancer): object {
  const { id, name, labels, services, networkId, isPublic } = balancer;
  const [ipv4 = null, ipv6 = null] = addressesOf(project, balancer);
  return {
    id,
    name,
    labels,
    services,
    public_net: { enabled: isPublic, ipv4: { ip: ipv4, dns_ptr: null }, ipv6: { ip: ipv6, dns_ptr: null } },
    private_net: networkId === undefined ? [] : [{ network: networkId, ip: "10.98.255.254" }],
    location: locations.find((one) => one.name === balancer.location),
    load_balancer_type: typeNamed(balancer.type),
    protection: { delete: balancer.isProtected },
    targets: balancer.targets.map(({ sinceMs = 0, ...target }) => {
      if (target.type === "label_selector") return { ...target, targets: [] };
      const runs = target.type === "server" && project.servers.get(target.server.id)?.status === "running";
      const health_status = services.map(({ listen_port, health_check: { interval, retries } }) => {
        const isChecked = project.agenda.nowMs() >= sinceMs + interval * retries * 1000;
        return { listen_port, status: isChecked ? (runs ? "healthy" : "unhealthy") : "unknown" };
      });
      return { ...target, health_status };
    }),
  };
}

/** A load balancer as the tests of all clouds see it. */
export function seenBalancer(project: Project, balancer: LoadBalancer): SeenBalancer {
  const ports = balancer.services.map(({ listen_port, destination_port }) => ({
    port: listen_port,
    to: destination_port,
  }));
  // A server's name has digits after the machine's.
  const nameOf = (id: number) => project.servers.get(id)?.name.replace(/-[^-]+$/, "") ?? [];
  return {
    id: String(balancer.id),
    address: addressesOf(project, balancer)[0],
    ports: ports.sort((a, b) => a.port - b.port),
    targets: balancer.targets.flatMap((target) => (target.type === "server" ? nameOf(target.server.id) : [])).sort(),
  };
}

function addressesOf({ hosts }: Project, { id, hasAddresses }: LoadBalancer): readonly string[] {
  const ipv4 = hosts.balancerAddress?.(id) ?? `192.0.2.${(id % 250) + 1}`;
  return hasAddresses ? [ipv4, `2001:db8:${id.toString(16)}::1`] : [];
}

function keyOf({ sinceMs: _, ...target }: Target): string {
  return target.type === "server" ? String(target.server.id) : JSON.stringify(target);
}

function typeNamed(name: string) {
  const type = balancerTypes.find((one) => one.name === name);
  if (!type) throw invalid("load balancer type not found");
  return type;
}

function mustFindServer({ servers }: Project, id: number) {
  const server = servers.get(id);
  if (!server) throw invalid(`server with ID ${id} not found`);
  return server;
}

function servicesWithout(
  { services }: LoadBalancer,
  { listen_port }: Pick<Service, "listen_port">,
): readonly Service[] {
  const others = services.filter((one) => one.listen_port !== listen_port);
  if (others.length === services.length) throw notFound("service");
  return others;
}

function refuseElsewhere({ parts }: Project, id: number, location: string): void {
  const network = parts.networks.get(id);
  if (!network) throw notFound("network");
  const zone = locations.find(({ name }) => name === location)?.network_zone;
  if (!JSON.stringify(network["subnets"]).includes(`"${zone}"`))
    throw new Refusal(422, "no_subnet_available", "no subnet available");
}

function refuseLocked({ lockedBy }: LoadBalancer): void {
  if (lockedBy !== undefined) throw new Refusal(423, "locked", "load balancer is locked");
}

function portInUse(): Refusal {
  return new Refusal(412, "source_port_already_used", "source port is already used");
}
