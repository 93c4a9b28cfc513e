import { rolloutOf } from "../../config/types.ts";
import { type ClusterContext, emit, requireFresh } from "../../core/context.ts";
import { nodeToBe } from "../../core/data/homes.ts";
import { optionsOf } from "../../core/desired.ts";
import { namesakes, secondOfName } from "../../core/machines/name-conflicts.ts";
import { guardPrice } from "../../core/machines/price.ts";
import { refuseProblems, requirementsOf } from "../../core/machines/provider-check.ts";
import { type MachineView, machinesIn } from "../../core/observe/observed.ts";
import { ingressFindings, nodeCount } from "../../core/plan/address-pools.ts";
import { surroundingsOf, takenBridgePools } from "../../core/plan/bridge-pools.ts";
import { closedSwarm } from "../../core/plan/closed-swarm.ts";
import { isOfSize } from "../../core/plan/drift.ts";
import { enforce, guardCount, judgeChange } from "../../core/plan/guards.ts";
import { refuseBadPin } from "../../core/plan/known-bad.ts";
import { managerCpusFor, sizeFindings } from "../../core/plan/manager-risks.ts";
import { refuseUnseen } from "../../core/plan/missing-machines.ts";
import { strandedManagers } from "../../core/plan/moved-managers.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { deletions, destructive, newManagers } from "../../core/plan/plan.ts";
import type { Blocker } from "../../core/plan/planned.ts";
import { blockerOf } from "../../core/plan/planned.ts";
import { disruptionsIn, namesWith, type Proposal } from "../../core/plan/proposal.ts";
import { renamedHost } from "../../core/plan/renamed-hosts.ts";
import type { Approval } from "../../core/run/approval.ts";
import { refuseHalfRestored } from "../../core/run/interrupted.ts";
import { mostKeptConnections } from "../../ssh/connection-pool.ts";
import { authorityFile, requireAuthority } from "../../state/keys/keys.ts";
import { isAlive, isMember } from "../../swarm/members.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { type Finding, findingLine } from "../../util/finding.ts";
import { readTextIfThere } from "../../util/fs/files.ts";
import { mostOpenFiles } from "../../util/process/liveness.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { guardEvictions } from "../drain/evictions.ts";
import { guardNewManagers } from "../membership/engine-guard.ts";
import { secondSwarm } from "../membership/mark-rebuilt.ts";
import { takenPools } from "../membership/swarm-pools.ts";
import { previewHealthGuard } from "../rollout/health.ts";
import { closedWindow, requireWindow, rollOrder, withinLimit } from "../rollout/order.ts";
import { guardRemoval } from "../volumes/guard-removal.ts";
import { nodesAhead } from "./services-ahead.ts";

/** The input of the checks: the desired and the observed state, the planned changes, and the guards that the user overrode. */
export interface Subject extends Proposal {
  readonly context: ClusterContext;
  readonly approval: Approval;
  /** Other clusters of the same name, if they were already looked up. */
  readonly namesakes?: readonly Finding[];
}

/** One precondition. It changes nothing, and queries machines only about planned changes. @throws BeltError if it does not hold. */
type Check = (subject: Subject, signal: AbortSignal) => Promise<void> | void;

/** Everything that must hold before a cluster is changed, in the order in which it is reported. */
const preflight: readonly Check[] = [
  ({ context }) => void requireFresh(context),
  restoreIsComplete,
  nameIsFree,
  swarmIsCurrent,
  ({ observed }) => refuse(strandedManagers(observed)),
  overlayPortIsUnchanged,
  swarmAcceptsNodes,
  ({ context, observed }) => refuse(renamedHost(context.spec, observed)),
  resourcesAreAvailable,
  removalIsAllowed,
  ({ context, changes, approval }) => refuseBadPin(context.spec, changes, approval),
  keysExist,
  providerListsMachines,
  providersAccept,
  withinLimits,
  openFileLimitSuffices,
  warnOfScale,
  quorumSurvivesRemovals,
  quorumSurvivesRestarts,
  removalsKeepData,
  restartsKeepData,
  drainsKeepData,
  labelsKeepData,
  poolsAreFree,
  bridgesAreFree,
  async ({ context, observed }, signal) => refuse(await secondSwarm(context, observed, signal)),
  newManagersAreSafe,
  earlierChangesAreHealthy,
  enoughStayAvailable,
  windowIsOpen,
];

/** Runs the checks one after another. @throws BeltError the first refusal. */
export async function enforcePreflight(subject: Subject, signal: AbortSignal): Promise<void> {
  for (const check of preflight) await check(subject, signal);
}

/** Runs all checks at once, and returns every refusal. */
export async function blockersOf(subject: Subject, signal: AbortSignal): Promise<readonly Blocker[]> {
  const results = await Promise.allSettled(preflight.map(async (check) => await check(subject, signal)));
  signal.throwIfAborted();
  return results.flatMap((result) => {
    if (result.status === "fulfilled") return [];
    if (!isBeltError(result.reason)) throw result.reason;
    return [blockerOf(result.reason)];
  });
}

function refuse(error: BeltError | undefined): void {
  if (error) throw error;
}

function creates({ changes }: Subject): boolean {
  return namesWith(changes, "create", "replace").size > 0;
}

function viewsOf({ observed }: Subject, names: ReadonlySet<string>): readonly MachineView[] {
  return observed.machines.filter(({ name }) => names.has(name));
}

/** Refuses a cluster whose restore was interrupted. Skipped while a live command holds the lock: taking the lock makes the same check. */
async function restoreIsComplete({ context: { journal, lock, spec } }: Subject): Promise<void> {
  if (journal.state.open.length > 0 && (await lock.place.read())?.owner !== "alive")
    refuseHalfRestored(journal.state, spec.name);
}

async function nameIsFree({ context, approval, namesakes: known }: Subject, signal: AbortSignal): Promise<void> {
  if (!approval.allowSameName) refuse(secondOfName(known ?? (await namesakes(context, signal))));
}

/** Refuses to change the old swarm from before a rebuild: those changes would be lost. */
function swarmIsCurrent({ observed: { trouble, swarmError } }: Subject): void {
  if (trouble?.kind !== "outdated") return;
  throw new BeltError(
    "guard.quorum",
    swarmError ?? "only managers of the old swarm, from before the recovery or restore, are reachable",
    {
      hint: "Bring the current swarm back: belt recover",
    },
  );
}

/** Refuses a different `dataPathPort`: the firewalls would open the file's port, and close the port that the swarm uses. */
function overlayPortIsUnchanged({ context, observed }: Subject): void {
  const [port, desired] = [observed.swarm?.dataPathPort, context.spec.swarm.dataPathPort];
  if (port === undefined || desired === undefined || desired === port) return;
  const message = `the swarm's overlay traffic uses port ${port}, but the cluster file says ${desired}; the port of an existing swarm cannot be changed`;
  throw new BeltError("spec.invalid", message, { hint: `Set swarm.dataPathPort to ${port}, or remove it.` });
}

function swarmAcceptsNodes({ changes, observed: { nodes = [], machines } }: Subject): void {
  if (namesWith(changes, "join").size === 0) return;
  refuse(closedSwarm(nodes, { nameOf: ({ id }) => machines.find(({ node }) => node?.id === id)?.name }));
}

async function resourcesAreAvailable(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed } = subject;
  const disks = context.spec.hasDisks && (await import("../../core/resources/disks/provide.ts"));
  const resourceProblems = [
    ...(observed.resourceProblems ?? []),
    ...((await disks?.diskProblems(context, subject, signal)) ?? []),
  ];
  if (resourceProblems.length === 0) return;
  const { problemsInFile } = await import("../../core/resources/place.ts");
  throw await problemsInFile(context, resourceProblems);
}

function removalIsAllowed({ changes, approval }: Subject): void {
  const deleted = deletions(changes);
  if (approval.allowRemove || destructive(changes).length + deleted.length === 0) return;
  const removed = namesWith(changes, "destroy");
  const replaced = changes.filter(({ action }) => action === "replace");
  const [first] = replaced;
  const parts = [
    ...(removed.size > 0 ? [`remove ${compressNames(removed)} (not in the cluster file)`] : []),
    ...(first ? [`replace ${compressNames(namesWith(changes, "replace"))} (${first.reason})`] : []),
    ...deleted.map(({ reason, risk }) => (risk === "address-loss" ? `${reason}, which loses its address` : reason)),
  ];
  const keeps = first && replaced.every(({ reason }) => reason.split("; ").every(isOfSize));
  const other = keeps
    ? "belt resize RANGE SIZE changes their size, and keeps their data"
    : "belt plan shows all changes";
  throw new BeltError("guard.removal", `this would ${parts.join(", and ")}; nothing was changed`, {
    hint: `Confirm with --allow-remove, or change the cluster file to match what exists. ${other}.`,
  });
}

/** Reports a missing key now, not after an image was built. A cluster without a certificate authority gets a new one later. */
async function keysExist(subject: Subject): Promise<void> {
  const { folder, keys, operatorsKeys } = subject.context;
  if (!creates(subject)) return;
  if ((await readTextIfThere(authorityFile(folder))) !== undefined) await requireAuthority(keys);
  await operatorsKeys();
}

async function providerListsMachines(subject: Subject): Promise<void> {
  const { spec, fleet, journal } = subject.context;
  if (!creates(subject)) return;
  const { plugin } = await fleet.open(spec.provider);
  refuseUnseen(spec, journal.state, { listed: machinesIn(subject.observed).size, plugin });
}

async function providersAccept(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes } = subject;
  if (!observed.requirements && !creates(subject)) return;
  const names = namesWith(changes, "create", "replace");
  const machines = context.spec.machines.filter(({ name }) => names.has(name));
  const requirements = observed.requirements ?? (await requirementsOf(context, machines, signal));
  refuseProblems(requirements.map(({ problem }) => problem));
}

async function withinLimits(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, machines } = subject;
  const existing = machinesIn(observed);
  const names = machines.map(({ name }) => name);
  if (names.length > 0) guardCount(context.spec, existing, names);
  // The price guard is silenced here, because it emits its notes again when the machines are created.
  const isBilled = changes.some(({ resource }) => resource?.stage === "after" && !resource.follows && !resource.id);
  if (creates(subject) || isBilled)
    await guardPrice({ ...context, deps: { ...context.deps, emit: () => {} } }, existing, signal);
}

/** Checks the open-file limit, which Node.js has already raised to the hard limit. An OpenSSH connection takes several files. */
async function openFileLimitSuffices({ context: { spec } }: Subject): Promise<void> {
  const each = spec.ssh.jump ? 3 : 1;
  const needed = each * Math.min(spec.machines.length, mostKeptConnections) + ownFiles;
  const most = needed > 2 * ownFiles ? await mostOpenFiles() : undefined;
  if (most === undefined || most >= needed) return;
  throw new BeltError(
    "host.unfit",
    `${spec.machines.length} machines need ${needed} open files on this computer, but the limit is ${most}`,
    {
      hint: `Raise the hard limit: as root, ulimit -n ${needed}; in a systemd unit, LimitNOFILE=${needed}.`,
    },
  );
}

/** How many files belt keeps open besides its connections to machines. */
const ownFiles = 100;

/** Warns if the swarm outgrows its ingress network or its managers. Never refuses. */
async function warnOfScale(subject: Subject): Promise<void> {
  for (const found of await scaleFindings(subject))
    emit(subject.context, { event: "note", message: `${found.subject}: ${findingLine(found)}` });
}

async function scaleFindings({
  context,
  observed,
}: Pick<Subject, "context" | "observed">): Promise<readonly Finding[]> {
  const { spec, fleet, journal } = context;
  const nodes = nodeCount(spec);
  const isUnknown = !observed.swarm && journal.state.swarmId !== undefined;
  const ingress = isUnknown ? [] : ingressFindings(spec, observed.swarm?.subnetSize);
  if (managerCpusFor(nodes) === 0) return ingress;
  const managers = spec.machines
    .filter(({ role }) => role === "manager")
    .map(async (machine) => {
      const { plugin } = await fleet.open(machine.provider);
      const size = machine.size ?? plugin.describe(optionsOf(context, machine)).defaultSize;
      return { ...machine, size: plugin.sizeOf?.(size) ?? size, sizeNames: plugin.sizeNames };
    });
  return [...ingress, ...sizeFindings(await Promise.all(managers), nodes)];
}

/** Checks the quorum up front only for a partial run. A full run repairs managers first, and checks again before each removal. */
function quorumSurvivesRemovals(subject: Subject): void {
  const { context, scope, approval } = subject;
  if (scope) enforce(disruptionsIn(context.spec, subject).guard, approval.acceptNoSpare);
}

/** Checks the quorum for engine restarts, unless the run first starts, adds or repairs managers, which may change the verdict. */
function quorumSurvivesRestarts(subject: Subject): void {
  const { changes, observed, machines } = subject;
  const restarted = viewsOf(subject, namesWith(changes, "restart-engine"));
  if (restarted.length === 0) return;
  const repairs =
    changes.some(({ action, role }) => role === "manager" && action !== "restart-engine") ||
    viewsOf(subject, new Set(machines.map(({ name }) => name))).some(
      ({ machine, node }) => machine?.state.kind === "running" && node && isMember(node) && !isAlive(node),
    );
  if (!repairs) enforce(judgeChange("restart-engine", restarted, observed), true);
}

async function removalsKeepData(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, approval } = subject;
  const targets = viewsOf(subject, namesWith(changes, "destroy", "replace"));
  const othersCome = namesWith(changes, "join", "replace", "start").size > 0;
  await guardRemoval(context, { observed, targets, othersCome }, approval, signal);
}

async function restartsKeepData(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, approval } = subject;
  const targets = viewsOf(subject, namesWith(changes, "restart-engine")).filter(({ node }) => node);
  await guardVolumes(context, { observed, targets, returns: true }, approval, signal);
}

async function drainsKeepData(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, approval } = subject;
  const moving = changes.filter(({ risk }) => risk === "moves-work");
  await guardVolumes(
    context,
    { observed, targets: viewsOf(subject, namesWith(moving, "availability")) },
    approval,
    signal,
  );
}

async function labelsKeepData(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, approval } = subject;
  if (namesWith(changes, "label", "promote", "demote").size === 0) return;
  const { changed, joining } = nodesAhead(context, subject);
  const coming = joining.map((machine) => nodeToBe(machine, observed.nodes));
  await guardEvictions(context, { observed, changed, joining: coming }, approval, signal);
}

async function poolsAreFree({ context, observed }: Subject, signal: AbortSignal): Promise<void> {
  if (!observed.nodes) refuse(await takenPools(context, [...machinesIn(observed).values()], signal));
}

/** Checks a new cluster's bridge subnets against the known networks. Each host's own routes are checked during its bootstrap. */
function bridgesAreFree({ context: { spec }, observed }: Subject): void {
  if (machinesIn(observed).size > 0) return;
  const where = { place: "engine.daemon", code: "spec.invalid" } as const;
  refuse(takenBridgePools(spec.engine.daemon, surroundingsOf(spec).destinations, where));
}

/**
 * Refuses new managers that would get a damaged snapshot. Skipped if the run first upgrades engines, which may fix the bug, or only
 * adds machines, as a restore does. Each manager is checked again when it joins.
 */
async function newManagersAreSafe(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, observed, changes, machines, onlyAdds, approval } = subject;
  if (onlyAdds || machines.some(({ name }) => observed.settings?.get(name)?.includes("version"))) return;
  await guardNewManagers(context, { names: newManagers(changes), swarm: observed.nodes ?? [] }, approval, signal);
}

/**
 * The nodes that the run would change in a rollout, in order. Empty if the run also brings nodes into service or starts their engines:
 * that may repair the cluster, so the checks are left to the rollout's first step.
 */
function nodesToRoll(subject: Subject): readonly PresentView[] {
  const { changes, machines } = subject;
  const pipelines = viewsOf(subject, new Set(machines.map(({ name }) => name)));
  const repairs =
    namesWith(changes, "create", "start", "join", "availability").size > 0 ||
    pipelines.some(({ node }) => node && node.status !== "ready");
  const views = repairs ? [] : viewsOf(subject, namesWith(changes, "tune", "restart-engine", "replace"));
  return rollOrder(views.filter(isPresent).filter(({ node }) => node));
}

async function earlierChangesAreHealthy(subject: Subject, signal: AbortSignal): Promise<void> {
  const { context, changes } = subject;
  if (nodesToRoll(subject).length === 0) return;
  const names = changes.map(({ machine }) => machine);
  await previewHealthGuard(context, names, signal);
}

function enoughStayAvailable(subject: Subject): void {
  const [first] = nodesToRoll(subject);
  if (first) withinLimit([first], subject.observed.machines, rolloutOf(subject.context.spec, first.group));
}

/** Refuses a closed maintenance window only if the run consists of replacements. Any other run does what it can, and stops at the window. */
function windowIsOpen(subject: Subject): void {
  const {
    context: { deps, spec },
    changes,
    approval,
  } = subject;
  const [first] = changes.every(({ action }) => action === "replace") ? nodesToRoll(subject) : [];
  if (first) requireWindow(first.name, closedWindow(first.group, { spec, atMs: deps.clock.now() }, approval));
}
