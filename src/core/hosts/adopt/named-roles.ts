import type { ListedHost } from "./host-arguments.ts";
import { isManagerName } from "./host-names.ts";

/** If no host has a role, and some have names like `mg1` or `manager-2`, those become managers and the others workers. */
export function withNamedRoles(hosts: readonly ListedHost[]): readonly ListedHost[] {
  const isManager = ({ name, address }: ListedHost): boolean => isManagerName(name ?? address.split(".", 1)[0] ?? "");
  if (hosts.some(({ role }) => role !== undefined) || !hosts.some(isManager)) return hosts;
  return hosts.map((host) => ({ ...host, role: isManager(host) ? "manager" : "worker" }));
}
