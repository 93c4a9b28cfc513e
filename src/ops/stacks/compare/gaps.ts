import { labelOf, listAt, replicasOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { moveLabel } from "../../../swarm/tasks/moving.ts";
import { type Finding, warning } from "../../../util/finding.ts";
import type { Subject } from "./subject.ts";

/** Announces an update that stops all tasks of a service at once, if the service has several or faces clients. Pure. */
export function updateGap({ name, spec, mounts, serving, isReplaced, mayRunOn }: Subject): readonly Finding[] {
  const update = valueAt(spec, "UpdateConfig");
  const atOnce = update ? Number(valueAt(spec, "UpdateConfig", "Parallelism")) || serving : 1;
  const startsFirst = valueAt(spec, "UpdateConfig", "Order") === "start-first";
  if (!isReplaced || serving === 0 || atOnce < serving || startsFirst || replicasOf(spec) === 0) return [];
  const gap = (tasks: string, fix?: string): readonly Finding[] => [
    warning("stack.update-gap", name, `${name} will be down during its update, which first stops ${tasks}`, fix),
  ];
  if (serving > 1)
    return gap(`all its ${serving} tasks`, 'To avoid that, write "parallelism: 1" in its update_config.');
  const ports = listAt(spec, "EndpointSpec", "Ports");
  if (ports.length === 0 && labelOf(spec, "traefik.enable") !== "true") return [];
  const hasRoom =
    ports.every(({ PublishMode }) => PublishMode !== "host") || (replicasOf(spec) === 1 && mayRunOn.length > 1);
  const mayOverlap = hasRoom && mounts.every(({ isReadOnly }) => isReadOnly) && !labelOf(spec, moveLabel);
  const fix = 'If two may run at once, write "order: start-first" in its update_config; that relies on a health check.';
  return gap("its only task", mayOverlap ? fix : undefined);
}
