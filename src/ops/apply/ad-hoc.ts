import type { NodeSpec, Role } from "../../config/types.ts";
import { ungroupedMachines } from "../../config/types.ts";
import { type ClusterContext, type LiveCluster, machinesByName } from "../../core/context.ts";
import { refuseTasksOnWatchers } from "../../core/hosts/watcher-files.ts";
import { obtainMachines, startStopped } from "../../core/machines/obtain.ts";
import { refuseUnmakeable } from "../../core/machines/provider-check.ts";
import type { Task } from "../../core/machines/task.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { guardCount } from "../../core/plan/guards.ts";
import type { Allowing } from "../../core/plan/known-bad.ts";
import { pickViews } from "../../core/plan/pick.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { requireAuthority } from "../../state/keys/keys.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { verify } from "../membership/verify.ts";
import { type BroughtUp, bringUp } from "./bring-up.ts";

interface CreateOptions extends Saving {
  readonly size: string | undefined;
  readonly bare: boolean;
  readonly noWait?: boolean;
}

/**
 * Creates machines by name, outside the swarm; with engine and certificates unless `bare`. With `noWait`, nothing connects to them.
 *
 * @throws BeltError `usage.invalid` if one exists with another size than requested.
 */
export async function createNamed(
  context: ClusterContext,
  names: readonly string[],
  { writesFile, ...options }: CreateOptions & { readonly writesFile: boolean },
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const machines = await makeNamed(context, names, { ...options, results }, signal);
  const flags = [
    ...(options.bare ? ["--bare"] : []),
    ...(options.bare && options.noWait ? ["--no-wait"] : []),
    ...(writesFile ? [] : ["--no-file"]),
  ];
  const again = quoteCommand(["belt", "create", options.size ?? "SIZE", ...results.failed, ...flags]);
  return conclude(context, results, machines, again);
}

/** Does the work of {@link createNamed} as a part of another command. Resolves with the machines that were made. */
export async function makeNamed(
  context: ClusterContext,
  names: readonly string[],
  { results, ...options }: CreateOptions & { readonly results: RunResults },
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const { spec } = context;
  const inFile = new Map(spec.machines.map((machine) => [machine.name, machine]));
  const desired = names.map((name) => ({
    name,
    group: inFile.get(name)?.group ?? ungroupedMachines(options.bare).group,
    provider: inFile.get(name)?.provider ?? spec.provider,
    role: inFile.get(name)?.role,
    size: options.size ?? inFile.get(name)?.size,
    image: inFile.get(name)?.image,
    zones: inFile.get(name)?.zones,
    host: inFile.get(name)?.host,
  }));
  const existing = await machinesByName(context, signal);
  guardCount(spec, existing, names);
  if (options.size !== undefined) await refuseOtherSize(context, names, existing, options.size);
  if (names.some((name) => !existing.has(name))) await requireAuthority(context.keys);
  await checkSwarmLock(context, existing, signal);
  await refuseUnmakeable(context, desired, signal);
  await options.save();
  const obtain = await obtainMachines(context, desired, existing, signal);
  const tasks = names.map(
    (name): Task => ({
      name,
      node: undefined,
      bootstrap: !options.bare,
      existed: existing.has(name),
      ...obtain(name),
    }),
  );
  return options.noWait
    ? await made(results, tasks, signal)
    : (await bringUp({ context, results }, tasks, signal)).machines;
}

/** Waits until the machines have addresses, and for nothing on them. */
async function made(results: RunResults, tasks: readonly Task[], signal: AbortSignal): Promise<readonly Machine[]> {
  const settled = await Promise.allSettled(
    tasks.map(async (task) => {
      try {
        return (await results.phase(task.name, "create", task.machine)).machine;
      } catch (error) {
        task.failed?.(error);
        throw error;
      }
    }),
  );
  signal.throwIfAborted();
  return settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}

async function refuseOtherSize(
  { fleet }: Pick<ClusterContext, "fleet">,
  names: readonly string[],
  existing: ReadonlyMap<string, Machine>,
  size: string,
): Promise<void> {
  const there = names.flatMap((name) => existing.get(name) ?? []);
  for (const { name, provider, size: has, state } of there) {
    const { plugin } = await fleet.open(provider);
    if (has === "" || has === (plugin.sizeOf?.(size) ?? size) || state.kind === "failed") continue;
    throw new BeltError("usage.invalid", `${name} already exists, with size ${has} instead of ${size}`, {
      reason: "exists",
      hint: `To change its size: ${quoteCommand(["belt", "resize", name, size])}`,
    });
  }
}

/** Installs or repairs the engine and certificates on machines; engines restart one at a time. */
export async function bootstrapNamed(
  context: ClusterContext,
  { names, acceptPause }: { readonly names: readonly string[]; readonly acceptPause: boolean },
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const tasks = await tasksFor(context, names, () => undefined, signal);
  const { machines } = await bringUp({ context, results, acceptPause, outsideWindow: true }, tasks, signal);
  return conclude(context, results, machines, `belt bootstrap ${[...results.failed].join(" ")}`);
}

/** Starts a swarm on one machine, whatever its role in the cluster file. */
export async function initOn(context: ClusterContext, name: string, signal: AbortSignal): Promise<Outcome> {
  const resumeCommand = () => quoteCommand(["belt", "swarm", "init", name]);
  return await enter(context, { members: [{ name, role: "manager" }], resumeCommand }, signal);
}

/** Joins machines to the swarm that `leader` manages; that swarm becomes the cluster's. */
export async function joinNamed(
  context: ClusterContext,
  {
    leader,
    names,
    role,
    allowBadEngine,
  }: Allowing & { readonly leader: string; readonly names: readonly string[]; readonly role: Role },
  signal: AbortSignal,
): Promise<Outcome> {
  const others = names.filter((name) => name !== leader).map((name) => ({ name, role }));
  refuseTasksOnWatchers(
    context.spec,
    others.map(({ name }) => name),
  );
  const how = role === "manager" ? ["--manager"] : [];
  const resumeCommand = (failed: readonly string[]) => {
    const left = failed.filter((name) => name !== leader);
    const joining = left.length > 0 ? left : others.map(({ name }) => name);
    return quoteCommand(["belt", "swarm", "join", leader, compressNames(joining), ...how]);
  };
  return await enter(
    context,
    { members: [{ name: leader, role: "manager" }, ...others], leader, resumeCommand, allowBadEngine },
    signal,
  );
}

interface Entrance extends Allowing {
  readonly members: readonly { readonly name: string; readonly role: Role }[];
  readonly leader?: string;
  /** The command that continues if these machines failed. */
  readonly resumeCommand: (failed: readonly string[]) => string;
}

async function enter(
  context: ClusterContext,
  { members, leader, resumeCommand, allowBadEngine }: Entrance,
  signal: AbortSignal,
): Promise<Outcome> {
  const roles = new Map(members.map(({ name, role }) => [name, role]));
  const results = new RunResults(context);
  const tasks = await tasksFor(
    context,
    [...roles.keys()],
    (name) => nodeSpec(context, name, roles.get(name) ?? "worker"),
    signal,
  );
  const result = await bringUp(
    { context, results, allowBadEngine, ...(leader === undefined ? {} : { leader }) },
    tasks,
    signal,
  );
  const fixes =
    result.members.length > 0 ? await verifyRoles(context, result, await result.formation.leader, results, signal) : [];
  const next = fixes.length < results.failed.size ? [...fixes, resumeCommand([...results.failed])] : fixes;
  return conclude(context, results, result.machines, next.join(" && "));
}

/** Verifies the members. One that was a node already keeps its role, however long belt waits: resolves with the commands that change it. */
async function verifyRoles(
  context: ClusterContext,
  { members, doubtful }: BroughtUp,
  leader: Leader,
  results: RunResults,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const seen = await leader.managers.nodes.list(signal).catch(() => undefined); // verify asks again, and reports the error
  const roles = new Map(seen?.map(({ id, role }) => [id, role]));
  const wrong = members.filter(({ nodeId, role }) => (roles.get(nodeId) ?? role) !== role);
  await verify(
    context,
    { members: members.filter((one) => !wrong.includes(one)), leader, seen, doubtful },
    results,
    signal,
  );
  return wrong.map(({ name, nodeId, role }) => {
    const fix = quoteCommand(["belt", "swarm", role === "manager" ? "promote" : "demote", name]);
    const message = `${name} is already in the swarm, as a ${roles.get(nodeId)}`;
    results.report(
      name,
      "verify",
      new BeltError("swarm.unverified", message, { hint: `To make it a ${role}: ${fix}` }),
    );
    return fix;
  });
}

async function tasksFor(
  context: LiveCluster,
  names: readonly string[],
  node: (name: string) => NodeSpec | undefined,
  signal: AbortSignal,
): Promise<readonly Task[]> {
  const observed = await observe(context, false, signal);
  await checkSwarmLock(context, machinesIn(observed), signal);
  return pickViews(names, observed.machines).map(({ name, machine }) => ({
    name,
    node: node(name),
    bootstrap: true,
    existed: true,
    machine: async () =>
      machine.state.kind === "stopped"
        ? await startStopped(context, machine, signal)
        : { effect: "unchanged", machine },
  }));
}

/** The node settings for a role given on the command line: those of the file with that role. */
function nodeSpec({ spec }: Pick<ClusterContext, "spec">, name: string, role: Role): NodeSpec {
  const inFile = spec.machines.find((machine) => machine.name === name);
  if (inFile) return { ...inFile, role };
  return {
    name,
    group: ungroupedMachines(false).group,
    role,
    provider: spec.provider,
    size: undefined,
    image: undefined,
    availability: "active",
    labels: {},
  };
}
