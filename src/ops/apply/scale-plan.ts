import { type ClusterSpec, isNodeSpec } from "../../config/types.ts";
import type { ClusterContext, SwarmContext } from "../../core/context.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { observeKnownNodes } from "../../core/observe/observe.ts";
import { type MachineView, machinesIn, type Observed } from "../../core/observe/observed.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { looseNodes } from "../../core/plan/findings.ts";
import { guardCount, guardSize, judgeChange } from "../../core/plan/guards.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { plan } from "../../core/plan/plan.ts";
import type { ChangeAction, GuardReport } from "../../core/plan/planned.ts";
import { actionsOn } from "../../core/run/approval.ts";
import { type EditedFile, editFile, groupNames } from "../../core/run/file-edit.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import type { Shortage } from "../../swarm/tasks/moves.ts";
import { BeltError } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { nearestName } from "../../util/text/nearest.ts";
import { type DataForecast, forecastData } from "../drain/data-guard.ts";
import { serviceShortages } from "../drain/shortages.ts";

/** The wanted size of a group: a number of machines, or exactly these. */
export interface ScaleTarget {
  readonly group: string;
  readonly to: { readonly count: number } | { readonly names: readonly string[] };
}

/** The machines that the user was shown before confirming: each one's ID at its provider, by name. */
export type Shown = ReadonlyMap<string, string>;

/** The effects of a new size: the machines to bring up and to remove, the edited file, and the guards' verdicts. */
export interface ScalePlan extends DataForecast {
  readonly targets: readonly ScaleTarget[];
  readonly coming: readonly string[];
  /** Those of them that exist, but are not what the file says yet: they are off, for example. */
  readonly unfinished: readonly string[];
  readonly going: readonly Choice[];
  /** The machines to remove, at the time of planning. */
  readonly shown: Shown;
  /** The groups whose existing machines would all be replaced. This needs its own confirmation. */
  readonly replaced: readonly string[];
  readonly file: EditedFile;
  /** The verdict on removing managers, once the new ones have joined. */
  readonly guard: GuardReport;
  /** The services that will lack replicas afterwards. */
  readonly shortages: readonly Shortage[];
}

/**
 * Plans new group sizes, and changes nothing. Machines that are being created, and existing machines that are not in the file,
 * count as machines of their group.
 *
 * @throws BeltError `usage.invalid` for an unknown group; `guard.limit`; `spec.invalid` if the file would not be valid.
 */
export async function planScale(
  context: ClusterContext,
  targets: readonly ScaleTarget[],
  signal: AbortSignal,
): Promise<ScalePlan> {
  const observed = await observeKnownNodes(context, signal);
  const groups = groupsOf(context);
  const taken = new Set([...groups.values()].flat().concat(observed.machines.map(({ name }) => name)));
  // A group that grows takes over its extras.
  for (const { name, group } of context.spec.extras ?? [])
    if (targets.some((one) => one.group === group)) taken.delete(name);
  const scene: Scene = { observed, taken, spec: context.spec, tasks: await taskCounts(context, observed, signal) };
  const wanted = new Map<string, readonly string[]>();
  const chosen: Choice[] = [];
  const replaced: string[] = [];
  for (const target of targets) {
    const names = groups.get(target.group);
    if (!names) throw noGroup(target.group, [...groups.keys()]);
    const scaled = scaleGroup(target, names, scene);
    wanted.set(target.group, scaled.names);
    chosen.push(...scaled.going);
    if (scaled.isReplaced) replaced.push(target.group);
  }
  const after = new Map([...groups, ...wanted]);
  requireManager(context.spec, after, targets);
  guardNewcomers(context, observed, after);
  const file = await editFile(context, { kind: "groups", groups: wanted });
  const going = chosen.filter(({ name }) => !isExtra(file.spec, name));
  const coming = toBringUp(file.spec, observed, new Set([...wanted.values()].flat()));
  const existing = machinesIn(observed);
  const leaving = leaversIn(observed, going);
  const joining = file.spec.machines.filter(({ name }) => coming.includes(name));
  const guard = judgeChange("remove", leaving, { ...observed, joining });
  return {
    targets,
    coming,
    unfinished: coming.filter((name) => existing.has(name)),
    going,
    shown: new Map(actionsOn("destroy", leaving).map(({ name, id }) => [name, id])),
    replaced,
    file,
    guard,
    ...(await forecastData(context, { observed, targets: leaving, removed: true }, signal)),
    shortages: await serviceShortages(context, { observed, targets: leaving, joining }, signal),
  };
}

/**
 * The machines to remove that exist, and nodes of these names whose machines are gone, even if they are no longer in the file.
 */
export function leaversIn(observed: Observed, going: readonly Choice[]): readonly MachineView[] {
  const names = new Set(going.map(({ name }) => name));
  const ghosts = looseNodes(observed).filter((node) => names.has(machineNameOf(node)));
  return [
    ...observed.machines.filter((view) => isPresent(view) && names.has(view.name)),
    ...ghosts.map((node) => ({
      name: machineNameOf(node),
      role: node.role,
      group: "",
      provider: "",
      machine: undefined,
      node: undefined,
    })),
  ];
}

interface Scene {
  readonly observed: Observed;
  readonly spec: ClusterSpec;
  /** How many tasks run on each node, by its id; absent if no manager answers. */
  readonly tasks: ReadonlyMap<string, number> | undefined;
  /** Names that are in use; new names are added. */
  readonly taken: Set<string>;
}

interface ScaledGroup {
  readonly names: readonly string[];
  readonly going: readonly Choice[];
  readonly isReplaced: boolean;
}

/**
 * The new names of a group, and the machines to remove. Existing machines of the group count even if its range does not include
 * them.
 */
function scaleGroup(target: ScaleTarget, names: readonly string[], scene: Scene): ScaledGroup {
  const { group, to } = target;
  if ("count" in to) guardSize(scene.spec, to.count);
  const present = scene.observed.machines.filter(
    (view) => isPresent(view) && view.group === group && !isExtra(scene.spec, view.name),
  );
  const members = [...new Set([...names, ...present.map(({ name }) => name)])];
  const going = leavingOf(target, { members, names }, scene);
  if ("names" in to) {
    const isReplaced =
      to.names.length > 0 && present.length > 0 && present.every(({ name }) => !to.names.includes(name));
    return { names: to.names, going, isReplaced };
  }
  const gone = new Set(going.map(({ name }) => name));
  const stay = members.filter((name) => !gone.has(name));
  const missing = to.count - stay.length;
  const coming = missing > 0 ? nextNames(group, members, missing, scene.taken) : [];
  for (const name of coming) scene.taken.add(name);
  return { names: [...stay, ...coming], going, isReplaced: false };
}

/** Extras are the watcher's to remove. */
function isExtra({ extras = [] }: ClusterSpec, name: string): boolean {
  return extras.some((extra) => extra.name === name);
}

function leavingOf(
  { group, to }: ScaleTarget,
  { members, names }: { readonly members: readonly string[]; readonly names: readonly string[] },
  { observed, tasks, spec }: Scene,
): readonly Choice[] {
  if ("names" in to)
    return members
      .filter((name) => !to.names.includes(name))
      .map((name) => ({ name, why: names.includes(name) ? "not in the new range" : "not in the file" }));
  const joins = spec.machines.some((machine) => machine.group === group && isNodeSpec(machine));
  const candidates = observed.machines
    .filter(({ name }) => members.includes(name))
    .map((view) => ({
      view,
      tasks: tasks && (tasks.get(view.node?.id ?? "") ?? 0),
      isNamed: names.includes(view.name),
      isExpected: joins && observed.nodes !== undefined,
    }));
  return chooseLeaving(candidates, Math.max(0, members.length - to.count));
}

/**
 * Refuses more machines than the file allows, counting new and old ones together while both exist.
 *
 * @throws BeltError `guard.limit`
 */
function guardNewcomers(
  { spec }: Pick<ClusterContext, "spec">,
  observed: Observed,
  groups: ReadonlyMap<string, readonly string[]>,
): void {
  const existing = machinesIn(observed);
  const wanted = [...groups.values()].flat();
  if (wanted.some((name) => !existing.has(name))) guardCount(spec, existing, wanted);
}

/** Refuses sizes that leave workers without a manager. @throws BeltError `usage.invalid` */
function requireManager(
  { machines }: ClusterSpec,
  after: ReadonlyMap<string, readonly string[]>,
  targets: readonly ScaleTarget[],
): void {
  const roles = new Map(machines.map(({ group, role }) => [group, role]));
  const left = [...after].flatMap(([group, names]) => (names.length > 0 ? [roles.get(group)] : []));
  // The role of a group that was empty is unknown here; the edited file is checked anyway.
  if (!left.includes("worker") || left.includes("manager") || left.includes(undefined)) return;
  const emptied = targets.flatMap(({ group }) => (roles.get(group) === "manager" ? [group] : []));
  throw new BeltError("usage.invalid", `${emptied.join(", ")}: 0 is too few, a swarm needs at least one manager`, {
    hint: `Write belt scale ${emptied[0]}=1. To remove the whole cluster: belt down`,
  });
}

/** Which of these machines do not exist yet or were left unfinished. */
function toBringUp(spec: ClusterSpec, observed: Observed, names: ReadonlySet<string>): readonly string[] {
  const changes = plan(spec, observed).filter(({ action }) => adding.has(action));
  return [...new Set(changes.map(({ machine }) => machine))].filter((name) => names.has(name));
}

const adding: ReadonlySet<ChangeAction> = new Set([
  "create",
  "start",
  "bootstrap",
  "join",
  "label",
  "availability",
  "promote",
]);

async function taskCounts(
  context: SwarmContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number> | undefined> {
  const answer = await querySwarm(context, machinesIn(observed), signal);
  return answer.kind === "answered" ? await managersVia(context, answer).tasks.countByNode(signal) : undefined;
}

/** The groups of the file with their machines, including empty groups. */
function groupsOf({ spec }: Pick<ClusterContext, "spec">): ReadonlyMap<string, readonly string[]> {
  return new Map([...spec.groups.map((group) => [group, []] as const), ...groupNames(spec)]);
}

function noGroup(group: string, groups: readonly string[]): BeltError {
  const near = nearestName(group, groups);
  return new BeltError("usage.invalid", `the cluster file has no group "${group}"`, {
    reason: "not-found",
    hint: near === undefined ? `Existing groups: ${groups.join(", ") || "none"}` : `Did you mean ${near}?`,
  });
}

/** A machine to remove, and why it was chosen, in a few words. */
export interface Choice {
  readonly name: string;
  readonly why: string;
}

/** A machine that could be removed. */
export interface Candidate {
  readonly view: MachineView;
  /** How many tasks run on it now; absent where no manager answers. */
  readonly tasks: number | undefined;
  /** Whether it is in the cluster file. */
  readonly isNamed: boolean;
  /** Whether it should be in the swarm's list of nodes: the list is available, and the machine's group joins the swarm. */
  readonly isExpected: boolean;
}

/**
 * Chooses the machines to remove when a group shrinks. The order is deterministic: machines that are not ready, then machines
 * that are not in the file, then those with the fewest tasks, then those with the highest number. The leader is last among
 * managers.
 */
export function chooseLeaving(candidates: readonly Candidate[], count: number): readonly Choice[] {
  const ordered = candidates
    .map((candidate) => ({ candidate, fault: faultOf(candidate) }))
    .sort(
      (left, right) =>
        (left.fault?.rank ?? ready) - (right.fault?.rank ?? ready) ||
        Number(left.candidate.isNamed) - Number(right.candidate.isNamed) ||
        leadership(left.candidate.view) - leadership(right.candidate.view) ||
        (left.candidate.tasks ?? 0) - (right.candidate.tasks ?? 0) ||
        naturalCompare(right.candidate.view.name, left.candidate.view.name),
    );
  const staying = ordered.slice(count).map(({ candidate }) => candidate);
  const highest =
    staying
      .map(({ view }) => view.name)
      .sort(naturalCompare)
      .at(-1) ?? "";
  return ordered.slice(0, count).map(({ candidate, fault }) => ({
    name: candidate.view.name,
    why: fault?.why ?? reason(candidate, staying[0], highest),
  }));
}

/**
 * The names for new machines of a group: they continue after the highest number, with the same padding. Gaps are not filled.
 *
 * @throws BeltError `usage.invalid` if the names do not end in a number.
 */
export function nextNames(
  group: string,
  names: readonly string[],
  count: number,
  taken: ReadonlySet<string>,
): readonly string[] {
  const last = [...names].sort(naturalCompare).at(-1);
  const match = /^(.*?)(\d+)$/.exec(last ?? "");
  if (!match) throw unnumbered(group, last);
  const [, stem = "", digits = ""] = match;
  const found: string[] = [];
  for (let number = BigInt(digits) + 1n; found.length < count; number += 1n) {
    const name = `${stem}${String(number).padStart(digits.startsWith("0") ? digits.length : 0, "0")}`;
    if (!taken.has(name)) found.push(name);
  }
  return found;
}

/** What is wrong with a machine, and how early it is removed because of that. */
interface Fault {
  readonly rank: number;
  readonly why: string;
}

/** The rank of a healthy machine. */
const ready = 3;

function faultOf({ view: { machine, node }, isExpected }: Candidate): Fault | undefined {
  if (!machine) return { rank: 0, why: "does not exist" };
  if (machine.state.kind === "failed") return { rank: 1, why: `creation failed: ${machine.state.reason}` };
  if (machine.state.kind !== "running") return { rank: 2, why: machine.state.kind };
  if (!node) return isExpected ? { rank: 2, why: "not in the swarm" } : undefined;
  // A new leader reports all nodes as unknown for a while: that is not a fault.
  if (node.status !== "ready" && node.status !== "unknown") return { rank: 2, why: `not ready: ${node.status}` };
  if (isMember(node) && !isAlive(node)) return { rank: 2, why: "the other managers cannot reach it" };
  return undefined;
}

function leadership({ node }: MachineView): number {
  return node?.manager?.leader ? 1 : 0;
}

/** What sets a healthy machine apart from those that stay. `next` of those would be removed first. */
function reason({ view, tasks, isNamed }: Candidate, next: Candidate | undefined, highest: string): string {
  if (!isNamed) return "not in the file";
  if (!next) return view.node?.manager?.leader ? "the leader, always last" : "the whole group is removed";
  if (leadership(next.view) > leadership(view)) return "not the leader";
  const isHighest = naturalCompare(highest, view.name) < 0;
  const byNumber = isHighest ? "highest number" : `higher number than ${next.view.name}`;
  if (tasks === undefined) return byNumber;
  const running = `${tasks} ${tasks === 1 ? "task" : "tasks"}`;
  return `${running}, ${tasks < (next.tasks ?? 0) ? "fewer than the machines that stay" : byNumber}`;
}

function unnumbered(group: string, last: string | undefined): BeltError {
  const why = last === undefined ? "the group is empty" : `${last} does not end in a number`;
  return new BeltError("usage.invalid", `cannot derive names for new machines of the group ${group}: ${why}`, {
    reason: "setting",
    hint: `Name them: belt scale '${group}=node[1:3]'`,
  });
}
