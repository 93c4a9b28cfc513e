import type { Machine, RemoveOutcome } from "../../../providers/provider.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { answerDeadlineMs, emit, type LiveCluster } from "../../context.ts";
import { mustRunScript } from "../../hosts/steps/script.ts";
import { disksAt } from "./find.ts";
import { fenceScript } from "./scripts.ts";

/**
 * Takes the disks from machines of one provider that are about to be destroyed. A disk that may still be written to stays attached
 * until its machine is gone.
 *
 * @returns the machines for which that failed, and which must stay.
 */
export async function fenceDisks(
  context: LiveCluster,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const at = machines[0] && (await disksAt(context, machines[0].provider, signal));
  if (!at) return [];
  const results = await mapBounded(machines, 8, async (machine) => {
    const disks = at.listed.filter(({ attachedTo }) => attachedTo === machine.id);
    // Before the engine stops: the machine stays, and must go on working.
    for (const { name, fault } of machine.state.kind === "running" ? disks : [])
      if (fault)
        throw new BeltError("provider.refused", `cannot detach the disk ${name} of ${machine.name}: ${fault.message}`, {
          hint: fault.hint,
        });
    const names = disks.map(({ name }) => name);
    if (disks.length === 0 || !(await stopWrites(context, machine, names, signal))) return;
    emit(context, { event: "note", machine: machine.name, message: `detaching the disk ${names.join(", ")}` });
    for (const disk of disks) await at.driver.detach(disk, signal);
  });
  signal.throwIfAborted();
  return machines.flatMap((machine, index) => {
    const result = results[index];
    return result?.status === "rejected" ? [{ kind: "failed", machine, error: result.reason }] : [];
  });
}

/** Resolves with whether the disks are known to be unmounted, or the machine to be off. */
async function stopWrites(
  context: LiveCluster,
  machine: Machine,
  names: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  if (machine.state.kind === "running")
    try {
      const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
      await mustRunScript(connection, fenceScript(names), signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      const message = `${messageOf(error)}; its disks stay attached until it is off`;
      emit(context, { event: "note", machine: machine.name, message });
      const { power } = (await context.fleet.open(machine.provider)).provider;
      await power?.stop(machine, signal).catch(() => signal.throwIfAborted()); // its removal ends it too
    }
  return (await context.fleet.lookAt(machine, signal))?.state.kind === "stopped";
}
