import type { ClusterSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { paramsOf } from "../../core/variables.ts";
import type { Backup } from "../../state/bundle.ts";
import { BeltError } from "../../util/errors.ts";
import { fileOf, skeletonOf } from "../access/read-bundle.ts";

/**
 * The managers that may still have the swarm: those of the cluster file, and those that only the backup's file names. A copy is
 * beside whatever lives.
 *
 * @throws BeltError `usage.invalid` if the file has no manager; `guard.quorum` if it has other providers for its managers: nobody
 *   would check whether the former ones live.
 */
export async function possibleHolders(
  { spec, given, deps }: Pick<ClusterContext, "deps" | "given" | "spec">,
  backup: Backup,
  isCopy: boolean,
): Promise<readonly string[]> {
  const managers = managersOf(spec);
  if (managers.length === 0) throw noManagerLeft();
  if (isCopy) return managers;
  // The providers are loaded already, and a value that the backup lacks may be known here.
  const { plugins: _, ...loaded } = deps;
  const known = { ...loaded, env: paramsOf(given, deps.env).env, emit: () => {} };
  const former = await skeletonOf(fileOf(backup), "the backup's cluster file", known);
  const now = managersAt(spec);
  const left = [...managersAt(former)].filter((provider) => !now.has(provider));
  if (left.length === 0)
    return [...managers, ...managersOf(former).filter((name) => spec.machines.every((one) => one.name !== name))];
  const message = `the managers in the backup use the provider ${left.join(", ")}, but no manager in the cluster file does, so belt cannot check whether they still run`;
  throw new BeltError("guard.quorum", message, {
    hint: "To restore a copy onto other machines, change the name key in the cluster file, then run: belt restore BACKUP --onto FILE",
  });
}

/** The names of a cluster file's managers. */
export function managersOf({ machines }: ClusterSpec): readonly string[] {
  return machines.filter(({ role }) => role === "manager").map(({ name }) => name);
}

/** The error for a restore without a machine to restore on. */
export function noManagerLeft(): BeltError {
  return new BeltError("usage.invalid", "the cluster file has no manager to restore the swarm on", {
    reason: "setting",
    hint: "Add a manager with a new name to the cluster file.",
  });
}

function managersAt({ machines }: ClusterSpec): ReadonlySet<string> {
  return new Set(machines.filter(({ role }) => role === "manager").map(({ provider }) => provider));
}
