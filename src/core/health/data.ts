import { machineNameOf } from "../../swarm/machine-name.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import type { ClusterContext } from "../context.ts";
import { keptMounts } from "../data/holdings.ts";
import { movedIn, type Placements } from "../data/homes.ts";
import type { Comparison } from "./damage.ts";
import type { Picture } from "./picture.ts";
import { unsetBackups } from "./volume-backups.ts";

/** The services that Docker has started away from their data. Pure. */
export function movedFindings(placements: Placements): readonly Finding[] {
  return movedIn(placements).map(({ service: { name, goal }, from, to }) => {
    const moved = `has moved to ${machineNameOf(to)} without its data, which is on ${machineNameOf(from)}`;
    // The constraint would put all replicas on one volume.
    if (goal.replicas > 1) return warning("services.left-data", name, `a task of ${name} ${moved}`);
    const back = belt("docker service update --constraint-add", `node.hostname==${from.hostname}`, name);
    return warning("services.left-data", name, `${name} ${moved}`, back.explained("To move it back: "));
  });
}

/** Whether services are with their data. Pure. */
export function dataFindings(context: Pick<ClusterContext, "spec" | "stale">, picture: Picture): readonly Finding[] {
  const { judged, tasks } = picture.services;
  const services = judged.map(({ service }) => service);
  const moved = movedFindings({ services, history: [...tasks.values()].flat(), nodes: picture.observed.nodes ?? [] });
  return [...moved, ...unsetBackups(context, services)];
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
