import { type ClusterContext, reach } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { nodeName } from "../../core/plan/findings.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { swarmHolder } from "../../core/run/lock-state.ts";
import { upCommand } from "../../core/run/outcome.ts";

/** What an interrupted command has left in the swarm. */
export interface Leftovers {
  /** The names of nodes that it keeps new tasks off. */
  readonly nodes: readonly string[];
  /** The names of services that it keeps off some nodes. */
  readonly services: readonly string[];
  /** The command that ends it. */
  readonly next: string;
}

/** What an interrupted command of any operator has left in the swarm; `undefined` if there is nothing, or while a command works. */
export async function findLeftovers(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<Leftovers | undefined> {
  const machine = observed.by === undefined ? undefined : machinesIn(observed).get(observed.by);
  if (!machine || (await context.lock.place.read())?.owner === "alive") return undefined;
  const { engine } = await reach(context, machine, signal, readingDeadlineMs);
  const [holder, all] = await Promise.all([swarmHolder(context, engine, signal), engine.services.list(signal)]);
  if (holder && !holder.expired) return undefined;
  const named = new Set(context.spec.machines.map(({ name }) => name));
  // A drained one that is not in the file stays so: its role is not known either.
  const nodes = (observed.nodes ?? []).filter(wasCordoned).flatMap((node) => {
    const name = nodeName(node, observed);
    return named.has(name) || node.availability === "pause" ? [name] : [];
  });
  const services = all.filter(({ note }) => note === "current").map(({ name }) => name);
  return nodes.length + services.length > 0 ? { nodes, services, next: upCommand(context) } : undefined;
}
