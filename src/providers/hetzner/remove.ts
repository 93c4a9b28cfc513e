import { mapBounded } from "../../util/async/concurrency.ts";
import { type Removal, refusedAmong } from "../cloud/remove.ts";
import { patiently } from "./actions.ts";
import type { Cloud } from "./cloud.ts";
import { deleteServer } from "./servers.ts";

/** How many deletions run in parallel. */
const sideBySide = 8;

/** Deletes servers one by one, because Hetzner has no bulk call. */
export function removalOn(cloud: Cloud): Removal {
  const { client, inventory, clock } = cloud;
  return {
    clock,
    words: { ordered: (name) => `Hetzner accepted the deletion of ${name}`, remains: "still lists it" },
    fadingMs: 3 * 60_000,
    lookEveryMs: 3000,
    order: async (_clusterId, machines, signal) => {
      const results = await mapBounded(machines, sideBySide, ({ id }) =>
        patiently(cloud, signal, () => deleteServer(client, id, signal)),
      );
      signal.throwIfAborted();
      const refused = refusedAmong(machines, results);
      inventory.drop(machines.filter(({ id }) => !refused.has(id)));
      return refused;
    },
    remaining: async (clusterId, _machines, signal) =>
      new Set((await inventory.list(clusterId, signal)).map(({ id }) => id)),
  };
}
