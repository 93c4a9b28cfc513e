import { type ClusterContext, emit, type HostKeeper, type LiveCluster } from "../../core/context.ts";
import type { DesiredMachine } from "../../core/desired.ts";
import { startStopped } from "../../core/machines/obtain.ts";
import { guardPrice } from "../../core/machines/price.ts";
import { refuseUnmakeable } from "../../core/machines/provider-check.ts";
import { observe } from "../../core/observe/observe.ts";
import { type MachineView, machinesIn, type Observed } from "../../core/observe/observed.ts";
import { enforce, type Foreseen, judgeChange } from "../../core/plan/guards.ts";
import { beforeCordon, wasCordoned } from "../../core/plan/owned-labels.ts";
import { areAll, isPresent, type PresentView, pickViews } from "../../core/plan/pick.ts";
import type { GuardReport } from "../../core/plan/planned.ts";
import type { EditedFile } from "../../core/run/file-edit.ts";
import { conclude, sourceName } from "../../core/run/outcome.ts";
import { flagsOf, type Overrides } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Held } from "../../core/run/under-lock.ts";
import type { ResizeControl } from "../../providers/provider.ts";
import type { Outcome, Saving } from "../../state/result.ts";
import { isMember } from "../../swarm/members.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { guardVolumes } from "../drain/data-guard.ts";
import { rollOrder } from "./order.ts";
import { closeRollout, type Method, namesOf, Runner } from "./runner.ts";
import { publishRollout } from "./status.ts";
import { guardUnmanagedTasks } from "./without-managers.ts";

/** The machines to resize, and their new size. */
export interface Resizing extends Overrides {
  readonly names: readonly string[];
  readonly size: string;
}

/**
 * Changes the size of machines: together if they keep running, else as a rollout that cordons each.
 *
 * If no machine gets the new size, the cluster file is as it was before.
 *
 * @throws BeltError `guard.*`, `provider.requirements` for a size that the provider does not have, `provider.refused` for one that a
 *   machine cannot have now, and `usage.invalid` if the provider cannot resize machines, all before anything is done.
 */
export async function resize(
  context: LiveCluster & HostKeeper & Pick<ClusterContext, "authorizedKeys" | "source">,
  request: Resizing & Saving & Pick<Held, "takeBack"> & { readonly file: EditedFile | undefined },
  signal: AbortSignal,
): Promise<Outcome> {
  const { file } = request;
  const { observed, targets, sizes, stopping } = await checkResize(context, request, signal);
  const whole = areAll(targets, observed);
  await request.save();
  const results = new RunResults(context);
  if (file && file.change.before !== file.change.after) results.changed = true;
  const sized = new Set(namesOf(targets.filter(({ machine }) => machine.size === sizes.get(machine.provider))));
  const method = (view: PresentView): Method => {
    if (!namesOf(stopping).includes(view.name)) return "direct";
    return sized.has(view.name) && view.machine.state.kind !== "stopped" ? "uncordon" : "cordon";
  };
  const apply = async (view: PresentView): Promise<string> => {
    const { machine, name } = view;
    const size = sizes.get(machine.provider) ?? request.size;
    const control = await controlOf(context, machine.provider);
    if (!sized.has(name)) await context.journal.around("resize", name, () => control.resize(machine, size, signal));
    sized.add(name);
    if (machine.state.kind === "stopped" && method(view) === "cordon") await startStopped(context, machine, signal);
    return `is ${size}`;
  };
  for (const { name, machine } of targets.filter((view) => isDone(view, sizes)))
    await results.phase(name, "power", async () => ({ effect: "unchanged", detail: `is already ${machine.size}` }));
  // If all machines are named, the swarm may be without a manager for a moment.
  const guard = whole && observed.nodes?.filter(isMember).length === 1 ? undefined : "resize";
  const change = { kind: "resize", size: request.size, writesFile: file !== undefined } as const;
  const kind = { change, phase: "power", guard, holds: "none", method, apply } as const;
  const runner = new Runner(context, kind, { ...request, acceptNoSpare: request.acceptNoSpare || whole }, results);
  const due = rollOrder(targets.filter((view) => !isDone(view, sizes)));
  await runner.run(due, signal);
  await closeRollout(context, "resize", signal, (name) => request.names.includes(name) && !namesOf(due).includes(name));
  const asBefore = targets.filter(({ name }) => !sized.has(name));
  if (sized.size === 0) {
    await request.takeBack();
    await runner.enlist([], signal); // so nothing is left to resume
    await publishRollout(context, signal);
  } else if (file && file.change.before !== file.change.after) reportUnsized(context, asBefore, request.size);
  const { failed } = results;
  if (failed.size === 0) await context.journal.closeOpen(({ on }) => request.names.includes(on)); // of interrupted commands
  const done = targets.filter(({ name }) => sized.has(name) && !failed.has(name)).map(({ machine }) => machine);
  const resumeCommand = [compressNames(request.names), request.size, ...flagsOf(request, file !== undefined)];
  return conclude(context, results, done, quoteCommand(["belt", "resize", ...resumeCommand]));
}

/** A resize that the guards and the providers allow. */
interface CheckedResize {
  readonly observed: Observed;
  readonly targets: readonly PresentView[];
  readonly sizes: Sizes;
  /** The targets that have to stop for it. */
  readonly stopping: readonly PresentView[];
}

/** The checks of {@link resize}. Changes nothing. */
export async function checkResize(
  context: LiveCluster & HostKeeper & Pick<ClusterContext, "authorizedKeys" | "source">,
  request: Resizing,
  signal: AbortSignal,
): Promise<CheckedResize> {
  const observed = await observe(context, true, signal);
  const targets = pickViews(request.names, observed.machines);
  const sizes = await sizesCalled(context, targets, request.size);
  const stopping = await stoppedFor(context, targets, sizes);
  enforce(judgeStopped(context, { targets, stopping }, observed), request.acceptNoSpare);
  await guardVolumes(context, { observed, targets: stopping, returns: true }, request, signal);
  await guardUnmanagedTasks(context, { observed, targets: stopping }, signal);
  await refuseUnmakeable(context, asDesired(context, targets, request.size), signal);
  await refuseUnfit(context, targets, sizes, signal);
  const others = [...machinesIn(observed)].filter(([name]) => !request.names.includes(name));
  await guardPrice(context, new Map(others), signal);
  return { observed, targets, sizes, stopping };
}

/** The guard's verdict on a new size. It considers only machines that are stopped for the change. */
export async function judgeResize(
  context: Pick<ClusterContext, "fleet" | "spec">,
  targets: readonly MachineView[],
  size: string | undefined,
  observed: Observed,
): Promise<GuardReport> {
  const present = targets.filter(isPresent);
  const sizes: Sizes = size === undefined ? new Map() : await sizesCalled(context, present, size);
  const stopping = await stoppedFor(context, present, sizes);
  return judgeStopped(context, { targets: present, stopping }, observed);
}

function judgeStopped(
  context: Pick<ClusterContext, "spec">,
  { targets, stopping }: { readonly targets: readonly PresentView[]; readonly stopping: readonly PresentView[] },
  observed: Observed,
): GuardReport {
  const isWhole = stopping.length > 0 && areAll(targets, observed);
  return judgeChange("resize", isWhole ? targets : stopping, foresee(context, targets, observed));
}

/** Managers that an interrupted command demoted are managers again before others are stopped. */
function foresee(
  { spec }: Pick<ClusterContext, "spec">,
  targets: readonly PresentView[],
  observed: Observed,
): Foreseen {
  const demoted = targets.filter(({ node }) => node && !isMember(node) && beforeCordon(node)?.role === "manager");
  return { ...observed, joining: spec.machines.filter((one) => demoted.some(({ name }) => name === one.name)) };
}

/** The new size in each provider's own terms. */
type Sizes = ReadonlyMap<string, string>;

async function sizesCalled(
  context: Pick<ClusterContext, "fleet">,
  views: readonly PresentView[],
  size: string,
): Promise<Sizes> {
  const names = [...new Set(views.map(({ machine }) => machine.provider))];
  const called = names.map(async (name) => {
    const { plugin } = await context.fleet.open(name);
    return [name, plugin.sizeOf?.(size) ?? size] as const;
  });
  return new Map(await Promise.all(called));
}

/** Whether nothing is left to do: an earlier command may have resized the machine without restoring its node. */
function isDone({ machine, node }: PresentView, sizes: Sizes): boolean {
  return machine.size === sizes.get(machine.provider) && !(node && wasCordoned(node));
}

/** Whether a machine runs, or is off only because an earlier command was interrupted. */
function isInService({ machine, node }: PresentView): boolean {
  return machine.state.kind === "running" || (node !== undefined && wasCordoned(node));
}

/** The running machines whose provider stops them for a new size, without those that have it. */
async function stoppedFor(
  context: Pick<ClusterContext, "fleet">,
  views: readonly PresentView[],
  sizes: Sizes,
): Promise<readonly PresentView[]> {
  const providers = [...new Set(views.map(({ machine }) => machine.provider))];
  const controls = new Map(
    await Promise.all(providers.map(async (one) => [one, await controlOf(context, one)] as const)),
  );
  return views.filter(
    (view) => isInService(view) && controls.get(view.machine.provider)?.restarts && !isDone(view, sizes),
  );
}

function asDesired(
  { spec }: Pick<ClusterContext, "spec">,
  views: readonly PresentView[],
  size: string,
): readonly DesiredMachine[] {
  const inFile = new Map(spec.machines.map((machine) => [machine.name, machine]));
  return views.map(({ name, group, provider }) => {
    const { image, zones, role } = inFile.get(name) ?? {};
    return { name, group, provider, role, size, image, zones };
  });
}

/** How a provider changes sizes. @throws BeltError `usage.invalid` if it cannot. */
async function controlOf(context: Pick<ClusterContext, "fleet">, provider: string): Promise<ResizeControl> {
  const { resize: control } = (await context.fleet.open(provider)).provider;
  if (control) return control;
  throw new BeltError("usage.invalid", `the provider ${provider} cannot change the size of a machine`, {
    reason: "unsupported",
    hint: "Change the size in the cluster file, then recreate the machine: belt up --allow-remove",
  });
}

/**
 * Refuses a size that some of the machines cannot have now. `sizes` has it in each provider's own terms.
 *
 * @throws BeltError `provider.refused` with every problem.
 */
async function refuseUnfit(
  context: Pick<ClusterContext, "fleet">,
  views: readonly PresentView[],
  sizes: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<void> {
  const checks = views.map(async ({ machine }) => {
    const size = sizes.get(machine.provider) ?? machine.size;
    if (machine.size === size) return undefined;
    const control = await controlOf(context, machine.provider);
    return await control.check?.(machine, size, signal);
  });
  const problems = (await Promise.all(checks)).filter((problem) => problem !== undefined);
  const [first] = problems;
  if (!first) return;
  const message = `${problems.map((problem) => problem.message).join("; ")}; no size was changed`;
  throw new BeltError("provider.refused", message, { hint: first.hint, retryable: true });
}

/** Says which machines have another size than the cluster file now, and what to type if they are to keep it. */
function reportUnsized(
  context: Pick<ClusterContext, "deps" | "source">,
  views: readonly PresentView[],
  size: string,
): void {
  for (const [old, some] of Map.groupBy(views, ({ machine }) => machine.size)) {
    const names = compressNames(some.map(({ name }) => name));
    const keep = quoteCommand(["belt", "resize", names, old]);
    const message = `${sourceName(context)} says ${size} for ${names}, but the size is still ${old}. To keep ${old}: ${keep}`;
    emit(context, { event: "note", message });
  }
}
