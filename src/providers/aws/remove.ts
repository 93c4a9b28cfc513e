import { messageOf } from "../../util/errors.ts";
import { hasCode } from "../cloud/api/fault.ts";
import { chunks } from "../cloud/create.ts";
import { refusedAll, removeWith } from "../cloud/remove.ts";
import type { RemovalErrors } from "../outcomes.ts";
import type { Machine, Provider } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { disown, terminateInstances } from "./instances.ts";

/** The maximum per call. Source: EC2's API reference, TerminateInstances. */
const mostIds = 1000;
/** How often to check whether instances are gone, or visible by now. */
const pollEveryMs = 4000;
/** How long EC2 may report a new instance as unknown. */
const unseenMs = 60_000;

/** Terminates instances; one call for a whole cluster. */
export function openRemove(cloud: Cloud): Provider["remove"] {
  return removeWith(cloud, {
    stillThere: (name) => `EC2 accepted the request to terminate ${name}, but the instance still exists`,
    timeoutMs: 10 * 60_000,
    everyMs: pollEveryMs,
    request: async (_clusterId, machines, signal) => {
      const failed = machines.filter(({ state }) => state.kind === "failed");
      if (failed.length > 0) await disown(cloud.client, idsOf(failed), signal);
      const refused: [string, Error][] = [];
      for (const some of chunks(machines, mostIds)) refused.push(...(await terminateAll(cloud, some, signal)));
      return new Map(refused);
    },
    remaining: async (clusterId, _machines, signal) =>
      idsOf((await cloud.inventory.list(clusterId, signal)).filter(({ state }) => state.kind !== "failed")),
  });
}

/**
 * Terminates what it can, and returns the errors of the rest. EC2 refuses a whole call if it does not know one of the instances:
 * either it is gone, or it is so new that it is not visible everywhere yet, and then the call is repeated.
 */
async function terminateAll(cloud: Cloud, machines: readonly Machine[], signal: AbortSignal): Promise<RemovalErrors> {
  let rest = machines;
  for (const until = cloud.clock.elapsed() + unseenMs; rest.length > 0;) {
    try {
      await terminateInstances(cloud.client, idsOf(rest), signal);
      return new Map();
    } catch (error) {
      signal.throwIfAborted();
      if (!hasCode(error, /^InvalidInstanceID\.NotFound$/)) return refusedAll(rest, error);
      const unknown = unknownIn(messageOf(error), rest);
      const isOver = cloud.clock.elapsed() >= until;
      const known = rest.filter((machine) => !unknown.has(machine.id) || (isNew(cloud, machine) && !isOver));
      if (known.length === rest.length) await cloud.clock.sleep(pollEveryMs, signal);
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
