import { mapBounded } from "../../util/async/concurrency.ts";
import { type Removal, refusedAmong } from "../cloud/remove.ts";
import type { Cloud } from "./cloud.ts";
import { deleteVm } from "./vms.ts";

/** How many deletions run in parallel. */
const sideBySide = 16;

/** Deletes machines one by one, because Azure has no bulk call. */
export function removalOn({ client, inventory, clock }: Cloud): Removal {
  return {
    clock,
    words: { ordered: (name) => `Azure accepted the deletion of ${name}`, remains: "still lists it" },
    fadingMs: 15 * 60_000,
    lookEveryMs: 5000,
    order: async (clusterId, machines, signal) => {
      const present = await inventory.present(clusterId, machines, signal);
      const results = await mapBounded(machines, sideBySide, async ({ id }) => {
        const place = present.get(id);
        if (place) await deleteVm(client, place, signal);
      });
      const refused = refusedAmong(machines, results);
      inventory.drop(machines.flatMap(({ id }) => (refused.has(id) ? [] : [id])));
      return refused;
    },
    remaining: async (clusterId, machines, signal) =>
      new Set((await inventory.present(clusterId, machines, signal)).keys()),
  };
}
