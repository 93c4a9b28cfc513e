import { z } from "zod";
import { overlaps, parseSubnet } from "../../../../src/providers/subnet.ts";
import type { Call, Reply } from "../call.ts";
import { mustFindGroup } from "./groups.ts";
import { beginOperation } from "./operations.ts";
import { accepted, notFound, ok, paged, parsed, Refusal } from "./replies.ts";
import { parameter, type Route } from "./route.ts";
import { idOf, keyOf, type Resource, type Subscription, uuidOf, type Vm, vmIdOf } from "./state.ts";

type Kind = Exclude<Resource["kind"], "disks">;

const bodySchema = z.object({
  location: z.string(),
  tags: z.record(z.string(), z.string()).default({}),
  properties: z.record(z.string(), z.unknown()).default({}),
});

/** Networks, and what belongs to them. What is in use stays. */
export const networkRoutes: readonly Route[] = [
  ...routesOf("loadBalancers").filter(({ operation }) => !operation.startsWith("PUT")),
  ...(["networkSecurityGroups", "virtualNetworks", "networkInterfaces", "publicIPAddresses"] as const).flatMap(
    routesOf,
  ),
  {
    operation: "GET /resourceGroups/{group}/providers/Microsoft.Network/virtualNetworks/{network}/subnets/{name}",
    action: "Microsoft.Network/virtualNetworks/subnets/read",
    answer: (subscription, call) => {
      const { group = "", network = "", name = "" } = call.parameters;
      const id = idOf(subscription, group, `Microsoft.Network/virtualNetworks/${network}/subnets/${name}`);
      const found = findSubnet(subscription, id);
      if (!found) throw notFound(call);
      return ok({ name, properties: { ...found.properties, provisioningState: "Succeeded" } });
    },
  },
];

/** The addresses of a subnet by its id; `undefined` if there is none. */
export function subnetRange(subscription: Subscription, id: string): string | undefined {
  return findSubnet(subscription, id)?.properties.addressPrefix;
}

function findSubnet(subscription: Subscription, id: string) {
  const [, group = "", network = "", name = ""] =
    /\/resourceGroups\/([^/]+)\/providers\/Microsoft\.Network\/virtualNetworks\/([^/]+)\/subnets\/([^/]+)$/i.exec(id) ??
    [];
  const found = subscription.resources.get(keyOf(group, "virtualNetworks", network));
  const subnets = subnetsSchema.safeParse(found?.properties["subnets"]).data ?? [];
  return subnets.find((subnet) => subnet.name.toLowerCase() === name.toLowerCase());
}

/** Whether something of Microsoft.Network is there, by its id. */
export function findNetworkPart({ resources }: Subscription, id: string): Resource | undefined {
  const [, group = "", kind = "", name = ""] =
    /\/resourceGroups\/([^/]+)\/providers\/Microsoft\.Network\/(\w+)\/([^/]+)$/i.exec(id) ?? [];
  return resources.get(keyOf(group, kind, name));
}

const subnetsSchema = z.array(
  z.object({
    name: z.string(),
    properties: z.looseObject({
      addressPrefix: z.string(),
      networkSecurityGroup: z.object({ id: z.string() }).optional(),
    }),
  }),
);

function routesOf(kind: Kind): readonly Route[] {
  const base = `/resourceGroups/{group}/providers/Microsoft.Network/${kind}`;
  return [
    {
      operation: `GET ${base}`,
      action: `Microsoft.Network/${kind}/read`,
      answer: (subscription, call) => {
        const group = mustFindGroup(subscription, parameter(call, "group"));
        const all = [...subscription.resources.values()].filter(
          (one) => one.kind === kind && keyOf(one.group) === keyOf(group.name),
        );
        return paged(call, all, (one) => render(subscription, one));
      },
    },
    {
      operation: `GET ${base}/{name}`,
      action: `Microsoft.Network/${kind}/read`,
      answer: (subscription, call) => ok(render(subscription, mustFind(subscription, kind, call))),
    },
    {
      operation: `PUT ${base}/{name}`,
      action: `Microsoft.Network/${kind}/write`,
      answer: (subscription, call) => put(subscription, kind, call),
    },
    {
      operation: `DELETE ${base}/{name}`,
      action: `Microsoft.Network/${kind}/delete`,
      answer: (subscription, call) => {
        const group = parameter(call, "group");
        const found = subscription.resources.get(keyOf(group, kind, parameter(call, "name")));
        if (!found) return { status: 204 };
        requireUnused(subscription, found);
        found.isDeleting = true;
        const operation = beginOperation(subscription, subscription.timings.networkMs, () => {
          subscription.resources.delete(keyOf(group, kind, found.name));
        });
        return accepted(call, subscription, operation, { status: 202, afterSeconds: 5 });
      },
    },
  ];
}

function put(subscription: Subscription, kind: Kind, call: Call): Reply {
  const group = mustFindGroup(subscription, parameter(call, "group"));
  const body = parsed(bodySchema, call.body);
  const name = parameter(call, "name");
  if (kind === "virtualNetworks") {
    requireGoodRange(body.properties);
    for (const { properties } of parsed(subnetsSchema, body.properties["subnets"] ?? [])) {
      const id = properties.networkSecurityGroup?.id;
      if (id !== undefined && !findNetworkPart(subscription, id))
        throw new Refusal(
          400,
          "InvalidResourceReference",
          `Resource ${id} referenced by resource ${name} was not found.`,
        );
    }
  }
  if (kind === "networkSecurityGroups") requireGoodRules(body.properties);
  const key = keyOf(group.name, kind, name);
  const known = subscription.resources.get(key);
  const now = subscription.agenda.nowMs();
  const resource: Resource = {
    kind,
    group: group.name,
    name,
    ...body,
    madeMs: known?.madeMs ?? now,
    readyMs: now + subscription.timings.networkMs,
    goesWith: known?.goesWith,
  };
  subscription.resources.set(key, resource);
  const operation = beginOperation(subscription, subscription.timings.networkMs, () => {});
  return accepted(call, subscription, operation, {
    status: known ? 200 : 201,
    body: render(subscription, resource),
    afterSeconds: 3,
  });
}

function requireGoodRange(properties: Resource["properties"]): void {
  const { addressPrefixes } = parsed(
    z.object({ addressPrefixes: z.array(z.string()).min(1) }),
    properties["addressSpace"],
  );
  for (const { properties: subnet } of parsed(subnetsSchema, properties["subnets"] ?? [])) {
    const [inner, outer] = [parseSubnet(subnet.addressPrefix), parseSubnet(addressPrefixes[0] ?? "")];
    if (!inner || !outer || !overlaps(inner, outer))
      throw new Refusal(400, "NetcfgInvalidSubnet", "Subnet is not valid in virtual network.");
  }
}

const rulesSchema = z.array(
  z.object({
    name: z.string(),
    properties: z.object({
      priority: z.int().min(100).max(4096),
      direction: z.string(),
      access: z.string(),
      sourceAddressPrefixes: z.array(z.string()).default([]),
    }),
  }),
);

function requireGoodRules(properties: Resource["properties"]): void {
  const rules = parsed(rulesSchema, properties["securityRules"] ?? []);
  for (const { properties: rule } of rules) requireOneFamily(rule.sourceAddressPrefixes);
  const [priorities, names] = [rules.map(({ properties: rule }) => rule.priority), rules.map(({ name }) => name)];
  if (new Set(priorities).size < rules.length || new Set(names).size < rules.length)
    throw new Refusal(400, "SecurityRuleConflict", "Security rules cannot have the same priority and direction.");
}

/** Source: the errors that users report about security rules. */
function requireOneFamily(prefixes: readonly string[]): void {
  if (new Set(prefixes.map((prefix) => prefix.includes(":"))).size > 1)
    throw new Refusal(
      400,
      "ResourceCannotContainAddressPrefixesFromDifferentAddressFamilies",
      "Inbound contains IP addresses or prefixes that belong to different address families.",
    );
}

/** Source: the errors that users report when they delete what is in use. */
function requireUnused(subscription: Subscription, { kind, group, name, goesWith }: Resource): void {
  const isUsed = [...subscription.resources.values()].some(
    (one) =>
      one.kind === "networkInterfaces" &&
      JSON.stringify(one.properties)
        .toLowerCase()
        .includes(keyOf("", kind, name)),
  );
  if (kind === "virtualNetworks" && isUsed)
    throw new Refusal(
      400,
      "InUseSubnetCannotBeDeleted",
      `Subnet of ${name} is in use by a network interface in ${group} and cannot be deleted.`,
    );
  if (kind === "networkSecurityGroups" && isUsed)
    throw new Refusal(
      400,
      "InUseNetworkSecurityGroupCannotBeDeleted",
      `Network security group ${name} cannot be deleted because it is in use.`,
    );
  const isInFront = [...subscription.resources.values()].some(
    (one) => one.kind === "loadBalancers" && JSON.stringify(one.properties).includes(`/${kind}/${name}"`),
  );
  if (kind === "publicIPAddresses" && isInFront)
    throw new Refusal(
      400,
      "PublicIPAddressCannotBeDeleted",
      `Public IP address ${name} is still allocated to a frontend.`,
    );
  if (goesWith !== undefined && kind === "networkInterfaces")
    throw new Refusal(400, "NicInUse", `Network Interface ${name} is used by an existing virtual machine.`);
}

/** The resource that a call names. @throws Refusal 404 */
export function mustFind({ resources }: Subscription, kind: Kind, call: Call): Resource {
  const found = resources.get(keyOf(parameter(call, "group"), kind, parameter(call, "name")));
  if (!found) throw notFound(call);
  return found;
}

/** What Azure is doing with a resource. */
export function stateOf({ agenda }: Subscription, { isDeleting, readyMs }: Resource): string {
  if (isDeleting) return "Deleting";
  return readyMs <= agenda.nowMs() ? "Succeeded" : "Updating";
}

/** The GUID of a resource; one that is made again under its name has another. */
export function guidOf({ madeMs }: Resource): string {
  return uuidOf(Math.round(madeMs));
}

/** The address of a static public address that goes with no machine. */
export function staticAddress({ hosts }: Subscription, { madeMs, tags }: Resource): string {
  const index = Math.round(madeMs) % 250;
  return (tags["belt-balancer"] && hosts.balancerAddress?.(index)) || `198.51.100.${index}`;
}

/** A resource as a reply shows it. Addresses come late. */
export function render(subscription: Subscription, resource: Resource): object {
  const { kind, group, name, location, tags, properties, etag } = resource;
  const vm = [...subscription.vms.values()].find(({ number }) => number === resource.goesWith);
  const provisioningState = stateOf(subscription, resource);
  return {
    id: idOf(subscription, group, `Microsoft.Network/${kind}/${name}`),
    name,
    location,
    tags,
    ...(etag === undefined ? {} : { etag }),
    type: `Microsoft.Network/${kind}`,
    properties: {
      ...properties,
      ...addressesOf(subscription, resource, vm),
      provisioningState,
      resourceGuid: guidOf(resource),
    },
  };
}

function addressesOf(subscription: Subscription, resource: Resource, vm: Vm | undefined): object {
  const { kind, group, name, goesWith } = resource;
  if (kind === "publicIPAddresses" && goesWith === undefined) {
    // Static: it has its address from the beginning, whoever uses it.
    const nic = subscription.resources.get(keyOf(group, "networkInterfaces", name.replace(/-ip$/, "-nic")));
    const id =
      nic && idOf(subscription, group, `Microsoft.Network/networkInterfaces/${nic.name}/ipConfigurations/primary`);
    return {
      ipAddress: staticAddress(subscription, resource),
      ...(id === undefined ? {} : { ipConfiguration: { id } }),
    };
  }
  if (!vm) return {};
  const isShown = vm.madeMs + subscription.timings.addressMs <= subscription.agenda.nowMs();
  const found = isShown ? subscription.hosts.addresses(String(vm.number)) : undefined;
  if (kind === "publicIPAddresses") return found?.publicAddress === undefined ? {} : { ipAddress: found.publicAddress };
  if (kind !== "networkInterfaces") return {};
  const publicIPAddress = {
    id: idOf(subscription, group, `Microsoft.Network/publicIPAddresses/${name.replace(/-nic$/, "-ip")}`),
  };
  return {
    virtualMachine: { id: vmIdOf(subscription, vm).replace(`/${vm.group}/`, `/${vm.group.toUpperCase()}/`) },
    ipConfigurations: [
      {
        name: "primary",
        properties: {
          ...(found ? { privateIPAddress: found.privateAddress } : {}),
          ...(vm.hasPublicAddress ? { publicIPAddress } : {}),
        },
      },
    ],
  };
}
