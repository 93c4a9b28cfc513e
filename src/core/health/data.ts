import type { ClusterSpec } from "../../config/types.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { keptMounts } from "../data/holdings.ts";
import { movedIn, type Placements } from "../data/homes.ts";
import type { Picture } from "./picture.ts";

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

/** Whether services are with their data, and whether the cluster file provides for its backup. Pure. */
export function dataFindings(
  { backup }: ClusterSpec,
  { observed, services: { judged, tasks } }: Picture,
): readonly Finding[] {
  const services = judged.map(({ service }) => service);
  const moved = movedFindings({ services, history: [...tasks.values()].flat(), nodes: observed.nodes ?? [] });
  const keepers = services.filter(
    (one) => !one.isBackupOff && keptMounts(one).some(({ type, source }) => type === "volume" && source !== ""),
  );
  if (backup?.volumes || keepers.length === 0) return moved;
  const fix = "add backup.volumes to the cluster file, or label a service that needs none belt.backup=off";
  return [
    ...moved,
    warning("backup.volumes-unset", "volumes", `belt does not back up the volumes of ${serviceNames(keepers)}`, fix),
  ];
}
