import { type ClusterContext, type EngineContext, reach } from "../../core/context.ts";
import { reviveContainerd } from "../../core/hosts/engine/containerd.ts";
import { readLastLog } from "../../core/hosts/engine/engine-log.ts";
import { restartEngine } from "../../core/hosts/swarm-state.ts";
import type { PhaseResult } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { unlockAgain } from "./unlock.ts";

/** Restarts a machine's engine, and unlocks it if it is a locked manager. The caller has asked the guards. @throws BeltError `ssh.*` */
export async function restartEngineOn(
  context: EngineContext & Pick<ClusterContext, "journal" | "unlockKeys">,
  machine: Machine,
  signal: AbortSignal,
): Promise<Required<PhaseResult>> {
  const { connection, engine } = await reach(context, machine, signal);
  await context.journal.around("power", machine.name, async () => {
    await reviveContainerd(connection, signal);
    await restartEngine(connection, signal).catch(async (cause: unknown) => {
      if (!isBeltError(cause, "ssh.command-failed")) throw cause;
      const { text } = await readLastLog(connection, signal);
      if (text === "no output") throw cause;
      const hint = "To see the cause and its fix: belt doctor";
      throw new BeltError(cause.code, `${machine.name}: the engine does not start: ${text}`, { hint, cause });
    });
  });
  await unlockAgain(context, engine, signal);
  return { effect: "changed", detail: "its engine was restarted" };
}
