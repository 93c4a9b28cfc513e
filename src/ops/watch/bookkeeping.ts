import { stoppedLabel } from "../../core/plan/owned-labels.ts";
import { ownAbility } from "../../core/shared/older-watchers.ts";
import { heartbeatMs, type SharedRecord } from "../../core/shared/record.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { swarmLockExpiryMs } from "../../swarm/swarm-lock.ts";
import { isOfSwarm, type Watched } from "./decide.ts";
import type { Timers } from "./timers.ts";

/** How long the heartbeat of a silent watcher is kept, in milliseconds. */
const rememberedMs = 86_400_000;

/** The heartbeats with this watcher's, if that is due. `nowMs` is a manager's time. Pure. */
export function withHeartbeat(
  { watchers, abilities }: SharedRecord,
  { id, who, nowMs }: { readonly id: string; readonly who: string; readonly nowMs: number },
): Pick<SharedRecord, "abilities" | "watchers"> {
  const lastMs = watchers[id]?.atMs ?? 0;
  const own = (atMs: number) => ({ [id]: { ...ownAbility, atMs } });
  if (Math.abs(nowMs - lastMs) < heartbeatMs.every) return { watchers, abilities: { ...abilities, ...own(lastMs) } };
  const recent = <T extends { atMs: number }>(all: Record<string, T>) =>
    Object.fromEntries(Object.entries(all).filter(([, { atMs }]) => nowMs - atMs < rememberedMs));
  return {
    watchers: { ...recent(watchers), [id]: { who, atMs: nowMs } },
    abilities: { ...recent(abilities), ...own(nowMs) },
  };
}

/** Notes that a watcher cannot follow the applied file: its last heartbeat would vouch for it for minutes. Pure. */
export function withFailure({ watchers, abilities }: SharedRecord, id: string, code: string): Partial<SharedRecord> {
  // The error's message may quote the file, which the swarm holds only encrypted.
  const failure = `it cannot open the applied cluster file (${code}); its log has the details`;
  const last = watchers[id];
  return last ? { abilities: { ...abilities, [id]: { ...ownAbility, atMs: last.atMs, failure } } } : {};
}

/** Whether a machine runs, and its node, if it should have one, is ready. */
export function isUp(subject: Watched): boolean {
  const { node, machine, state } = subject;
  if (!isOfSwarm(subject)) return state === "well";
  return (state === "well" || state === "held") && node?.status === "ready" && machine?.state.kind === "running";
}

/**
 * The record without what no longer holds. A machine that has joined may be recreated at once again; one that keeps failing keeps its
 * count of restarts, until it has been up for `forgetMs`.
 */
export function settled(
  { tries, hostKeys, lostData }: SharedRecord,
  all: readonly Watched[],
  { timers, forgetMs }: { readonly timers: Timers; readonly forgetMs: number },
): Partial<SharedRecord> {
  const watched = new Map(all.map((one) => [one.desired.name, one]));
  const lasting = Object.entries(tries).flatMap(([name, own]) => {
    const subject = watched.get(name);
    if (!subject || !isUp(subject)) return subject ? [[name, own] as const] : [];
    return timers.ageMs(`up ${(subject.node ?? subject.machine)?.id}`) < forgetMs
      ? [[name, { restarts: own.restarts, creates: 0 }] as const]
      : [];
  });
  const unfinished = new Set(all.flatMap((one) => (isUp(one) ? [] : one.desired.name)));
  return {
    tries: Object.fromEntries(lasting),
    hostKeys: Object.fromEntries(Object.entries(hostKeys).filter(([name]) => unfinished.has(name))),
    lostData: lostData.filter((name) => (watched.get(name)?.state ?? "well") !== "well"),
  };
}

/** How long a machine that is marked as stopped must be listed as running to lose the mark: longer than a list is kept. */
const restartedMs = 150_000;

/** The notes on the machines outside the swarm, with those that are seen running now. */
export function seenOutside({ outside }: SharedRecord, all: readonly Watched[], timers: Timers): Partial<SharedRecord> {
  const notes = all
    .filter((one) => !isOfSwarm(one))
    .flatMap(({ desired: { name }, machine }) => {
      const note = outside[name];
      if (machine?.state.kind !== "running" || note?.isUnfinished) return note ? [[name, note] as const] : [];
      const isMarked = note?.stopped && timers.ageMs(`marked ${name} ${note.stopped}`) < restartedMs;
      return [[name, isMarked ? note : { id: machine.id }] as const];
    });
  return { outside: Object.fromEntries(notes) };
}

/** The nodes that are marked as stopped, but run again. One that has just been stopped is still listed as ready, so this takes a while. */
export function startedAgain(watched: readonly Watched[], timers: Timers): readonly SwarmNode[] {
  return watched
    .filter(isUp)
    .flatMap(({ node }) => (node && stoppedLabel in node.labels ? [node] : []))
    .filter(({ id }) => timers.ageMs(`marked ${id}`) >= swarmLockExpiryMs);
}
