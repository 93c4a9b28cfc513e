import type { SwarmService } from "../../swarm/engine.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { type Finding, warning } from "../../util/finding.ts";
import type { ClusterContext } from "../context.ts";
import { mayKeepData } from "../data/holdings.ts";

/** Whether the cluster file provides for the backup of the services' data. Pure. */
export function unsetBackups(
  { spec: { backup }, stale }: Pick<ClusterContext, "spec" | "stale">,
  services: readonly SwarmService[],
): readonly Finding[] {
  const keepers = services.filter((one) => !one.isBackupOff && (one.hasDump || mayKeepData(one)));
  if (stale || backup?.volumes || keepers.length === 0) return [];
  const fix = "add backup.volumes to the cluster file, or label a service that needs none belt.backup=off";
  return [
    warning("backup.volumes-unset", "volumes", `belt does not back up the volumes of ${serviceNames(keepers)}`, fix),
  ];
}
