import { answerDeadlineMs, type ClusterContext, type EngineContext, reach } from "../../core/context.ts";
import { readNodeKey, usualRoot } from "../../core/hosts/swarm-state.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine, LocalSwarm, ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import { unlockedNodeKey } from "../../swarm/node-key.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { subject } from "../../util/ranges/ranges.ts";
import type { Secret } from "../../util/secret.ts";

type KeyHolder = Pick<ClusterContext, "unlockKeys">;

/** The note for whoever has made an unlock key. The folder may be a pipeline's, which ends with its job. */
export const onlyCopy =
  "the new unlock key is only in this folder, not in older exports or backups, and the swarm cannot start without it once all managers have stopped. In a folder that you keep, fetch it now: belt swarm unlock-key";

/**
 * Unlocks a manager if it waits for the unlock key, as it does after a restart in a swarm with autolock.
 *
 * @returns what its engine tells of its swarm then.
 * @throws BeltError `swarm.locked` if no key is known that fits; see also {@link waitsForQuorum}.
 */
export async function unlocked(context: KeyHolder, engine: Engine, signal: AbortSignal): Promise<LocalSwarm> {
  const swarm = await giveKey(context, engine, signal);
  if (swarm === "waits") throw waitsForQuorum(engine.name);
  return swarm;
}

/** The error for a manager that has accepted its key. `locked` are the other managers that are known to need theirs. */
export function waitsForQuorum(name: string, locked: readonly string[] = []): BeltError {
  const message = `${name} accepted the unlock key, and is waiting to reach a majority of the managers`;
  const hint =
    locked.length > 0
      ? `${subject(locked, "is", "are")} still locked. Unlock all managers: belt swarm unlock`
      : "To see which managers are locked, down or cut off: belt status";
  return new BeltError("engine.unreachable", message, { hint, retryable: true });
}

/**
 * {@link unlocked} for callers that can go on while the manager waits: its engine answers an unlock only once it has a leader.
 *
 * @param unlock sends one key.
 */
export async function giveKey(
  context: KeyHolder,
  engine: Engine,
  signal: AbortSignal,
  unlock = (key: Secret): Promise<void> => engine.swarm.unlock(key, signal),
): Promise<LocalSwarm | "waits"> {
  const { swarm } = await engine.info(signal);
  if (swarm.state !== "locked") return swarm;
  for (const key of await context.unlockKeys.read())
    try {
      await unlock(key);
      return (await engine.info(signal)).swarm;
    } catch (error) {
      if (isBeltError(error, "swarm.locked")) continue; // it needs the key before this one
      if (!isBeltError(error, "engine.unreachable")) throw error;
      const now = (await engine.info(signal)).swarm;
      if (now.state === "pending") return "waits";
      if (now.state === "active") return now;
      throw error;
    }
  throw new BeltError("swarm.locked", `${engine.name} is locked, and belt does not have the swarm's unlock key`, {
    hint: `Type the key yourself: belt ssh ${engine.name} --sudo -- docker swarm unlock`,
  });
}

/** The same after a restart; the engine is not asked if the swarm has no unlock key, as far as is known here. */
export async function unlockAgain(context: KeyHolder, engine: Engine, signal: AbortSignal): Promise<void> {
  if ((await context.unlockKeys.read()).length > 0) await unlocked(context, engine, signal);
}

/** Remembers the unlock key of a swarm, if it has one, and returns it. */
export async function rememberUnlockKey(
  { unlockKeys }: KeyHolder,
  engine: ManagerApi,
  signal: AbortSignal,
): Promise<Secret | undefined> {
  const key = await engine.swarm.unlockKey(signal);
  if (key) await unlockKeys.keep(key);
  return key;
}

/**
 * Makes sure that a manager can be unlocked after it stops; whatever stops or restarts an engine calls this first. Autolock may have
 * been turned on, or its key rotated, without beltkit, so the swarm is asked. If it has no leader, the manager's own key tells. An
 * engine that cannot be reached, or is locked already, has nothing to lose by a restart.
 *
 * @throws BeltError `swarm.locked` if it would wait for a key that cannot be had.
 */
export async function holdUnlockKey(
  context: KeyHolder & EngineContext & Pick<ClusterContext, "spec">,
  { machine, node }: { readonly machine: Machine; readonly node?: SwarmNode | undefined },
  signal: AbortSignal,
): Promise<void> {
  const { name } = machine;
  const { role } = node ?? context.spec.machines.find((one) => one.name === name) ?? { role: "manager" };
  if (machine.state.kind !== "running" || role !== "manager") return;
  const soon = <T>(query: (inner: AbortSignal) => Promise<T>): Promise<T> =>
    withDeadline({ ms: answerDeadlineMs, what: `${name} did not answer` }, context.deps.clock, signal, query);
  const session = await reach(context, machine, signal).catch(() => signal.throwIfAborted());
  if (!session) return;
  const { connection, engine } = session;
  let root = usualRoot;
  try {
    const { swarm, rootFolder = root } = await soon((inner) => engine.info(inner));
    if (!swarm.isManager) return;
    root = rootFolder;
    await soon((inner) => rememberUnlockKey(context, engine, inner));
  } catch (cause) {
    signal.throwIfAborted();
    if (isBeltError(cause, "engine.unreachable", "ssh.closed", "ssh.unreachable")) return;
    const key = await readNodeKey(connection, root, signal);
    await unlockedNodeKey(key, await context.unlockKeys.read()).catch(() => {
      const message = `${name} would stay locked after a restart: belt does not have the swarm's unlock key, and cannot fetch it`;
      throw new BeltError("swarm.locked", `${message}: ${messageOf(cause)}`, {
        hint: `${name} was not stopped. Once a majority of the managers is reachable, fetch the key with belt swarm unlock-key, then run the same command again.`,
        cause,
      });
    });
  }
}
