/** Changes to services that wait for their data after a restore. They are stored, and take effect when the services start. */

import type { RawObject } from "../../swarm/engine.ts";
import type { LiveService, LiveStack } from "../../swarm/stacks/live.ts";
import { isJob, isMigration, nameOf } from "../../swarm/stacks/spec.ts";
import { type Halt, haltedSpec, haltOf } from "../../swarm/tasks/data-spec.ts";
import { asOneShot } from "../../swarm/tasks/migration-spec.ts";

/** The halt of a service that waits for data. */
export function waitOf({ spec, oneShot }: LiveService): Halt | undefined {
  const halt = haltOf(oneShot ?? spec);
  return halt?.lacks && halt;
}

/** The halt that a deploy gives a service. New services and jobs wait with their stack. */
export function waitFor({ services }: LiveStack, spec: RawObject): Halt | undefined {
  const now = services.get(nameOf(spec));
  if (now && (waitOf(now) || !isJob(spec))) return waitOf(now);
  const other = [...services.values()].map(waitOf).find((halt) => halt && !halt.avoids);
  return other && { ...other, lacks: [] };
}

/** The spec that the engine gets for a service that waits; `undefined` for any other. */
export function waitingSpec(live: LiveStack, spec: RawObject): RawObject | undefined {
  const halt = waitFor(live, spec);
  return halt && haltedSpec(isMigration(spec) ? asOneShot(spec) : spec, halt);
}

/** The warning that some of these services stay stopped, if any do. */
export function waitingWarnings(services: Iterable<LiveService>): readonly string[] {
  const all = [...services];
  const holdsJobs = all.map(waitOf).some((halt) => halt && !halt.avoids);
  const order =
    holdsJobs && all.some(({ spec }) => isMigration(spec)) ? ", and a migration that is due then runs last" : "";
  const byCommand = Map.groupBy(all.filter(waitOf), (one) => waitOf(one)?.command);
  const titleOf = (one: LiveService): string => (waitOf(one)?.avoids ? `${one.name} on another node` : one.name);
  return [...byCommand].map(
    ([command, some]) =>
      `no task of ${some.map(titleOf).join(", ")} starts before its data is back${order}: ${command}`,
  );
}
