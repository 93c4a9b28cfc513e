import { type ResolvedTarget, resolveTargetAround } from "../../api/target.ts";
import type { CliContext } from "../context.ts";

/**
 * The cluster, file or template that a command acts on, by the rule in `cluster/aim.ts`.
 *
 * @param canBegin whether the command can start from a template if there is no cluster yet.
 * @throws BeltError `usage.no-cluster`
 */
export async function resolveTargetAt(
  context: CliContext,
  word: string | undefined,
  canBegin: boolean,
): Promise<ResolvedTarget> {
  const { io, globals, library } = context;
  const around = {
    cwd: io.cwd,
    env: io.env,
    exists: io.host.exists,
    home: library.home,
    clusterNames: library.clusterNames,
    currentCluster: library.currentCluster,
    templates: async () => (await library.templates()).map(({ name }) => name),
  };
  return await resolveTargetAround({ word, cluster: globals.cluster }, around, canBegin);
}
