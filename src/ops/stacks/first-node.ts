import type { ClusterSpec } from "../../config/types.ts";
import { mayKeepData } from "../../core/data/holdings.ts";
import { mountsOf } from "../../core/data/mounts.ts";
import { serviceOfSpec } from "../../swarm/api/services.ts";
import type { RawObject, SwarmNode, SwarmTask } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { roomOn } from "../../swarm/tasks/moving.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import type { Comparing } from "./compare/compare.ts";
import { askEach } from "./compare/disks.ts";

/** Gives a function that ranks the nodes for services without data yet, and books them on the first. */
export async function openPlacer(
  cluster: ClusterSpec,
  { managers, disks }: Pick<Comparing, "managers" | "disks">,
  signal: AbortSignal,
): Promise<(specs: readonly RawObject[], fitting: readonly SwarmNode[]) => Promise<readonly SwarmNode[]>> {
  const [listed, running] = await Promise.all([managers.services.list(signal), managers.tasks.list(undefined, signal)]);
  const services = [...listed];
  const tasks: Pick<SwarmTask, "nodeId" | "serviceId">[] = running.filter(({ isEnding }) => !isEnding);
  const lasting = new Set(cluster.machines.map(({ name }) => name));
  return async (specs, fitting) => {
    const coming = specs.map(serviceOfSpec);
    services.push(...coming);
    const paths = specs.flatMap(mountsOf).flatMap(({ hostPath }) => (hostPath?.includes("{{") ? [] : (hostPath ?? [])));
    const open = fitting.filter((node) => isOpen(node) && !disks.isSilent(node));
    const answers = await askEach(open, async (node) => (paths.length > 0 ? await disks.missing(node, paths) : []));
    const keepers = new Set(services.filter(mayKeepData).map(({ id }) => id));
    const byNode = Map.groupBy(tasks, ({ nodeId }) => nodeId);
    const tasksOf = ({ id: nodeId }: SwarmNode) => coming.map(({ id }) => ({ nodeId, serviceId: id }));
    const ranked = answers.map(({ node, answer }) => {
      const there = byNode.get(node.id) ?? [];
      const hasRoom = coming.every(
        (one, index) => roomOn(node, one, { services, tasks: [...there, ...tasksOf(node).slice(0, index)] }) > 0,
      );
      const drawbacks = [
        answer?.length !== 0,
        !hasRoom,
        !lasting.has(machineNameOf(node)),
        node.role === "manager",
        there.filter(({ serviceId }) => keepers.has(serviceId)).length,
        there.length,
      ].map(Number);
      return { node, drawbacks };
    });
    ranked.sort(
      (a, b) =>
        a.drawbacks.map((one, index) => one - (b.drawbacks[index] ?? 0)).find(Boolean) ??
        a.node.hostname.localeCompare(b.node.hostname),
    );
    if (ranked[0]) tasks.push(...tasksOf(ranked[0].node));
    return ranked.map(({ node }) => node);
  };
}
