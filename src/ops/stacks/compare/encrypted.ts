import type { LiveCluster } from "../../../core/context.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { isEncrypted } from "../../../swarm/api/values.ts";
import { nameOf } from "../../../swarm/stacks/spec.ts";
import { isOnNetwork } from "../../../swarm/tasks/addresses.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import type { Finding } from "../../../util/finding.ts";
import type { StackPlan } from "../plan.ts";
import { networksIn } from "./addresses.ts";

/** Asks the nodes whether they can encrypt, if a service that is written needs that. */
export async function deadNetworks(
  context: LiveCluster,
  { plan, managers }: { readonly plan: StackPlan; readonly managers: OpenSwarm },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const networks = networksIn(plan).flatMap(({ network, id }) =>
    isEncrypted(network["Options"]) && plan.writes.some(({ spec }) => isOnNetwork(spec, network, id))
      ? nameOf(network)
      : [],
  );
  if (networks.length === 0) return [];
  const machines = managers.observed.machines.flatMap(({ machine, node }) => (node && isOpen(node) && machine) || []);
  return await (await import("../../../core/health/encryption.ts")).unencryptable(
    context,
    { networks, machines },
    signal,
  );
}
