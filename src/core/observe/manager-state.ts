import type { Machine } from "../../providers/provider.ts";
import type { Engine, ManagerApi } from "../../swarm/engine.ts";
import { countsOf, countsText, inBoth, inventoryOf, type SwarmItem, without } from "../../swarm/inventory.ts";
import { isAlive } from "../../swarm/members.ts";
import { messageOf } from "../../util/errors.ts";
import {
  belt,
  type Classified,
  type Command,
  type Finding,
  problem,
  refusal,
  reportOf,
  unknown,
} from "../../util/finding.ts";
import { answerDeadlineMs, type EngineContext, reach } from "../context.ts";
import { type Loaded, loadState, newestSnapshot, type Snapshot } from "../hosts/load-state.ts";
import type { MachineView } from "./observed.ts";

/*
 * A manager passes every question on to the leader, so only its disk tells what it would serve as the leader itself.
 */

/** What is wrong with a manager's state, and what to do. */
export interface Damage extends Classified {
  readonly name: string;
  /** A sentence without its full stop. */
  readonly what: string;
  readonly fix: string;
  /** Whether it could not be checked at all. */
  readonly isUnknown?: boolean;
}

/** The public form of a finding about a manager's state. */
export function damageOf(found: Finding): Damage {
  const { kind, fix = "", ...report } = reportOf(found);
  return { ...report, fix, ...(kind === "unknown" && { isUnknown: true }) };
}

/** One manager to compare with the leader. */
export interface Comparing<T extends Loaded> {
  readonly name: string;
  readonly isLeader: boolean;
  /** Any manager's engine: it answers for the leader. */
  readonly swarm: Engine;
  /** Copies the manager's state and loads it. */
  readonly load: () => Promise<T>;
}

/**
 * Compares a manager's state with what the leader holds before and after it was copied. A difference counts only if the next copy has
 * it, too: the swarm may change at any time, and a follower may be late.
 */
export async function compareState<T extends Loaded>(
  { name, isLeader, swarm, load }: Comparing<T>,
  signal: AbortSignal,
): Promise<{ readonly sound: T & { readonly items: readonly SwarmItem[] } } | { readonly damage: Finding }> {
  let earlier: readonly SwarmItem[] | undefined;
  for (let isLast = false; ; isLast = true) {
    const before = await inventoryOf(swarm, signal);
    const loaded = await load();
    if (!("items" in loaded)) {
      if (isLast) return { damage: damaged(name, isLeader, `does not load (${loaded.fault})`) };
      continue;
    }
    const after = await inventoryOf(swarm, signal);
    const confirmed = (items: readonly SwarmItem[]) => inBoth(items, earlier ?? items);
    const lacks = confirmed(without(inBoth(before, after), loaded.items));
    const extra = confirmed(without(loaded.items, [...before, ...after]));
    if (lacks.length + extra.length === 0) return { sound: loaded as T & { readonly items: readonly SwarmItem[] } };
    earlier = [...lacks, ...extra];
    if (!isLast) continue;
    if (lacks.length >= extra.length)
      return { damage: damaged(name, isLeader, `lacks ${countsText(countsOf(lacks))}`) };
    // This may be the last copy of what the leader has lost.
    const what = `the swarm's state on ${name} has ${countsText(countsOf(extra))} that the leader lacks, such as ${extra[0]?.name}`;
    const fix = `If these should exist, the leader's state is the damaged one: keep ${name} a manager, and demote the leader with docker node demote. Otherwise, resync ${name}: ${renew(name)}`;
    return { damage: problem("managers.state-differs", name, what, fix) };
  }
}

function damaged(name: string, isLeader: boolean, how: string): Finding {
  const fix = isLeader
    ? `Do not restart ${name}: its engine still has the state in memory. First add a manager, which gets a copy: belt swarm promote NAME`
    : renew(name).explained("Resync its state from the leader: ");
  return problem("managers.state-damaged", name, `the swarm's state on ${name} ${how}`, fix);
}

/** An engine deletes its Raft state when it is demoted. */
function renew(name: string): Command {
  return belt("swarm demote", name).and(belt("swarm promote", name));
}

type Seen = Pick<MachineView, "machine" | "node">;

/**
 * The followers whose state is not the leader's, or cannot be checked. Managers without a snapshot replay the same log, and those with
 * the leader's snapshot do so from there: only the others are loaded in a throwaway engine, which takes some seconds.
 */
export async function damagedFollowers(
  context: EngineContext,
  views: readonly Seen[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const alive = views.flatMap(({ machine, node }) => (machine && node && isAlive(node) ? [{ machine, node }] : []));
  const leader = alive.find(({ node }) => node.manager?.leader)?.machine;
  const followers = alive.map(({ machine }) => machine).filter((machine) => machine !== leader);
  if (followers.length === 0) return [];
  const [own = none, ...theirs] = await Promise.all(
    [leader, ...followers].map((one) => snapshotOn(context, one, signal)),
  );
  const suspects = followers.filter((_, index) => !isAlike(own, theirs[index] ?? none));
  return (await Promise.all(suspects.map((one) => examine(context, one, signal)))).flat();
}

/** Whether these managers have copies of the same snapshot, or none. */
export async function haveSameSnapshot(
  context: EngineContext,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<boolean> {
  const [first = none, ...others] = await Promise.all(machines.map((machine) => snapshotOn(context, machine, signal)));
  return others.every((other) => isAlike(first, other));
}

const none: Snapshot = { name: "", bytes: 0 };

/** Copies of one snapshot differ in their lists of voters, by some bytes each. */
function isAlike(left: Snapshot, right: Snapshot): boolean {
  return left.name === right.name && Math.abs(left.bytes - right.bytes) < 128;
}

/** A machine that does not answer is taken to have none: that matters only if another manager has one. */
async function snapshotOn(
  context: EngineContext,
  machine: Machine | undefined,
  signal: AbortSignal,
): Promise<Snapshot> {
  if (!machine) return none;
  try {
    return await newestSnapshot(await context.sessions.connect(machine, answerDeadlineMs, signal), signal);
  } catch {
    signal.throwIfAborted();
    return none;
  }
}

async function examine(context: EngineContext, machine: Machine, signal: AbortSignal): Promise<readonly Finding[]> {
  const { name } = machine;
  try {
    const { connection, engine: swarm } = await reach(context, machine, signal);
    const unlockKeys = [await swarm.swarm.unlockKey(signal)].filter((key) => key !== undefined);
    let isFirst = true;
    const load = async (): Promise<Loaded> => {
      if (!isFirst) await flushLogs(swarm, signal);
      isFirst = false;
      return await loadState(connection, { unlockKeys, clock: context.deps.clock }, signal);
    };
    const compared = await compareState({ name, isLeader: false, swarm, load }, signal);
    return "damage" in compared ? [compared.damage] : [];
  } catch (error) {
    signal.throwIfAborted();
    const what = `the swarm's state on ${name} cannot be checked (${messageOf(error)})`;
    const fix = `Fix that error, or make ${name} a worker: ${belt("swarm demote", name)}`;
    return [unknown("managers.state-unknown", name, what, fix)];
  }
}

/**
 * Adds an entry to the managers' logs that changes nothing. A manager writes that an entry is agreed on only with the next one, and a
 * swarm that starts from its state drops the entries that are not: without this, a copy lacks the latest change.
 */
export async function flushLogs(manager: ManagerApi, signal: AbortSignal): Promise<void> {
  await manager.swarm.configure({}, signal);
}

/**
 * Refuses to end the leader's term while a follower with another state could be elected: it would become the swarm's state.
 *
 * @param going the nodes that are about to be stopped or demoted; nothing is asked unless the leader is among them.
 * @param readViews finds the cluster's machines with their nodes.
 * @throws BeltError `swarm.damaged`
 */
export async function guardElection(
  context: EngineContext,
  going: readonly Pick<MachineView, "node">[],
  readViews: () => Promise<readonly Seen[]>,
  signal: AbortSignal,
): Promise<void> {
  if (!going.some(({ node }) => node?.manager?.leader)) return;
  const damages = await damagedFollowers(context, await readViews(), signal);
  const title = "refusing to trigger a leader election, which a manager with damaged or unchecked state could win: ";
  if (damages.length > 0) throw refusal("swarm.damaged", damages, { title });
}
