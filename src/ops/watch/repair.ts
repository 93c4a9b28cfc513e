import { isNodeSpec } from "../../config/types.ts";
import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import { lostDataNote } from "../../core/data/homes.ts";
import { reviveContainerd } from "../../core/hosts/engine/containerd.ts";
import { isRuntimeStuck, probeContainer } from "../../core/hosts/probe-container.ts";
import type { ObservedSwarm } from "../../core/observe/observe.ts";
import { enforce, judgeNode } from "../../core/plan/guards.ts";
import { lostDataLabel, lostLabel } from "../../core/plan/owned-labels.ts";
import { propose } from "../../core/plan/proposal.ts";
import { inheritsDisks } from "../../core/resources/disks/find.ts";
import { optionalHoldings } from "../../core/resources/holdings.ts";
import { notePlaces } from "../../core/resources/keep.ts";
import type { Approval } from "../../core/run/approval.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import { type SharedRecord, updateRecord } from "../../core/shared/record.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { Machine } from "../../providers/provider.ts";
import type { KnownHosts } from "../../ssh/known-hosts.ts";
import { isMember } from "../../swarm/members.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { enforcePreflight } from "../apply/preflight.ts";
import { applyFile } from "../apply/up.ts";
import { forecastData, refuseDataLoss } from "../drain/data-guard.ts";
import { changeEach } from "../drain/move-tasks.ts";
import { holdForDisks } from "../drain/on-disks.ts";
import { removeMachines } from "../membership/destroy.ts";
import { makeWorker } from "../membership/leave.ts";
import { applyPower } from "../membership/power.ts";
import { restartEngineOn } from "../membership/restart-engine.ts";
import { faultOf } from "../rollout/health.ts";
import { restartMachines } from "../rollout/restart.ts";
import { namesOf, type Repair } from "./decide.ts";
import { holdStranded } from "./hold-stranded.ts";
import { isSeenOnDisks, mayHaveKept, requireSameVolumes } from "./note-data.ts";
import type { Workload } from "./scale.ts";

/** A repair that was decided under the lock. */
export interface Repairing {
  readonly repair: Repair;
  readonly observed: ObservedSwarm;
  readonly workload: Workload;
  /** With this try counted. */
  readonly record: SharedRecord;
  readonly results: RunResults;
}

/** The watcher approves no disruption of what works, and lifts no guard. */
const approval: Approval = { ...cautious, actions: [] };

/** Makes one repair with the operations of the commands. */
export async function makeRepair(context: ClusterContext, repairing: Repairing, signal: AbortSignal): Promise<void> {
  const { repair, observed, workload, record, results } = repairing;
  const { action, desired, machine, node } = repair;
  const { name } = desired;
  const manager = observed.leader.managers;
  if (repair.state === "stalled" && machine) return await unstall(context, machine, signal);
  if (["start", "restart", "restart-engine"].includes(action) && machine) {
    if (isNodeSpec(desired)) await holdStranded(context, { manager, coming: desired }, signal);
    return await restart(context, machine, repairing, signal);
  }

  if (action === "replace" && machine) {
    await requireReplaceable(context, repairing, signal);
    await trafficOf(context)?.takeOut({ of: [machine], reason: "remove", force: true }, signal);
  }
  // Its successor must not join beside a dead member: that would raise the majority.
  if (node && isMember(node) && (action === "replace" || !machine)) {
    enforce(judgeNode("demote", node, observed), true);
    await context.journal.around("update", name, () => makeWorker(context, { manager, node, name }, signal));
  }
  if (node && desired.disks) await holdForDisks(context, manager, [{ name, node }], signal);
  const getsData =
    node && desired.disks && isSeenOnDisks(node, workload) && (await inheritsDisks(context, desired, signal));
  // The next node takes over its availability.
  if (node && !machine && !getsData && mayHaveKept(node, workload)) {
    const lost = { [lostLabel]: "data", [lostDataLabel]: lostDataNote(node, workload) };
    if (desired.availability === "active")
      await updateRecord(manager, ({ lostData }) => ({ lostData: [...new Set([...lostData, name])] }), signal);
    await changeEach(
      context,
      { manager, nodes: [node] },
      ({ labels }) => ({ availability: "drain", labels: { ...labels, ...lost } }),
      signal,
    );
  }
  // Once the provider has stopped listing it, it is gone like any other.
  if (action === "replace" && machine) return await removeMachines(context, [machine], results, signal);

  const pending = record.hostKeys[name];
  if (machine && pending) await context.knownHosts.pin(name, pending.keys, pending.bootstrap);
  const pin: KnownHosts["pin"] = async (alias, keys, bootstrap = []) => {
    await context.knownHosts.pin(alias, keys, bootstrap);
    const entry = { keys: [...keys], bootstrap: [...bootstrap] };
    await updateRecord(manager, ({ hostKeys }) => ({ hostKeys: { ...hostKeys, [alias]: entry } }), signal);
  };
  // A node may have gone down while the machine booted.
  const holding = new Mutex();
  const beforeJoin: ClusterContext["beforeJoin"] = async (coming, { engine }, inner) => {
    const { hostname } = await engine.info(inner);
    await holding.run(() => holdStranded(context, { manager, coming, hostname }, inner));
  };
  const sharing = { ...context, beforeJoin, knownHosts: { ...context.knownHosts, pin } };
  if (!isNodeSpec(desired)) return await createOutside(sharing, repairing, signal);
  const only = namesOf(repair).map((one) => ({ machine: one }));
  await applyFile(sharing, { ...approval, only, save: async () => {} }, results, signal);
}

/** Creates a machine outside the swarm, or finishes that. No node shows whether its setup has ended, so the record does. */
async function createOutside(
  context: ClusterContext,
  { repair: { desired }, observed, record, results }: Repairing,
  signal: AbortSignal,
): Promise<void> {
  const { name, group, disks } = desired;
  const note = (own: SharedRecord["outside"][string]) =>
    updateRecord(observed.leader.managers, ({ outside }) => ({ outside: { ...outside, [name]: own } }), signal);
  // It cannot be kept drained until its data is back.
  if (disks && !record.outside[name]?.isUnfinished && !(await inheritsDisks(context, desired, signal)))
    throw new BeltError("guard.data", `${name} would get an empty data disk. To create it anyway: belt up`);
  // The balancer may have been set up from another folder, and its last machine has taken the configuration along.
  if (context.spec.balancer?.on === group)
    await notePlaces(
      context,
      (await optionalHoldings(context)).filter(({ kind }) => kind === "balancer"),
    );
  await note({ isUnfinished: true });
  const only = [{ machine: name, inspected: true } as const];
  const [made] = await applyFile(context, { ...approval, only, save: async () => {} }, results, signal);
  if (made && results.failures.length === 0) await note({ id: made.id });
}

/** Brings containerd back, which stops no task. If that is not enough, restarts the engine with all guards of a node in service. */
async function unstall(context: ClusterContext, machine: Machine, signal: AbortSignal): Promise<void> {
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  await context.journal.around("power", machine.name, () => reviveContainerd(connection, signal));
  const probe = () => faultOf(() => probeContainer(connection, signal), signal);
  if (!(await probe())) return;
  await context.deps.clock.sleep(reconnectMs, signal);
  const fault = await probe();
  if (!fault) return;
  if (!isRuntimeStuck(fault.message)) throw fault;
  const { failures } = await restartMachines(context, { ...cautious, names: [machine.name], engineOnly: true }, signal);
  if (failures[0]) throw failures[0].error;
}

/** How long dockerd may take to connect to a new containerd, in milliseconds. */
const reconnectMs = 5000;

/** Restarts the engine, or the machine if it has a power switch. Its node is dead already, so the quorum loses nothing. */
async function restart(
  context: ClusterContext,
  machine: Machine,
  { repair, observed, results }: Repairing,
  signal: AbortSignal,
) {
  const { node } = repair;
  if (node?.manager?.reachability === "reachable") enforce(judgeNode("restart", node, observed), false);
  const { power } = (await context.fleet.open(machine.provider)).provider;
  const isWhole = repair.action !== "restart-engine";
  // Only a restart of all that can be restarted allows a replacement.
  const noted = ({ tries }: SharedRecord) => ({
    tries: { ...tries, [machine.name]: { restarts: 1, creates: 0, ...tries[machine.name], restarted: machine.id } },
  });
  await trafficOf(context)?.takeOut({ of: [machine], reason: "restart", force: true }, signal);
  if (isWhole) await updateRecord(observed.leader.managers, noted, signal);
  await results.phase(machine.name, "power", async () => {
    if (power && isWhole) return await applyPower(context, "restart", { machine }, signal);
    return await restartEngineOn(context, machine, signal);
  });
}

/** A machine that answers after all is asked for its data, and none is destroyed if its successor would be refused. */
async function requireReplaceable(context: ClusterContext, { repair, observed }: Repairing, signal: AbortSignal) {
  const {
    desired: { name },
    machine,
    node,
  } = repair;
  if (machine && node) await requireSameVolumes(context, { machine, node, manager: observed.leader.managers }, signal);
  const targets = observed.machines.filter((view) => view.name === name);
  const keeping = {
    ...context,
    spec: { ...context.spec, drain: { ...context.spec.drain, localVolumes: "keep" as const } },
  };
  const { dataRefusals = [] } = await forecastData(keeping, { observed, targets, removed: true }, signal);
  refuseDataLoss(dataRefusals.filter(({ kind }) => kind !== "unknown"));
  const machines = observed.machines.map((view) =>
    view.name === name ? { ...view, machine: undefined, node: undefined } : view,
  );
  const proposal = propose(context.spec, { ...observed, machines }, { only: [{ machine: name }] });
  await enforcePreflight({ ...proposal, context, approval }, signal);
}
