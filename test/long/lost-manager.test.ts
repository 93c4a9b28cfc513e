import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { expectEngine } from "../support/expect-engine.ts";
import { makePerlImage } from "../support/requests.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { briefly, typed } from "../support/typed.ts";

let rig: Rig;
let folder: string;
let backups: string;

const groups = managersAndWorkers(1);

beforeAll(async () => {
  process.env["BELT_PASSPHRASE"] = "correct horse battery";
  rig = await openRig("lost-mg", groups);
  folder = path.resolve(rig.state, "../..");
  backups = path.join(folder, "backups");
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  for (const name of ["mg1", "node1"]) await (await rig.machine(name)).script(`${makePerlImage}; touch /root/settings`);
  // It runs only on machines that have this file.
  await (await rig.machine("mg1")).run(
    ...[
      "docker",
      "service",
      "create",
      "--name",
      "agent",
      "--mode",
      "global",
      "--no-resolve-image",
      "--restart-delay",
      "1s",
    ],
    ...[
      "--mount",
      "type=bind,src=/root,dst=/host",
      "localhost:1/perl:1",
      "perl",
      "-e",
      'exit 7 unless -e "/host/settings"; sleep',
    ],
  );
  await typed(rig, "belt backup --skip-proof");
  await typed(rig, "belt backup --to /srv/backups", { "/srv/backups": backups });
});
afterAll(async () => {
  await rig.belt("down", "moved", "--yes"); // a test that failed may have left it
  await rig[Symbol.asyncDispose]();
});

it("leaves no cluster behind if a copy is refused before it has a machine", async () => {
  const file = `version: 1\nname: moved\nprovider: local\nssh: { authorizedKeys: [missing.pub] }\n${groups}`;
  await writeFile(path.join(folder, "moved.yml"), file);
  const refused = await rig.belt("restore", backups, "--onto", "moved.yml", "--yes");
  expect(refused.stderr).toMatch(/copied from.*missing.pub/s);
  expect(existsSync(path.join(folder, ".belt/moved"))).toBe(false);
});

it("restores without a dead manager, leaves the new one's engine as it was, and names a service that fails only there", async () => {
  await (await rig.machine("mg1")).kill();
  await rig.describe(groups.replace("mg1", "mg2"));
  const refused = await rig.belt("restore", backups, "--yes");
  expect([refused.code, refused.stderr]).toEqual([4, expect.stringContaining("--lost mg1")]);
  expect((await rig.belt("create", "512mb", "mg2", "--yes")).code).toBe(0);
  const mg2 = await rig.machine("mg2");
  await mg2.script(makePerlImage);
  const restored = await rig.belt("restore", backups, "--lost", "mg1", "--yes", "--verify", "30s", ...briefly);
  expect([restored.code === 0, restored.stderr]).toEqual([
    false,
    expect.stringContaining("the tasks of agent keep failing on mg2: task: non-zero exit (7)"),
  ]);
  expect(await mg2.script("ls /run /var/lib/docker; ip link; ctr namespace ls")).not.toMatch(/beltkit-(second|proof)/);
  const gateway = await mg2.script("docker network inspect docker_gwbridge -f '{{(index .IPAM.Config 0).Gateway}}'");
  expect(await mg2.script("ip -4 -brief address show docker_gwbridge")).toMatch(
    new RegExp(` ${gateway.trim()}/\\d+ *\\n$`),
  );
  await mg2.run("touch", "/root/settings");
  await typed(rig, "belt restore /srv/backups --lost mg1", { "/srv/backups": backups }, briefly);
});

it("names the dead manager when it returns with the former swarm", async () => {
  await rig.describe(`${groups}  others: { role: manager, machines: mg2, size: 512mb }\n`);
  const up = async () => (await rig.belt("up", "--yes")).stderr;
  expect((await rig.belt("plan")).stdout).toContain("mg1 was declared lost in a restore");
  expect(await up()).toContain("mg1 was declared lost in a restore");
  expect((await rig.belt("start", "mg1", "--yes")).code).toBe(0);
  const warned = async () => (await rig.belt("status")).stderr;
  await expect.poll(warned).toContain("mg1 was declared lost, but is back");
  expect(await up()).toMatch(/belt: mg1 was declared lost, but is back/);
  expect((await rig.belt("ssh", "mg1", "--", "docker", "swarm", "leave", "--force")).code).toBe(0);
  expect(await warned()).not.toContain("declared lost");
});
