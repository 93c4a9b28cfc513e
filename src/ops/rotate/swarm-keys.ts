/** The join tokens and the unlock key, which a manager replaces in one call. */
import { type ClusterContext, emit, machinesByName, reach } from "../../core/context.ts";
import { readNodeKey, usualRoot } from "../../core/hosts/swarm-state.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { observeSwarm } from "../../core/observe/observe.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { until } from "../../core/run/node-wait.ts";
import { secretDigest, tokensDigest } from "../../state/keys/rotations.ts";
import type { Engine } from "../../swarm/engine.ts";
import { isAlive } from "../../swarm/members.ts";
import { unlockedNodeKey } from "../../swarm/node-key.ts";
import { BeltError } from "../../util/errors.ts";
import { subject } from "../../util/ranges/ranges.ts";
import type { Secret } from "../../util/secret.ts";
import { onlyCopy, rememberUnlockKey } from "../membership/unlock.ts";
import { type KeyRotation, noteReplaced, type Stepping, withoutSwarm } from "./key-rotation.ts";

type Kind = "tokens" | "unlock-key";

/** Replaces the join tokens. */
export const tokens: KeyRotation = async (planning) =>
  withoutSwarm(planning) ?? {
    what: ["Replace the tokens for workers and managers. Nodes that have joined stay."],
    run: async (step, signal) => {
      const { leader } = await observeSwarm(planning.context, signal);
      await replace(planning.context, { ...step, kind: "tokens", engine: leader.engine }, signal);
      step.results.changed = true;
      return true;
    },
  };

/** Replaces the unlock key, and waits until each manager that runs has locked its state with the new one. */
export const unlockKey: KeyRotation = async (planning) => {
  const { context, observed } = planning;
  const none = withoutSwarm(planning);
  if (none) return none;
  if (!observed.swarm?.autolock) return { skipped: noAutolock(context.spec.name) };
  const off = observed.machines.flatMap(({ name, node }) => (node?.manager && !isAlive(node) ? name : []));
  const what = [
    "Replace it, here and on the managers. Replace your own copy afterwards: belt swarm unlock-key",
    ...(off.length > 0
      ? [`${subject(off, "is down, and needs", "are down, and need")} the old key once more; belt keeps it.`]
      : []),
  ];
  const run = async (step: Stepping, signal: AbortSignal): Promise<boolean> => {
    const { leader, machines } = await observeSwarm(context, signal);
    await replace(context, { ...step, kind: "unlock-key", engine: leader.engine }, signal);
    step.results.changed = true;
    const [key] = await context.unlockKeys.read();
    const managers = machines.filter(isPresent).filter(({ node }) => node?.manager && isAlive(node));
    if (key) await Promise.all(managers.map((view) => untilLockedWith(context, view, key, signal)));
    return true;
  };
  return { what, run };
};

/** The error for a swarm without an unlock key. */
export function noAutolock(cluster: string): BeltError {
  return new BeltError("usage.invalid", `the swarm of ${cluster} has no autolock, and no unlock key`, {
    reason: "setting",
    hint: "Set swarm.autolock to true in the cluster file, then run belt up.",
  });
}

async function untilLockedWith(
  context: ClusterContext,
  { name, machine }: PresentView,
  key: Secret,
  signal: AbortSignal,
): Promise<void> {
  const { connection, engine } = await reach(context, machine, signal);
  const { rootFolder = usualRoot } = await engine.info(signal);
  await until(context, `${name} did not take the new unlock key`, signal, async (inner) =>
    unlockedNodeKey(await readNodeKey(connection, rootFolder, inner), [key]).then(Boolean, () => false),
  );
}

/** Replaces the tokens or the unlock key without a plan, and without the lock: another command may be at work. */
export async function replaceAtOnce(context: ClusterContext, kind: Kind, signal: AbortSignal): Promise<void> {
  const { engine } = await leaderAmong(context, await machinesByName(context, signal), signal);
  await replace(context, { kind, engine, begin: async (digest) => digest }, signal);
}

async function replace(
  context: ClusterContext,
  { kind, engine, begin }: Pick<Stepping, "begin"> & { readonly kind: Kind; readonly engine: Engine },
  signal: AbortSignal,
): Promise<void> {
  const read = async (): Promise<string | undefined> => {
    if (kind === "tokens") return tokensDigest(await engine.swarm.inspect(signal));
    const key = await rememberUnlockKey(context, engine, signal);
    return key && secretDigest(key);
  };
  const before = await read();
  if (before === undefined) return;
  const from = await begin(before);
  if (from === before) {
    await (kind === "tokens" ? engine.swarm.rotateTokens(signal) : engine.swarm.rotateUnlockKey(signal));
    if ((await read()) === from)
      throw new BeltError(
        "swarm.unverified",
        `${engine.name} accepted the rotation, but still has the old ${kind === "tokens" ? "tokens" : "unlock key"}`,
        {
          hint: "Run the same command again.",
        },
      );
  }
  if (kind === "unlock-key") emit(context, { event: "note", message: onlyCopy });
  await noteReplaced(context, kind, { from }, signal);
}
