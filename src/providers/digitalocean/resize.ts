import type { ResizeControl } from "../provider.ts";
import { mustFind, reach } from "./api/actions.ts";
import type { Cloud } from "./cloud.ts";
import type { Droplet } from "./droplets.ts";
import { powerOff, powerOn } from "./power.ts";
import { sizeSlug } from "./sizes.ts";

/** How long a resize may take. */
const withinMs = 20 * 60_000;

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
    withinMs,
    isReached: ({ size_slug }) => size_slug === slug,
    begin: (sdk, id) => sdk.dropletActions.resizeDroplet(id, false, slug),
  };
}
