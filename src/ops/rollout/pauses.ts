import type { LiveCluster } from "../../core/context.ts";
import type { Leniency } from "../../core/run/overrides.ts";
import { election } from "../../swarm/managers.ts";
import { retry } from "../../util/async/retry.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { closedWindow, whenItOpens } from "./order.ts";

/** Who wants a rollout to stop, in words. If it is the window of the cluster file, with the time at which it opens again. */
export interface Pause {
  readonly by: string;
  readonly opensAtMs: number | undefined;
}

/**
 * Who wants a rollout to stop before it changes a machine of this group: somebody who asked for a pause, or the cluster file, whose
 * window has closed. The journal notes it.
 */
export async function whoPauses(
  context: LiveCluster,
  group: string,
  overrides: Pick<Leniency, "outsideWindow">,
  signal: AbortSignal,
): Promise<Pause | undefined> {
  const { deps, journal, lock, spec } = context;
  const closed = closedWindow(group, { spec, atMs: deps.clock.now() }, overrides);
  const asked = await retry(election, deps, signal, () => lock.pausedBy(signal));
  const by = asked ?? (closed && `the cluster file (window ${closed.window})`);
  if (by === undefined) return undefined;
  await journal.record({ kind: "paused", by });
  return { by, opensAtMs: asked === undefined ? closed?.opensAtMs : undefined };
}

/** How far a rollout was when it was paused, by the names of its machines. */
export interface Paused extends Pause {
  readonly done: readonly string[];
  readonly left: readonly string[];
}

/** The end of a command whose rollout was paused. */
export function pausedError({ by, opensAtMs, done, left }: Paused): BeltError {
  const after = done.length === 0 ? "before the first machine" : `after ${compressNames(done)}`;
  return new BeltError("partial", `paused ${after}, as ${by} asked; still to do: ${compressNames(left)}`, {
    hint:
      opensAtMs === undefined
        ? "Go on with: belt rollout resume"
        : `${whenItOpens(opensAtMs)} Go on then with: belt rollout resume. Or let belt wait for it: belt rollout resume --wait --yes`,
  });
}
