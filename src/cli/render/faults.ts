import { type FindingReport, findingLine } from "../../util/finding.ts";
import { forCluster } from "../for-cluster.ts";
import { withBriefNames } from "./many.ts";

/** How many findings of the diagnosis are printed; the JSON has all. */
const mostShown = 16;

/** The findings of the diagnosis among these, as every command prints them. Not wrapped: a broken command cannot be pasted. */
export function faultLines(findings: readonly FindingReport[], cluster?: string): readonly string[] {
  const faults = findings.filter(({ rung }) => rung !== undefined);
  const lines = faults
    .slice(0, mostShown)
    .map((one) => forCluster(findingLine({ ...one, what: withBriefNames(one.what) }), cluster));
  return faults.length > mostShown ? [...lines, `... and ${faults.length - mostShown} more: belt doctor`] : lines;
}
