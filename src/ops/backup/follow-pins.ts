import { emit, type LiveCluster } from "../../core/context.ts";
import { openSwarm } from "../../core/observe/open-swarm.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { listServices } from "../../swarm/stacks/live.ts";
import { constraintsOf, isJob } from "../../swarm/stacks/spec.ts";
import { namesNode, pinnedSpec, pinOf } from "../../swarm/tasks/data-spec.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { ServiceGroup } from "../volumes/services.ts";

/**
 * Pins name hosts, and a restored machine may have another host name. Each pin goes to the machine with the former one's name. If the
 * cluster file has no such machine, services that shared a node share another one.
 *
 * @param former the nodes that the swarm had when it was started from the backup.
 */
export async function followPins(
  context: LiveCluster,
  {
    former,
    manager,
    isCopy,
  }: { readonly isCopy: boolean; readonly former: readonly SwarmNode[]; readonly manager: string },
  signal: AbortSignal,
): Promise<void> {
  const managers = await openSwarm(context, signal);
  const ready = managers.observed.nodes.filter(({ status }) => status === "ready");
  const services = (await listServices(managers.calls, {}, signal)).filter(({ spec }) => !isJob(spec));
  const taken = new Set<SwarmNode>();
  for (const [hostname, pinned] of Map.groupBy(services, ({ spec }) => pinOf(spec)?.node)) {
    if (hostname === undefined) continue;
    const old = former.find((node) => node.hostname === hostname);
    const isNamed = (name: string): boolean => context.spec.machines.some((one) => one.name === name);
    // The restored manager's node has its new host name from the start.
    const name = old ? machineNameOf(old) : isNamed(hostname) ? hostname : manager;
    const constraints = pinned.flatMap(({ spec }) => constraintsOf(spec)).filter((one) => !namesNode(one));
    const fitting = ready.filter((node) => isOpen(node) && constraints.every((one) => fits(one, node)));
    const successor = ready.find((node) => machineNameOf(node) === name);
    // A pin to a node that was removed before the backup keeps its service from starting empty.
    if (!old && name === manager && !isCopy && successor?.hostname === String(manager)) continue;
    const node =
      isNamed(name) && (old || name === hostname || (successor && fitting.includes(successor)))
        ? successor
        : (fitting.find((one) => one.hostname === hostname) ?? fitting.find((one) => !taken.has(one)) ?? fitting[0]);
    if (node) taken.add(node);
    if (!node || node.hostname === hostname) continue;
    const names = pinned.map((one) => one.name);
    await new ServiceGroup(context, managers, names).change((spec) => pinnedSpec(spec, node.hostname), signal);
    const message = `pinned ${names.join(", ")} to ${machineNameOf(node)}, in place of the host ${hostname}`;
    emit(context, { event: "note", message });
  }
}
