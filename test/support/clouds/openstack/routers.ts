import { z } from "zod";
import type { Call, Reply } from "../call.ts";
import { addItem, allItems, type Handling, mustFind } from "./items.ts";
import { addPort } from "./ports.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import type { Port, Project, Router } from "./state.ts";

const routerSchema = z.strictObject({
  admin_state_up: z.boolean().optional(),
  external_gateway_info: z.strictObject({ network_id: z.guid().optional() }).nullish(),
});
const interfaceSchema = z.object({ subnet_id: z.string().optional(), port_id: z.string().optional() });
const interfaceOwner = "network:router_interface";

/** Routers. */
export const routers: Handling<Router> = {
  create: (project, fields) => {
    const router = { name: "", status: "ACTIVE", external_gateway_info: gatewayIn(project, fields) ?? null };
    return addItem(project, "router", router);
  },
  update: (project, router, fields) => {
    const gateway = gatewayIn(project, fields);
    if (gateway === undefined) return;
    const isChange = gateway?.network_id !== router.external_gateway_info?.network_id;
    if (isChange && allItems(project, "floatingip").some(({ router_id }) => router_id === router.id))
      throw neutronError(409, "RouterExternalGatewayInUseByFloatingIp", "Floating addresses need the gateway.");
    router.external_gateway_info = gateway;
  },
  release: (project, router) => {
    if (interfaces(project).some(({ device_id }) => device_id === router.id))
      throw neutronError(409, "RouterInUse", `Router ${router.id} has ports still attached.`);
  },
};

/** Joins a router to a subnet, at the subnet's gateway address. */
export function addInterface(project: Project, { parameters, body }: Call): Reply {
  const router = mustFind(project, "router", parameters["id"]);
  const subnet = mustFind(project, "subnet", parsedByNeutron(interfaceSchema, body).subnet_id);
  const present = interfaces(project).find((port) => subnetIdOf(port) === subnet.id);
  if (present?.device_id === router.id)
    throw neutronError(400, "BadRequest", `Bad router request: Router already has a port on subnet ${subnet.id}.`);
  if (present) throw neutronError(409, "IpAddressAlreadyAllocated", `${subnet.gateway_ip} is taken.`);
  const port = addPort(project, subnet.network_id, {
    device_id: router.id,
    device_owner: interfaceOwner,
    fixed_ips: [{ subnet_id: subnet.id, ip_address: subnet.gateway_ip }],
  });
  return { status: 200, body: { id: router.id, port_id: port.id, subnet_id: subnet.id } };
}

/** Takes a router off a subnet. */
export function removeInterface(project: Project, { parameters, body }: Call): Reply {
  const router = mustFind(project, "router", parameters["id"]);
  const { subnet_id, port_id } = parsedByNeutron(interfaceSchema, body);
  const port = interfaces(project).find(
    (one) => one.device_id === router.id && (one.id === port_id || subnetIdOf(one) === subnet_id),
  );
  const type = port_id ? "RouterInterfaceNotFound" : "RouterInterfaceNotFoundForSubnet";
  if (!port) throw neutronError(404, type, `Router ${router.id} has no such interface.`);
  const served = allItems(project, "floatingip").map((one) => project.items.port.get(one.port_id ?? ""));
  if (served.some((one) => one && subnetIdOf(one) === subnetIdOf(port)))
    throw neutronError(409, "RouterInterfaceInUseByFloatingIP", "Floating addresses need the interface.");
  project.items.port.delete(port.id);
  return { status: 200, body: { id: router.id, port_id: port.id, subnet_id: subnetIdOf(port) } };
}

/** The router between a port's subnet and an external network. */
export function routerBetween(project: Project, port: Port, networkId: string): Router | undefined {
  return interfaces(project)
    .filter((one) => subnetIdOf(one) === subnetIdOf(port))
    .map(({ device_id }) => project.items.router.get(device_id))
    .find((router) => router?.external_gateway_info?.network_id === networkId);
}

function gatewayIn(project: Project, fields: unknown): Router["external_gateway_info"] | undefined {
  const { external_gateway_info: gateway } = parsedByNeutron(routerSchema, fields);
  if (gateway === undefined) return undefined;
  if (!gateway?.network_id) return null;
  const network = mustFind(project, "network", gateway.network_id);
  if (network["router:external"]) return { network_id: network.id };
  throw neutronError(400, "BadRequest", `Bad router request: Network ${network.id} is not an external network.`);
}

function interfaces(project: Project): readonly Port[] {
  return allItems(project, "port").filter(({ device_owner }) => device_owner === interfaceOwner);
}

function subnetIdOf({ fixed_ips }: Port): string | undefined {
  return fixed_ips[0]?.subnet_id;
}
