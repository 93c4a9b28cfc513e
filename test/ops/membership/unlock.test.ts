import { expect, it } from "vitest";
import { rememberUnlockKey, unlocked } from "../../../src/ops/membership/unlock.ts";
import { clusterFolder } from "../../../src/state/home/home.ts";
import { UnlockKeys } from "../../../src/state/keys/unlock-keys.ts";
import { Vault } from "../../../src/state/keys/vault.ts";
import { Secret } from "../../../src/util/secret.ts";
import { SimulatedEngine, SimulatedSwarm } from "../../support/swarm/direct.ts";
import { unlockKeyOf } from "../../support/swarm/state.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const signal = new AbortController().signal;

/** A manager in a swarm with autolock, and the cluster's keys in a folder. */
async function scene() {
  const space = await temporaryFolder();
  const folder = { ...clusterFolder({ path: space.path }, "shop"), keys: space.path };
  const unlockKeys = new UnlockKeys(folder, new Vault(folder, "shop", { env: {}, askPassphrase: undefined }));
  const [swarm, engine] = [new SimulatedSwarm("s1"), new SimulatedEngine("mg1")];
  engine.enter(swarm, "manager");
  await engine.swarm.configure({ autolock: true }, signal);
  const restart = (): void => {
    engine.local = { ...engine.local, state: "locked", isManager: false };
  };
  return { swarm, engine, context: { unlockKeys }, restart, [Symbol.asyncDispose]: () => space[Symbol.asyncDispose]() };
}

it("unlocks a restarted manager, also one that was off while the key was replaced", async () => {
  await using all = await scene();
  const { swarm, engine, context, restart } = all;
  await rememberUnlockKey(context, engine, signal);
  expect(await unlocked(context, engine, signal)).toMatchObject({ state: "active" });
  expect(engine.calls).not.toContain("swarm.unlock");
  const former = unlockKeyOf(swarm.state);
  await engine.swarm.rotateUnlockKey(signal);
  await rememberUnlockKey(context, engine, signal);
  for (const key of [unlockKeyOf(swarm.state), former]) {
    swarm.change({ unlockKey: key });
    restart();
    expect(await unlocked(context, engine, signal)).toMatchObject({ state: "active", isManager: true });
  }
});

it("says which manager waits for a key that is not known here", async () => {
  await using all = await scene();
  await all.context.unlockKeys.keep(new Secret("SWMKEY-1-other"));
  all.restart();
  await expect(unlocked(all.context, all.engine, signal)).rejects.toMatchObject({
    code: "swarm.locked",
    message: expect.stringContaining("mg1"),
  });
});
