import type { ClusterContext } from "../../core/context.ts";
import type { Connection } from "../../ssh/connection.ts";
import { keepKeys } from "./authorized-keys.ts";
import { readOperators } from "./operators.ts";

/**
 * Updates the operators' keys on a machine that was created later, or that did not answer when access was given or ended. Does
 * not ask the machine if no operator was ever given access.
 *
 * @returns whether anything was changed.
 */
export async function letOperatorsIn(
  { folder, deps, journal }: Pick<ClusterContext, "deps" | "folder" | "journal">,
  connection: Connection,
  signal: AbortSignal,
): Promise<boolean> {
  const operators = await readOperators(folder, deps.clock.now());
  if (operators.length === 0 || !(await keepKeys(connection, operators, "look", signal)).differs) return false;
  await journal.around("grant", connection.name, () => keepKeys(connection, operators, "write", signal));
  return true;
}
