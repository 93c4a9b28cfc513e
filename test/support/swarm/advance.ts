import { orchestrated } from "./orchestrator.ts";
import { enginesNow, isLed, membersNow } from "./raft.ts";
import { type Simulation, Timer } from "./state.ts";

/**
 * A simulation at a later time, with all that happened by itself until then. It steps from one deadline to the next, so one long
 * jump ends as many short ones do, and costs nothing while nothing is due.
 */
export function advance<S extends Simulation>(state: S, toMs = state.nowMs, onStep?: (state: S) => void): S {
  let now = state;
  for (let dueMs = dueOf(now); dueMs <= Math.max(toMs, state.nowMs); dueMs = dueOf(now)) {
    now = step({ ...now, nowMs: Math.max(dueMs, now.nowMs) });
    onStep?.(now);
  }
  return now.nowMs === toMs ? now : { ...now, nowMs: toMs };
}

/** What the last step without an effect has read, and until when that holds; by the machines, so that it goes with them. */
const settled = new WeakMap<object, { readonly inputs: readonly unknown[]; readonly dueMs: number }>();

/** All that a step reads beside the machines and the time. A swarm's labels are not among it: the lock writes them all the time. */
function inputsOf({ swarms }: Simulation): readonly unknown[] {
  return Object.values(swarms).flatMap((one) => [
    one.nodes,
    one.gone,
    one.missed,
    one.roles,
    one.leaderlessFrom,
    one.ledFrom,
    one.services,
    one.tasks,
    one.behaviors,
  ]);
}

function isSame(left: readonly unknown[], right: readonly unknown[]): boolean {
  return left.length === right.length && left.every((one, index) => one === right[index]);
}

function dueOf(state: Simulation): number {
  const known = settled.get(state.machines);
  return known && isSame(known.inputs, inputsOf(state)) ? known.dueMs : state.nowMs;
}

function step<S extends Simulation>(state: S): S {
  const timer = new Timer(state.nowMs);
  const swarms = Object.entries(state.swarms).map(([id, before]) => {
    const swarm = membersNow(state, id, before, timer);
    return [id, isLed(swarm) ? orchestrated(swarm, timer) : swarm];
  });
  const next = { ...state, swarms: Object.fromEntries(swarms), machines: enginesNow(state, timer) };
  const inputs = inputsOf(next);
  if (next.machines === state.machines && isSame(inputs, inputsOf(state)))
    settled.set(next.machines, { inputs, dueMs: timer.dueMs });
  return next;
}
