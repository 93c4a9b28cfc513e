import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import type { SeenBalancer } from "../resources.ts";
import { mustFindGroup } from "./groups.ts";
import { findNetworkPart, guidOf, mustFind, render, stateOf, staticAddress } from "./networks.ts";
import { beginOperation } from "./operations.ts";
import { accepted, notFound, ok, parsed, Refusal, requireCondition } from "./replies.ts";
import { parameter, type Route } from "./route.ts";
import { idOf, keyOf, nextEtag, type Resource, type Subscription, type Vm } from "./state.ts";

const reference = z.object({ id: z.string() });
const child = <T extends z.ZodType>(properties: T) =>
  z.array(z.looseObject({ name: z.string(), properties })).default([]);

const poolSchema = z.looseObject({
  loadBalancerBackendAddresses: child(
    z.object({ ipAddress: z.ipv4(), virtualNetwork: reference, adminState: z.enum(["None", "Up", "Down"]).optional() }),
  ),
});

const propertiesSchema = z.looseObject({
  frontendIPConfigurations: child(z.looseObject({ publicIPAddress: reference })),
  backendAddressPools: child(poolSchema.prefault({})),
  probes: child(
    z.looseObject({
      protocol: z.enum(["Tcp", "Http", "Https"]),
      port: z.int(),
      requestPath: z.string().optional(),
      intervalInSeconds: z.int().min(5),
    }),
  ),
  loadBalancingRules: child(
    z.looseObject({
      protocol: z.string(),
      frontendPort: z.int().max(65_534),
      backendPort: z.int(),
      frontendIPConfiguration: reference,
      backendAddressPool: reference,
      probe: reference,
    }),
  ),
});

type Properties = z.infer<typeof propertiesSchema>;
type Pool = Properties["backendAddressPools"][number];

const bodySchema = z.object({
  location: z.string(),
  tags: z.record(z.string(), z.string()).default({}),
  // The default is Basic, which has no pools of addresses.
  sku: z.object({ name: z.literal("Standard") }),
  properties: propertiesSchema,
});

const base = "/resourceGroups/{group}/providers/Microsoft.Network/loadBalancers/{name}";

/** What load balancers have beyond the other parts of a network. Their pools list addresses. */
export const balancerRoutes: readonly Route[] = [
  {
    operation: `PUT ${base}`,
    action: "Microsoft.Network/loadBalancers/write",
    linked: ["Microsoft.Network/publicIPAddresses/join/action"],
    answer: putBalancer,
  },
  {
    operation: `PUT ${base}/backendAddressPools/{pool}`,
    action: "Microsoft.Network/loadBalancers/backendAddressPools/write",
    linked: ["Microsoft.Network/virtualNetworks/joinLoadBalancer/action"],
    answer: putPool,
  },
  {
    operation: `GET ${base}/backendAddressPools/{pool}`,
    action: "Microsoft.Network/loadBalancers/backendAddressPools/read",
    answer: (subscription, call) => ok(mustFindPool(mustFind(subscription, "loadBalancers", call), call)),
  },
  {
    operation: `POST ${base}/loadBalancingRules/{rule}/health`,
    action: "Microsoft.Network/loadBalancers/loadBalancingRules/health/action",
    answer: askHealth,
  },
];

/** The balancers of a subscription; an address that is for one counts as a half-made balancer. */
export function balancersIn(subscription: Subscription): readonly SeenBalancer[] {
  subscription.agenda.catchUp();
  const all = [...subscription.resources.values()];
  const balancers = all.filter(({ kind }) => kind === "loadBalancers");
  const addressOf = (one: Resource) =>
    findNetworkPart(subscription, propertiesOf(one).frontendIPConfigurations[0]?.properties.publicIPAddress.id ?? "");
  const alone = all.filter(
    (one) => one.kind === "publicIPAddresses" && one.tags["belt-balancer"] && !balancers.map(addressOf).includes(one),
  );
  const whole = balancers.map((one): SeenBalancer => {
    const { loadBalancingRules, backendAddressPools } = propertiesOf(one);
    const address = addressOf(one);
    const entries = backendAddressPools.flatMap(({ properties }) => properties.loadBalancerBackendAddresses);
    return {
      id: guidOf(address ?? one),
      address: address && staticAddress(subscription, address),
      ports: loadBalancingRules
        .map(({ properties }) => ({ port: properties.frontendPort, to: properties.backendPort }))
        .sort((a, b) => a.port - b.port),
      targets: entries
        .filter(({ properties }) => properties.adminState !== "Down")
        .flatMap(({ properties }) => vmAt(subscription, properties.ipAddress)?.name ?? [])
        .sort(),
    };
  });
  return [
    ...whole,
    ...alone.map((one) => ({ id: guidOf(one), address: staticAddress(subscription, one), ports: [], targets: [] })),
  ];
}

function propertiesOf({ properties }: Resource): Properties {
  return propertiesSchema.parse(properties);
}

function mustFindPool(balancer: Resource, call: Call): Pool {
  const pool = propertiesOf(balancer).backendAddressPools.find(({ name }) => name === parameter(call, "pool"));
  if (!pool) throw notFound(call);
  return pool;
}

/**
 * Deletes the rules and pools that it omits. It adds no addresses to a pool, and loses those that it does not repeat. Source for the
 * former: the errors that users report about templates.
 */
function putBalancer(subscription: Subscription, call: Call): Reply {
  const group = mustFindGroup(subscription, parameter(call, "group")).name;
  const name = parameter(call, "name");
  const known = subscription.resources.get(keyOf(group, "loadBalancers", name));
  requireWritable(subscription, call, known);
  const { location, tags, properties } = parsed(bodySchema, call.body);
  const id = idOf(subscription, group, `Microsoft.Network/loadBalancers/${name}`);
  requireGoodRules(subscription, id, properties);
  const before = known ? propertiesOf(known).backendAddressPools : [];
  const had = new Set(before.flatMap((pool) => pool.properties.loadBalancerBackendAddresses.map((one) => one.name)));
  for (const { properties: pool } of properties.backendAddressPools)
    pool.loadBalancerBackendAddresses = pool.loadBalancerBackendAddresses.filter((one) => had.has(one.name));
  const madeMs = subscription.agenda.nowMs();
  const fresh = { group, name, location, properties: {}, madeMs, readyMs: madeMs, goesWith: undefined };
  const balancer: Resource = Object.assign(known ?? { kind: "loadBalancers" as const, ...fresh }, { tags });
  subscription.resources.set(keyOf(group, "loadBalancers", name), balancer);
  const operation = write(subscription, balancer, properties);
  const body = render(subscription, balancer);
  return accepted(call, subscription, operation, { status: known ? 200 : 201, body, afterSeconds: 3 });
}

/** Replaces all addresses of a pool. */
function putPool(subscription: Subscription, call: Call): Reply {
  const balancer = mustFind(subscription, "loadBalancers", call);
  requireWritable(subscription, call, balancer);
  const { name } = mustFindPool(balancer, call);
  const { properties: pool } = parsed(z.object({ properties: poolSchema }), call.body);
  const entries = pool.loadBalancerBackendAddresses;
  if (new Set(entries.map(({ properties }) => properties.ipAddress)).size < entries.length)
    throw new Refusal(400, "DuplicateIpAddressOnBackendAddressPool", "Found a duplicate address in the pool.");
  for (const { properties } of entries)
    if (!findNetworkPart(subscription, properties.virtualNetwork.id)) throw dangling(properties.virtualNetwork.id);
  const properties = propertiesOf(balancer);
  const backendAddressPools = properties.backendAddressPools.map((one) =>
    one.name === name ? { name, properties: pool } : one,
  );
  const operation = write(subscription, balancer, { ...properties, backendAddressPools });
  return accepted(call, subscription, operation, { status: 200, body: mustFindPool(balancer, call), afterSeconds: 3 });
}

function requireWritable(subscription: Subscription, call: Call, known: Resource | undefined): void {
  requireCondition(call, known?.etag);
  if (known && stateOf(subscription, known) !== "Succeeded")
    throw new Refusal(
      409,
      "AnotherOperationInProgress",
      "Another operation on this or a dependent resource is in progress.",
    );
}

/** A balancer and all its children share one etag. */
function write(subscription: Subscription, balancer: Resource, properties: Properties) {
  const { agenda, timings } = subscription;
  const id = idOf(subscription, balancer.group, `Microsoft.Network/loadBalancers/${balancer.name}`);
  const etag = `W/"${nextEtag(subscription)}"`;
  const children = (["frontendIPConfigurations", "backendAddressPools", "probes", "loadBalancingRules"] as const).map(
    (key) => [key, properties[key].map((one) => ({ ...one, id: `${id}/${key}/${one.name}`, etag }))],
  );
  balancer.properties = { ...properties, ...Object.fromEntries(children) };
  Object.assign(balancer, { etag, readyMs: agenda.nowMs() + timings.networkMs });
  agenda.after(timings.networkMs + timings.probeMs, () => {
    balancer.probed = properties.backendAddressPools;
  });
  return beginOperation(subscription, timings.networkMs, () => {});
}

function requireGoodRules(subscription: Subscription, id: string, properties: Properties): void {
  for (const { properties: frontend } of properties.frontendIPConfigurations) {
    const address = findNetworkPart(subscription, frontend.publicIPAddress.id);
    if (!address) throw dangling(frontend.publicIPAddress.id);
    if (stateOf(subscription, address) !== "Succeeded")
      throw new Refusal(
        400,
        "ReferencedResourceNotProvisioned",
        `The resource ${address.name} is not in Succeeded state.`,
      );
  }
  const ids = (["frontendIPConfigurations", "backendAddressPools", "probes"] as const).flatMap((key) =>
    properties[key].map(({ name }) => `${id}/${key}/${name}`),
  );
  const rules = properties.loadBalancingRules.map((rule) => rule.properties);
  for (const one of rules.flatMap((rule) => [rule.frontendIPConfiguration, rule.backendAddressPool, rule.probe]))
    if (!ids.includes(one.id)) throw dangling(one.id);
  if (
    new Set(rules.map((rule) => `${rule.protocol} ${rule.backendPort} ${rule.backendAddressPool.id}`)).size <
    rules.length
  )
    throw new Refusal(
      400,
      "RulesUseSameBackendPortProtocolAndPool",
      "Rules with floating IP disabled use the same backend port.",
    );
  if (
    properties.probes.some(({ properties: probe }) => (probe.protocol === "Tcp") !== (probe.requestPath === undefined))
  )
    throw new Refusal(400, "InvalidRequestFormat", "Only HTTP probes have a request path, and each must have one.");
}

function dangling(id: string): Refusal {
  return new Refusal(400, "InvalidResourceReference", `Resource ${id} referenced by the load balancer was not found.`);
}

/** The answer comes later, at the URL in `location`. Source: Azure's documentation, "Manage Load Balancer health status". */
function askHealth(subscription: Subscription, call: Call): Reply {
  const balancer = mustFind(subscription, "loadBalancers", call);
  const { loadBalancingRules, probes } = propertiesOf(balancer);
  const rule = loadBalancingRules.find(({ name }) => name === parameter(call, "rule"))?.properties;
  const probe = probes.find(({ name }) => rule?.probe.id.endsWith(`/${name}`))?.properties;
  if (!rule || !probe) throw notFound(call);
  const pools = propertiesSchema.shape.backendAddressPools.parse(balancer.probed);
  const pool = pools.find(({ name }) => rule.backendAddressPool.id.endsWith(`/${name}`));
  const all = (pool?.properties.loadBalancerBackendAddresses ?? []).map(({ properties: { ipAddress, adminState } }) => {
    const vm = vmAt(subscription, ipAddress);
    const answers = vm?.power === "running" && admitsProbe(subscription, vm, probe.port);
    const byProbe = answers ? "Up_Probe_Success" : "Down_Probe_TcpProbeTimeout";
    const reason = adminState === "Up" || adminState === "Down" ? `${adminState}_Admin` : byProbe;
    return { ipAddress, state: reason.split("_")[0], reason };
  });
  const operation = beginOperation(subscription, 1000, () => {});
  const up = all.filter(({ state }) => state === "Up").length;
  operation.result = { up, down: all.length - up, loadBalancerBackendAddresses: all };
  const path = `/subscriptions/${subscription.id}/providers/Microsoft.Network/locations/eastus/operationResults/${operation.id}`;
  return {
    status: 202,
    headers: { location: `https://${call.headers["host"]}${path}?${call.query}`, "retry-after": "10" },
  };
}

function vmAt({ vms, hosts }: Subscription, address: string): Vm | undefined {
  return [...vms.values()].find(({ number }) => hosts.addresses(String(number))?.privateAddress === address);
}

const securityRules = child(
  z.object({
    access: z.string(),
    priority: z.int(),
    destinationPortRange: z.string(),
    protocol: z.string(),
    sourceAddressPrefix: z.string().optional(),
  }),
);

/** Azure's default rules admit probes, but a group's own rules come first. */
function admitsProbe(subscription: Subscription, { group, interfaceName }: Vm, port: number): boolean {
  const nic = subscription.resources.get(keyOf(group, "networkInterfaces", interfaceName));
  const guard = findNetworkPart(
    subscription,
    reference.safeParse(nic?.properties["networkSecurityGroup"]).data?.id ?? "",
  );
  const [first] = securityRules
    .parse(guard?.properties["securityRules"])
    .map(({ properties }) => properties)
    .filter((rule) => ["*", "Tcp"].includes(rule.protocol) && ["*", String(port)].includes(rule.destinationPortRange))
    .filter(({ sourceAddressPrefix }) => sourceAddressPrefix === "*" || sourceAddressPrefix === "AzureLoadBalancer")
    .sort((a, b) => a.priority - b.priority);
  return first?.access !== "Deny";
}
