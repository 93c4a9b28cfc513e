import { type LiveCluster, machinesByName, type SwarmContext } from "../../core/context.ts";
import {
  describeHolding,
  diskMountsOf,
  type Holding,
  keepsData,
  mayKeepData,
  titleOf,
  type User,
} from "../../core/data/holdings.ts";
import { type DataQuery, dataOn, type FoundData, maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { nodesByMachine } from "../../core/observe/identity.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { type MachineView, machinesIn, type Observed } from "../../core/observe/observed.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { beforeCordon } from "../../core/plan/owned-labels.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import { isUnused } from "../../state/attach-machine.ts";
import type { Engine, SwarmNode, SwarmService, TaskRecord } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { noManager } from "../../swarm/managers.ts";
import { haltOf, namesNode, refuseHalted } from "../../swarm/tasks/data-spec.ts";
import { holdOf } from "../../swarm/tasks/holds.ts";
import {
  disposableIn,
  disposableLabel,
  movingIn,
  movingOf,
  type SwarmWork,
  type TaskData,
  withData,
} from "../../swarm/tasks/moving.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import type { Hold } from "../../swarm/tasks/temporary-spec.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { belt, type Classified, finding, refusal } from "../../util/finding.ts";
import type { NodeId } from "../../util/names.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type Holds, releaseServices } from "./held-services.ts";
import { readWorkload, readWorkloadOf } from "./move-tasks.ts";
import { isStillEmpty } from "./stopped-empty.ts";

/** How many volumes and bind mounts of one machine a refusal names. */
const maxNamed = 30;

/** For how many services it prints the label to set. */
const maxCommands = 5;

type Consent = Pick<Overrides, "allowDataLoss">;
type Manager = Pick<Engine, "nodes" | "services" | "tasks">;

/** What happens to machines once their tasks have left. By default they stay, without tasks. */
interface Fate {
  /** Whether they come back: tasks that fit on no other node then wait for them. */
  readonly returns?: boolean | undefined;
  /** Whether they leave the cluster. That destroys their disks, unless they are existing hosts, which are only released. */
  readonly removed?: boolean | undefined;
}

/** Machines that are about to lose their tasks, and the observed state. */
export interface Leaving extends Fate {
  readonly observed: Observed;
  readonly targets: readonly MachineView[];
}

/** One reason for which the data guard refuses a change. */
export interface DataRefusal extends Classified {
  /** `destroyed`: data goes with its machine; `left`: tasks move away from it; `unknown`: a machine or the swarm cannot be asked. */
  readonly kind: "destroyed" | "left" | "unknown";
  readonly message: string;
  /** Set if all of that data is in named volumes. */
  readonly hasVolumes?: true;
  /** Set if the node stays, and all those tasks would wait for it. */
  readonly waits?: true;
  /** The services that write that data, each with the paths that its label `belt.data.disposable` would have to list. */
  readonly mounts?: readonly { readonly service: string; readonly targets: readonly string[] }[];
}

function dataRefusal(kind: DataRefusal["kind"], subject: string, message: string): DataRefusal {
  return { kind, ...finding(kind === "unknown" ? kind : "problem", `data.${kind}`, subject, message) };
}

/** What a plan says about the data guard. */
export interface DataForecast {
  /** The local data for which the change is refused unless `allowDataLoss` is set: a sentence for each machine. */
  readonly bound: readonly string[];
  /** The same, each with its kind. */
  readonly dataRefusals?: readonly DataRefusal[];
}

/** What the data guard would say about these machines. Changes nothing. */
export async function forecastData(
  context: SwarmContext,
  leaving: Leaving & Known,
  signal: AbortSignal,
): Promise<DataForecast> {
  const dataRefusals = await findRefusals(context, leaving, signal);
  return { bound: dataRefusals.map(({ message }) => message), ...(dataRefusals.length > 0 && { dataRefusals }) };
}

/** Refuses to destroy data, or to move tasks away from it, before anything is done to these machines. @throws BeltError `guard.data` */
export async function guardVolumes(
  context: SwarmContext,
  leaving: Leaving,
  consent: Consent,
  signal: AbortSignal,
): Promise<void> {
  if (!consent.allowDataLoss) refuseDataLoss(await findRefusals(context, leaving, signal));
}

/**
 * The data that these machines or their tasks would lose: a refusal for each machine that has some, or that cannot be asked. Empty
 * if the cluster file allows the loss.
 */
async function findRefusals(
  context: SwarmContext,
  { observed, targets: all, known, ...fate }: Leaving & Known,
  signal: AbortSignal,
): Promise<readonly DataRefusal[]> {
  const targets = all.filter(({ machine }) => machine && machine.state.kind !== "removing");
  if (context.spec.drain.localVolumes === "move" || targets.length === 0) return [];
  const manager = await managerOf(context, observed, signal);
  const nodes = targets.filter(({ role }) => role !== undefined).map(({ name }) => name);
  if (!manager && nodes.length > 0 && context.journal.state.swarmId !== undefined) {
    const message = `no manager answers, so it is unknown whether tasks keep data on ${compressNames(nodes)}; bring a manager back first`;
    return [dataRefusal("unknown", compressNames(nodes), message)];
  }
  const work =
    known ?? (manager ? await readWorkload(context, manager, signal) : { services: [], tasks: [], nodes: [] });
  return refusalsOf(await risksOf(context, { manager, work, targets, ...fate }, signal), work);
}

/** The data that these machines or their tasks would lose, whether or not that is allowed. @throws BeltError `swarm.no-leader` */
export async function dataAtRisk(
  context: SwarmContext,
  { observed, targets, ...fate }: Leaving,
  signal: AbortSignal,
): Promise<readonly (FoundData & { readonly name: string })[]> {
  const manager = await managerOf(context, observed, signal);
  if (!manager) throw noManager(observed.swarmError ?? "the volumes cannot be moved without one");
  const work = await readWorkload(context, manager, signal);
  const present = targets.filter(({ machine }) => machine && machine.state.kind !== "removing");
  const risks = await risksOf(context, { ...fate, manager, work, targets: present }, signal);
  return risks.filter(({ unknown, isHarmless }) => unknown === undefined || !isHarmless);
}

/**
 * Decides on machines that go off together, with their tasks. A service with data there is to wait for them if no other node could run
 * it meanwhile, or if no worker stays and it has no permission to leave. Refuses if other tasks are known to lose their data. What does
 * not answer may be stopped: that is how a broken machine is fenced.
 *
 * @returns the services to hold before the first machine goes off.
 * @throws BeltError `guard.data`
 */
export async function guardStop(
  context: SwarmContext,
  { observed, targets: all }: Leaving,
  consent: Consent,
  signal: AbortSignal,
): Promise<Holds | undefined> {
  const targets = all.filter(({ node }) => node?.status === "ready");
  const manager = targets.length > 0 ? await managerOf(context, observed, signal) : undefined;
  if (!manager) return undefined;
  const work = await readWorkload(context, manager, signal);
  const question = { targets, returns: true, stops: true, measures: false };
  // A node that is away now may be back before these are.
  const nodes = work.nodes.map((node) => ({ ...node, ...beforeCordon(node), status: "ready" as const }));
  const risks = await risksOf(context, { ...question, work: { ...work, nodes } }, signal);
  const keepers = new Set(risks.flatMap((risk) => keepersOf(risk, work)));
  const isAllowed = allows(context, consent);
  const leaving = new Set(targets.flatMap(({ node }) => node?.id ?? []));
  const mayMove = isAllowed || !takesAllWorkers(observed, targets);
  const holds = new Map<SwarmService, Hold>();
  for (const { service, fitting } of movingOf({ ...work, nodes: observed.nodes ?? [] }, leaving)) {
    const hold = keepers.has(service.id) && !(mayMove && fitting.length > 0) && holdOf(work, service);
    if (hold && !service.waitsFor) holds.set(service, hold);
  }
  if (!isAllowed && risks.some(({ data }) => data.length > 0)) {
    const services = work.services.map((one) => ({ ...one, waitsFor: holds.get(one)?.homes ?? one.waitsFor }));
    const left = await risksOf(context, { work: { ...work, services }, targets, returns: true }, signal);
    refuseDataLoss(refusalsOf(left, work).filter(({ kind }) => kind !== "unknown"));
  }
  return { manager, holds };
}

/** Whether these machines include a worker, and every worker that takes tasks. */
export function takesAllWorkers({ nodes = [] }: Observed, targets: readonly MachineView[]): boolean {
  const named = new Set(targets.map(({ node }) => node?.id));
  const workers = nodes.filter((node) => node.role === "worker" && isOpen(node));
  return workers.length > 0 && workers.every(({ id }) => named.has(id));
}

/** The ids of the services that keep data on a machine; if it cannot be asked, of those there whose specs allow that. */
function keepersOf({ node, data, unknown }: Risk, { services, tasks }: SwarmWork): readonly string[] {
  if (unknown === undefined)
    return data.flatMap(({ users }) => users.filter(keepsData).flatMap(({ serviceId }) => serviceId ?? []));
  const there = new Set(tasks.filter(({ nodeId }) => nodeId === node?.id).map(({ serviceId }) => serviceId));
  return services.filter((service) => there.has(service.id) && mayKeepData(service)).map(({ id }) => id);
}

/** The managers of an observation; `undefined` if none answers. */
export async function managerOf(
  context: SwarmContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<Manager | undefined> {
  const answer = observed.nodes && (await querySwarm(context, machinesIn(observed), signal));
  return answer?.kind === "answered" ? managersVia(context, answer) : undefined;
}

/** Refuses for these reasons, if there are any, with the ways out that fit them. @throws BeltError `guard.data` */
export function refuseDataLoss(refusals: readonly DataRefusal[]): void {
  if (refusals.length === 0) return;
  const losing = refusals.filter(({ waits }) => !waits);
  const kinds = new Set(losing.map(({ kind }) => kind));
  const waysOut = [
    ...(refusals.some(({ hasVolumes }) => hasVolumes)
      ? [
          "To move the volumes to other nodes with their services, give --copy-volumes to belt rm, scale, up or evacuate.",
        ]
      : []),
    ...(kinds.has("unknown") ? ["Start or repair the unreachable machines, so that belt can check for data."] : []),
    ...(kinds.has("left")
      ? [
          "If the machine will come back, pin the service to its node with a constraint: the task then waits for the node, and keeps its named volumes and bind mounts.",
        ]
      : []),
    ...(losing.some(({ kind, hasVolumes }) => kind !== "unknown" && !hasVolumes)
      ? ["To keep the data, copy it first, with belt cp from a task or belt scp from the machine."]
      : []),
    losing.length > 0
      ? "To continue and accept the loss: --allow-data-loss"
      : "To let them wait until their node takes tasks again, with their data in place: --allow-outage",
  ];
  throw refusal("guard.data", refusals, { after: [...waysOut, ...labelCommands(refusals)] });
}

/** For the first few services, the command that declares their mounts disposable. */
function labelCommands(refusals: readonly DataRefusal[]): readonly string[] {
  const byService = Map.groupBy(
    refusals.flatMap(({ mounts = [] }) => mounts),
    ({ service }) => service,
  );
  return [...byService].slice(0, maxCommands).map(([service, mounts]) => {
    const label = `${disposableLabel}=${[...new Set(mounts.flatMap(({ targets }) => targets))].join(",")}`;
    const command = belt("docker service update --detach --label-add", label, service);
    return visibleLine(`If ${service} can do without these files: ${command}`);
  });
}

/** Nodes that lose their tasks now, and a manager to ask. */
interface Draining extends Pick<Fate, "returns">, Pick<Question, "removes"> {
  readonly manager: Manager;
  readonly nodes: readonly SwarmNode[];
}

/**
 * Refuses to move the tasks of these nodes away from their data, as it is at this moment. With consent, services that wait
 * for a node that will not take tasks again stop waiting.
 *
 * @returns the data that they leave with consent: such tasks stop before they start elsewhere.
 * @throws BeltError `guard.data`
 */
export async function guardMove(
  context: LiveCluster,
  { manager, nodes, returns, removes }: Draining,
  consent: Consent,
  signal: AbortSignal,
): Promise<TaskData> {
  const leaving = new Set(nodes.map(({ id }) => id));
  const work = await readWorkloadOf(context, { manager, leaving, ignoresRoom: true }, signal);
  const isAllowed = allows(context, consent);
  const risks = await risksOn(context, { work, nodes, returns, removes, measures: !isAllowed }, signal);
  if (!isAllowed && !returns) await refusePaused({ manager, nodes }, work, signal);
  if (!isAllowed) refuseDataLoss(refusalsOf(risks, work));
  else if (!returns) {
    const ending = nodes.filter((node) => !removes || diskMountsOf(context.spec, machineNameOf(node)).length === 0);
    const services = work.services.filter(({ waitsFor }) =>
      ending.some(({ hostname }) => waitsFor?.includes(hostname)),
    );
    await releaseServices(context, { manager, services }, signal);
  }
  const assumed = risks.flatMap((risk) => {
    const keepers = keepersOf(risk, work).map((serviceId) => ({ serviceId, name: "what it mounts" }));
    return risk.node && risk.unknown !== undefined ? [[risk.node.id, keepers] as const] : [];
  });
  return new Map([...taskDataOf(risks), ...assumed]);
}

/** A service in the pause of a backup has no task for the guard to see, and could not start again on a drained node. */
async function refusePaused({ manager, nodes }: Draining, { services }: SwarmWork, signal: AbortSignal): Promise<void> {
  for (const { id } of services.filter(({ goal }) => goal.haltedBy)) {
    const { spec = {} } = (await manager.services.specs(id, signal)) ?? {};
    const halt = haltOf(spec);
    if (halt?.lease && nodes.some(({ hostname, status }) => hostname === halt.node && status === "ready"))
      refuseHalted(spec);
  }
}

/** The data of the tasks on these nodes, without those that cannot be asked. */
export async function dataOfTasks(
  context: LiveCluster,
  { work, nodes }: { readonly work: SwarmWork; readonly nodes: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<TaskData> {
  return taskDataOf(await risksOn(context, { work, nodes, measures: false }, signal));
}

/** The swarm's work with the data that these nodes' machines report. Only for one that cannot be asked do its tasks' specs count. */
export async function withDataOn(
  context: LiveCluster,
  question: { readonly work: SwarmWork; readonly nodes: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<SwarmWork> {
  return withData(question.work, await dataOfTasks(context, question, signal));
}

/** Refuses to destroy machines that have got data since they were asked: tasks often write as they stop. @throws BeltError `guard.data` */
export async function guardDrained(
  context: SwarmContext,
  { manager, views }: { readonly manager: Manager; readonly views: readonly MachineView[] },
  consent: Consent,
  signal: AbortSignal,
): Promise<void> {
  const targets = views.filter(({ machine }) => machine && !machine.given && machine.state.kind !== "removing");
  if (allows(context, consent) || targets.length === 0) return;
  const services = await manager.services.list(signal);
  const work = { services, tasks: [], nodes: [] };
  refuseDataLoss(refusalsOf(await risksOf(context, { manager, work, targets, removed: true }, signal), work));
}

function allows({ spec }: Pick<SwarmContext, "spec">, { allowDataLoss }: Consent): boolean {
  return allowDataLoss || spec.drain.localVolumes === "move";
}

interface Known {
  /** The swarm's work, if the caller has just read it. */
  readonly known?: SwarmWork;
}

/** A machine or a node; one of the swarm may have no machine in the cluster. */
type Target = Pick<MachineView, "name" | "machine" | "node">;

interface Question extends Fate, Pick<DataQuery, "stops"> {
  /** Tells whether a stopped machine has run since it was asked. */
  readonly manager?: Manager | undefined;
  readonly work: SwarmWork;
  readonly targets: readonly Target[];
  readonly measures?: boolean;
  /** Whether the machines are removed in a later step, which asks again. */
  readonly removes?: boolean | undefined;
}

/** The data that is lost with one machine, or that its tasks leave behind. */
interface Risk extends Target, FoundData {
  readonly isDestroyed: boolean;
  readonly isRemoved?: boolean | undefined;
  /** Whether it need not answer: its disk stays, and no service that leaves it mounts anything to keep data in. */
  readonly isHarmless?: boolean;
}

/** {@link risksOf} for nodes. Their machines are only looked for if there are tasks. */
async function risksOn(
  context: LiveCluster,
  { nodes, ...question }: Omit<Question, "targets"> & { readonly nodes: readonly SwarmNode[] },
  signal: AbortSignal,
): Promise<readonly Risk[]> {
  const busy = nodes.filter(({ id }) => tasksOnNode(question.work.tasks, id).some(({ isEnding }) => !isEnding));
  if (busy.length === 0) return [];
  const machines = [...(await machinesByName(context, signal)).values()];
  const nodeOf = nodesByMachine(machines, busy, new Map());
  const targets = busy.map((node) => {
    const machine = machines.find(({ id }) => nodeOf.get(id)?.id === node.id);
    return { name: machine?.name ?? machineNameOf(node), machine, node };
  });
  return await risksOf(context, { ...question, targets }, signal);
}

/** Asks all machines at once; not those whose disk stays and whose tasks have nothing to lose. */
async function risksOf(context: SwarmContext, question: Question, signal: AbortSignal): Promise<readonly Risk[]> {
  const { manager, work, targets, removed = false, measures = true, stops = false } = question;
  const { services } = work;
  const { stopped, moved } = servicesLeaving(question, context.deps.allowOutage);
  let tasks: Promise<readonly TaskRecord[]> | undefined;
  const history = () => (tasks ??= manager?.tasks.history(signal) ?? Promise.resolve([]));
  const results = await mapBounded(targets, maxQueriesAtOnce, async (target): Promise<Risk> => {
    const { name, machine, node } = target;
    const isDestroyed = removed && machine?.given === undefined;
    const [stopping, moving] = [stopped.get(node?.id ?? ""), moved.get(node?.id ?? "")];
    // An anonymous volume ends with its task, even if the next one starts on the same node.
    const leaves = ({ kind }: Holding, { serviceId = "", isRunning }: User) =>
      kind === "anonymous" ? isRunning && stopping?.has(serviceId) : moving?.has(serviceId);
    const only = isDestroyed
      ? undefined
      : (one: Holding) => one.users.some((user) => keepsData(user) && leaves(one, user));
    // The swarm still lists the tasks of a machine that has just been stopped, and moves them whatever is done here.
    const isSafe = isDestroyed
      ? await isStillEmpty(context, target, history)
      : !stopping || machine?.state.kind === "stopped";
    if (isSafe) return { ...target, isDestroyed, data: [] };
    const found: FoundData = machine
      ? await dataOn(context, { machine, node, services, only, measures, stops }, signal)
      : { data: [], unknown: `${name} is not a machine of this cluster` };
    const mayLose = isDestroyed ? found.wasReached || !neverAnswered(context, target) : moving !== undefined;
    if (isDestroyed && !mayLose && found.unknown !== undefined) noteUnasked(context, name);
    const isHarmless = !isDestroyed && !services.some((service) => moving?.has(service.id) && mayKeepData(service));
    const data = found.data.filter((one) => !waitsOnDisk(context, question, target, one));
    return { ...target, isDestroyed, isRemoved: removed || question.removes, isHarmless, ...(mayLose && found), data };
  });
  return results.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
}

/** Whether data outlives its machine on a disk, and each service that uses it fits on no other node or is held for the successor. */
function waitsOnDisk(
  { spec }: SwarmContext,
  question: Question,
  { name, node }: Target,
  { disk, users }: Holding,
): boolean {
  const { work, removed, removes } = question;
  if (disk === undefined || !(removed || removes)) return false;
  const isInherited = diskMountsOf(spec, name).includes(disk);
  return movingOf(work, new Set([node?.id ?? ""]))
    .filter(({ service }) => users.some((user) => user.serviceId === service.id && keepsData(user)))
    .every(({ service, fitting }) => {
      if (service.waitsFor) return isInherited; // otherwise its hold ends with the node
      return service.isGlobal || fitting.length === 0 || (isInherited && holdOf(work, service) !== undefined);
    });
}

/** The ids of the services whose tasks stop on each node, and of those among them that do not come back there; by node id. */
function servicesLeaving({ work, targets, returns, removed, removes }: Question, allowsOutage = false) {
  const leaving = new Set(targets.flatMap(({ node }) => node?.id ?? []));
  const endsSwarm = removed && work.nodes.every(({ id }) => leaving.has(id));
  const [stopped, moved] = [new Map<string, Set<string>>(), new Map<string, Set<string>>()];
  const add = (to: typeof moved, nodeId: NodeId, id: string) => to.set(nodeId, (to.get(nodeId) ?? new Set()).add(id));
  const movingFrom = movingIn(work);
  // Nodes that return do so one by one, so a task may move to another one of them.
  for (const some of returns ? [...leaving].map((id) => new Set([id])) : [leaving])
    for (const { service, moving, fitting } of movingFrom(some)) {
      if (service.dataLabel === "disposable") continue;
      const waits = returns
        ? fitting.length === 0 || service.waitsFor
        : allowsOutage && !removed && !removes && isTied(service);
      const stays = service.isGlobal || endsSwarm || waits;
      for (const { nodeId } of moving) {
        add(stopped, nodeId, service.id);
        if (!stays) add(moved, nodeId, service.id);
      }
    }
  return { stopped, moved };
}

function isTied({ constraints }: SwarmService): boolean {
  return constraints.some(namesNode);
}

/** The guard asks several times in one command. */
const unasked = new WeakMap<SwarmContext["journal"], ReadonlySet<string>>();

function noteUnasked({ journal, deps }: SwarmContext, name: string): void {
  const noted = unasked.get(journal) ?? new Set();
  const message = `${name} is new and has never answered this folder, so belt takes it to hold no data`;
  if (!noted.has(name)) deps.emit({ event: "note", at: deps.clock.now(), message });
  unasked.set(journal, new Set([...noted, name]));
}

/** Whether a machine has never answered anybody: then nothing can be on it. */
function neverAnswered({ journal, deps }: SwarmContext, { name, machine, node }: Target): boolean {
  const wentOff = machine?.state.kind === "stopped" && !journal.state.failures.has(name);
  return !wentOff && !node && machine !== undefined && isUnused(journal, machine, deps.clock.now());
}

function refusalsOf(risks: readonly Risk[], { services }: Pick<SwarmWork, "services">): readonly DataRefusal[] {
  const parts = risks.flatMap(splitByDisk);
  return parts.flatMap(({ name, isDestroyed, isRemoved, isHarmless, data, unknown }): DataRefusal | [] => {
    if (unknown !== undefined && !isHarmless)
      return dataRefusal("unknown", name, `it is unknown whether ${name} holds data: ${unknown}`);
    if (data.length === 0) return [];
    const more = data.length > maxNamed ? [`and ${data.length - maxNamed} smaller ones`] : [];
    const list = [...data.slice(0, maxNamed).map(describeHolding), ...more].join(", ");
    const writers = data.flatMap(({ users }) => users.filter(keepsData));
    const mounts = services.flatMap(({ id, name: service, disposableLabel: listed }) => {
      const targets = writers.flatMap(({ serviceId, mount }) => (serviceId === id ? mount.target : []));
      return targets.length > 0 ? { service, targets: [...new Set([...disposableIn(listed), ...targets])] } : [];
    });
    const facts = {
      mounts,
      ...(data.every(({ kind, disk }) => kind === "volume" && !disk) && { hasVolumes: true as const }),
    };
    const areTied = writers.every(({ serviceId }) => services.some((one) => one.id === serviceId && isTied(one)));
    if (!isRemoved && areTied && data.every(({ kind }) => kind !== "anonymous")) {
      const message = `tasks on ${name} are pinned to their local data, and would stop: ${list}`;
      return { ...dataRefusal("left", name, message), ...facts, mounts: [], waits: true };
    }
    return isDestroyed
      ? { ...dataRefusal("destroyed", name, `data on ${name} would be destroyed: ${list}`), ...facts }
      : { ...dataRefusal("left", name, `tasks on ${name} would leave their local data behind: ${list}`), ...facts };
  });
}

/** Data on a disk is not destroyed with its machine; its tasks only leave it behind. */
function splitByDisk(risk: Risk): readonly Risk[] {
  const { kept, own = [] } = Object.groupBy(risk.data, ({ disk }) => (disk && risk.isDestroyed ? "kept" : "own"));
  return kept
    ? [
        { ...risk, data: own },
        { ...risk, isDestroyed: false, data: kept },
      ]
    : [risk];
}

function taskDataOf(risks: readonly Risk[]): TaskData {
  const known = risks.flatMap(({ node, data, unknown }) => (node && unknown === undefined ? [{ node, data }] : []));
  return new Map(
    known.map(({ node, data }) => [
      node.id,
      data.flatMap((holding) =>
        holding.users.filter(keepsData).map(({ serviceId = "" }) => ({ serviceId, name: titleOf(holding) })),
      ),
    ]),
  );
}
