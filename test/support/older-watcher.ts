import type { World } from "./world/state.ts";

/** The change to a world in which all heartbeats were written by a release: neither says what it reads, and 0.2.0 sets no format. */
export function heartbeatsOf(release: "0.2.0" | "0.3.0") {
  return (world: World): World =>
    JSON.parse(JSON.stringify(world), (_, value) => {
      if (!value?.["belt.watch"]) return value;
      const record = JSON.stringify({ ...JSON.parse(value["belt.watch"]), abilities: undefined });
      return { ...(release === "0.3.0" && value), "belt.watch": record };
    });
}
