import { placeProblems } from "../../config/read/parse-spec.ts";
import { formatProblem } from "../../config/read/problems.ts";
import { formatPath } from "../../config/read/tree.ts";
import type { ResourceProblem } from "../../providers/resources/resource.ts";
import type { BeltError } from "../../util/errors.ts";
import { refusal } from "../../util/finding.ts";
import type { ClusterContext } from "../context.ts";
import { readSpecText } from "../load-spec.ts";
import { paramsOf } from "../variables.ts";

/**
 * The error for problems that a provider or a DNS service has with the cluster file: code `spec.invalid`, each problem with its line
 * and column, and their hints. If the file cannot be read any more, the problems have only their keys.
 */
export async function problemsInFile(
  { deps, source, given }: Pick<ClusterContext, "deps" | "source" | "given">,
  problems: readonly ResourceProblem[],
): Promise<BeltError> {
  const read = await readSpecText(source, deps).catch(() => undefined);
  const lines = read
    ? placeProblems({ ...read, ...paramsOf(given, deps.env) }, problems).map(formatProblem)
    : problems.map(({ key, message }) => `${formatPath(key)}: ${message}`);
  const count = problems.length === 1 ? "one problem" : `${problems.length} problems`;
  const title = `${read?.file ?? "the cluster file"} has ${count}\n`;
  const placed = lines.map((message) => ({ message }));
  return refusal("spec.invalid", placed, { title, separator: "\n", after: problems.map(({ hint }) => hint) });
}
