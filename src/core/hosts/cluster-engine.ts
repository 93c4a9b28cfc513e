import type { Journal } from "../../state/journal/journal.ts";
import type { ClusterEngine } from "../../state/journal/state.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { type LiveCluster, machinesByName } from "../context.ts";
import { querySwarm, readingDeadlineMs } from "../observe/query-swarm.ts";
import { clusterEngineOf, engineReported } from "../plan/engine-choice.ts";
import { settingsLabel } from "../plan/owned-labels.ts";
import { fittedMtuIn } from "./settings.ts";
import type { EngineChoice } from "./steps/step.ts";

/**
 * One choice of the engine for all machines of a command, and whether new engines rotate their logs: they do unless the swarm has nodes
 * from before engines were fitted. The swarm is asked only once a machine gets its first engine.
 */
export function engineChoicesFor(
  context: LiveCluster,
  signal: AbortSignal,
): { readonly engineChoice: EngineChoice; readonly rotatesLogs: () => Promise<boolean> } {
  const { journal, spec } = context;
  const hasSwarm = journal.state.swarmId !== undefined; // one that this command starts says nothing new
  const query = async (): Promise<readonly SwarmNode[] | undefined> => {
    const answer =
      hasSwarm && (await querySwarm(context, await machinesByName(context, signal), signal, readingDeadlineMs));
    return answer && answer.kind === "answered" ? answer.nodes : undefined;
  };
  let queried: ReturnType<typeof query> | undefined;
  const nodes = (): ReturnType<typeof query> => (queried ??= query());
  const find = async (): Promise<ClusterEngine | undefined> => {
    const engine = clusterEngineOf(spec.engine, await nodes(), journal.state.engine);
    return engine && (await recordEngine(journal, engine));
  };
  let chosen: Promise<ClusterEngine> | undefined;
  let found: Promise<ClusterEngine | undefined> | undefined;
  const engineChoice: EngineChoice = {
    known: () => {
      found ??= find();
      return chosen ?? found;
    },
    settle: (engine) => (chosen ??= recordEngine(journal, engine)),
  };
  const rotatesLogs = async (): Promise<boolean> => {
    const labels = ((await nodes()) ?? []).flatMap(({ labels }) => labels[settingsLabel] ?? []);
    return !hasSwarm || (labels.length > 0 && labels.every((label) => fittedMtuIn(label) !== undefined));
  };
  return { engineChoice, rotatesLogs };
}

/** Records the engine that new machines get, if it is another one than before. */
export async function recordEngine(journal: Journal, engine: ClusterEngine): Promise<ClusterEngine> {
  const { version, source } = journal.state.engine ?? {};
  if (version !== engine.version || source !== engine.source) await journal.record({ kind: "engine", ...engine });
  return engine;
}

/** {@link recordEngine} for a version as an engine reports it, which says less of its source than a record may. */
export async function recordRunning(journal: Journal, version: string): Promise<void> {
  const engine = engineReported(version);
  if (engine.version !== journal.state.engine?.version) await recordEngine(journal, engine);
}
