import type { Journal } from "../../state/journal/journal.ts";
import type { ClusterEngine } from "../../state/journal/state.ts";
import { type LiveCluster, machinesByName } from "../context.ts";
import { querySwarm, readingDeadlineMs } from "../observe/query-swarm.ts";
import { clusterEngineOf, engineReported } from "../plan/engine-choice.ts";
import type { EngineChoice } from "./steps/step.ts";

/** One choice of the engine for all machines of a command. The swarm is asked only once a machine needs an engine. */
export function engineChoiceFor(context: LiveCluster, signal: AbortSignal): EngineChoice {
  const { journal, spec } = context;
  const hasSwarm = journal.state.swarmId !== undefined; // one that this command starts says nothing new
  const find = async (): Promise<ClusterEngine | undefined> => {
    const answer =
      hasSwarm && (await querySwarm(context, await machinesByName(context, signal), signal, readingDeadlineMs));
    const nodes = answer && answer.kind === "answered" ? answer.nodes : undefined;
    const engine = clusterEngineOf(spec.engine, nodes, journal.state.engine);
    return engine && (await recordEngine(journal, engine));
  };
  let chosen: Promise<ClusterEngine> | undefined;
  let found: Promise<ClusterEngine | undefined> | undefined;
  return {
    known: () => {
      found ??= find();
      return chosen ?? found;
    },
    settle: (engine) => (chosen ??= recordEngine(journal, engine)),
  };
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
