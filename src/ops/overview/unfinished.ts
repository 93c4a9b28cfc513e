import type { ClusterContext } from "../../core/context.ts";
import { observedManagers } from "../../core/observe/manager-client.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { readOnce } from "../../core/observe/shared-reads.ts";
import { whileAlive } from "../../core/observe/while-alive.ts";
import { nodeName } from "../../core/plan/findings.ts";
import { wasCordoned } from "../../core/plan/owned-labels.ts";
import { type Interrupted, interruptedIn } from "../../core/run/interrupted.ts";
import { swarmHolder } from "../../core/run/lock-state.ts";
import { upCommand } from "../../core/run/outcome.ts";
import { type UnfinishedRollout, unfinishedRollout } from "../../state/journal/rollouts.ts";
import { keyNames } from "../../state/keys/rotations.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { revisionLabel, revisionsAmong } from "../../swarm/stacks/revisions.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { moveCommand, readVolumeRecord } from "../volumes/record.ts";
import type { UnfinishedWork } from "./types.ts";

/** What an interrupted command has left in the swarm. */
export interface Leftovers {
  /** The names of nodes that it keeps new tasks off. */
  readonly nodes: readonly string[];
  /** The names of services that it keeps off some nodes. */
  readonly services: readonly string[];
  /** The command that ends it. */
  readonly next: string;
}

/** The list of unfinished work, and the details of three of its kinds. */
export interface Unfinished {
  readonly work: readonly UnfinishedWork[];
  readonly interrupted?: Interrupted | undefined;
  readonly rollout?: UnfinishedRollout | undefined;
  readonly leftovers?: Leftovers | undefined;
}

/** Reads all stores of unfinished work: the journal with its rollouts, the record of rotations, and those in the swarm. */
export async function readUnfinished(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<Unfinished> {
  const { journal, spec, keyring } = context;
  const unknown = (error: unknown): Unfinished => {
    signal.throwIfAborted();
    return { work: [{ kind: "unknown", subject: messageOf(error) }] };
  };
  const [lock, { underWay }, shared] = await Promise.all([
    context.lock.place.read(),
    keyring.rotations(),
    unfinishedInSwarm(context, observed, signal).catch(unknown),
  ]);
  const interrupted = interruptedIn(journal, lock, { name: spec.name, up: upCommand(context) });
  const rollout = unfinishedRollout(journal.state.rollouts, lock, machinesIn(observed));
  const work: UnfinishedWork[] = [];
  if (interrupted) work.push({ kind: "command", subject: interrupted.command, next: interrupted.next });
  if (rollout) work.push({ kind: "rollout", subject: rollout.command, next: rollout.next });
  for (const [next, { left }] of Object.entries(underWay))
    work.push({ kind: "rotation", subject: `The rotation of ${left.map((key) => keyNames[key]).join(", ")}`, next });
  return { ...shared, interrupted, rollout, work: [...work, ...shared.work] };
}

/**
 * What commands of any operator have left in labels, in the record of volumes and in the stacks' revisions. Nothing while a command
 * holds the lock, or if no manager has answered.
 */
export async function unfinishedInSwarm(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<Unfinished> {
  const managers = await observedManagers(context, observed, signal);
  if (!managers || (await context.lock.place.read())?.owner === "alive") return { work: [] };
  const late = {
    ms: 3 * readingDeadlineMs, // enough for another manager to take over
    what: `${managers.name} did not list the services`,
    patienceMs: () =>
      3 *
      context.sessions.patienceMs(
        machinesIn(observed)
          .values()
          .filter(({ name }) => name === managers.name),
      ),
    probe: (inner: AbortSignal) => managers.swarm.inspect(inner),
  };
  const [services, { moves }, configs] = await whileAlive({ clock: context.deps.clock }, late, signal, (inner) =>
    Promise.all([
      readOnce(observed, "services", () => managers.services.list(inner)),
      readOnce(observed, "volumes", () => readVolumeRecord(managers, inner)).catch((error: unknown) => {
        if (!isBeltError(error, "state.damaged", "state.newer")) throw error;
        return { moves: [] }; // the commands for volumes report that
      }),
      managers.configs.list(revisionLabel, inner),
    ]),
  );
  const work: UnfinishedWork[] = [];
  const leftovers = leftoversAmong(context, observed, services);
  if (leftovers) {
    const subject = `The move of tasks (${[...leftovers.nodes, ...leftovers.services].join(", ")})`;
    work.push({ kind: "leftovers", subject, next: leftovers.next });
  }
  for (const move of moves)
    work.push({
      kind: "volume",
      subject: `The move of ${move.volumes.join(", ")} to ${move.to}`,
      next: moveCommand(move),
    });
  const waiting = services.filter(({ goal }) => goal.awaits);
  for (const [next, some] of Map.groupBy(waiting, ({ goal }) => goal.haltedBy)) {
    const data = [...new Set(some.flatMap(({ goal }) => goal.awaits ?? []))].sort().join(", ") || "data";
    const names = some.map(({ name }) => name).sort();
    const subject = `The restore of ${data}, for which ${names.join(", ")} ${names.length === 1 ? "waits" : "wait"},`;
    work.push({ kind: "volume", subject, next });
  }
  for (const { name, goal } of services)
    if (goal.haltedBy && work.every(({ next }) => next !== goal.haltedBy))
      work.push({ kind: "volume", subject: `The work on the volumes of ${name}`, next: goal.haltedBy });
  for (const [stack, [newest]] of Map.groupBy(revisionsAmong(configs), (one) => one.stack))
    if (newest?.state === "unfinished")
      work.push({ kind: "deploy", subject: `The deploy of ${stack} by ${newest.by}` });
  const holder = work.length > 0 && (await swarmHolder(context, managers, signal));
  return holder && !holder.expired ? { work: [] } : { work, leftovers };
}

function leftoversAmong(
  context: ClusterContext,
  observed: Observed,
  all: readonly SwarmService[],
): Leftovers | undefined {
  const named = new Set(context.spec.machines.map(({ name }) => name));
  // A drained one that is not in the file stays so: its role is not known either.
  const nodes = (observed.nodes ?? []).filter(wasCordoned).flatMap((node) => {
    const name = nodeName(node, observed);
    return named.has(name) || node.availability === "pause" ? [name] : [];
  });
  const services = all.filter(({ note }) => note === "current").map(({ name }) => name);
  return nodes.length + services.length > 0 ? { nodes, services, next: upCommand(context) } : undefined;
}
