import type { Clock } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import type { Machine, RemoveOutcome } from "../provider.ts";

/** How one cloud removes machines. */
export interface Removal {
  readonly clock: Clock;
  /** The message for a machine that is still there although the cloud accepted its deletion: start and end of the sentence. */
  readonly words: { readonly ordered: (name: string) => string; readonly remains: string };
  /** How long a machine may still be listed after that, and how often to check: one list for all. In milliseconds. */
  readonly fadingMs: number;
  readonly lookEveryMs: number;
  /** Requests the removal of machines of one cluster; resolves with the errors of those that were refused, by machine id. */
  order(clusterId: string, machines: readonly Machine[], signal: AbortSignal): Promise<ReadonlyMap<string, Error>>;
  /** The ids of those that still exist. */
  remaining(clusterId: string, machines: readonly Machine[], signal: AbortSignal): Promise<ReadonlySet<string>>;
}

/** Removes machines, and resolves when they are no longer listed. The id tells a machine from a newer one with the same name. */
export async function removeWith(
  removal: Removal,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const errors = new Map<string, Error>();
  for (const [clusterId, some] of Map.groupBy(machines, (machine) => machine.clusterId))
    for (const [id, error] of await removeFrom(removal, clusterId, some, signal)) errors.set(id, error);
  return machines.map((machine) => {
    const error = errors.get(machine.id);
    return error ? { kind: "failed", machine, error } : { kind: "removed", machine };
  });
}

/** The same error for every machine of a failed call. */
export function refusedAll(machines: readonly Machine[], reason: unknown): ReadonlyMap<string, Error> {
  return new Map(machines.map(({ id }) => [id, errorOf(reason)]));
}

/** The errors of calls about one machine each, by machine id. */
export function refusedAmong(
  machines: readonly Machine[],
  results: readonly PromiseSettledResult<unknown>[],
): ReadonlyMap<string, Error> {
  return new Map(
    machines.flatMap(({ id }, index) => {
      const result = results[index];
      return result?.status === "rejected" ? [[id, errorOf(result.reason)] as const] : [];
    }),
  );
}

function errorOf(reason: unknown): Error {
  return reason instanceof Error ? reason : new BeltError("internal", String(reason));
}

async function removeFrom(
  removal: Removal,
  clusterId: string,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Error>> {
  const refused = await removal.order(clusterId, machines, signal);
  signal.throwIfAborted();
  const ordered = machines.filter(({ id }) => !refused.has(id));
  const left = await untilGone(removal, clusterId, ordered, signal);
  return new Map([...refused, ...left.map((machine) => [machine.id, stillThere(removal, machine)] as const)]);
}

async function untilGone(
  { clock, fadingMs, lookEveryMs, remaining }: Removal,
  clusterId: string,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  if (machines.length === 0) return [];
  for (const until = clock.elapsed() + fadingMs; ; ) {
    const ids = await remaining(clusterId, machines, signal);
    const left = machines.filter(({ id }) => ids.has(id));
    if (left.length === 0 || clock.elapsed() >= until) return left;
    await clock.sleep(lookEveryMs, signal);
  }
}

function stillThere({ words }: Removal, { name }: Machine): BeltError {
  return new BeltError("provider.unavailable", `${words.ordered(name)}, and ${words.remains}`, {
    hint: "Run the same command again in a minute.",
    retryable: true,
  });
}
