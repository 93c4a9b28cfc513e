import type { ScalePlan } from "../../ops/apply/scale-plan.ts";
import type { Shortage } from "../../swarm/tasks/moves.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { count } from "../arguments/units.ts";
import { guardLines } from "./guard.ts";

/** The machines to create, those to finish, those to remove and why, and the guard's verdict on each manager to remove, one per line. */
export function scaleLines(plan: ScalePlan): readonly string[] {
  const { coming, unfinished, going, replaced, guard, shortages } = plan;
  const made = coming.filter((name) => !unfinished.includes(name));
  return [
    ...(made.length > 0 ? [`New: ${count(made.length, "machine")} (${compressNames(made)})`] : []),
    ...(unfinished.length > 0
      ? [`Set up: ${count(unfinished.length, "existing machine")} (${compressNames(unfinished)})`]
      : []),
    ...going.map(({ name, why }) => `Remove: ${name} (${why})`),
    ...replaced.map((group) => `All machines of ${group} would be replaced by new ones.`),
    ...shortages.map(shortageLine),
    ...guardLines(guard),
  ];
}

/** What happens to a service when nodes are removed. */
export function shortageLine({ service, says }: Shortage): string {
  return `Service ${service} ${says}`;
}

/** The same as the JSON document of `belt scale --dry-run --json`, without its version. */
export function scaleJson(cluster: string, plan: ScalePlan): Readonly<Record<string, unknown>> {
  const { coming, unfinished, going, replaced, guard, bound, shortages, file } = plan;
  const { verdict, reasons, offer = null } = guard;
  const { copied: _, ...change } = file.change;
  const machines = { coming, unfinished, going, replaced };
  return { cluster, ...machines, bound, shortages, file: change, guard: { verdict, reasons, offer } };
}
