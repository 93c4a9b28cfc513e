import { type ClusterSpec, isNodeSpec, type NodeSpec } from "../../config/types.ts";
import type { MachineView, Observed } from "../../core/observe/observed.ts";
import { nodeName } from "../../core/plan/findings.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import {
  engineRestartStep,
  forgetStep,
  joinStep,
  laterText,
  type Recovery,
  type RecoveryStep,
  unlockStep,
} from "./plan.ts";

/** The managers that do not work, by name, as far as more is known of them than the list of nodes tells. */
export interface Unwell {
  readonly givenUp: ReadonlySet<string>;
  /** What is wrong with the swarm state of those whose engines cannot use it. */
  readonly damaged: ReadonlyMap<string, string>;
  /** Those that wait for the unlock key. */
  readonly locked: readonly string[];
  /** Those that vote, but whose nodes stay down until their engines register again. */
  readonly missed: readonly string[];
  /** Whether a recovery that was interrupted has rebuilt the swarm. */
  readonly isRebuilt: boolean;
}

/**
 * The way back for a swarm that has a leader, but not all of its managers: stopped machines are started, locked managers unlocked, and
 * lost ones join again. Pure.
 */
export function repairSwarm(
  spec: ClusterSpec,
  observed: Observed,
  { givenUp, damaged, locked, missed, isRebuilt }: Unwell,
): Recovery {
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const off = spec.machines.filter(({ name }) => isOff(views.get(name)) && !givenUp.has(name)).map(({ name }) => name);
  const returning = [...off, ...locked, ...missed];
  const missing = missingManagers(spec, observed, givenUp)
    .map(({ name }) => name)
    .filter((name) => !returning.includes(name));
  const gone = lostForGood(observed);
  const steps: readonly RecoveryStep[] = [
    ...off.map((name) => ({ action: "start", name, how: "is started" }) as const),
    ...missed.map(engineRestartStep),
    ...locked.map(unlockStep),
    ...gone.map((node) => forgetStep(nodeName(node, observed))),
    ...[...damaged.keys()].map(
      (name) =>
        ({
          action: "clear",
          name,
          how: "its engine is restarted; if its swarm state is damaged, that is deleted, since the other managers have a copy",
        }) as const,
    ),
    ...missing.map(joinStep),
  ];
  const lost = [
    ...off.map((name) => `${name} is off`),
    ...missed.map((name) => `${name} votes, but the managers list its node as down`),
    ...locked.map((name) => `${name} is locked`),
    ...missing.map(
      (name) =>
        `${name} ${damaged.get(name) ?? (views.get(name)?.machine ? "is not a working manager" : "no longer exists")}`,
    ),
  ];
  const whole = isRebuilt ? "rebuilt" : "healthy";
  const situation = missing.length + gone.length + damaged.size > 0 ? "repair" : returning.length > 0 ? "off" : whole;
  const postponed = missingManagers(spec, observed, new Set()).filter(({ name }) => givenUp.has(name));
  const later = postponed.length === 0 ? [] : [laterText(postponed.map(({ name }) => name))];
  const seconds = (off.length + missed.length > 0 ? 20 : 0) + 20 * Math.min(missing.length, 3) + 10;
  return { situation, lost, steps, unsaved: [], others: [...later, ...leftToUp(spec, views)], seconds };
}

/** What `up` puts right, one line for each kind: lost workers, and managers that were demoted, as by an interrupted upgrade. */
function leftToUp(spec: ClusterSpec, views: ReadonlyMap<string, MachineView>): readonly string[] {
  const workers = spec.machines.filter(isNodeSpec).filter(({ role }) => role === "worker");
  const namesOf = (isLost: (view: MachineView | undefined) => boolean): string =>
    compressNames(workers.map(({ name }) => name).filter((name) => isLost(views.get(name))));
  const gone = namesOf((view) => !view?.machine);
  const outside = namesOf((view) => view?.machine?.state.kind === "running" && !view.node);
  return [
    ...demotedManagers(spec, views),
    ...(gone === "" ? [] : [`${gone}: no longer exists; belt up creates it again`]),
    ...(outside === "" ? [] : [`${outside}: is not in the swarm; belt up joins it again`]),
  ];
}

/** A line about the managers of the file that are workers of the swarm now. */
export function demotedManagers(spec: ClusterSpec, views: ReadonlyMap<string, MachineView>): readonly string[] {
  const managers = desiredManagers(spec, new Set()).map(({ name }) => name);
  const demoted = compressNames(managers.filter((name) => views.get(name)?.node?.role === "worker"));
  return demoted === "" ? [] : [`${demoted}: is a worker now; belt up makes it a manager again`];
}

/** The managers of the file without those that were given up. */
export function desiredManagers(spec: ClusterSpec, givenUp: ReadonlySet<string>): readonly NodeSpec[] {
  return spec.machines.filter(isNodeSpec).filter(({ name, role }) => role === "manager" && !givenUp.has(name));
}

/** The managers of the file that the others do not reach, or that are not set up completely. A ready worker is left to `up`. */
export function missingManagers(
  spec: ClusterSpec,
  { machines }: Pick<Observed, "machines">,
  givenUp: ReadonlySet<string>,
): readonly NodeSpec[] {
  const views = new Map(machines.map((view) => [view.name, view]));
  return desiredManagers(spec, givenUp).filter(({ name }) => !isWell(views.get(name)));
}

/**
 * The nodes of lost managers that no machine can come back as: managers without a vote since the swarm was rebuilt, whose machines are
 * gone or have another node now. Nodes that beltkit did not create are left alone.
 */
export function lostForGood({ nodes = [], machines }: Observed): readonly SwarmNode[] {
  const taken = new Set(machines.map(({ node }) => node?.id));
  return nodes.filter(
    (node) => node.role === "manager" && !isMember(node) && !taken.has(node.id) && machineOf(node) !== undefined,
  );
}

function isOff(view: MachineView | undefined): boolean {
  return view?.machine?.state.kind === "stopped";
}

/** A node gets the link to its machine last: without it, an interrupted command has not set the manager up completely. */
function isWell(view: MachineView | undefined): boolean {
  const node = view?.node;
  if (!node || !view.machine) return false;
  return isAlive(node) ? machineOf(node) === view.machine.id : node.role === "worker" && node.status === "ready";
}

/**
 * What a recovered swarm still lacks, one line each: managers of the file without a vote or at another address, other nodes that
 * run with the role of a manager but without a vote, and nodes that are not ready.
 */
export function faultsAfter(spec: ClusterSpec, observed: Observed, givenUp: ReadonlySet<string>): readonly string[] {
  if (!observed.nodes) return [observed.swarmError ?? "no manager answers"];
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const managers = desiredManagers(spec, givenUp).flatMap(({ name }) => {
    const view = views.get(name);
    if (!isWell(view)) return [`${name} is not a working manager`];
    return view?.node && view.machine && isElsewhere(view.node, view.machine)
      ? [
          `the swarm lists the manager ${name} at ${view.node.manager?.address}, but the machine has a different address`,
        ]
      : [];
  });
  const nodes = observed.machines.filter(({ machine, node }) => machine?.state.kind === "running" && node);
  const desired = new Set(desiredManagers(spec, new Set()).map(({ name }) => name));
  const voteless = nodes.filter(({ name, node }) => node?.role === "manager" && !isMember(node) && !desired.has(name));
  const late = nodes.filter(({ node }) => node?.status !== "ready");
  return [
    ...managers,
    ...voteless.map(({ name }) => `${name} has the manager role, but is not a Raft member`),
    ...late.map(({ name, node }) => `${name} is ${node?.status}`),
  ];
}

/** The managers with a vote that the file does not have as managers, by name. */
export function extraManagers(spec: ClusterSpec, observed: Observed): readonly string[] {
  const { nodes = [], machines } = observed;
  const desired = new Set(desiredManagers(spec, new Set()).map(({ name }) => name));
  const ids = new Set(machines.flatMap(({ name, node }) => (node && desired.has(name) ? [node.id] : [])));
  return nodes.filter((node) => isMember(node) && !ids.has(node.id)).map((node) => nodeName(node, observed));
}

/** Whether the other managers know a manager at an address that its machine does not have. */
export function isElsewhere(node: SwarmNode, { privateAddress, publicAddress }: Machine): boolean {
  if (!isMember(node) || !isAlive(node)) return false;
  const at = node.manager.address.replace(/:\d+$/, "");
  return at !== "" && at !== privateAddress && at !== publicAddress;
}
