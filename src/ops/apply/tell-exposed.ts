import { type ClusterContext, emit } from "../../core/context.ts";
import { hostFirewallProviders } from "../../core/observe/host-firewall-providers.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { closingThem, exposuresOf } from "../../core/plan/exposure.ts";
import type { Machine } from "../../providers/provider.ts";

/** Reports the open ports on hosts without the firewall of the file. */
export async function reportExposed(
  context: Pick<ClusterContext, "deps" | "fleet" | "spec">,
  existing: ReadonlyMap<string, Machine>,
  observed: Observed,
): Promise<void> {
  for (const { name, what } of exposuresOf(context.spec, existing, await hostFirewallProviders(context), observed))
    emit(context, { event: "note", machine: name, message: `${what}; ${closingThem(context.spec)}`, about: "host" });
}
