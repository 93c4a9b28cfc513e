import { type ClusterContext, type EngineContext, reach } from "../../core/context.ts";
import { restartEngine } from "../../core/hosts/swarm-state.ts";
import type { PhaseResult } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { unlockAgain } from "./unlock.ts";

/** Restarts a machine's engine, and unlocks it if it is a locked manager. The caller has asked the guards. @throws BeltError `ssh.*` */
export async function restartEngineOn(
  context: EngineContext & Pick<ClusterContext, "journal" | "unlockKeys">,
  machine: Machine,
  signal: AbortSignal,
): Promise<Required<PhaseResult>> {
  const { connection, engine } = await reach(context, machine, signal);
  await context.journal.around("power", machine.name, () => restartEngine(connection, signal));
  await unlockAgain(context, engine, signal);
  return { effect: "changed", detail: "its engine was restarted" };
}
