import { removeWith } from "../cloud/remove.ts";
import { removeEach } from "../outcomes.ts";
import type { Provider } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { deleteVm } from "./vms.ts";

/** Deletes machines one by one, because Azure has no bulk call. */
export function openRemove(cloud: Cloud): Provider["remove"] {
  const { client, inventory } = cloud;
  return removeWith(cloud, {
    stillThere: (name) => `Azure accepted the request to delete ${name}, but still lists the machine`,
    timeoutMs: 15 * 60_000,
    everyMs: 5000,
    request: async (clusterId, machines, signal) => {
      const present = await inventory.present(clusterId, machines, signal);
      return await removeEach(machines, 16, async ({ id }) => {
        const vm = present.get(id);
        if (vm) await deleteVm(client, vm, signal);
      });
    },
    remaining: async (clusterId, machines, signal) => [
      ...(await inventory.present(clusterId, machines, signal)).keys(),
    ],
  });
}
