import { z } from "zod";
import { floatingOn, refreshLater } from "./addresses.ts";
import { addItem, type Handling, mustFind, ownItems } from "./items.ts";
import { takeAddress } from "./networks.ts";
import { neutronError, parsedByNeutron } from "./refusals.ts";
import type { Port, Project } from "./state.ts";

const changeSchema = z.strictObject({
  admin_state_up: z.boolean().optional(),
  security_groups: z.array(z.guid()).optional(),
});
const portSchema = changeSchema.extend({
  network_id: z.guid(),
  fixed_ips: z.array(z.strictObject({ subnet_id: z.guid() })).optional(),
});

/** Ports. One that a server uses can be deleted all the same. */
export const ports: Handling<Port> = {
  create: (project, fields) => {
    const { network_id, fixed_ips, security_groups } = parsedByNeutron(portSchema, fields);
    const network = mustFind(project, "network", network_id);
    if (network.project_id !== project.id && !network.shared && !project.roles.includes("admin"))
      throw neutronError(403, "HTTPForbidden", "The policy forbids a port on this network.");
    const groups = security_groups?.map((id) => mustFind(project, "security_group", id));
    const usual = ownItems(project, "security_group").filter(({ name }) => name === "default");
    const addresses = (fixed_ips?.map(({ subnet_id }) => subnet_id) ?? network.subnets.slice(0, 1)).map((id) => {
      const subnet = mustFind(project, "subnet", id);
      if (subnet.network_id !== network.id) throw neutronError(400, "InvalidInput", `${id} is of another network.`);
      return { subnet_id: id, ip_address: takeAddress(project, subnet) };
    });
    return addPort(project, network.id, {
      fixed_ips: addresses,
      security_groups: (groups ?? usual).map(({ id }) => id),
    });
  },
  update: (project, port, fields) => {
    const { security_groups = port.security_groups } = parsedByNeutron(changeSchema, fields);
    port.security_groups = security_groups.map((id) => mustFind(project, "security_group", id).id);
  },
  release: (project, port) => {
    if (port.device_owner.startsWith("network:"))
      throw neutronError(409, "ServicePortInUse", `Port ${port.id} belongs to ${port.device_owner}.`);
    for (const floating of floatingOn(project, port.id)) {
      Object.assign(floating, { port_id: null, router_id: null, fixed_ip_address: null, status: "DOWN" });
      floating.revision_number += 1;
    }
    refreshLater(project, port.id);
  },
};

/** Stores a port. */
export function addPort(project: Project, networkId: string, fields: Partial<Port>): Port {
  const digits = project.lastNumber.toString(16).padStart(6, "0");
  return addItem(project, "port", {
    name: "",
    network_id: networkId,
    mac_address: `fa:16:3e${digits.replaceAll(/../g, ":$&")}`,
    status: "DOWN",
    device_id: "",
    device_owner: "",
    fixed_ips: [],
    security_groups: [],
    ...fields,
  });
}

/** Gives a port to a server, or with an empty id takes it back. */
export function bindPort(port: Port, serverId: string): void {
  port.device_id = serverId;
  port.device_owner = serverId && "compute:nova";
  port.status = serverId ? "ACTIVE" : "DOWN";
  port.revision_number += 1;
}
