import type { ClusterSpec, MachineSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
import { providerNames } from "../context.ts";
import type { Observed } from "../observe/observed.ts";
import { judgeChange } from "./guards.ts";
import { deletions, destructive, missing, plan } from "./plan.ts";
import type { Change, ChangeAction, ChangeSelector, Disturbances, GuardReport } from "./planned.ts";
import { surgesFor } from "./surge.ts";

/** The work of one run, planned from one observation. The preflight checks judge it, and the executor runs it. */
export interface Proposal {
  readonly observed: Observed;
  readonly changes: readonly Change[];
  /** The machines whose pipeline runs. A pipeline applies one machine's in-place changes and verifies them. */
  readonly machines: readonly MachineSpec[];
  /** The names that may be changed: of machines, stale nodes, providers, and `swarm`. Absent for the whole cluster. */
  readonly scope?: readonly string[];
  /** The names of machines that need replacing, in this run or a later one. */
  readonly outdated: ReadonlySet<string>;
  /** Whether removals and replacements are skipped, so that extra and outdated machines stay. */
  readonly onlyAdds?: boolean;
}

/** The part of a plan to propose; all of it by default. */
export interface Selection {
  readonly only?: readonly ChangeSelector[] | undefined;
  readonly onlyAdds?: boolean | undefined;
}

/** The work that makes the cluster match its file, or the selected part of it. Pure. @throws BeltError `usage.no-such-machine` */
export function propose(spec: ClusterSpec, observed: Observed, { only, onlyAdds = false }: Selection = {}): Proposal {
  const all = plan(spec, observed);
  const skipped = new Set(onlyAdds ? [...destructive(all), ...deletions(all)] : []);
  const changes = all.filter((change) => !skipped.has(change));
  const whole = { observed, changes, machines: spec.machines, outdated: namesWith(all, "replace"), onlyAdds };
  if (!only) return whole;
  const selected = new Set(only.flatMap((selector) => select(spec, whole, selector)));
  const inPlace = new Set([...selected].filter(({ action }) => stageOf(action) === 1).map(({ machine }) => machine));
  for (const { machine, inspected } of only) if (inspected) inPlace.add(machine);
  return partOf(spec, whole, (change) => selected.has(change), inPlace);
}

/** Narrows a proposal to some of its changes, and to the pipelines of these machines. */
export function partOf(
  spec: ClusterSpec,
  whole: Proposal,
  isSelected: (change: Change) => boolean,
  pipelines: ReadonlySet<string>,
): Proposal {
  const changes = whole.changes.filter(isSelected);
  const machines = spec.machines.filter(({ name }) => pipelines.has(name));
  const names = [...machines, ...surgesFor(spec, changes)].map(({ name }) => name);
  // A run that creates the swarm also applies the file's swarm settings, so `swarm` is in its scope.
  const newSwarm = whole.observed.swarmKnown ? [] : ["swarm"];
  return { ...whole, changes, machines, scope: [...names, ...changes.map(({ machine }) => machine), ...newSwarm] };
}

/** The stage of an action: 0 starts the machine, 1 is its pipeline (all in-place changes together), 2 replaces it. */
function stageOf(action: ChangeAction): number {
  if (action === "start") return 0;
  return action === "replace" ? 2 : 1;
}

/** The selected changes, plus the changes that they depend on or that run together with them. */
function select(spec: ClusterSpec, { changes, observed }: Proposal, selector: ChangeSelector): readonly Change[] {
  const { machine: name, action } = selector;
  // A stale node is listed as `name (id)` if another node has the same name.
  const own = changes.filter(({ machine }) => machine === name || machine.startsWith(`${name} (`));
  const known = ["swarm", ...providerNames(spec), ...resourceKeys, ...observed.machines.map((view) => view.name)];
  if (own.length === 0 && !known.includes(name))
    throw new BeltError("usage.no-such-machine", `no such machine: ${name}`, {
      hint: "Select a change of the current plan.",
    });
  if (action !== undefined && !selector.inspected && own.every((change) => change.action !== action)) return [];
  const some = own.filter((change) => action === undefined || stageOf(change.action) <= stageOf(action));
  const isNew = some.some((change) => change.action === "create" || change.action === "replace");
  const provider = isNew ? spec.machines.find((machine) => machine.name === name)?.provider : undefined;
  // A new machine needs the shared resources of its provider.
  return [...some, ...changes.filter(({ machine, resource }) => machine === provider && resource?.stage === "before")];
}

/** The keys of the file that ask for resources, which are also their names in a plan. */
export const resourceKeys: readonly string[] = ["balancer", "disks", "dns"];

/** The names that have a change with one of these actions. */
export function namesWith(changes: readonly Change[], ...actions: readonly ChangeAction[]): ReadonlySet<string> {
  return new Set(changes.filter(({ action }) => actions.includes(action)).map(({ machine }) => machine));
}

/** The actions that need approval. */
const disruptive: ReadonlySet<ChangeAction> = new Set(["restart-engine", "replace", "demote", "destroy"]);

/** The actions of a proposal that need approval, and the guard's verdict on all of them together. Pure. */
export function disruptionsIn(spec: ClusterSpec, { changes, observed, machines, scope }: Proposal): Disturbances {
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const disruptions = changes.filter(({ action }) => disruptive.has(action));
  const actions = disruptions.flatMap(({ action, machine: name, group }) => {
    const view = views.get(name);
    // A node whose machine is gone has no group: removing it disrupts nothing.
    const id = action === "demote" ? (group === "" ? undefined : view?.node?.id) : view?.machine?.id;
    return id === undefined ? [] : [{ action, name, id }];
  });
  const viewsOf = (...kinds: readonly ChangeAction[]) => {
    const names = new Set(actions.filter(({ action }) => kinds.includes(action)).map(({ name }) => name));
    return observed.machines.filter(({ name }) => names.has(name));
  };
  // New managers join before any is removed.
  const joining = scope ? machines : missing(spec, observed);
  const kind = viewsOf("destroy").length > 0 ? "remove" : "demote";
  const leaving = judgeChange(kind, viewsOf("destroy", "demote"), { ...observed, joining });
  // A replaced machine is back before the next one is removed.
  const replaced = viewsOf("replace").map((view) => {
    const surge = surgesFor(spec, changes).filter(({ group }) => group === view.group);
    return judgeChange("remove", [view], { ...observed, joining: [...joining, ...surge] });
  });
  const severity = ({ verdict }: GuardReport): number => ["allowed", "ask", "refused"].indexOf(verdict);
  const [worst = leaving] = [leaving, ...replaced].toSorted((left, right) => severity(right) - severity(left));
  const deleted = changes.flatMap(({ action, machine: name, resource }) =>
    resource?.id === undefined ? [] : [{ action, name, id: resource.id }],
  );
  return {
    actions: [...actions, ...deleted],
    guard: { ...worst, reasons: [leaving, ...replaced].flatMap(({ reasons }) => reasons) },
  };
}
