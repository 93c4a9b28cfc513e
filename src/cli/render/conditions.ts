import type { Condition } from "../../ops/doctor/condition.ts";
import { findingLine } from "../../util/finding.ts";
import { forCluster } from "../for-cluster.ts";
import { briefNames, fewServices, firstLines, gather } from "./many.ts";

/** A condition on one line, with what to type next. */
export function conditionLine({ what, fix = "" }: Condition, cluster: string | undefined): string {
  return findingLine({ what, fix: forCluster(fix, cluster) });
}

/** A line for each condition. If many services have one, those that are alike share a line, with the first as an example. */
export function conditionLines(conditions: readonly Condition[], cluster: string | undefined): readonly string[] {
  const line = (one: Condition): string => conditionLine(one, cluster);
  const ofServices = conditions.filter(({ service }) => service !== undefined);
  if (ofServices.length <= fewServices) return conditions.map(line);
  const folded = gather(ofServices, ({ service = "", what }) => ({ name: service, text: what }), true).map(
    ({ first, names }) =>
      names.length === 1 ? line(first) : `${names.length} services alike (${briefNames(names, true)}): ${line(first)}`,
  );
  return [...firstLines(folded), ...conditions.filter(({ service }) => service === undefined).map(line)];
}
