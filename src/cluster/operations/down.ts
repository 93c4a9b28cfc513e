import type { Machine, RemoveOutcome } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { removePath } from "../../util/files.ts";
import { compressNames } from "../../util/ranges.ts";
import { refuseProtected } from "../decide/protection.ts";
import { requireShown, type Shown } from "../decide/shown.ts";
import { refuseUnseen } from "../decide/unseen.ts";
import { letGo } from "../nodes/let-go.ts";
import { putOutOfUse } from "../record/home.ts";
import type { Outcome } from "../record/result.ts";
import { type ClusterContext, emit, type LiveCluster, machinesByName, providerNames } from "../world/context.ts";
import type { OpenProvider } from "../world/fleet.ts";
import { conclude } from "../world/outcome.ts";
import { Tally } from "../world/tally.ts";
import { templateHeader } from "./file-edit.ts";
import { releaseMachines } from "./release.ts";

/** The options of `down`. */
export interface DownOptions {
  /** The machines that the user confirmed; all existing machines by default. */
  readonly shown?: Shown | undefined;
  /** Whether to forget a cluster of which the provider lists no machine, though there were some. */
  readonly forget?: boolean;
}

/**
 * Removes everything that `up` created and nothing else: the machines, then shared resources, then the keys. The swarm ends with
 * its machines. At the end, the provider must confirm that it lists no machine with the cluster's tag.
 *
 * @throws BeltError `guard.protected` if the cluster file protects the cluster, `guard.changed` if the machines differ from those
 *   shown, `guard.unseen` if all its machines seem gone.
 */
export async function down(context: ClusterContext, options: DownOptions, signal: AbortSignal): Promise<Outcome> {
  const { shown, forget: mayForget = false } = options;
  refuseProtected(context.spec);
  const tally = new Tally(context);
  const existing = await machinesByName(context, signal);
  const machines = [...existing.values()];
  const { plugin } = await context.fleet.open(context.spec.provider);
  if (!mayForget) refuseUnseen(context.spec, context.journal.state, { listed: machines.length, plugin });
  if (shown)
    requireShown(
      shown,
      machines.map((machine) => ({ name: machine.name, machine })),
    );
  if (await letGo(context, existing, tally, signal)) await removeMachines(context, machines, tally, signal);
  if (tally.failures.length === 0) {
    await removeShared(context, tally, signal);
    await provenGone(context, signal);
    tally.changed = true; // the cluster is forgotten, even if nothing else was left of it
  }
  const outcome = conclude(context, tally, machines, `belt down ${context.spec.name}`);
  if (outcome.failures.length === 0) await forget(context);
  return outcome;
}

/** Destroys machines, each with its intent, without connecting to them first; failures go to the tally. */
export async function removeMachines(
  context: LiveCluster,
  machines: readonly Machine[],
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  const byProvider = Map.groupBy(machines, ({ provider }) => provider);
  await Promise.all(
    [...byProvider].map(([name, some]) => removeFrom(context, { name, machines: some }, tally, signal)),
  );
  signal.throwIfAborted();
}

async function removeFrom(
  context: LiveCluster,
  from: { readonly name: string; readonly machines: readonly Machine[] },
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  const open = await context.fleet.open(from.name);
  const intents = await Promise.all(
    from.machines.map(async (machine) => ({ machine, close: await context.journal.intend("remove", machine.name) })),
  );
  const removing = undoAndRemove(context, { machines: from.machines, open }, signal);
  const phases = intents.map(({ machine, close }) =>
    tally.phase(machine.name, "remove", async () => {
      const error = whatFailed(machine, await removing);
      await close(error);
      if (error) throw error;
      emit(context, { event: "machine-removed", machine: machine.name, ...(machine.given ? { released: true } : {}) });
      return { effect: "changed" };
    }),
  );
  await Promise.allSettled(phases);
}

/** Releases machines that continue to exist, then removes all machines for which that did not fail. */
async function undoAndRemove(
  context: LiveCluster,
  { machines, open }: { readonly machines: readonly Machine[]; readonly open: OpenProvider },
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const { plugin, provider } = open;
  const kept = plugin.machines === "taken" ? await releaseMachines(context, machines, signal) : [];
  const released = without(machines, kept);
  const reachable = released.filter(({ given }) => !given?.abandoned);
  const walled = plugin.firewall === "host" ? await unwall(context, reachable, signal) : [];
  await Promise.all(machines.map((machine) => context.sessions.drop(machine)));
  const rest = without(released, walled);
  return [...kept, ...walled, ...(rest.length === 0 ? [] : await provider.remove(rest, signal))];
}

function without(machines: readonly Machine[], outcomes: readonly RemoveOutcome[]): readonly Machine[] {
  return machines.filter(({ id }) => !outcomes.some(({ machine }) => machine.id === id));
}

/** Loads the code for hosts only if there are any. */
async function unwall(
  context: Pick<ClusterContext, "sessions">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const { removeFirewalls } = await import("../hosts/host-firewall.ts");
  return await removeFirewalls(context, machines, signal);
}

function whatFailed(machine: Machine, outcomes: readonly RemoveOutcome[]): Error | undefined {
  const outcome = outcomes.find((one) => one.machine.id === machine.id);
  if (!outcome)
    return new BeltError("provider.refused", `the provider did not report ${machine.name}`, { retryable: true });
  return outcome.kind === "failed" ? outcome.error : undefined;
}

async function removeShared(
  context: Pick<ClusterContext, "deps" | "fleet" | "id" | "journal" | "spec">,
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  for (const name of providerNames(context.spec)) {
    const { shared } = (await context.fleet.open(name)).provider;
    if (!shared) continue;
    const removed = await context.journal.around("unshare", name, () => shared.remove(context.id, signal));
    if (!Array.isArray(removed) || removed.length === 0) continue;
    tally.changed = true;
    emit(context, { event: "note", message: `${name}: removed ${removed.join(", ")}` });
  }
}

async function provenGone(
  context: Pick<ClusterContext, "fleet" | "id" | "journal" | "spec">,
  signal: AbortSignal,
): Promise<void> {
  const machines = [...(await machinesByName(context, signal)).values()];
  // The file still names hosts that were nodes before; they have nothing of ours on them.
  const left = machines.filter(({ given }) => given?.taken !== false).map(({ name }) => name);
  if (left.length === 0) return;
  throw new BeltError("machine.failed", `not removed yet: ${compressNames(left)}`, {
    hint: `Run \`belt down ${context.spec.name}\` again.`,
  });
}

/**
 * Removes the cluster's state: its keys are useless now. A cluster file in the folder belongs to the user and stays, unless it
 * came from a template; otherwise the whole folder is removed.
 */
async function forget({ folder, home, spec, journal, deps }: ClusterContext): Promise<void> {
  await putOutOfUse(home, spec.name);
  for (const file of [
    folder.keys,
    folder.knownHosts,
    folder.activeNode,
    folder.log,
    folder.operators,
    folder.providers,
    folder.reserve,
  ])
    await removePath(file);
  await journal.remove();
  const own = await deps.store.specs.read(folder.ownFile);
  if (own === undefined || own.startsWith(templateHeader)) await removePath(folder.path);
}
