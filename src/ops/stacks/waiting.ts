/** Changes to services that wait for their data after a restore. They are stored, and take effect when the services start. */

import { emit, type LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { RawObject } from "../../swarm/engine.ts";
import type { LiveService, LiveStack } from "../../swarm/stacks/live.ts";
import { isJob, isMigration, nameOf, withValue } from "../../swarm/stacks/spec.ts";
import { type Halt, haltedSpec, haltOf, resumedSpec } from "../../swarm/tasks/data-spec.ts";
import { asOneShot } from "../../swarm/tasks/migration-spec.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import type { InPlace } from "./in-place.ts";
import type { StackOptions } from "./types.ts";

/** The halt of a service that waits for data. */
export function waitOf({ spec, oneShot }: LiveService): Halt | undefined {
  const halt = haltOf(oneShot ?? spec);
  return halt?.lacks && halt;
}

/** The halt that a deploy gives a service. New services and jobs wait with their stack. */
export function waitFor({ services }: LiveStack, spec: RawObject): Halt | undefined {
  const now = services.get(nameOf(spec));
  if (now && (waitOf(now) || !isJob(spec))) return waitOf(now);
  const other = [...services.values()].map(waitOf).find(Boolean);
  return other && { ...other, lacks: [] };
}

/** The spec that the engine gets for a service that waits; `undefined` for any other. */
export function waitingSpec(live: LiveStack, spec: RawObject): RawObject | undefined {
  const halt = waitFor(live, spec);
  return halt && haltedSpec(isMigration(spec) ? asOneShot(spec) : spec, halt);
}

/** The warning that some of these services stay stopped, if any do. */
export function waitingWarnings(services: Iterable<LiveService>): readonly string[] {
  const byCommand = Map.groupBy([...services].filter(waitOf), (one) => waitOf(one)?.command);
  return [...byCommand].map(
    ([command, some]) =>
      `no task of ${some.map(({ name }) => name).join(", ")} starts before its data is back: ${command}`,
  );
}

/** Scales services that wait. A restart that allows the loss of data starts their stacks without it. */
export async function changeWaiting(
  context: LiveCluster,
  { managers, waiting }: { readonly managers: OpenSwarm; readonly waiting: readonly LiveService[] },
  { change, allowDataLoss, onWarning }: StackOptions & { readonly change: InPlace },
  signal: AbortSignal,
): Promise<void> {
  const names = waiting.map(({ name }) => name);
  let staying = waiting;
  if (change.kind === "scale") {
    const { ServiceGroup } = await import("../volumes/services.ts");
    await new ServiceGroup(context, managers, names).change((spec) => {
      const halt = haltOf(spec);
      const scaled = withValue(resumedSpec(spec), ["Mode", "Replicated", "Replicas"], change.replicas[nameOf(spec)]);
      return halt ? haltedSpec(scaled, halt) : scaled;
    }, signal);
  } else {
    const { startWaiting } = await import("../backup/waiting.ts");
    const arrivals = { restored: [], givenUp: allowDataLoss ? names : [] };
    const { started, failure } = await startWaiting(context, managers, arrivals, signal);
    if (failure) throw new BeltError("stack.failed", failure, { hint: `All tasks: ${belt("ps", ...started)}` });
    staying = waiting.filter(({ name }) => !started.includes(name));
  }
  for (const message of waitingWarnings(staying)) {
    emit(context, { event: "note", message });
    onWarning?.(message);
  }
}
