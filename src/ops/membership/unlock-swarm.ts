import { type ClusterContext, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { pickViews } from "../../core/plan/pick.ts";
import { conclude } from "../../core/run/outcome.ts";
import { type PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Outcome } from "../../state/result.ts";
import { majorityOf } from "../../swarm/quorum.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { Secret } from "../../util/secret.ts";
import { giveKey, rememberUnlockKey, waitsForQuorum } from "./unlock.ts";

/** How long an engine may take to refuse a wrong key. */
const keyCheckMs = 8_000;

/** Unlocks managers that wait for the unlock key, side by side: they may need each other to form a quorum. */
export async function unlockNamed(
  context: LiveCluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Outcome> {
  const managers = context.spec.machines.filter(({ role }) => role === "manager");
  const hasOthers = managers.some(({ name }) => !names.includes(name));
  const { machines, trouble } = await observe(context, hasOthers, signal, readingDeadlineMs);
  const others = trouble?.kind === "locked" ? trouble.machines.filter((name) => !names.includes(name)) : [];
  const needed = managers.length - others.length < majorityOf(managers.length) ? others : [];
  const targets = pickViews(names, machines);
  const results = new RunResults(context);
  await mapBounded(targets, targets.length, ({ name, machine }) =>
    results.phase(name, "node", () => unlockManager(context, machine, signal, needed)),
  );
  signal.throwIfAborted();
  const { failed } = results;
  const done = targets.filter(({ name }) => !failed.has(name)).map(({ machine }) => machine);
  const again = others.length > 0 ? [] : [compressNames([...failed])];
  return conclude(context, results, done, quoteCommand(["belt", "swarm", "unlock", ...again]));
}

/**
 * Unlocks one manager if it waits for the unlock key.
 *
 * @param needed the managers that stay locked, if there is no quorum without them: then none is waited for.
 * @throws BeltError `swarm.locked` if no key is known that fits.
 */
export async function unlockManager(
  context: Pick<ClusterContext, "deps" | "sessions" | "unlockKeys">,
  machine: Machine,
  signal: AbortSignal,
  needed: readonly string[] = [],
): Promise<PhaseResult> {
  const { engine } = await reach(context, machine, signal);
  const isLocked = (await engine.info(signal)).swarm.state === "locked";
  const late = {
    ms: keyCheckMs,
    what: `${machine.name} did not accept the unlock key`,
    code: "engine.unreachable",
  } as const;
  const briefly = (key: Secret) =>
    withDeadline(late, context.deps.clock, signal, (inner) => engine.swarm.unlock(key, inner));
  if ((await giveKey(context, engine, signal, needed.length > 0 ? briefly : undefined)) === "waits")
    throw waitsForQuorum(machine.name, needed);
  return { effect: isLocked ? "changed" : "unchanged", detail: isLocked ? "unlocked" : "was not locked" };
}

/**
 * The swarm's unlock key, from a manager that runs, which is also remembered here; `undefined` if the swarm has no autolock.
 *
 * @throws BeltError `swarm.no-leader`
 */
export async function swarmUnlockKey(context: LiveCluster, signal: AbortSignal): Promise<Secret | undefined> {
  const { engine } = await leaderAmong(context, await machinesByName(context, signal), signal);
  return await rememberUnlockKey(context, engine, signal);
}
