import type { LiveCluster } from "../../core/context.ts";
import { type ManagerClient, managerNow } from "../../core/observe/manager-client.ts";
import type { PresentView } from "../../core/plan/pick.ts";
import type { Lacking } from "../../state/journal/state.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { mayPass } from "../../swarm/managers.ts";
import { type Lack, lackingSince, lackText } from "../../swarm/tasks/lacking.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { requireHealthy, untilHealthy } from "./healthy.ts";

/** How long services may take to run all their tasks again, after how long the journal notes what is missing, and how often to look. */
const convergedMs = { deadline: 300_000, note: 30_000, poll: 1_000 };

/** A machine that was changed, and how all services ran before. */
export interface Changed {
  readonly name: string;
  /** From {@link servicesBefore}. */
  readonly before: readonly SwarmService[];
  /** How long they must run like that again, in milliseconds. */
  readonly holdMs: number;
}

/** Waits until a machine that was changed is healthy, and then {@link untilConverged}. */
export async function untilWell(
  context: LiveCluster,
  view: Pick<PresentView, "machine" | "group">,
  was: Omit<Changed, "name">,
  signal: AbortSignal,
): Promise<void> {
  await untilHealthy(context, view, signal);
  await untilConverged(context, { name: view.machine.name, ...was }, signal);
}

/**
 * Waits until all services have run as many tasks as before for a while. If they do not soon, the journal notes what is missing, for
 * {@link requireConverged}, also after an interruption.
 *
 * @throws BeltError `timeout` naming the machine and the services that lack tasks.
 */
export async function untilConverged(
  context: LiveCluster,
  { name, before, holdMs }: Changed,
  signal: AbortSignal,
): Promise<void> {
  if (!before.some(({ running }) => running > 0)) return;
  const { clock } = context.deps;
  const began = clock.elapsed();
  let manager: ManagerClient | undefined;
  let lacks: readonly Lack[] | undefined; // as last seen: tasks may start and end again and again
  const isServed = async (): Promise<boolean> => {
    try {
      manager ??= await managerNow(context, signal);
      const now = lackingSince(before, await manager.services.list(signal));
      if (now.length > 0) lacks = now;
      return now.length === 0;
    } catch (error) {
      if (signal.aborted || !mayPass(error)) throw error;
      manager = undefined;
      return false;
    }
  };
  const note = async (): Promise<void> => {
    const tasks = Object.fromEntries((lacks ?? []).map(({ id, should }) => [id, should]));
    await context.journal.record({ kind: "lacking", machine: name, tasks });
  };
  for (let since = began; ; await clock.sleep(convergedMs.poll, signal)) {
    const isWell = await isServed();
    if (!isWell) since = clock.elapsed();
    else if (clock.elapsed() - since >= holdMs) return await forget(context, ({ unhealthy }) => !unhealthy);
    const lasted = clock.elapsed() - began;
    if (!isWell && lasted >= convergedMs.note && !context.journal.state.lacking.has(name)) await note();
    if (lasted < convergedMs.deadline + holdMs) continue;
    await note();
    throw new BeltError("timeout", `${name} is back, but ${lacks ? lackText(lacks) : "no manager answers"}`, {
      hint: `No further machine is changed until that is fixed. ${wayToSee(lacks)}.`,
    });
  }
}

/**
 * Refuses to change other machines while services still lack tasks since an earlier command changed one, or while that one is not
 * healthy. It may be changed again: it may need just that.
 *
 * @throws BeltError `guard.unhealthy` naming the machine and the services.
 */
export async function requireConverged(
  context: LiveCluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { lacking } = context.journal.state;
  if (lacking.size === 0 || names.some((name) => lacking.has(name))) return;
  await requireHealthy(context, signal);
  const now = await (await managerNow(context, signal)).services.list(signal);
  const lacks = lackingSince(withNoted(context, now), now);
  if (lacks.length === 0) return await forget(context);
  const changed = compressNames([...lacking.keys()]);
  throw new BeltError("guard.unhealthy", `${lackText(lacks)} since ${changed} was changed`, {
    hint: `${wayToSee(lacks)}, then run the same command again. If fewer tasks are enough, scale the service.`,
  });
}

/** The services as they run before a change, including the tasks that they lack since an earlier one. */
export async function servicesBefore(
  context: LiveCluster,
  manager: ManagerClient,
  signal: AbortSignal,
): Promise<readonly SwarmService[]> {
  return withNoted(context, await manager.services.list(signal));
}

function withNoted({ journal }: LiveCluster, services: readonly SwarmService[]): readonly SwarmService[] {
  const notes = [...journal.state.lacking.values()];
  return services.map((service) => {
    const noted = Math.max(0, ...notes.map(({ tasks }) => tasks[service.id] ?? 0));
    return { ...service, running: Math.max(service.running, Math.min(noted, service.desired)) };
  });
}

async function forget({ journal }: LiveCluster, isOver: (lacking: Lacking) => boolean = () => true): Promise<void> {
  for (const [machine, lacking] of [...journal.state.lacking])
    if (isOver(lacking)) await journal.record({ kind: "lacking", machine, tasks: {} });
}

function wayToSee(lacks: readonly Lack[] = []): string {
  return `See why with \`belt ${lacks[0] ? `docker service ps ${lacks[0].name}` : "status"}\``;
}
