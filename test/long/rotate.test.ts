import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { managersAndWorkers, openRig, program, startBelt } from "../support/rig.ts";
import { holderOf, passphrase, printed, queryEngine, refused } from "../support/rotation.ts";

async function clusterOf(name, text = managersAndWorkers(1)) {
  const rig = await openRig(name, `rollout: { hold: 0s }\n${text}`);
  onTestFinished(() => rig[Symbol.asyncDispose]());
  vi.stubEnv("BELT_PASSPHRASE", passphrase.BELT_PASSPHRASE);
  onTestFinished(() => void vi.unstubAllEnvs());
  await printed(rig.up());
  const addresses = Object.fromEntries((await rig.list()).map((one) => [one.name, one.privateAddress]));
  const folder = path.resolve(rig.state, "../..");
  const give = async (operator) => {
    await printed(rig.belt("access", "add", operator, `${operator}.age`));
    return await holderOf(path.join(folder, `${operator}.age`), name);
  };
  return { rig, addresses, folder, give };
}

it("keeps old clients working between the two steps of a new CA", async () => {
  const { rig, addresses, give } = await clusterOf("two-steps");
  const anna = await give("anna");
  await printed(rig.belt("env"));
  const own = path.join(rig.state, "keys/client");
  expect(await printed(rig.belt("rotate", "ca", "--yes"))).toContain("Next: belt rotate ca --finish");
  const ben = await give("ben");
  for (const client of [anna.client, ben.client, own]) expect(await queryEngine(addresses.node1, client)).toBe(200);
  expect(await printed(rig.belt("status"))).toContain("belt rotate ca --finish");
  expect(await printed(anna.belt("status"))).toContain("belt access add anna");
  expect(await printed(anna.belt("up", "--yes"))).toContain("Nothing changed");

  await printed(rig.belt("rotate", "ca", "--finish", "--yes"));
  expect(await queryEngine(addresses.node1, anna.client, false)).toMatch(refused);
  for (const client of [ben.client, own]) expect(await queryEngine(addresses.node1, client)).toBe(200);
  for (const { belt } of [rig, ben]) expect(await printed(belt("status"))).not.toMatch(/rotat|authority/);
  expect(await printed(rig.belt("plan"))).toContain("No changes");
}, 300_000);

it("ends an operator's logins and all keys, with encrypted keys and a machine that is off", async () => {
  const { rig, addresses, give } = await clusterOf("leaver", managersAndWorkers(2));
  const [anna, ben] = [await give("anna"), await give("ben")];
  const [hers, his] = [anna, ben].map((one) => one.start("ssh", "mg1", "--", "sleep", "999"));
  const mg1 = await rig.machine("mg1");
  await expect.poll(() => mg1.script("cat /proc/[0-9]*/comm | grep -c ^sleep || true")).toBe("2\n");
  await printed(rig.belt("keys", "encrypt"));
  vi.stubEnv(
    "BELT_KEYS",
    /AGE-[\w-]+/.exec(
      (
        await startBelt(path.resolve(rig.state, "../.."), ["keys", "unlock"], {
          env: { BELT_KEYS: passphrase.BELT_PASSPHRASE },
        }).ended
      ).stdout,
    )[0],
  );
  await printed(rig.belt("stop", "node2", "--yes"));

  const told = await printed(rig.belt("access", "rm", "anna", "--rotate", "--yes"), 3);
  for (const text of [
    "ended 1 open login",
    "node2 is stopped",
    "cannot be replaced while node2 is down",
    "cannot take back",
  ])
    expect(told).toContain(text);
  expect((await hers.ended).code).toBe(255);
  expect(await Promise.race([his.ended, "open"])).toBe("open");
  his.kill();
  await his.ended;
  expect(await queryEngine(addresses.node1, anna.client, false)).toMatch(refused);
  for (const name of await readdir(path.join(rig.state, "keys")))
    expect(await readFile(path.join(rig.state, "keys", name), "utf8"), name).not.toContain("PRIVATE KEY");
  const status = await rig.belt("status");
  expect(status.stdout + status.stderr).toContain("a rotation is pending on node2");

  expect(await printed(rig.belt("start", "node2"))).toContain("finished the rotation of the SSH key");
  const keys = await (await rig.machine("node2")).script("grep -v '^#' /root/.ssh/authorized_keys");
  expect(new Set(keys.match(/\S+$/gm))).toEqual(
    new Set(["belt-access:ben", expect.stringMatching(/^belt-leaver-\w{8}$/)]),
  );
  expect(await queryEngine(addresses.node2, anna.client, false)).toMatch(refused);
  await expect.poll(() => mg1.script("docker node ls | grep -c Ready"), { timeout: 60_000 }).toBe("3\n");
  expect(await printed(rig.belt("access", "rm", "anna", "--rotate", "--yes"))).toContain("Finishing the rotation");
  expect(await printed(rig.belt("status"))).not.toContain("rotation");
  expect(await printed(rig.belt("plan"))).toContain("No changes");
}, 400_000);

it("lets the owner in everywhere after a kill at any point, and finishes with the same command", async () => {
  const { rig, folder } = await clusterOf("killed", `swarm: { autolock: true }\n${managersAndWorkers(1)}`);
  const killed = (words, inject) => {
    const strace = [
      "strace",
      "-f",
      "-qq",
      "-o",
      "/dev/null",
      "-P",
      path.join(rig.state, "journal"),
      "-e",
      "trace=write,fsync",
    ];
    return startBelt(folder, words, {
      env: { UV_THREADPOOL_SIZE: "1" },
      tested: [...strace, "-e", `inject=${inject}`, ...program],
    }).ended;
  };
  const machines = await Promise.all(["mg1", "node1"].map(rig.machine));
  const finish = async (words) => {
    await printed(rig.belt("ssh", "mg1,node1", "--", "true"));
    await printed(rig.belt(...words));
    const key = await readFile(path.join(rig.state, "keys/ssh.pub"), "utf8");
    for (const machine of machines) expect(await machine.script("cat /root/.ssh/authorized_keys")).toBe(key);
  };
  const quick = ["rotate", "ssh", "tokens", "unlock-key", "--now", "--yes"];
  let number = 1;
  for (; (await killed(quick, `write:error=EIO:signal=KILL:when=${number}`)).code === null; number += 1)
    await finish(quick);
  expect(number).toBeGreaterThan(8);

  // Each run gets further than the one before it; the simulated sweep has every point of these.
  const slow = ["rotate", "ca", "swarm-ca", "--now", "--yes"];
  let last = await killed(slow, "fsync:signal=KILL:when=2");
  for (number = 5; last.code === null; number += 3)
    last = await killed(slow, `write:error=EIO:signal=KILL:when=${number}`);
  expect(last.code, last.stderr).toBe(0);
  expect(await printed(rig.belt("status"))).not.toMatch(/rotation|interrupted/);
  expect(await printed(rig.belt("plan"))).toContain("No changes");
}, 900_000);
