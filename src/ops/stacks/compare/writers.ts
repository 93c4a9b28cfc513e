import { guardLabelOf, mountsOf, type SpecMount } from "../../../core/data/mounts.ts";
import type { RawObject } from "../../../swarm/engine.ts";
import { fitsOn, modeOf, nameOf, replicasOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { moveLabel } from "../../../swarm/tasks/moving.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { belt, type Finding, finding } from "../../../util/finding.ts";
import type { StackPlan } from "../plan.ts";
import type { Subject } from "./subject.ts";

/**
 * Finds the data that gets a second writer. Many programs can share their files, so this is a warning: `belt.move=stop-first` makes it
 * a refusal, and `belt.move=start-first` says that the service can. Pure.
 */
export function secondWriters(plan: StackPlan, subjects: readonly Subject[]): readonly Finding[] {
  return subjects.flatMap((subject) => {
    const label = guardLabelOf(subject.spec, moveLabel);
    if (label === "start-first" || subject.mayRunOn.length === 0) return [];
    const isForbidden = label !== undefined;
    const written = subject.mounts.filter(
      (mount) => isWritten(mount) && !mount.source.includes(".Task.ID") && (isForbidden || !mount.mayBeLost),
    );
    if (written.length === 0) return [];
    const allowing = isForbidden
      ? `Its label ${moveLabel}=${label} forbids two tasks at once.`
      : `If its tasks can share these files, say so with the label ${moveLabel}=start-first.`;
    return [
      ...startingFirst(subject, written),
      ...replicas(subject, written),
      ...otherServices(plan, subject, written),
    ].map(
      (one): Finding => ({ ...one, fix: `${one.fix} ${allowing}`, severity: isForbidden ? one.severity : "warning" }),
    );
  });
}

/** Files on a server count too, and have no local path. */
function isWritten({ kind, isReadOnly, isLocal, hostPath, options }: SpecMount): boolean {
  const isOnServer = hostPath === undefined && !/^(?:tmp|ram)fs$/.test(options["type"] ?? "");
  return kind !== "anonymous" && !isReadOnly && (isLocal || isOnServer);
}

function titles(mounts: readonly SpecMount[]): string {
  return [...new Set(mounts.map(({ title }) => title))].join(", ");
}

function startingFirst(subject: Subject, written: readonly SpecMount[]): readonly Finding[] {
  const { name, spec, before = {}, isReplaced } = subject;
  const rollsBack = valueAt(spec, "UpdateConfig", "FailureAction") === "rollback";
  const settings = [
    { key: "UpdateConfig", name: "update_config", when: "an update", isUsed: isReplaced },
    { key: "RollbackConfig", name: "rollback_config", when: "a rollback by Docker", isUsed: isReplaced && rollsBack },
  ];
  return settings.flatMap(({ key, name: setting, when, isUsed }) => {
    const startsFirst = (one: RawObject): boolean => valueAt(one, key, "Order") === "start-first";
    if (!startsFirst(spec) || (!isUsed && startsFirst(before))) return [];
    const message = `${name} has ${setting}.order: start-first, so during ${when} two of its tasks may write to ${titles(written)} at once`;
    const fix = `Change it to "order: stop-first".`;
    return finding(isUsed ? "problem" : "warning", "data.start-first", name, message, fix);
  });
}

function replicas(
  { name, spec, before, mountsBefore, mayRunOn }: Subject,
  all: readonly SpecMount[],
): readonly Finding[] {
  const count = replicasOf(spec) ?? 0;
  const hadSeveral = before !== undefined && (replicasOf(before) ?? 0) > 1;
  const written = all.filter(
    ({ source, place }) =>
      !source.includes(".Task.") && !(hadSeveral && mountsBefore.some((one) => one.place === place && isWritten(one))),
  );
  const isSpread = valueAt(spec, "TaskTemplate", "Placement", "MaxReplicas") === 1;
  const shared = written.filter(({ isLocal }) => !(isLocal && isSpread));
  if (modeOf(spec) !== "Replicated" || count < 2 || shared.length === 0) return [];
  const nodes = mayRunOn.filter(isOpen).length;
  const isCertain = count > nodes || shared.some(({ isLocal }) => !isLocal);
  const apart =
    nodes > 1 && shared.some(({ isLocal }) => isLocal) ? ", and replicas on different nodes see different files" : "";
  const message = `${name} gets ${count} replicas: they ${isCertain ? "" : "may "}write to ${titles(shared)} at once${apart}`;
  const fix = 'Write "replicas: 1", or put {{.Task.Slot}} into the name of the volume to give each replica its own.';
  return [finding(isCertain ? "problem" : "warning", "data.shared-by-replicas", name, message, fix)];
}

/** Services that were deployed together share by design. One that joins later may be a copy, or the same stack under a new name. */
function otherServices(
  { live, desired }: StackPlan,
  subject: Subject,
  written: readonly SpecMount[],
): readonly Finding[] {
  const { name, mountsBefore, mayRunOn } = subject;
  const added = written.filter(({ place }) => !mountsBefore.some((one) => one.place === place && isWritten(one)));
  const own = [...desired.services, ...(desired.unselected ?? [])].flatMap((spec) => {
    const now = live.services.get(nameOf(spec));
    return now && now.name !== name ? { name: now.name, spec } : [];
  });
  return [...own, ...live.otherServices].flatMap((other) => {
    const meets = mayRunOn.some((node) => fitsOn(other.spec, node));
    const theirs = added.length > 0 && replicasOf(other.spec) !== 0 ? mountsOf(other.spec).filter(isWritten) : [];
    const shared = added.filter(
      ({ place, isLocal }) => (meets || !isLocal) && theirs.some((one) => one.place === place),
    );
    if (shared.length === 0) return [];
    const isTwin = !own.includes(other) && other.name.endsWith(name.slice(live.name.length));
    const message = `${name} would write to ${titles(shared)} at the same time as ${other.name}`;
    const fix = isTwin
      ? `If ${name} replaces that service, remove the old service first with "${belt("docker service rm", other.name)}".`
      : "If the service only reads these files, mount them with :ro.";
    return finding(isTwin ? "problem" : "warning", "data.shared-by-services", name, message, fix);
  });
}
