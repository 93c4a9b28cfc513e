import { type EngineContext, reach } from "../../core/context.ts";
import type { MachineView, Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Machine } from "../../providers/provider.ts";
import type { EngineContainer, LocalSwarm } from "../../swarm/engine.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { messageOf } from "../../util/errors.ts";
import { managersFirst } from "../doctor/ladder/symptoms.ts";
import { byName, mapMachine } from "./map.ts";
import type { MapMachine, MapTask, SwarmMap } from "./types.ts";

/** How many machines are asked, and how many at a time: each needs a connection, in every round. */
const most = { asked: 128, atOnce: 32 };

interface Report {
  readonly own: NonNullable<MapMachine["own"]>;
  readonly tasks: readonly MapTask[];
}

/** The map of a swarm of which no manager answers: an engine lists its own containers without a leader. */
export async function ownMap(context: EngineContext, observed: Observed, signal: AbortSignal): Promise<SwarmMap> {
  const asked = observed.machines
    .toSorted(managersFirst)
    .flatMap((view) => (view.role && view.machine?.state.kind === "running" ? [{ view, machine: view.machine }] : []))
    .slice(0, most.asked);
  const answers = await mapBounded(asked, most.atOnce, (one) => ask(context, { ...one, observed }, signal));
  signal.throwIfAborted();
  const reports = new Map(
    answers.map((answer, index): [string | undefined, Report] => [
      asked[index]?.view.name,
      answer.status === "fulfilled"
        ? answer.value
        : { own: { hasAnswered: false, text: messageOf(answer.reason) }, tasks: [] },
    ]),
  );
  const tasks = [...reports.values()].flatMap((report) => report.tasks).sort(byName);
  return {
    source: "machines",
    machines: observed.machines.map((view) => ({ ...mapMachine(view), own: reports.get(view.name)?.own })),
    services: [...Map.groupBy(tasks, ({ service }) => service)].map(([name, own]) => ({ name, ready: own.length })),
    tasks,
  };
}

async function ask(
  context: EngineContext,
  { view, machine, observed }: { view: MachineView; machine: Machine; observed: Observed },
  signal: AbortSignal,
): Promise<Report> {
  const { trouble } = observed;
  const late = {
    ms: readingDeadlineMs,
    what: `${machine.name} did not answer`,
    patienceMs: () => context.sessions.patienceMs([machine]),
  };
  const isLeaderless = trouble?.kind === "no-quorum" && trouble.machines.includes(view.name);
  return await withDeadline(late, context.deps.clock, signal, async (inner) => {
    const { engine } = await reach(context, machine, inner, readingDeadlineMs);
    // Such a manager waits for a leader before it tells its own state.
    const [containers, info] = await Promise.all([
      engine.storage.containers(inner),
      isLeaderless ? undefined : engine.info(inner),
    ]);
    return {
      own: { hasAnswered: true, text: info ? membershipText(info.swarm) : "a manager without a leader" },
      tasks: containers.flatMap((container) => taskIn(container, view.name)),
    };
  });
}

function membershipText({ state, isManager, error }: LocalSwarm): string {
  const texts = {
    active: isManager ? "a manager" : "a worker",
    inactive: "in no swarm",
    pending: "trying to reach its swarm",
    locked: "waiting for the unlock key",
    error: "unable to start its node",
  };
  return error === "" ? texts[state] : `${texts[state]}: ${error}`;
}

function taskIn({ isRunning, labels }: EngineContainer, machine: string): readonly MapTask[] {
  const label = (key: string): string | undefined => labels[`com.docker.swarm.${key}`];
  const [id, service] = [label("task.id"), label("service.name")];
  if (!isRunning || id === undefined || service === undefined) return [];
  // The label is SERVICE.SLOT.ID, with the node's id in place of the slot for a global service.
  const slot = /\.(\d{1,9})\.[^.]+$/.exec(label("task.name") ?? "")?.[1];
  return [{ id, name: `${service}.${slot ?? machine}`, service, machine, state: "running" }];
}
