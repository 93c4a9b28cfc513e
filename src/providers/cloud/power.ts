import type { Clock } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import { isOwnAddress } from "../../util/net/own-address.ts";
import type { Machine, PowerControl, Provider, ResizeControl } from "../provider.ts";
import { pollInStep } from "./waits.ts";

/** The call that gives a machine a size while it is off; `undefined` if it has that size. */
type PlanResize = (
  machine: Machine,
  size: string,
  signal: AbortSignal,
) => Promise<(() => Promise<unknown>) | undefined>;

/** A cloud's power control, and the resizing built on it: power off, change the size, and power on if the machine ran. */
export function withResize(power: PowerControl, plan: PlanResize): Required<Pick<Provider, "power" | "resize">> {
  const resize: ResizeControl["resize"] = async (machine, size, signal) => {
    const change = await plan(machine, size, signal);
    if (change) await power.stop(machine, signal);
    try {
      await change?.();
    } finally {
      // Also if the size is not available.
      if (!signal.aborted && machine.state.kind === "running") await power.start(machine, signal);
    }
    signal.throwIfAborted();
  };
  return { power, resize: { restarts: true, resize } };
}

/**
 * Power control for a cloud whose own `reboot` is only a request to the operating system: a frozen one ignores it, and the API does not
 * show that. A restart is therefore a stop, which cuts the power if it must, and a start. Only the machine that belt itself runs on
 * gets the request, because nobody would be left to start it.
 */
export function withRestart(
  { start, stop }: Pick<PowerControl, "start" | "stop">,
  reboot: (machine: Machine, signal: AbortSignal) => Promise<unknown>,
): PowerControl {
  const restart: PowerControl["restart"] = async (machine, signal) => {
    if (isOwnAddress(machine.publicAddress ?? machine.privateAddress)) {
      await reboot(machine, signal);
      return;
    }
    await stop(machine, signal);
    await start(machine, signal);
  };
  return { start, stop, restart };
}

/** Whether a machine that was asked to shut down is off within a minute. If not, its operating system does not respond. */
export async function goesOff(clock: Clock, signal: AbortSignal, isOff: () => Promise<boolean>): Promise<boolean> {
  return (await pollInStep(clock, { ms: 60_000, everyMs: 3000 }, signal, isOff)) ?? false;
}

/** The error for a machine that its cloud no longer has. */
export function machineMissing(message: string): BeltError {
  return new BeltError("machine.missing", message, {
    hint: "If the machine is still in the cluster file, recreate it with: belt up",
  });
}
