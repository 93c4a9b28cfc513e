import { type ClusterContext, emit, machinesByName, mayHaveDisks } from "../../core/context.ts";
import { placesElsewhere } from "../../core/observe/swarm-notes.ts";
import { refuseUnseen } from "../../core/plan/missing-machines.ts";
import { removeAfter, removeRest } from "../../core/resources/remove.ts";
import { type Approval, requireApproved } from "../../core/run/approval.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { templateHeader } from "../../core/run/file-edit.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { putOutOfUse } from "../../state/home/home.ts";
import type { Outcome } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { removePath } from "../../util/fs/files.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { removeMachines } from "../membership/destroy.ts";
import { leaveAll } from "../membership/leave.ts";
import { refuseProtected, unseenEdits } from "./protection.ts";

/**
 * Removes everything that `up` created, except disks, and nothing else: DNS records and the balancer, the machines, the other resources, and the keys. The swarm ends with
 * its machines. At the end, the provider must confirm that it lists no machine with the cluster's tag.
 *
 * @throws BeltError `guard.protected` if the cluster file protects the cluster, `guard.changed` if the machines differ from those
 *   approved, `guard.unseen` if all its machines seem gone and `forget` is not set.
 */
export async function down(
  context: ClusterContext,
  options: Approval & { readonly forget: boolean },
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const existing = await checkDown(context, options, signal);
  const machines = [...existing.values()];
  const asked = checkSwarmLock(context, existing, signal);
  const answer = await asked;
  context.lock.leaveSwarm(); // a lease would outlast a `down` that fails, and block the next
  for (const place of placesElsewhere(context)) await context.journal.record({ kind: "resource", place });
  if (answer?.kind !== "answered" && machines.length > 0 && context.journal.state.swarmId !== undefined)
    emit(context, { event: "note", message: unseenEdits });
  if (await removeAfter(context, { leavesRecords: options.forget }, signal)) results.changed = true;
  if (await leaveAll(context, existing, results, signal, asked))
    await removeMachines(context, machines, results, signal);
  let keptDisks = 0;
  if (results.failures.length === 0) {
    await removeRest(context, signal);
    await provenGone(context, signal);
    if (mayHaveDisks(context))
      keptDisks = await (await import("../../core/resources/disks/kept.ts")).reportKept(context, undefined, signal);
    results.changed = true; // the cluster is forgotten, even if nothing else was left of it
  }
  const outcome = conclude(context, results, machines, `belt down ${context.spec.name}`);
  if (outcome.failures.length === 0) await forget(context);
  return { ...outcome, ...(keptDisks > 0 && { keptDisks }) };
}

/** The guards of {@link down}. Changes nothing, and resolves with the machines to remove, by name. */
export async function checkDown(
  context: ClusterContext,
  { forget: mayForget, ...approval }: Approval & { readonly forget: boolean },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Machine>> {
  refuseProtected(context.spec);
  const existing = await machinesByName(context, signal);
  const machines = [...existing.values()];
  const { plugin } = await context.fleet.open(context.spec.provider);
  if (!mayForget) refuseUnseen(context.spec, context.journal.state, { listed: machines.length, plugin });
  requireApproved(
    approval,
    machines.map(({ name, id }) => ({ action: "destroy", name, id })),
  );
  return existing;
}

async function provenGone(
  context: Pick<ClusterContext, "fleet" | "id" | "journal" | "spec">,
  signal: AbortSignal,
): Promise<void> {
  const machines = [...(await machinesByName(context, signal)).values()];
  // The file still names hosts that were nodes before; they have nothing of ours on them.
  const left = machines.filter(({ given }) => given?.taken !== false).map(({ name }) => name);
  if (left.length === 0) return;
  throw new BeltError("machine.failed", `the provider still lists ${compressNames(left)} after the removal`, {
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
    folder.revision,
    folder.log,
    folder.operators,
    folder.appliedKeys,
    folder.seenChanges,
    folder.providers,
    folder.reserve,
  ])
    await removePath(file);
  await journal.remove();
  const own = await deps.store.specs.read(folder.ownFile);
  if (own === undefined || own.startsWith(templateHeader)) await removePath(folder.path);
}
