import { untilNextLook } from "../cloud/together.ts";
import type { Machine, PowerControl, ResizeControl } from "../provider.ts";
import { act, mustFind, reach } from "./actions.ts";
import type { Cloud } from "./cloud.ts";
import { optionsOf } from "./options.ts";
import type { Server } from "./servers.ts";
import { serverType } from "./sizes.ts";

/** How long one action may take. */
const withinMs = 5 * 60_000;
/** How long a server may take to shut down after it was asked to, and how often that is checked. */
const shutdownMs = 60_000;
const lookEveryMs = 3000;

const isOn = ({ status }: Server): boolean => status === "running";
const isOff = ({ status }: Server): boolean => status === "off";

/** Power control of servers: a clean shutdown if the operating system responds, otherwise a hard power-off. They keep their addresses. */
export function openPower(cloud: Cloud): PowerControl {
  return {
    start: (machine, signal) => powerOn(cloud, machine, signal),
    stop: (machine, signal) => powerOff(cloud, machine, signal),
    restart: async (machine, signal) => {
      if (isOff(await mustFind(cloud, machine, signal))) return await powerOn(cloud, machine, signal);
      await act(cloud, machine, { doing: `restart ${machine.name}`, action: "reboot", withinMs }, signal);
    },
  };
}

/** Powers a server on; does nothing if it is on. */
export async function powerOn(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  const goal = { doing: `power on ${machine.name}`, action: "poweron", withinMs, isReached: isOn };
  await reach(cloud, machine, goal, signal);
}

/** Powers a server off; does nothing if it is off. */
export async function powerOff(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  if (isOff(await mustFind(cloud, machine, signal))) return;
  const { clock } = cloud;
  // The action ends when the operating system was asked, not when it did.
  await act(cloud, machine, { doing: `shut down ${machine.name}`, action: "shutdown", withinMs }, signal);
  for (
    const until = clock.elapsed() + shutdownMs;
    clock.elapsed() < until;
    await untilNextLook(clock, lookEveryMs, signal)
  )
    if (isOff(await mustFind(cloud, machine, signal))) return;
  const goal = { doing: `power off ${machine.name}`, action: "poweroff", withinMs, isReached: isOff };
  await reach(cloud, machine, goal, signal);
}

/** How long a resize may take: the server moves to another host. */
const resizeMs = 30 * 60_000;

/** A server is resized while it is off. Its disk keeps its size, so that it can go back, unless the file says that it grows. */
export function openResize(cloud: Cloud): ResizeControl {
  return {
    restarts: true,
    resize: async (machine, size, signal) => {
      const type = serverType(size);
      const hasIt = ({ server_type }: Server): boolean => server_type.name === type;
      if (!hasIt(await mustFind(cloud, machine, signal))) {
        await powerOff(cloud, machine, signal);
        const body = { server_type: type, upgrade_disk: optionsOf(cloud.options).growDisk };
        const doing = `resize ${machine.name} to ${type}`;
        const goal = { doing, action: "change_type", body, withinMs: resizeMs, isReached: hasIt };
        await reach(cloud, machine, goal, signal).catch(async (error: unknown) => {
          // Power the machine back on even if the size is not available.
          if (!signal.aborted && machine.state.kind === "running") await powerOn(cloud, machine, signal);
          throw error;
        });
      }
      if (machine.state.kind === "running") await powerOn(cloud, machine, signal);
    },
  };
}
