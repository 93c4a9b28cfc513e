import path from "node:path";
import { answerDeadlineMs, type ClusterContext, requireFresh } from "../../../core/context.ts";
import { memberAddresses } from "../../../core/hosts/firewall/host-firewall.ts";
import { acceptingTasks, removeWatcher, watcherFiles } from "../../../core/hosts/watcher-files.ts";
import { type ObservedSwarm, observeSwarm } from "../../../core/observe/observe.ts";
import { machinesIn } from "../../../core/observe/observed.ts";
import { isPresent, type PresentView, pickViews } from "../../../core/plan/pick.ts";
import { editFile, type FileChange } from "../../../core/run/file-edit.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import { underLock } from "../../../core/run/under-lock.ts";
import { isAppliedFile } from "../../../core/shared/revision.ts";
import { requireAuthority } from "../../../state/keys/keys.ts";
import type { Outcome } from "../../../state/result.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { listenAddress } from "../../../util/net/serve-text.ts";
import { ownProgram } from "../../../util/process/own-program.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { applyFirewalls } from "../../apply/only-firewalls.ts";
import { handoverOf, neededVariables } from "./credentials.ts";
import { Courier, type Delivered, type Delivery, deliveryFor, readPlatform, requireProgram } from "./program.ts";
import { exportForWatcher, forgetHeartbeats, startService } from "./service.ts";
import { unitText } from "./unit.ts";

/** The options of a watcher that systemd runs. */
export interface WatchUnitOptions {
  /** Where it serves metrics: `HOST:PORT`. */
  readonly metrics?: string | undefined;
}

/** How to install watchers. */
export interface WatchInstallOptions extends WatchUnitOptions {
  /** The path of belt's single executable for the machines' system, which is copied in place of this program. */
  readonly program?: string | undefined;
}

/** What installing watchers would do. */
export interface WatchInstallPlan {
  /** The secrets that will lie on each of the machines, in words. */
  readonly credentials: readonly string[];
  /** What else the user should know first. */
  readonly notes: readonly string[];
  readonly file: FileChange;
}

/** How many machines are worked on at a time. */
const maxAtOnce = 8;

/** Finds every refusal that needs no change. */
async function prepare(
  context: ClusterContext,
  names: readonly string[],
  options: WatchInstallOptions,
  signal: AbortSignal,
) {
  const { spec, deps, sessions } = requireFresh(context);
  if (names.length === 0)
    throw new BeltError("usage.invalid", "no machine was given to install the watcher on", {
      hint: "Name a machine, such as: belt watch install mg1",
    });
  optionsOf(options);
  const program = options.program === undefined ? undefined : path.resolve(deps.cwd, options.program);
  if (program !== undefined) await requireProgram(program);
  const observed = await observeSwarm(context, signal);
  const targets = pickViews(names, observed.machines);
  const machines = [...machinesIn(observed).values()];
  await requireAuthority(context.keys);
  const handover = await handoverOf(context, machines);
  await requireWithoutTasks(context, targets, observed, signal);
  // The edit is published with the whole file, and watchers would act on the rest of it.
  if (!(await isAppliedFile(context, observed.leader.managers, signal)))
    throw new BeltError("usage.invalid", "the local cluster file differs from the last applied version", {
      reason: "conflict",
      hint: "Apply it first: belt up",
    });
  const deliveries = new Map<string, Delivery>();
  for (const { name, machine } of targets) {
    const platform = await readPlatform(await sessions.connect(machine, answerDeadlineMs, signal), signal);
    deliveries.set(name, program ? { executable: program, hasPackage: false } : deliveryFor(platform, ownProgram()));
  }
  const used = memberAddresses(spec.swarm.advertise, machines);
  const watchers = targets.map(({ name, machine: { privateAddress, publicAddress } }) => [
    name,
    used.filter((address) => address === privateAddress || address === publicAddress).join(" "),
  ]);
  const file = await editFile(context, { kind: "watchers", watchers: Object.fromEntries(watchers) });
  return { targets, handover, deliveries, file };
}

/** A task can mount its host's disk. @throws BeltError `guard.watcher` */
async function requireWithoutTasks(
  { spec }: ClusterContext,
  targets: readonly PresentView[],
  { leader }: ObservedSwarm,
  signal: AbortSignal,
): Promise<void> {
  const isAccepted = spec.watch?.onActiveManagers;
  const tasks = isAccepted ? [] : await leader.managers.tasks.history(signal);
  const faultOf = ({ name, node }: PresentView): string | undefined => {
    const desired = spec.machines.find((machine) => machine.name === name);
    if (desired?.role === "worker" || node?.role === "worker") return "is a worker";
    if (!desired) return "is not in the cluster file";
    if (desired.role !== "manager") return node && "has joined the swarm";
    if (isAccepted) return undefined;
    if (desired.availability !== "drain") return "does not have availability: drain in the cluster file";
    if (node?.availability !== "drain") return "is not drained";
    return tasks.some(({ nodeId, state }) => nodeId === node.id && state === "running")
      ? "still runs tasks"
      : undefined;
  };
  const faults = targets.flatMap((view) => {
    const fault = faultOf(view);
    return fault === undefined ? [] : [`${view.name} ${fault}`];
  });
  if (faults.length === 0) return;
  throw new BeltError("guard.watcher", `${faults.join(", ")}: a task there could read the watcher's credentials`, {
    hint: isAccepted
      ? "Choose managers, or machines outside the swarm."
      : `Choose managers with availability: drain, or machines with role: none. ${acceptingTasks}. After changing that file, run: belt up`,
  });
}

/** What {@link install} would put on the machines. Changes nothing. */
export async function planInstall(
  context: ClusterContext,
  names: readonly string[],
  options: WatchInstallOptions,
  signal: AbortSignal,
): Promise<WatchInstallPlan> {
  const { targets, handover, file } = await prepare(context, names, options, signal);
  const managers = targets.flatMap(({ name, role }) => (role === "manager" ? name : []));
  const exposed =
    file.spec.watch?.onActiveManagers && managers.length > 0
      ? [
          `watch.onActiveManagers is set: a task on ${compressNames(managers)} that mounts the host's disk or Docker's socket, or escapes its container, can read these credentials.`,
        ]
      : [];
  const alone =
    file.spec.watch?.machines?.length === 1
      ? ["A watcher cannot repair the machine that it runs on. Install a second watcher to cover that machine."]
      : [];
  return { credentials: handover.credentials, notes: [...exposed, ...handover.notes, ...alone], file: file.change };
}

/** An installation by a watcher. The slow copy comes before the lock, which is the watcher's: deploys wait for that, and alerts go on. */
export async function reinstall(
  context: ClusterContext,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Outcome> {
  const { targets, deliveries } = await prepare(context, names, {}, signal);
  const courier = new Courier(context);
  for (const { name, machine } of targets) {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
    await courier.deliver({ machine, connection }, deliveries.get(name) ?? { hasPackage: true }, signal);
  }
  return await install(context, names, {}, signal, "watch");
}

/** Installs or updates watchers. The file is changed only once the program runs on all machines. */
export async function install(
  before: ClusterContext,
  names: readonly string[],
  options: WatchInstallOptions,
  outer: AbortSignal,
  holder = "watch install",
): Promise<Outcome> {
  const { targets, handover, deliveries, file } = await prepare(before, names, options, outer);
  const command = { command: holder, machines: names, file, signal: outer, takesAway: true };
  return await underLock(before, command, async ({ context, save, signal }) => {
    const results = new RunResults(context);
    const observed = await observeSwarm(context, signal);
    const now = pickViews(names, observed.machines);
    if (now.some(({ machine }, index) => machine.id !== targets[index]?.machine.id))
      throw new BeltError("guard.changed", "a machine was replaced in the meantime; nothing was done", {
        hint: "Run the same command again.",
      });
    await requireWithoutTasks(context, now, observed, signal);
    const connect = ({ machine }: PresentView) => context.sessions.connect(machine, answerDeadlineMs, signal);
    const flags = [...optionsOf(options), ...(options.program === undefined ? [] : ["--program", options.program])];
    const again = quoteCommand(["belt", "watch", "install", compressNames(names), ...flags]);

    const courier = new Courier(context);
    const programs = new Map<string, Delivered>();
    await mapBounded(now, maxAtOnce, (view) =>
      results.phase(view.name, "host", async () => {
        const delivery = deliveries.get(view.name) ?? { hasPackage: true };
        const session = { machine: view.machine, connection: await connect(view) };
        programs.set(view.name, await courier.deliver(session, delivery, signal));
        return { effect: "changed", detail: "belt is installed" };
      }),
    );
    signal.throwIfAborted();
    if (results.failures.length > 0) return conclude(context, results, [], again);

    await save();
    await applyFirewalls(context, observed, results, signal);
    const { variables } = handover;
    const common = {
      ...(await exportForWatcher(context)),
      manager: observed.leader.managers,
      variables,
      options: optionsOf(options),
    };
    await mapBounded(now, maxAtOnce, (view) =>
      results.phase(view.name, "watcher", async () => {
        const program = programs.get(view.name);
        if (!program) throw new BeltError("internal", `${view.name} has no program`);
        await context.lock.assertHeld();
        await startService(context, { ...common, connection: await connect(view), program }, signal);
        return { effect: "changed", detail: "started, and sent its first heartbeat" };
      }),
    );
    signal.throwIfAborted();
    return conclude(
      context,
      results,
      now.flatMap(({ name, machine }) => (results.failed.has(name) ? [] : machine)),
      again,
    );
  });
}

/**
 * Removes watchers; all that the file names by default. The file names a machine until its keys are gone, so that they are not forgotten.
 * A machine that no longer exists has none.
 */
export async function uninstall(
  before: ClusterContext,
  named: readonly string[] | undefined,
  outer: AbortSignal,
): Promise<Outcome> {
  const recorded = requireFresh(before).spec.watch?.machines ?? [];
  const names = named ?? recorded;
  const watchers = Object.fromEntries(names.map((name) => [name, undefined]));
  const isRecorded = names.some((name) => recorded.includes(name));
  const file = isRecorded ? await editFile(before, { kind: "watchers", watchers }) : undefined;
  const command = { command: "watch uninstall", machines: names, file, signal: outer, takesAway: true };
  return await underLock(before, command, async ({ context, save, signal }) => {
    const results = new RunResults(context);
    const observed = await observeSwarm(context, signal);
    pickViews(
      names.filter((name) => !recorded.includes(name)),
      observed.machines,
    );
    const targets = observed.machines.filter(isPresent).filter(({ name }) => names.includes(name));
    await context.lock.assertHeld();
    await mapBounded(targets, maxAtOnce, ({ name, machine }) =>
      results.phase(name, "watcher", async () => {
        const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
        const wasThere = await removeWatcher(connection, context.spec.name, signal);
        return wasThere
          ? { effect: "changed", detail: "removed" }
          : { effect: "unchanged", detail: "no watcher was installed" };
      }),
    );
    signal.throwIfAborted();
    await forgetHeartbeats(
      observed.leader.managers,
      names.filter((name) => !results.failed.has(name)),
      signal,
    );
    if (file && results.failures.length === 0) {
      await save();
      results.changed = true;
      await applyFirewalls(context, observed, results, signal);
    }
    const done = targets.flatMap(({ name, machine }) => (results.failed.has(name) ? [] : machine));
    return conclude(context, results, done, quoteCommand(["belt", "watch", "uninstall", compressNames(names)]));
  });
}

/** The unit of a watcher on this host, for this folder, user and program. */
export async function unitHere(context: ClusterContext, options: WatchUnitOptions): Promise<string> {
  const { spec, deps, home, vault } = context;
  const { unit, unitFile, ownVariables } = watcherFiles(spec.name);
  const needed = [...(await neededVariables(context)), ...((await vault.isLocked()) ? ["BELT_KEYS"] : [])];
  const text = unitText({
    cluster: spec.name,
    program: ownProgram().command,
    options: optionsOf(options),
    uid: deps.uid,
    folder: deps.cwd,
    variables: { BELT_HOME: home.path },
  });
  return [
    `# Save this as ${unitFile}, then run: systemctl enable --now ${unit}`,
    `# Credentials go to ${ownVariables} as NAME=value, readable by root only.`,
    ...(needed.length === 0 ? [] : [`# This cluster uses: ${needed.join(", ")}`]),
    text,
  ].join("\n");
}

function optionsOf({ metrics }: WatchUnitOptions): readonly string[] {
  if (metrics === undefined) return [];
  listenAddress(metrics);
  return ["--metrics", metrics];
}
