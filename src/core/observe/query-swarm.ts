import type { Machine } from "../../providers/provider.ts";
import type { Rebuilt } from "../../state/journal/state.ts";
import type { LocalSwarm, SwarmNode, SwarmObject } from "../../swarm/engine.ts";
import { rebuiltLabel } from "../../swarm/identity.ts";
import { hasExpired } from "../../swarm/join/membership.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { answerDeadlineMs, reach, type SwarmContext } from "../context.ts";
import type { Session } from "../sessions.ts";
import type { SwarmTrouble } from "./observed.ts";

/** What a manager told of its own membership and of its swarm. */
interface Told {
  readonly by: Session;
  readonly local: LocalSwarm;
  readonly nodes: readonly SwarmNode[];
  readonly swarm: SwarmObject;
}

/** The answer of the manager that was first, or why none answered. */
export type SwarmAnswer =
  | ({ readonly kind: "answered" } & Told)
  | { readonly kind: "none"; readonly why: string; readonly trouble: SwarmTrouble };

/**
 * How long a command that only reads waits for a manager, in milliseconds, so that it finishes in seconds even if machines are
 * dead.
 */
export const readingDeadlineMs = 4000;

/** How long managers that answer may take to elect a leader, and how often they are asked. */
const electionMs = { deadline: 20_000, poll: 500 };

/**
 * Asks all managers of the file for the swarm's nodes in parallel, and uses the first answer from a swarm manager. If none of
 * them runs, every machine is asked. If they turn out to be workers, the managers that they know are asked: the file may be ahead
 * of the swarm.
 *
 * @param deadlineMs the deadline for each machine, for commands that only read. By default, it waits longer, including for an
 *   election.
 */
export async function querySwarm(
  context: SwarmContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
  deadlineMs?: number,
): Promise<SwarmAnswer> {
  if (deadlineMs !== undefined) return await queryOnce(context, machines, signal, deadlineMs);
  const { clock } = context.deps;
  for (const end = clock.elapsed() + electionMs.deadline; ; await clock.sleep(electionMs.poll, signal)) {
    const answer = await queryOnce(context, machines, signal, answerDeadlineMs);
    const mayPass = answer.kind === "none" && (answer.trouble.kind === "no-quorum" || answer.trouble.kind === "slow");
    if (!mayPass || clock.elapsed() >= end) return answer;
  }
}

async function queryOnce(
  context: SwarmContext,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
  deadlineMs: number,
): Promise<SwarmAnswer> {
  const running = [...machines.values()].filter((machine) => machine.state.kind === "running");
  const named = new Set(context.spec.machines.filter(({ role }) => role === "manager").map(({ name }) => name));
  const managers = running.filter((machine) => named.has(machine.name));
  const candidates = managers.length > 0 ? managers : running;
  if (candidates.length === 0) return { kind: "none", why: "no machine is running", trouble: { kind: "silent" } };
  const { rebuilt } = context.journal.state;
  const asking: Asking = {
    ...{ context, deadlineMs, heard: new Map(), leaderless: new Set(), outdated: new Set() },
    rebuilt: rebuilt && machines.has(rebuilt.machine) ? rebuilt : undefined, // otherwise there is nothing newer
  };
  const first = await firstToSpeak(asking, candidates, signal);
  const answer =
    first.kind === "answered" || managers.length > 0 || named.size === 0
      ? first
      : { ...first, why: `none of the machines that are to be managers answers: ${compressNames([...named])}` };
  const known = new Set([...asking.heard.values()].flatMap(managersOfWorker));
  const others = running.filter((machine) => !candidates.includes(machine) && isAmong(machine, known));
  if (answer.kind === "answered" || others.length === 0) return answer;
  const other = await firstToSpeak(asking, others, signal);
  return other.kind === "answered" ? other : { ...answer, trouble: troubleOf(asking) };
}

interface Asking {
  readonly context: SwarmContext;
  /** For one machine. */
  readonly deadlineMs: number;
  /** What each engine that answered reported about itself, by machine name. */
  readonly heard: Map<string, LocalSwarm>;
  /** The managers that say that they have no leader. */
  readonly leaderless: Set<string>;
  /** The managers that only have the swarm from before it was rebuilt. */
  readonly outdated: Set<string>;
  readonly rebuilt: Rebuilt | undefined;
}

async function firstToSpeak(asking: Asking, machines: readonly Machine[], signal: AbortSignal): Promise<SwarmAnswer> {
  try {
    return { kind: "answered", ...(await Promise.any(machines.map((machine) => queryOne(asking, machine, signal)))) };
  } catch (error) {
    signal.throwIfAborted();
    const first = error instanceof AggregateError ? error.errors[0] : error;
    const trouble = troubleOf(asking);
    return { kind: "none", why: trouble.kind === "outdated" ? outdatedText(trouble) : messageOf(first), trouble };
  }
}

async function queryOne(
  { context, deadlineMs, heard, leaderless, outdated, rebuilt }: Asking,
  machine: Machine,
  signal: AbortSignal,
): Promise<Told> {
  const deadline = { ms: deadlineMs, what: `${machine.name} did not answer` };
  return await withDeadline(deadline, context.deps.clock, signal, async (inner) => {
    const by = await reach(context, machine, inner, deadlineMs);
    // All at once, for managers that are far away. A worker refuses the second.
    const info = by.engine.info(inner);
    const asSwarm = Promise.all([by.engine.nodes.list(inner), by.engine.swarm.inspect(inner)]);
    asSwarm.catch(() => {});
    const { swarm: local } = await info;
    heard.set(machine.name, local);
    if (hasExpired(local))
      throw new BeltError("swarm.no-leader", `the swarm certificate of ${machine.name} has expired`);
    if (local.state !== "active" || !local.isManager)
      throw new BeltError("swarm.no-leader", `${machine.name} is not a swarm manager`);
    try {
      const [nodes, swarm] = await asSwarm;
      // Managers that were lost when the swarm was rebuilt can be the majority of the former one, and would speak for that.
      if (!rebuilt || (swarm.labels[rebuiltLabel] ?? "") >= rebuilt.mark) return { by, local, nodes, swarm };
    } catch (error) {
      if (isBeltError(error, "swarm.no-leader")) leaderless.add(machine.name);
      throw error;
    }
    outdated.add(machine.name);
    throw new BeltError("swarm.no-leader", `${machine.name} has the swarm from before it was rebuilt`);
  });
}

function outdatedText({ machines, current }: Extract<SwarmTrouble, { kind: "outdated" }>): string {
  const have = machines.length === 1 ? "has" : "have";
  return `${compressNames(machines)} ${have} the swarm from before it was rebuilt; the current one is on ${current}`;
}

function troubleOf({ heard, leaderless, outdated, rebuilt }: Asking): SwarmTrouble {
  if (rebuilt && outdated.size > 0)
    return { kind: "outdated", machines: [...outdated].sort(naturalCompare), current: rebuilt.machine };
  const names = (which: (swarm: LocalSwarm) => boolean): readonly string[] =>
    [...heard].filter(([, swarm]) => which(swarm)).map(([name]) => name);
  const locked = names(({ state }) => state === "locked");
  if (locked.length > 0) return { kind: "locked", machines: locked };
  const managers = names(({ state, isManager }) => state === "active" && isManager);
  const count = Math.max(0, ...[...heard.values()].map((swarm) => swarm.managers.length));
  if (leaderless.size > 0) return { kind: "no-quorum", machines: managers, managers: Math.max(count, managers.length) };
  if (managers.length > 0) return { kind: "slow" };
  const expired = names(hasExpired).toSorted(naturalCompare);
  if (expired.length > 0) return { kind: "expired", machines: expired };
  return heard.size > 0 && count === 0 ? { kind: "absent" } : { kind: "silent" };
}

function managersOfWorker({ state, isManager, managers }: LocalSwarm): readonly string[] {
  return state === "active" && !isManager ? managers.map((address) => address.replace(/:\d+$/, "")) : [];
}

function isAmong({ privateAddress, publicAddress }: Machine, addresses: ReadonlySet<string>): boolean {
  return [privateAddress, publicAddress].some((address) => address !== undefined && addresses.has(address));
}
