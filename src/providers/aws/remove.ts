import { messageOf } from "../../util/errors.ts";
import { type Removal, refusedAll } from "../cloud/remove.ts";
import type { Machine } from "../provider.ts";
import { codeOf } from "./api/codes.ts";
import type { Cloud } from "./cloud.ts";
import { disown, terminateInstances } from "./instances.ts";

/** The maximum per call. Source: EC2's API reference, TerminateInstances. */
const mostIds = 1000;
/** How often to check whether instances are gone, or visible by now. */
const lookEveryMs = 4000;
/** How long EC2 may report a new instance as unknown. */
const unseenMs = 60_000;

/** Terminates instances; one call for a whole cluster. */
export function removalOn(cloud: Cloud): Removal {
  const { client, inventory, clock } = cloud;
  return {
    clock,
    words: { ordered: (name) => `EC2 accepted the termination of ${name}`, remains: "it still exists" },
    fadingMs: 10 * 60_000,
    lookEveryMs,
    order: async (_clusterId, machines, signal) => {
      const failed = machines.filter(({ state }) => state.kind === "failed");
      if (failed.length > 0) await disown(client, idsOf(failed), signal);
      const refused = new Map<string, Error>();
      for (let at = 0; at < machines.length; at += mostIds)
        for (const [id, error] of await terminateAll(cloud, machines.slice(at, at + mostIds), signal))
          refused.set(id, error);
      signal.throwIfAborted();
      inventory.drop(machines.filter(({ id }) => !refused.has(id)));
      return refused;
    },
    remaining: async (clusterId, _machines, signal) => {
      const listed = await inventory.list(clusterId, signal);
      return new Set(idsOf(listed.filter(({ state }) => state.kind !== "failed")));
    },
  };
}

/**
 * Terminates what it can, and returns the errors of the rest. EC2 refuses a whole call if it does not know one of the instances:
 * either it is gone, or it is so new that it is not visible everywhere yet, and then the call is repeated.
 */
async function terminateAll(
  cloud: Cloud,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Error>> {
  let rest = machines;
  for (const until = cloud.clock.elapsed() + unseenMs; rest.length > 0; ) {
    try {
      await terminateInstances(cloud.client, idsOf(rest), signal);
      return new Map();
    } catch (error) {
      signal.throwIfAborted();
      if (codeOf(error) !== "InvalidInstanceID.NotFound") return refusedAll(rest, error);
      const unknown = unknownIn(messageOf(error), rest);
      const isOver = cloud.clock.elapsed() >= until;
      const known = rest.filter((machine) => !unknown.has(machine.id) || (isNew(cloud, machine) && !isOver));
      if (known.length === rest.length) await cloud.clock.sleep(lookEveryMs, signal);
      rest = known;
    }
  }
  return new Map();
}

/** The ids that EC2's reply reports as unknown; all of them if it names none. */
function unknownIn(message: string, machines: readonly Machine[]): ReadonlySet<string> {
  const named = new Set(message.match(/i-[0-9a-f]+/g) ?? []);
  const some = idsOf(machines).filter((id) => named.has(id));
  return new Set(some.length > 0 ? some : idsOf(machines));
}

function isNew({ clock }: Cloud, { createdAt }: Machine): boolean {
  return clock.now() - Date.parse(createdAt) < unseenMs;
}

function idsOf(machines: readonly Machine[]): readonly string[] {
  return machines.map(({ id }) => id);
}
