import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { listTasks } from "../../../swarm/api/task-details.ts";
import type { RawObject, SwarmNode } from "../../../swarm/engine.ts";
import { fitsOn, modeOf, replicasOf, valueAt } from "../../../swarm/stacks/spec.ts";
import { tasksOnNode } from "../../../swarm/tasks/on-node.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { belt, type Finding, finding, warning } from "../../../util/finding.ts";
import { claimsOf, sharedClaims } from "../claims.ts";
import type { StackPlan } from "../plan.ts";
import { nodeNames } from "./finding.ts";
import type { Subject } from "./subject.ts";

interface Setting {
  readonly plan: StackPlan;
  readonly managers: OpenSwarm;
  readonly subjects: readonly Subject[];
  /** Whether the cluster file has a machine for a service that has not joined yet. */
  readonly expectsNode: (spec: RawObject) => boolean;
}

/** Finds the services whose tasks do not all get a node, because a port in host mode lets in only one task of any service. */
export async function takenHostPorts(setting: Setting, signal: AbortSignal): Promise<readonly Finding[]> {
  const found = setting.subjects.map(async (subject): Promise<readonly Finding[]> => {
    const { name, spec, before, changed, mayRunOn, runsOn, isReplaced } = subject;
    const ports = claimsOf(spec).filter(({ kind }) => kind === "host port");
    if (ports.length === 0 || mayRunOn.length === 0 || !runsForGood(spec) || (before && changed.length === 0))
      return [];
    const rivals = await rivalsOf(setting, subject, signal);
    const free = mayRunOn.filter((node) => !rivals.some(({ nodes }) => nodes.includes(node)));
    const needed = replicasOf(spec) ?? mayRunOn.filter(isOpen).length;
    const room = replicasOf(spec) === undefined ? free.filter(isOpen).length : free.length;
    const titles = ports.map(({ title }) => title).join(", ");
    if (room < needed) {
      const taken = rivals.map((rival) => `; ${rival.name} uses the port on ${nodeNames(rival.nodes)}`).join("");
      const found = `${name} needs ${titles} on ${needed} of its nodes, but the port is available on ${room}${taken}`;
      const fix = "Publish another port, or change the constraints or the replicas.";
      return [finding(setting.expectsNode(spec) ? "warning" : "problem", "placement.port-taken", name, found, fix)];
    }
    const keepsPort = sharedClaims(ports, before ?? {}).length > 0;
    const isFull = free.every((node) => runsOn.includes(node));
    if (!(isReplaced && keepsPort && isFull && valueAt(spec, "UpdateConfig", "Order") === "start-first")) return [];
    const found = `${name} updates with order: start-first, but new tasks cannot start while the old tasks hold ${titles} on all its nodes`;
    // The update would leave a pending task, for which the next one stops a running task, and which Docker then never schedules.
    const isCertain = subject.serving >= free.length && needed >= free.length && !setting.expectsNode(spec);
    return [
      finding(
        isCertain ? "problem" : "warning",
        "placement.port-held",
        name,
        found,
        'Write "order: stop-first" in its update_config.',
      ),
    ];
  });
  return (await Promise.all(found)).flat();
}

/** Whether a return to an earlier spec would bring back a start-first that finds no node with its host port free. Pure. */
export function waitsForOwnPort(earlier: RawObject, now: RawObject | undefined, nodes: readonly SwarmNode[]): boolean {
  const startsFirst = (spec: RawObject): boolean => valueAt(spec, "UpdateConfig", "Order") === "start-first";
  if (!now || startsFirst(now) || !startsFirst(earlier)) return false;
  const places = nodes.filter((node) => isOpen(node) && fitsOn(earlier, node));
  const isFull = places.every((node) => fitsOn(now, node)) && (replicasOf(now) ?? places.length) >= places.length;
  return (
    isFull &&
    sharedClaims(
      claimsOf(earlier).filter(({ kind }) => kind === "host port"),
      now,
    ).length > 0
  );
}

/** Whether a service is neither a job nor a one-shot. */
export function runsForGood(spec: RawObject): boolean {
  return !modeOf(spec).endsWith("Job") && valueAt(spec, "TaskTemplate", "RestartPolicy", "Condition") !== "none";
}

/** The other services with one of its host ports, each with those of its nodes that they will certainly be on. */
async function rivalsOf(
  { plan, managers, subjects }: Setting,
  subject: Subject,
  signal: AbortSignal,
): Promise<readonly { readonly name: string; readonly nodes: readonly SwarmNode[] }[]> {
  const ports = claimsOf(subject.spec).filter(({ kind }) => kind === "host port");
  const isRival = ({ spec }: { readonly spec: RawObject }): boolean =>
    spec !== subject.spec && runsForGood(spec) && sharedClaims(ports, spec).length > 0;
  const own = subjects.filter(isRival).map(({ name, spec, before, changed, runsOn, mayRunOn }) => {
    const fillsAll = (replicasOf(spec) ?? mayRunOn.length) >= mayRunOn.length;
    return { name, nodes: before && changed.length === 0 ? runsOn : fillsAll ? mayRunOn : [] };
  });
  const kept = plan.keeps.flatMap((name) => plan.live.services.get(name) ?? []);
  const others = [...kept, ...plan.live.otherServices].filter(isRival);
  const filters = { service: others.map(({ id }) => id), "desired-state": ["running"] };
  const tasks = others.length > 0 ? await listTasks(managers.calls, filters, signal) : [];
  const foreign = others.map(({ id, name }) => ({
    name,
    nodes: subject.mayRunOn.filter((node) => tasksOnNode(tasks, node.id).some(({ serviceId }) => serviceId === id)),
  }));
  return [...own, ...foreign]
    .map(({ name, nodes }) => ({ name, nodes: nodes.filter((node) => subject.mayRunOn.includes(node)) }))
    .filter(({ nodes }) => nodes.length > 0);
}

/** Finds the placement settings that running tasks do not follow: the swarm applies them only to tasks that it starts. Pure. */
export function unappliedPlacement(
  { name, spec, changed, runsOn, isReplaced }: Subject,
  tasksOn: (node: SwarmNode) => number,
): readonly Finding[] {
  if (isReplaced || runsOn.length === 0 || modeOf(spec) !== "Replicated") return [];
  const most = Number(valueAt(spec, "TaskTemplate", "Placement", "MaxReplicas")) || Number.POSITIVE_INFINITY;
  const isShrunk = changed.some(({ path, from, to }) => path.endsWith(".Replicas") && Number(to) < Number(from));
  const crowded = isShrunk ? [] : runsOn.filter((node) => tasksOn(node) > most);
  const fix = belt("service restart", name).explained("To reschedule its tasks: ");
  if (crowded.length > 0) {
    const message = `${name} keeps more tasks on ${nodeNames(crowded)} than its max_replicas_per_node of ${most}`;
    return [warning("placement.not-applied", name, message, fix)];
  }
  if (!changed.some(({ path, to }) => path.endsWith("Placement.Preferences") && to)) return [];
  const message = `the new placement preferences of ${name} do not move tasks that are already running`;
  return [warning("placement.not-applied", name, message, fix)];
}
