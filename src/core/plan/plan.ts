import { type ClusterSpec, isNodeSpec, type MachineSpec, type NodeSpec } from "../../config/types.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineOf } from "../../swarm/identity.ts";
import { isMember } from "../../swarm/members.ts";
import { isBeltError } from "../../util/errors.ts";
import type { MachineView, Observed, SettingsPart, SharedChange } from "../observe/observed.ts";
import { driftOf, driftValues } from "./drift.ts";
import { nodeName, staleNodesIn, whyStale } from "./findings.ts";
import { availabilityToSet, keysToDrop, wasCordoned } from "./owned-labels.ts";
import type { Change, ChangeAction, Risk } from "./planned.ts";
import { settingChanges, settingsToChange } from "./swarm-settings.ts";

/** Every action in the order in which `up` runs it: additions before removals. */
export const changeActions: readonly ChangeAction[] = [
  "configure",
  "create",
  "start",
  "bootstrap",
  "firewall",
  "tune",
  "restart-engine",
  "join",
  "label",
  "availability",
  "promote",
  "replace",
  "drain",
  "demote",
  "leave",
  "remove",
  "destroy",
];

/**
 * The changes that `up` would make, in order, each with its reason and its risk. A pure function of the cluster file and the
 * observed state. `remove` removes a node from the swarm's list, `destroy` deletes a machine at its provider.
 */
export function plan(spec: ClusterSpec, observed: Observed): readonly Change[] {
  const views = new Map(observed.machines.map((view) => [view.name, view]));
  const named = new Set([...spec.machines, ...(spec.extras ?? [])].map(({ name }) => name));
  const changes = [
    ...(observed.shared ?? []).map(configuring),
    ...swarmChanges(spec, observed),
    ...spec.machines.flatMap((desired) => changesFor(desired, views.get(desired.name), observed)),
    ...staleNodesIn(spec, observed).flatMap((node) => staleNodeRemoval(node, observed)),
    ...observed.machines.filter(({ name, machine }) => machine && !named.has(name)).flatMap((view) => removal(view)),
  ];
  return inOrder(changes);
}

/** Changes in the order in which `up` makes them, each with its subject. */
export function inOrder(changes: readonly Change[]): readonly Change[] {
  return changes
    .map((change) => ({ change: { ...change, subject: subjectOf(change) }, rank: rankOf(change) }))
    .sort((left, right) => left.rank - right.rank)
    .map(({ change }) => change);
}

/** The machines of the file that do not exist. */
export function missing(spec: ClusterSpec, observed: Observed): readonly MachineSpec[] {
  const there = new Set(observed.machines.filter(({ machine }) => machine).map(({ name }) => name));
  return spec.machines.filter(({ name }) => !there.has(name));
}

/** The changes that destroy a machine. They need their own confirmation, because the file does not ask for them explicitly. */
export function destructive(changes: readonly Change[]): readonly Change[] {
  return changes.filter(({ action }) => action === "destroy" || action === "replace");
}

/** The machines that enter the managers' Raft group with these changes. */
export function newManagers(changes: readonly Change[]): readonly string[] {
  const entering = changes.filter(({ action }) => action === "join" || action === "promote" || action === "replace");
  return [...new Set(entering.flatMap(({ role, machine }) => (role === "manager" ? [machine] : [])))];
}

/** How many changes there are of each kind. */
export function countActions(changes: readonly Change[]): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const { action } of changes) counts[action] = (counts[action] ?? 0) + 1;
  return counts;
}

/** The changes that delete a resource for good. */
export function deletions(changes: readonly Change[]): readonly Change[] {
  return changes.filter(({ resource }) => resource?.id !== undefined);
}

function configuring({ provider, what, risk = "none", resource }: SharedChange): Change {
  const change = { action: "configure", machine: provider, group: "", role: undefined, reason: what, risk } as const;
  return resource ? { ...change, resource } : change;
}

const ofNodes: ReadonlySet<ChangeAction> = new Set([
  ...(["join", "label", "availability", "promote", "drain", "demote", "leave", "remove"] as const),
]);

function subjectOf({ action, resource }: Change): NonNullable<Change["subject"]> {
  if (action === "configure") return resource ? "resource" : "swarm";
  return ofNodes.has(action) ? "node" : "machine";
}

/** A balancer gets the new machines before any old one goes, and an address is released after its machine. */
function rankOf(change: Change): number {
  const { stage } = change.resource ?? {};
  if (stage === "after") return changeActions.indexOf("replace") * 2 - 0.5;
  return stage === "with" ? changeActions.length * 2 : changeActions.indexOf(change.action) * 2 + roleOrder(change);
}

function swarmChanges({ swarm: desired }: ClusterSpec, { swarm }: Observed): readonly Change[] {
  const all = swarm ? settingChanges(swarm, settingsToChange(desired, swarm)) : [];
  return all.map((one) => ({ ...configuring({ provider: "swarm", what: one.reason }), ...one }));
}

/** Managers join before workers, and leave after them. */
function roleOrder({ action, role }: Change): number {
  const early = changeActions.indexOf(action) <= changeActions.indexOf("join") ? "manager" : "worker";
  return role === undefined || role === early ? 0 : 1;
}

/** One reason for a change: its words, and then its values. */
type Reason = readonly [text: string, ...values: string[]];

function joined(reasons: readonly Reason[]): Reason {
  return [reasons.map(([text]) => text).join("; "), ...reasons.flatMap(([, ...values]) => values)];
}

type MakeChange = (action: ChangeAction, reason: Reason, risk?: Risk) => Change;

function changesFor(desired: MachineSpec, view: MachineView | undefined, observed: Observed): readonly Change[] {
  const { name, group } = desired;
  const role = isNodeSpec(desired) ? desired.role : undefined;
  const change: MakeChange = (action, [reason, ...values], risk = "none") => ({
    action,
    machine: name,
    group,
    role,
    reason,
    values,
    risk,
    ...(action === "create" && desired.host ? { adopts: true } : {}),
  });
  const enter = [
    ...(desired.role === "bare" ? [] : [change("bootstrap", ["engine and certificates"])]),
    ...(role === undefined ? [] : [change("join", [`as a ${role} of the swarm`, "role", role])]),
  ];
  const machine = view?.machine;
  if (!machine) {
    if (desired.host) return [change("create", [`existing host, in group ${group}`, "existing", group]), ...enter];
    return [change("create", creationReason(desired, observed)), ...enter];
  }
  const make = observed.wanted?.get(name);
  const drift = make ? driftOf(machine, make) : [];
  const driftedValues = make ? driftValues(machine, make) : [];
  const replace = () =>
    change("replace", [drift.join("; "), ...driftedValues], view?.node?.role === "manager" ? "quorum" : "data-loss");
  const isOutside = isOutsideSwarm(view, observed);
  switch (machine.state.kind) {
    case "creating":
      return [change("create", ["its creation was not finished", "creating"]), ...(isOutside ? enter : [])];
    case "failed":
      if (machine.given) return readmission(machine.state, change);
      return [
        change("create", [`its creation failed: ${machine.state.reason}`, "failed"]),
        ...(isOutside ? enter : []),
      ];
    case "removing":
      return [change("create", ["its removal was not finished, but it is in the cluster file", "removing"]), ...enter];
    case "stopped":
      return [
        change("start", ["it is stopped"]),
        ...settingsChanges(view, drift.length > 0 ? withoutVersion(observed) : observed, change),
        ...(view?.node || observed.nodes === undefined ? [] : enter),
        ...(view?.node && isNodeSpec(desired) ? updates(desired, { node: view.node, machine }, change) : []),
        ...(drift.length > 0 ? [replace()] : []),
      ];
    case "running":
      if (drift.length > 0)
        return [
          ...settingsChanges(view, withoutVersion(observed), change),
          ...(view?.node && isNodeSpec(desired) ? roleChange(desired, view.node, change) : []),
          replace(),
        ];
      if (!isNodeSpec(desired)) return settingsChanges(view, observed, change); // whether it was joined by hand is not the file's business
      if (view?.node)
        return [...settingsChanges(view, observed, change), ...updates(desired, { node: view.node, machine }, change)];
      return isOutside ? enter : [];
  }
}

/** While the swarm does not answer, a machine without a known node may well be in it. */
export function isOutsideSwarm({ node }: MachineView, { nodes, swarmKnown }: Observed): boolean {
  return !node && (nodes !== undefined || swarmKnown !== true);
}

/** A machine that is replaced keeps the version of its engine until then. */
function withoutVersion({ settings = new Map(), ...observed }: Observed): Observed {
  const others = [...settings].map(([name, parts]) => [name, parts.filter((part) => part !== "version")] as const);
  return { ...observed, settings: new Map(others) };
}

/** The settings that an engine reads when it starts. */
const restartReasons: Readonly<Partial<Record<SettingsPart, string>>> = {
  version: "the file pins another version of Docker Engine",
  engine: "its engine's configuration differs from the file",
  daemon: "its daemon.json changes",
  api: "the address of its API changes",
  certificates: "its certificate changes",
  proxy: "its proxy changes",
};

/** Whether the engine restarts for a change of this setting. */
export function needsRestart(part: SettingsPart): boolean {
  return part === "address" || part in restartReasons;
}

/** The settings that are derived from the machine's addresses. */
const ofAddresses: ReadonlySet<SettingsPart> = new Set(["api", "certificates"]);

/** New firewall rules, logins and settings of the host take effect immediately; everything else needs an engine restart. */
function settingsChanges(
  view: MachineView | undefined,
  { settings, nodes = [] }: Pick<Observed, "nodes" | "settings">,
  change: MakeChange,
): readonly Change[] {
  const parts = settings?.get(view?.name ?? "") ?? [];
  const moved = parts.includes("address");
  const reasons = [
    ...(moved ? [movedReason(view, nodes)] : []),
    ...parts.flatMap((part): Reason[] => {
      const text = restartReasons[part];
      return text === undefined || (moved && ofAddresses.has(part)) ? [] : [[text, part]];
    }),
  ];
  return [
    ...(parts.includes("firewall") ? [change("firewall", ["the firewall of the file changed"])] : []),
    ...(parts.includes("host") ? [change("tune", ["the host's settings or packages in the file changed"])] : []),
    ...(parts.includes("registries") ? [change("bootstrap", ["its logins to registries change", "registries"])] : []),
    ...(reasons.length > 0 ? [change("restart-engine", joined(reasons), riskOf(view?.node))] : []),
  ];
}

/** Overlay networks do not reach a node that the swarm knows at an address that its host no longer has. */
function movedReason(view: MachineView | undefined, nodes: readonly SwarmNode[]): Reason {
  const { given, privateAddress } = view?.machine ?? {};
  const isDemoted = view?.node && isMember(view.node) && nodes.filter(isMember).length > 1;
  const [from, to] = [String(given?.formerAddress), String(privateAddress)];
  const moved: Reason = [`the swarm knows it at ${from}, but it is at ${to} now`, "address", from, to];
  return isDemoted ? joined([moved, ["it is demoted before that, and promoted again", "demoted"]]) : moved;
}

/** Names a new machine's image, and the provider's name for its size if the cluster file uses another. */
function creationReason({ name, group, size }: MachineSpec, { wanted: desired }: Observed): Reason {
  const { image = "", size: called } = desired?.get(name) ?? {};
  const isSame = size === undefined || called === undefined || called === size;
  const reasons: Reason[] = [[`in group ${group}, but does not exist yet`, "new", group]];
  if (image !== "") reasons.push([`with ${image}`, "image", image]);
  if (!isSame) reasons.push([`the size ${size} is ${called}`, "size", size, called]);
  return joined(reasons);
}

/** Nothing is planned for an existing host that cannot be seen, except the key that lets belt see it again. */
function readmission({ error }: { readonly error?: unknown }, change: MakeChange): readonly Change[] {
  return isBeltError(error, "ssh.auth-refused")
    ? [change("create", ["it refuses the cluster's key, which is added again", "failed"])]
    : [];
}

function updates(
  desired: NodeSpec,
  { node, machine }: { readonly node: SwarmNode; readonly machine: Machine },
  change: MakeChange,
): readonly Change[] {
  const differing = Object.entries(desired.labels).filter(([key, value]) => node.labels[key] !== value);
  const reasons = [
    ...differing.map(([key, value]): Reason => [`label ${key} should be "${value}"`, "label", key, value]),
    ...keysToDrop(desired, node).map(
      (key): Reason => [`label ${key} is no longer in the cluster file`, "unlabel", key],
    ),
    ...([undefined, machine.id].includes(machineOf(node))
      ? []
      : [["it is linked to another machine", "link"] as const]),
  ];
  const moves = availabilityToSet(desired, node);
  const since = wasCordoned(node) ? `an unfinished command set it to ${node.availability}, ` : "";
  return [
    ...(reasons.length > 0 ? [change("label", joined(reasons))] : []),
    ...(moves === undefined || moves === node.availability
      ? []
      : [
          change(
            "availability",
            [`${since}should be ${moves}`, "availability", moves],
            moves === "drain" ? "moves-work" : "none",
          ),
        ]),
    ...roleChange(desired, node, change),
  ];
}

function roleChange(desired: NodeSpec, node: SwarmNode, change: MakeChange): readonly Change[] {
  // After a swarm was re-formed, the managers that it cut off keep their role but have no vote.
  if (desired.role === "manager" && node.role === "manager" && !isMember(node))
    return [change("promote", ["role is manager, but it has no vote", "vote"])];
  if (desired.role === "worker" && node.role === "worker" && isMember(node))
    return [change("demote", ["role is worker, but it still has a vote", "vote"], "quorum")];
  if (node.role === desired.role) return [];
  const reason: Reason = [`role is ${node.role}, should be ${desired.role}`, "role", node.role, desired.role];
  return [desired.role === "manager" ? change("promote", reason) : change("demote", reason, "quorum")];
}

/** Removes a node without a machine for good; a Raft member is demoted first. */
function staleNodeRemoval(node: SwarmNode, observed: Observed): readonly Change[] {
  const reason = whyStale(node, observed);
  const common = { machine: nodeName(node, observed), group: "", role: node.role, reason, values: ["stale"] };
  const demoted = { ...common, action: "demote", risk: "quorum" } as const;
  const removed = { ...common, action: "remove", risk: "none" } as const;
  return isMember(node) ? [demoted, removed] : [removed];
}

/** The changes that remove a machine that is not in the file. */
function removal({ name, group, node, machine }: MachineView): readonly Change[] {
  const role = node?.role;
  const change = (action: ChangeAction, risk: Risk): Change => ({
    action,
    machine: name,
    group,
    role,
    risk,
    reason: "not in the cluster file",
    values: [],
  });
  const way = node
    ? [
        change("drain", "moves-work"),
        ...(role === "manager" ? [change("demote", "quorum")] : []),
        change("leave", "none"),
        change("remove", "none"),
      ]
    : [];
  return [...way, machine?.given ? { ...change("destroy", "none"), releases: true } : change("destroy", "data-loss")];
}

/** The risk of an engine that restarts. */
function riskOf(node: SwarmNode | undefined): Risk {
  if (node === undefined) return "none";
  return node.role === "manager" ? "quorum" : "moves-work";
}
