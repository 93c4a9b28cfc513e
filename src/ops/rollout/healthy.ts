import { hostSpecFor } from "../../config/schema/host-settings.ts";
import { answerDeadlineMs, emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { runHook } from "../../core/hosts/steps/hooks.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { Machine } from "../../providers/provider.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";

/** How long a machine may take to be healthy, and how often it is asked. */
const healthyMs = { deadline: 300_000, poll: 5_000 };

/**
 * Waits until the script `healthy` of the cluster file succeeds on a machine that was changed. Without one, there is nothing to do.
 * Until it has succeeded, the journal says so for {@link requireHealthy}, also after an interruption.
 *
 * @throws BeltError `host.unfit` with what it says at the end.
 */
export async function untilHealthy(
  context: LiveCluster,
  view: Pick<PresentView, "machine" | "group">,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = context.deps;
  const { journal, spec } = context;
  const { name } = view.machine;
  const end = clock.elapsed() + healthyMs.deadline;
  const note = { kind: "lacking", machine: name, tasks: {} } as const;
  if (hostSpecFor(spec, view.group)?.hooks.healthy) await journal.record({ ...note, unhealthy: true });
  for (let isTold = false; ; await clock.sleep(healthyMs.poll, signal)) {
    const fault = await faultOf(context, view, signal);
    if (!fault) break;
    if (clock.elapsed() >= end) throw fault;
    if (!isTold) emit(context, { event: "note", message: `waiting until ${name} is healthy: ${fault.message}` });
    isTold = true;
  }
  if (journal.state.lacking.get(name)?.unhealthy) await journal.record(note);
}

/**
 * Refuses to change other machines while one is still not healthy since an earlier command changed it: its engine does not answer, or
 * the script fails.
 *
 * @throws BeltError `guard.unhealthy` with the reason.
 */
export async function requireHealthy(context: LiveCluster, signal: AbortSignal): Promise<void> {
  const noted = [...context.journal.state.lacking].filter(([, { unhealthy }]) => unhealthy);
  const machines = noted.length > 0 ? await machinesByName(context, signal) : undefined;
  for (const [name] of noted) {
    const machine = machines?.get(name);
    const fault = machine && (await faultSinceChange(context, machine, signal));
    if (fault)
      throw new BeltError("guard.unhealthy", `${name} has not been healthy since it was changed: ${fault.message}`, {
        hint: "Repair it, or correct the cluster file, then run the same command again. What it was before: belt rollout undo",
      });
  }
}

/** Why a machine is still not healthy since an earlier command changed it; `undefined` if it is, or always was. */
export async function faultSinceChange(
  context: LiveCluster,
  machine: Machine,
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  const { journal, spec } = context;
  if (!journal.state.lacking.get(machine.name)?.unhealthy) return undefined;
  const isBare = spec.machines.some(({ name, role }) => name === machine.name && role === "bare");
  try {
    if (!isBare) await (await reach(context, machine, signal)).engine.version(signal);
    return await faultOf(context, { machine, group: machine.group }, signal);
  } catch (error) {
    if (!signal.aborted && isBeltError(error)) return error;
    throw error;
  }
}

/** What the script says if it fails. */
async function faultOf(
  { sessions, spec }: Pick<LiveCluster, "sessions" | "spec">,
  { machine, group }: Pick<PresentView, "machine" | "group">,
  signal: AbortSignal,
): Promise<BeltError | undefined> {
  const text = hostSpecFor(spec, group)?.hooks.healthy;
  if (!text) return undefined;
  const connection = await sessions.connect(machine, answerDeadlineMs, signal);
  try {
    await runHook(connection, { name: "healthy", text, engine: spec.engine }, signal);
    return undefined;
  } catch (error) {
    if (isBeltError(error, "host.unfit")) return error;
    throw error;
  }
}
