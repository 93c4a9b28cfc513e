import type { Machine } from "../../providers/provider.ts";
import { type ClusterContext, providerNames } from "../context.ts";

/** The providers of the cluster file on whose hosts beltkit manages the firewall. */
export async function hostFirewallProviders({
  fleet,
  spec,
}: Pick<ClusterContext, "fleet" | "spec">): Promise<ReadonlySet<string>> {
  const names = providerNames(spec);
  const plugins = await Promise.all(names.map(async (name) => (await fleet.open(name)).plugin));
  return new Set(names.filter((_, index) => plugins[index]?.firewall === "host"));
}

/** Whether beltkit keeps the firewall on a machine: on a host that was a node before and stays as it is, nothing is changed. */
export function hasHostFirewall(
  { provider, given }: Pick<Machine, "provider" | "given">,
  walled: ReadonlySet<string>,
): boolean {
  return walled.has(provider) && given?.taken !== false;
}
