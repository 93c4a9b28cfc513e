import { untilNextLook } from "../cloud/together.ts";
import type { Machine, PowerControl, ResizeControl } from "../provider.ts";
import { actWithRetries, mustFind, reach, type Sdk } from "./api/actions.ts";
import type { Cloud } from "./cloud.ts";
import type { Droplet } from "./droplets.ts";
import { sizeSlug } from "./sizes.ts";

/** How long one action may take. */
const withinMs = 5 * 60_000;
/** How long a droplet may take to shut down after it was asked to, and how often that is checked. */
const shutdownMs = 60_000;
const lookEveryMs = 3000;

/** Power control of droplets: a clean shutdown if the operating system responds, otherwise a hard power-off. */
export function openPower(cloud: Cloud): PowerControl {
  return {
    start: (machine, signal) => powerOn(cloud, machine, signal),
    stop: (machine, signal) => powerOff(cloud, machine, signal),
    restart: (machine, signal) => restart(cloud, machine, signal),
  };
}

/** Powers a droplet on; does nothing if it is on. */
export async function powerOn(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  const goal = {
    doing: `power on ${machine.name}`,
    withinMs,
    isReached: ({ status }: Droplet) => status === "active",
    begin: (sdk: Sdk, id: number) => sdk.dropletActions.powerOnDroplet(id),
  };
  await reach(cloud, machine, goal, signal);
}

/** Powers a droplet off; does nothing if it is off. */
export async function powerOff(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  if ((await mustFind(cloud, machine, signal)).status === "off") return;
  if (await shutDown(cloud, machine, signal)) return;
  const goal = {
    doing: `power off ${machine.name}`,
    withinMs,
    isReached: ({ status }: Droplet) => status === "off",
    begin: (sdk: Sdk, id: number) => sdk.dropletActions.powerOffDroplet(id),
  };
  await reach(cloud, machine, goal, signal);
}

/** Reboots a droplet cleanly, or power-cycles it if the operating system does not respond. Powers it on if it is off. */
async function restart(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  if ((await mustFind(cloud, machine, signal)).status === "off") return await powerOn(cloud, machine, signal);
  const doing = `restart ${machine.name}`;
  const gently = { doing, withinMs, begin: (sdk: Sdk, id: number) => sdk.dropletActions.rebootDroplet(id) };
  if ((await actWithRetries(cloud, machine, gently, signal)) === "completed") return;
  const hard = { doing, withinMs, begin: (sdk: Sdk, id: number) => sdk.dropletActions.powerCycleDroplet(id) };
  await actWithRetries(cloud, machine, hard, signal);
}

/** Asks the operating system to shut down; resolves with whether it did. */
async function shutDown(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<boolean> {
  const asking = {
    doing: `shut down ${machine.name}`,
    withinMs,
    begin: (sdk: Sdk, id: number) => sdk.dropletActions.shutdownDroplet(id),
  };
  const isOff = async (): Promise<boolean> => (await mustFind(cloud, machine, signal)).status === "off";
  try {
    await actWithRetries(cloud, machine, asking, signal);
  } catch {
    signal.throwIfAborted();
    return await isOff(); // if not, the hard power-off follows, and reports the problem if it persists
  }
  for (const until = cloud.clock.elapsed() + shutdownMs; ; ) {
    if (await isOff()) return true;
    if (cloud.clock.elapsed() >= until) return false;
    await untilNextLook(cloud.clock, lookEveryMs, signal);
  }
}

/** How long a resize may take. */
const resizeMs = 20 * 60_000;

/** A droplet is resized while it is off; its disk keeps its size, so that it can go back to the old size. */
export function openResize(cloud: Cloud): ResizeControl {
  return {
    restarts: true,
    resize: async (machine, size, signal) => {
      const slug = sizeSlug(size);
      const hasIt = ({ size_slug }: Droplet): boolean => size_slug === slug;
      const droplet = await mustFind(cloud, machine, signal);
      if (!hasIt(droplet)) {
        await powerOff(cloud, machine, signal);
        await reach(cloud, machine, goalOf(machine.name, slug), signal).catch(async (error: unknown) => {
          // Power the machine back on even if the size is not available.
          if (!signal.aborted && machine.state.kind === "running") await powerOn(cloud, machine, signal);
          throw error;
        });
      }
      if (machine.state.kind === "running") await powerOn(cloud, machine, signal);
    },
  };
}

function goalOf(name: string, slug: string): Parameters<typeof reach>[2] {
  return {
    doing: `resize ${name} to ${slug}`,
    withinMs: resizeMs,
    isReached: ({ size_slug }) => size_slug === slug,
    begin: (sdk, id) => sdk.dropletActions.resizeDroplet(id, false, slug),
  };
}
