import { hostSpecFor } from "../../config/schema/host-settings.ts";
import type { Role } from "../../config/types.ts";
import { type ClusterContext, emit, machinesByName } from "../../core/context.ts";
import { advertiseAddress, swarmAddresses } from "../../core/hosts/advertise.ts";
import { engineChoicesFor } from "../../core/hosts/cluster-engine.ts";
import { CopiedHosts } from "../../core/hosts/copied-hosts.ts";
import { isPinnable, keepProof, openUnfinished, ownHostKey } from "../../core/hosts/host-key.ts";
import type { HostFacts } from "../../core/hosts/inspect/facts.ts";
import { type Doubtful, isGossipUnknown, lacksGossip, portFindings } from "../../core/hosts/inspect/taken-ports.ts";
import { dataPathPortOf, type HostAtWork, runSteps } from "../../core/hosts/run-steps.ts";
import { settingsDigests } from "../../core/hosts/settings-drift.ts";
import { bootstrapSteps, stepsWithFirewall } from "../../core/hosts/steps/index.ts";
import type { EngineChoice } from "../../core/hosts/steps/step.ts";
import type { Task } from "../../core/machines/task.ts";
import { type Leader, leaderToJoin } from "../../core/observe/leader.ts";
import { querySwarm, type SwarmAnswer } from "../../core/observe/query-swarm.ts";
import type { NetworksByMachine } from "../../core/plan/address-pools.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import { noteReached } from "../../state/attach-machine.ts";
import { machineOf } from "../../swarm/identity.ts";
import type { ExpectedNode } from "../../swarm/join/verify.ts";
import { Mutex, mapBounded, once } from "../../util/async/concurrency.ts";
import { findingLine, refusal } from "../../util/finding.ts";
import { keepAccess } from "../access/keep-access.ts";
import { LateImages } from "../images/late-images.ts";
import { EarlierNodes } from "../membership/earlier-nodes.ts";
import { guardNewManagers } from "../membership/engine-guard.ts";
import { type Entry, enterSwarm, greetEngine } from "../membership/enter-swarm.ts";
import { Formation, type Why } from "../membership/formation.ts";
import { requirePoolsBeside } from "../membership/swarm-pools.ts";
import { concludeMachine, recheck } from "../rollout/health.ts";
import { type Paused, type RestartOptions, SettingsRollout } from "../rollout/settings.ts";
import type { EarlyRounds, Joined } from "./early-rounds.ts";
import { type Firewalls, firewallsFor } from "./firewalls.ts";

/** The options for bringing machines up. */
export interface BringUpOptions extends RestartOptions, Allowing {
  readonly context: ClusterContext;
  readonly results: RunResults;
  /** The manager that the user named: the machines join its swarm, and no new one is started. */
  readonly leader?: string;
  /** A manager of the existing swarm, if the tasks cover only some of the cluster's machines. */
  readonly through?: Leader | undefined;
  /** Takes each machine at the end of its pipeline, while it is still connected. */
  readonly rounds?: EarlyRounds | undefined;
}

/** The machines that were brought up. */
export interface BroughtUp {
  readonly machines: readonly Machine[];
  readonly members: readonly ExpectedNode[];
  readonly formation: Formation;
  /** The networks of every machine that was inspected. */
  readonly networks: NetworksByMachine;
  readonly doubtful: readonly Doubtful[];
  /** Set if the settings rollout was paused, with the machines that it has not changed yet. */
  readonly paused: Paused | undefined;
}

/**
 * How many machines are brought up at a time, which limits memory and sockets. Existing hosts and jump hosts are reached with OpenSSH,
 * which takes one process per machine.
 */
const maxPipelines = { direct: 256, withOpenSsh: 64 };

/**
 * Brings machines up, each in its own pipeline without barriers: machines only wait for a manager to join, and managers for one
 * another. One machine's failure never stops the others.
 */
export async function bringUp(
  { context, results, leader, through, rounds, allowBadEngine, ...options }: BringUpOptions,
  requested: readonly Task[],
  signal: AbortSignal,
): Promise<BroughtUp> {
  const { firewalls, tasks } = await firewallsFor(context, results, requested);
  const managers = tasks.filter((task) => task.node?.role === "manager");
  await recheck(
    context,
    tasks.flatMap(({ name, existed }) => (existed ? name : [])),
    signal,
  );
  const isNewSwarm = context.journal.state.swarmId === undefined;
  const { lacking } = context.journal.state; // machines that an earlier change left unhealthy go first, even managers
  const early = tasks.filter(
    (task) => task.existed && (task.node?.role === "worker" || (task.node && lacking.has(task.name))),
  );
  const formation = new Formation({
    managers: managers.map(({ name }) => name),
    existing: new Set(managers.filter(({ existed }) => existed).map(({ name }) => name)),
    whyNoNewSwarm: whyNoSwarm(context, leader),
    leader: through,
    findLeader:
      leader === undefined && context.journal.state.swarmId !== undefined
        ? async () => await leaderToJoin(context, await machinesByName(context, signal), signal)
        : undefined,
  });
  // A swarm that this command starts has no Raft snapshot yet, but a swarm on adopted hosts may be years old.
  const hadSwarm =
    context.journal.state.swarmId !== undefined || managers.some(({ existed, node }) => existed || node?.host);
  let digests: ReturnType<typeof settingsDigests> | undefined;
  await using images = hadSwarm ? new LateImages(context, results, signal) : undefined;
  const shared: Shared = {
    context,
    results,
    formation,
    earlier: new EarlierNodes(),
    managerJoins: new Mutex(),
    copies: new CopiedHosts(),
    triedLogins: new Set(),
    networks: new Map(),
    doubtful: [],
    swarm: once(async () => querySwarm(context, await machinesByName(context, signal), signal)),
    digests: () => (digests ??= settingsDigests(context)),
    adopt: leader,
    ...engineChoicesFor(context, signal),
    guardManager: async (name, swarm) => {
      if (hadSwarm) await guardNewManagers(context, { names: [name], swarm }, { allowBadEngine }, signal);
    },
    images,
    firewalls,
    restarts: new SettingsRollout(context, { ...options, results, early: early.map(({ name }) => name) }, signal),
  };
  // Managers first: all other machines wait for one of them.
  const ordered = [...managers, ...tasks.filter((task) => task.node?.role !== "manager")];
  const isDirect = !context.spec.ssh.jump && !context.spec.machines.some(({ host }) => host);
  const atOnce = isDirect ? maxPipelines.direct : maxPipelines.withOpenSsh;
  const settled = await mapBounded(ordered, atOnce, async (task) => {
    let result: PipelineResult | undefined;
    try {
      result = await runPipeline(shared, task, signal);
      return result;
    } finally {
      await rounds?.take(result?.worker, formation, signal);
      if (result && task.node?.role !== "manager") context.sessions.release(result.machine);
    }
  });
  signal.throwIfAborted();
  const names = new Set(tasks.map(({ name }) => name));
  const fresh = new Set(tasks.flatMap(({ name, existed }) => (existed ? [] : name)));
  await keepAccess(context, { names, fresh, results, isNewSwarm }, signal);
  const done = settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  return {
    machines: done.map(({ machine }) => machine),
    members: done.flatMap(({ membership }) => (membership ? [membership] : [])),
    formation,
    networks: shared.networks,
    doubtful: shared.doubtful.filter(({ machine }) => !options.replaced?.has(machine.name)),
    paused: await shared.restarts.end(),
  };
}

interface Shared {
  readonly context: ClusterContext;
  readonly results: RunResults;
  /** The manager whose swarm the user chose for the cluster. */
  readonly adopt: string | undefined;
  readonly engineChoice: EngineChoice;
  readonly rotatesLogs: () => Promise<boolean>;
  readonly guardManager: Entry["guardManager"];
  readonly images: Entry["images"];
  readonly formation: Formation;
  readonly earlier: EarlierNodes;
  readonly managerJoins: Mutex;
  readonly copies: CopiedHosts;
  /** The groups of which a machine was dialed again after it replaced its host key. */
  readonly triedLogins: Set<string>;
  readonly networks: Map<string, readonly string[]>;
  readonly doubtful: Doubtful[];
  /** Asked only about machines that another folder has left unfinished. */
  readonly swarm: () => Promise<SwarmAnswer>;
  /** Read once, after the first bootstrap: the cluster has its keys by then. */
  readonly digests: () => ReturnType<typeof settingsDigests>;
  readonly firewalls: Firewalls;
  readonly restarts: SettingsRollout;
}

function whyNoSwarm(
  { journal, spec }: Pick<ClusterContext, "journal" | "spec">,
  leader: string | undefined,
): Why | undefined {
  if (leader !== undefined)
    return { why: `${leader} is not a swarm manager`, hint: `Start a swarm: belt swarm init ${leader}` };
  if (journal.state.swarmId === undefined) return undefined;
  return {
    why: `no manager of cluster ${spec.name} is in the swarm any more`,
    hint: "If all managers are lost, or a restore was interrupted: belt restore BACKUP. Otherwise: belt recover",
  };
}

interface PipelineResult {
  readonly machine: Machine;
  readonly membership: ExpectedNode | undefined;
  readonly worker: Joined | undefined;
}

async function runPipeline(shared: Shared, task: Task, signal: AbortSignal): Promise<PipelineResult> {
  const { context, results, formation } = shared;
  const isNew = !context.journal.state.met.has(task.name);
  let proving: Promise<void> | undefined;
  try {
    const { machine, reading, effect } = await results.phase(task.name, "create", task.machine);
    if (effect === "changed") context.sessions.expectBoot(machine);
    const { session, effect: ofKey } = await results.phase(task.name, "reach", async () =>
      reachBooting(shared, { ...task, machine }, signal),
    );
    if (task.node && reading?.outside) greetEngine(session, signal);
    // At once for a new machine: this folder may be gone before the bootstrap ends. A replaced key has its proof.
    if (ofKey === "changed") proving = Promise.resolve();
    else if (!task.existed) proving = keepProof(context, session, "", signal);
    else if (!task.bootstrap) proving = keepProof(context, session, undefined, signal);
    await noteReached(context.journal, task.name);
    await mountDisks(shared, session, signal);
    const canRecover = task.node?.role === "manager" && wasInSwarm(context, machine);
    const facts = task.bootstrap
      ? await bootstrap(
          shared,
          { session, isNew, existed: task.existed, role: task.node?.role, canRecover, before: reading },
          signal,
        )
      : await shared.firewalls.keepOnly(session, signal);
    proving ??= keepProof(context, session, facts?.hostProof ?? "", signal);
    shared.restarts.passed(task.name);
    const { node, existed } = task;
    if (node || machine.group === context.spec.balancer?.on) await shared.firewalls.others(signal);
    const settings = node && facts && (await settingsOf(shared, session, facts));
    const entry = node &&
      facts && { ...shared, session, node, facts, existed, canRecover, settings, before: reading?.outside };
    const membership = entry && (await enterSwarm(entry, signal));
    await rememberAddress(context, machine);
    const isUnproven = facts?.hasUntestedSettings === true;
    await concludeMachine(context, { machine, isNode: node !== undefined, isUnproven, results }, signal);
    const worker =
      entry && membership?.role === "worker"
        ? { machine, address: advertiseAddress(context.spec.swarm.advertise, machine, entry.facts) }
        : undefined;
    return { machine, membership, worker };
  } catch (error) {
    // An error between two phases, such as a manager that stays locked, also counts as this machine's failure.
    if (!signal.aborted && !results.failed.has(task.name)) await results.fail(task.name, "join", error);
    if (signal.aborted) formation.abort(signal.reason);
    else formation.failed(task.name, error);
    shared.restarts.passed(task.name, error);
    task.failed?.(error);
    throw error;
  } finally {
    await proving;
  }
}

async function mountDisks({ context, results }: Shared, session: Session, signal: AbortSignal): Promise<void> {
  const { name } = session.machine;
  const disks = context.spec.hasDisks && context.spec.machines.find((one) => one.name === name)?.disks;
  if (!disks) return;
  const { provideDisks } = await import("../../core/resources/disks/provide.ts");
  await results.phase(name, "host", () => provideDisks(context, session, disks, signal));
}

/** Whether any swarm state on a machine must belong to this cluster's swarm. An adopted host may have been in another swarm. */
function wasInSwarm({ journal }: Pick<ClusterContext, "journal">, { name, given }: Machine): boolean {
  const hasJoined = journal.records.some(
    (one) => one.kind === "intent" && (one.operation === "join" || one.operation === "init") && one.on === name,
  );
  return journal.state.swarmId !== undefined && (!given || hasJoined);
}

/** Stores the current address of an adopted host, which may have changed. */
async function rememberAddress({ fleet }: Pick<ClusterContext, "fleet">, machine: Machine): Promise<void> {
  if (machine.given?.taken) await (await fleet.open(machine.provider)).provider.remember?.(machine);
}

/** The digest of the settings that the machine's bootstrap has just verified or applied; `undefined` if its engine was left as it is. */
async function settingsOf(
  { digests, restarts }: Shared,
  { machine }: Session,
  facts: HostFacts,
): Promise<string | undefined> {
  if (restarts.left.has(machine.name)) return undefined;
  const digest = await digests();
  return digest?.(machine, facts.engineVersion ?? "", facts);
}

/** How long a machine may count as unfinished if no node tells, in milliseconds. */
const unfinishedMs = 86_400_000;

async function reachBooting(
  { context, triedLogins, swarm }: Shared,
  { machine, node }: Pick<Task, "node"> & { readonly machine: Machine },
  signal: AbortSignal,
): Promise<PhaseResult & { session: Session }> {
  const isUnfinished = async (): Promise<boolean> => {
    if (!node || context.journal.state.swarmId === undefined)
      return context.deps.clock.now() - Date.parse(machine.createdAt) < unfinishedMs;
    const answer = await swarm();
    return answer.kind === "answered" && answer.nodes.every((one) => machineOf(one) !== machine.id);
  };
  const session = await openUnfinished(context, { machine, isUnfinished }, signal);
  // The machines of a group have one image and the same user data, and so the same sshd.
  const triesLogin = (): boolean => {
    const isFirst = !triedLogins.has(machine.group);
    triedLogins.add(machine.group);
    return isFirst;
  };
  const reached = await ownHostKey(context, { session, triesLogin }, signal);
  if (isPinnable(reached.session))
    await context.knownHosts.pinFor(machine.name, machine.id, reached.session.connection.hostKey);
  return reached;
}

interface BootstrapTarget extends Pick<HostAtWork, "session" | "before" | "canRecover"> {
  readonly isNew: boolean;
  readonly existed: boolean;
  readonly role: Role | undefined;
}

async function bootstrap(
  { context, results, firewalls, restarts, copies, networks, doubtful, engineChoice, rotatesLogs }: Shared,
  { session, isNew, existed, role, canRecover, before }: BootstrapTarget,
  signal: AbortSignal,
): Promise<HostFacts> {
  const { machine } = session;
  const hostFirewall = firewalls.around(machine);
  const { spec } = context;
  const needs = { machine, role, engineSpec: spec.engine, dataPathPort: dataPathPortOf(context) };
  let wasActive: boolean | undefined;
  let isPostponed = false;
  const host: HostAtWork = {
    session,
    operation: "bootstrap",
    isNew,
    announces: existed && !isNew,
    before,
    isNode: role !== undefined,
    canRecover,
    hostFirewall,
    ...(role && { swarmAddresses: (facts) => swarmAddresses(context.spec.swarm, machine, facts) }),
    engineChoice,
    rotatesLogs,
    beforeRestart: () => {
      if (wasActive) restarts.requireApproved(machine); // an engine that this command started had no containers to interrupt
    },
    rolling: (work) => restarts.restart(machine, work),
    inPlace: async (work) => {
      await restarts.inPlace(machine, work);
      isPostponed = !restarts.hasOpenStep(machine.name);
    },
    through: (step, work) =>
      results.phase(machine.name, step.phase, async () => {
        isPostponed = false;
        const result = await work();
        return isPostponed ? { effect: "unchanged", detail: "not changed: the rollout is paused" } : result;
      }),
    learned: (facts) => {
      if (wasActive === undefined) {
        const found = portFindings(
          { ...needs, facts, hostSpec: hostSpecFor(spec, machine.group) },
          role,
          spec.swarm.advertise,
        );
        if (found.some(({ severity }) => severity === "problem")) throw refusal("host.unfit", found);
        const doubts = {
          seemsToLackPort: found.length > 0 || (facts.engineActive && lacksGossip(facts.ports)),
          isGossipUnknown: isGossipUnknown(facts.ports),
        };
        if (role && (doubts.seemsToLackPort || doubts.isGossipUnknown)) doubtful.push({ ...needs, ...doubts });
      }
      wasActive ??= facts.engineActive;
      requirePoolsBeside(context, machine.name, facts);
      networks.set(machine.name, facts.networks);
    },
  };
  const engine = (await restarts.keepsVersion(machine)) ? { ...spec.engine, version: undefined } : spec.engine;
  const steps = hostFirewall ? stepsWithFirewall : bootstrapSteps;
  const { facts } = await runSteps({ ...context, spec: { ...spec, engine } }, host, steps, signal);
  if (restarts.hasOpenStep(machine.name))
    await results.phase(machine.name, "host", async () => {
      await restarts.finish(machine.name);
      return { effect: "unchanged", detail: "all services run as before" };
    });
  const copy = copies.note(machine.name, facts.machineId);
  if (copy) emit(context, { event: "note", machine: machine.name, message: findingLine(copy) });
  return facts;
}
