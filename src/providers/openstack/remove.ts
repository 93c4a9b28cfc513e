import { unlessGone } from "../cloud/api/fault.ts";
import { removeWith } from "../cloud/remove.ts";
import { waitForAction } from "../cloud/waits.ts";
import { removeEach } from "../outcomes.ts";
import type { Machine, Provider } from "../provider.ts";
import { type Cloud, serverOf } from "./cloud.ts";
import { portsOf, releasePort } from "./network/ports.ts";
import { deleteServer, findServer, listCluster, type Server, serverPath } from "./servers.ts";

/** Deletes servers, and then their ports and floating addresses, which Nova leaves. */
export function openRemove(cloud: Cloud): Provider["remove"] {
  return async (machines, signal) => {
    const deleted = new Set<string>();
    let listed: readonly Server[] = [];
    const outcomes = await removeWith(cloud, {
      stillThere: (name) => `OpenStack accepted the request to delete ${name}, but still lists the server`,
      timeoutMs: 5 * 60_000,
      everyMs: 2000,
      request: (_clusterId, some) =>
        removeEach(some, some.length, async (machine) => {
          if (!(await serverOf(cloud, machine, signal))) return;
          deleted.add(machine.id);
          await deleteServer(cloud.client, machine.id, signal);
        }),
      remaining: async (clusterId) => {
        listed = await listCluster(cloud.client, clusterId, signal);
        return listed.map(({ id }) => id);
      },
    })(machines, signal);
    // The port of a name that another server has is that server's, even before Nova has bound it.
    const taken = new Set(listed.map(({ marks }) => marks.name));
    const gone = outcomes.flatMap(({ kind, machine }) =>
      kind === "removed" && deleted.has(machine.id) ? machine : [],
    );
    const free = gone.filter(({ name }) => !taken.has(name));
    const errors = await removeEach(free, 8, (machine) => clearAfter(cloud, machine, signal));
    signal.throwIfAborted();
    return outcomes.map((outcome) => {
      const error = errors.get(outcome.machine.id);
      return error ? { kind: "failed", machine: outcome.machine, error } : outcome;
    });
  };
}

async function clearAfter(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<void> {
  for (const port of await portsOf(cloud, machine, signal)) {
    if (port.device_id === machine.id) await purge(cloud, machine, signal);
    if (["", machine.id].includes(port.device_id)) await releasePort(cloud, machine.clusterId, port, signal);
  }
}

/** Some clouds only hide a deleted server for a while. It then keeps its port and its disks. */
async function purge({ client, clock }: Cloud, { id, name }: Machine, signal: AbortSignal): Promise<void> {
  if ((await findServer(client, id, signal))?.status !== "SOFT_DELETED") return;
  const call = { path: `${serverPath(id)}/action`, body: { forceDelete: null }, doing: `delete ${name} for good` };
  await client.change({ service: "compute", method: "POST", ...call, isRepeatable: true }, signal).catch(unlessGone);
  const wait = { cloud: "OpenStack", doing: call.doing, timeoutMs: 5 * 60_000, everyMs: 2000 };
  await waitForAction(clock, wait, signal, async () => !(await findServer(client, id, signal)));
}
