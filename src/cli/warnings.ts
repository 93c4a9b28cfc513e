import type { Cluster } from "../api/types.ts";
import type { Observed } from "../core/observe/observed.ts";
import { findingLine } from "../util/finding.ts";
import type { CliContext } from "./context.ts";

/** Whatever endangers the managers, as text. Measuring their disks takes some seconds. */
export async function warningsOf(
  cluster: Pick<Cluster, "warnings" | "backups">,
  observed: Observed,
  { signal }: Pick<CliContext, "signal">,
  measures = false,
): Promise<readonly string[]> {
  const [risks, strays] = await Promise.all([
    cluster.warnings(observed, { measures }, signal),
    cluster.backups.strayManagers(observed, signal),
  ]);
  return [...risks, ...strays.map(findingLine)];
}
