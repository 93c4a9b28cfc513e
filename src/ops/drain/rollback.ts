import { emit, type LiveCluster, machinesByName } from "../../core/context.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { managerAmong } from "../../core/observe/manager-client.ts";
import { until } from "../../core/run/node-wait.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome } from "../../state/result.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { ManagerApi, RawObject, ServiceSpecs, SwarmService } from "../../swarm/engine.ts";
import { earlierSecrets } from "../../swarm/stacks/spec.ts";
import { haltedSpec, haltOf, pinnedLike, refuseHalted } from "../../swarm/tasks/data-spec.ts";
import { judgeAll } from "../../swarm/tasks/judge.ts";
import { isSameSpec } from "../../swarm/tasks/previous-spec.ts";
import { hasNote, isOwnersUpdate, ownersPrevious, ownersSpec } from "../../swarm/tasks/temporary-spec.ts";
import { BeltError } from "../../util/errors.ts";
import { endInterrupted } from "./move-tasks.ts";
import { beginMs, ofService, serviceNamed, stopwatch } from "./service-specs.ts";

/** How to roll a service back. */
export interface RollbackOptions {
  /** How long to wait for the result, in milliseconds; 5 minutes by default. The swarm continues the rollback after that. */
  readonly timeoutMs?: number | undefined;
}

/**
 * Returns a service to the spec before its owner's last update, and waits until its tasks run. A second call reapplies the update.
 *
 * @throws BeltError `usage.invalid` before anything is done; `swarm.rollback-failed`, `timeout`.
 */
export async function rollBack(
  context: LiveCluster,
  { name, timeoutMs = 300_000 }: RollbackOptions & { readonly name: string },
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const { machines, manager, service, first, previous } = await checkRollback(context, name, signal);
  const read = () => manager.services.specs(service.id, signal);
  const halt = haltOf(first.spec);
  // Docker's own rollback has the service's rollback settings, and the former registry login.
  const isNative = isOwnersUpdate(first) && !hasNote(first) && !halt;
  await context.journal.around("update", `${ofService}${name}`, () =>
    despiteConflicts(async () => {
      const now = await read();
      // Also if our write arrived and its answer did not: a second write would reapply the update.
      if (!now || !isSameSpec(now.spec, first.spec)) return;
      const own = pinnedLike(previous, now.spec);
      const spec = halt ? haltedSpec(own, halt) : own;
      await manager.services.replaceSpec(now, isNative ? "previous" : spec, signal);
    }),
  );
  const now = await read();
  if (!now || !isSameSpec(ownersSpec(now.spec), previous))
    throw new BeltError("swarm.rollback-failed", `${name} was changed by someone else at the same time`, {
      hint: `See its current spec: belt docker service inspect --pretty ${name}`,
    });
  results.changed = true;
  emit(context, { event: "note", message: `${name} has its previous spec again` });
  if (halt) emit(context, { event: "note", message: `${name} still waits for its data: ${halt.command}` });
  else if (service.isReplicated || service.isGlobal)
    await untilRolledBack(context, { manager, service, isNative, timeoutMs }, signal);
  if (hasNote(first)) await endInterrupted(context, { manager }, signal);
  return conclude(context, results, [...machines.values()], `belt docker service ps ${name}`);
}

/** A service that can be rolled back, with its specs as they are now and the spec to return to. */
interface CheckedRollback extends Pick<RollingBack, "manager" | "service"> {
  readonly machines: ReadonlyMap<string, Machine>;
  readonly first: ServiceSpecs;
  readonly previous: RawObject;
}

/** Finds what {@link rollBack} needs. Changes nothing. @throws BeltError `usage.invalid` */
export async function checkRollback(context: LiveCluster, name: string, signal: AbortSignal): Promise<CheckedRollback> {
  const machines = await machinesByName(context, signal);
  const manager = await managerAmong(context, machines, "", signal);
  const service = serviceNamed(await manager.services.list(signal), name);
  const first = await manager.services.specs(service.id, signal);
  const previous = first && ownersPrevious(first);
  if (!first || !previous)
    throw new BeltError("usage.invalid", `${name} has no previous spec`, {
      reason: "not-applicable",
      hint: "The service was never updated, or Docker has already rolled it back, or belt 0.1.0 has moved its tasks since the update. Deploy the spec that you want.",
    });
  if (!haltOf(first.spec)?.lacks) refuseHalted(first.spec);
  const message = earlierSecrets(first.spec, previous);
  if (message) emit(context, { event: "note", message });
  return { machines, manager, service, first, previous };
}

interface RollingBack {
  readonly manager: ManagerApi;
  readonly service: SwarmService;
  readonly isNative: boolean;
  readonly timeoutMs: number;
}

async function untilRolledBack(
  context: LiveCluster,
  { manager, service: { id, name }, isNative, timeoutMs }: RollingBack,
  signal: AbortSignal,
): Promise<void> {
  const lasted = stopwatch(context.deps);
  const details = `belt docker service ps --no-trunc ${name}`;
  const history = (inner: AbortSignal) => manager.tasks.historyOf({ services: [id] }, inner);
  const ofService = { ...manager, tasks: { history } };
  const isOver = async (inner: AbortSignal): Promise<boolean> => {
    const judged = judgeAll(await readEvidence(ofService, inner)).find(({ service }) => service.id === id);
    const now = judged?.service;
    if (!judged || !now) throw new BeltError("swarm.rollback-failed", `${name} was removed during its rollback`);
    if (now.update === "paused" || (now.isRollback && !isNative)) {
      const error = await manager.tasks.lastError(id, inner);
      const end = now.update === "paused" ? "the rollback is paused" : "Docker is reverting to the newer spec";
      const message = `tasks of ${name} fail with its previous spec${error && ` (${error})`}, so ${end}`;
      throw new BeltError("swarm.rollback-failed", message, { hint: `Details: ${details}` });
    }
    const runs = ["done", "unclear"].includes(judged.state) || judged.desired === 0 || now.goal.isJob;
    return lasted(id, runs && now.update === "none") >= beginMs;
  };
  const hint = `The rollback continues in the swarm; running the same command again would undo it. To watch its progress: ${details}`;
  await until(context, `the rollback of ${name} did not finish`, signal, isOver, { ms: timeoutMs, hint });
}
