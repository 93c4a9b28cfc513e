import { allItems } from "./items.ts";
import type { FloatingIp, Port, Project, Server } from "./state.ts";

/** The floating addresses that lead to a port. */
export function floatingOn(project: Project, portId: string): readonly FloatingIp[] {
  return allItems(project, "floatingip").filter(({ port_id }) => port_id === portId);
}

/** The ports that are bound to a server. */
export function portsOf(project: Project, server: Server): readonly Port[] {
  return server.portIds.flatMap((id) => project.items.port.get(id) ?? []).filter((one) => one.device_id === server.id);
}

/** Lets Nova learn, some time from now, that the addresses of a port have changed. */
export function refreshLater(project: Project, portId: string | null): void {
  const server = project.servers.get(project.items.port.get(portId ?? "")?.device_id ?? "");
  if (!server) return;
  project.agenda.after(project.timings.addressMs, () => {
    if (server.state !== "building") refresh(project, server);
  });
}

/** Copies a server's addresses from Neutron to Nova. */
export function refresh(project: Project, server: Server): void {
  adoptAddresses(project, server);
  const addresses: Record<string, readonly object[]> = {};
  for (const port of portsOf(project, server)) {
    const name = project.items.network.get(port.network_id)?.name ?? "";
    const entry = (addr: string, type: string) => ({
      version: 4,
      addr,
      "OS-EXT-IPS:type": type,
      "OS-EXT-IPS-MAC:mac_addr": port.mac_address,
    });
    addresses[name] = [
      ...(addresses[name] ?? []),
      ...port.fixed_ips.map(({ ip_address }) => entry(ip_address, "fixed")),
      ...floatingOn(project, port.id).map(({ floating_ip_address }) => entry(floating_ip_address, "floating")),
    ];
  }
  server.addresses = addresses;
}

/** Whether a port is directly on a network that the world reaches. */
export function isPublic(project: Project, port: Port): boolean {
  return project.items.network.get(port.network_id)?.shared === true;
}

/** Real machines choose their own addresses, so Neutron's items take those. */
function adoptAddresses(project: Project, server: Server): void {
  const real = project.hosts?.addresses(server.id);
  if (!real) return;
  for (const port of portsOf(project, server)) {
    const [fixed] = port.fixed_ips;
    if (fixed) fixed.ip_address = (isPublic(project, port) && real.publicAddress) || real.privateAddress;
    for (const floating of floatingOn(project, port.id)) {
      floating.floating_ip_address = real.publicAddress ?? floating.floating_ip_address;
      floating.fixed_ip_address = real.privateAddress;
    }
  }
}
