import { z } from "zod";
import { floatingOn, refreshLater } from "./addresses.ts";
import { addItem, type Handling, mustFind } from "./items.ts";
import { takeAddress } from "./networks.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import { routerBetween } from "./routers.ts";
import type { FloatingIp, Project } from "./state.ts";

const changeSchema = z.strictObject({ port_id: z.guid().nullish() });
const floatingSchema = changeSchema.extend({ floating_network_id: z.guid() });

/** Floating addresses. One that is in use moves to another port without a complaint. */
export const floatingIps: Handling<FloatingIp> = {
  create: (project, fields) => {
    const { floating_network_id, port_id = null } = parsedByNeutron(floatingSchema, fields);
    const network = mustFind(project, "network", floating_network_id);
    if (!network["router:external"]) throw neutronError(400, "BadRequest", `Network ${network.id} is not external.`);
    const binding = bindingTo(project, port_id, { id: "", floating_network_id });
    const floating_ip_address = takeAddress(project, mustFind(project, "subnet", network.subnets[0]));
    refreshLater(project, port_id);
    return addItem(project, "floatingip", { floating_network_id, floating_ip_address, status: "DOWN", ...binding });
  },
  update: (project, floating, fields) => {
    const { port_id } = parsedByNeutron(changeSchema, fields);
    if (port_id === undefined) return;
    const binding = bindingTo(project, port_id, floating);
    for (const id of [floating.port_id, port_id]) refreshLater(project, id);
    Object.assign(floating, binding);
  },
  release: (project, { port_id }) => refreshLater(project, port_id),
};

function bindingTo(project: Project, portId: string | null, floating: Pick<FloatingIp, "id" | "floating_network_id">) {
  if (portId === null) return { port_id: null, router_id: null, fixed_ip_address: null };
  const port = mustFind(project, "port", portId);
  const networkId = floating.floating_network_id;
  const router = routerBetween(project, port, networkId);
  if (!router)
    throw neutronError(404, "ExternalGatewayForFloatingIPNotFound", `No router leads from ${portId} to ${networkId}.`);
  if (floatingOn(project, portId).some(({ id }) => id !== floating.id))
    throw neutronError(409, "FloatingIPPortAlreadyAssociated", `Port ${portId} has a floating address.`);
  return { port_id: portId, router_id: router.id, fixed_ip_address: port.fixed_ips[0]?.ip_address ?? null };
}
