import { machineNameOf } from "../../swarm/machine-name.ts";
import type { Finding } from "../../util/finding.ts";
import type { ClusterContext, EngineContext } from "../context.ts";
import { keptMounts, mayKeepData } from "../data/holdings.ts";
import type { Comparison } from "./damage.ts";
import type { Picture } from "./picture.ts";
import { unsetBackups } from "./volume-backups.ts";

/** Whether services are with their data, and have the backups that their labels ask for. */
export async function dataFindings(
  context: EngineContext & Pick<ClusterContext, "spec" | "stale">,
  picture: Picture,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const services = picture.services.judged.map(({ service }) => service);
  const strays = services.some(mayKeepData)
    ? await (await import("./strays.ts")).strayFindings(context, picture, signal)
    : [];
  return [...strays, ...unsetBackups(context, services)];
}

/** The services with data whose task a node has evicted, and that started on another. The user may have copied the data there. Pure. */
export function evictedFromData({ before, now }: Pick<Comparison, "before" | "now">): readonly string[] {
  const names = new Map(now.observed.nodes?.map((node) => [node.id, machineNameOf(node)]));
  return now.services.judged.flatMap(({ service, good, failures }) => {
    if (!service.isReplicated || keptMounts(service).length === 0) return [];
    const ran = before.services.tasks.get(service.id)?.filter(({ state }) => state === "running") ?? [];
    const old = ran.find(({ id }) => failures.some((task) => task.id === id && task.state === "rejected"));
    const next = good.find(({ slot, nodeId }) => slot === old?.slot && nodeId !== old.nodeId);
    return old && next
      ? `${service.name} has moved to ${names.get(next.nodeId)}, but its data has stayed on ${names.get(old.nodeId)}`
      : [];
  });
}
