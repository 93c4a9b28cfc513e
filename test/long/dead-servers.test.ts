import { copyFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";

let rig: Rig;
let mg1: Outside;
let node1: Outside;
let migration: string;

const server = "trap 'exit 0' TERM; sleep 3600 & wait";
const service = (script: string, condition: string) => ({
  image: "localhost:1/idle:1",
  command: ["sh", "-c", script],
  deploy: {
    endpoint_mode: "dnsrr",
    restart_policy: { condition },
    placement: { constraints: ["node.role == worker"] },
  },
});

beforeAll(async () => {
  rig = await openRig("dead-servers", managersAndWorkers(1));
  const folder = path.resolve(rig.state, "../..");
  await belt(0, "up", "--yes");
  [mg1, node1] = await Promise.all([rig.machine("mg1"), rig.machine("node1")]);
  await copyFile(await busyboxTar(folder), await node1.pathOf("/root/idle.tar"));
  await node1.run("docker", "import", "/root/idle.tar", "localhost:1/idle:1");
  const services = {
    cache: service(server, "none"),
    db: service(server, "on-failure"),
    migrate: service("sleep 12", "on-failure"), // it outlasts the deploy
  };
  await writeFile(path.join(folder, "shop.yml"), JSON.stringify({ version: "3.9", services }));
  await mg1.run("docker", "swarm", "update", "--task-history-limit", "0");
  await deploy();
  migration = await migrations();
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function belt(code: number, ...words: string[]): Promise<string> {
  const { stdout, stderr, code: actual } = await rig.belt(...words);
  expect(actual, `${stdout}\n${stderr}`).toBe(code);
  return `${stdout}\n${stderr}`;
}

const deploy = () => belt(0, "stack", "deploy", "-c", "shop.yml", "--resolve-image", "never", "shop");
const states = (name: string) => mg1.run("docker", "service", "ps", "--format", "{{.CurrentState}}", `shop_${name}`);
const migrations = () => mg1.run("docker", "service", "ps", "-q", "shop_migrate");
const until = { timeout: 90_000, interval: 1000 };

async function ready(): Promise<number[]> {
  const [{ services }] = JSON.parse((await rig.belt("stack", "ls", "--json")).stdout).stacks;
  return services.map((one: { ready: number }) => one.ready);
}

async function expectWell(): Promise<void> {
  await expect.poll(ready, until).toEqual([1, 1, 1]);
  expect((await node1.containers()).length).toBe(2);
  expect(await migrations()).toBe(migration);
}

it("tells a stopped server from a finished migration, and a deploy starts only the server", async () => {
  await expect.poll(() => states("migrate"), until).toMatch(/^Complete/);
  await node1.script("docker stop $(docker ps -qf name=shop_db)");
  await expect.poll(() => states("db"), until).toMatch(/^Complete/);
  expect(await ready()).toEqual([1, 0, 1]);
  expect(await belt(6, "status", "--check")).toContain("service shop_db runs 0 of 1 tasks");
  expect(await belt(0, "ps")).toMatch(/shop_db\.1 .* exited with 0 but should run/);
  expect(await deploy()).toContain("Start shop_db again");
  await expectWell();
  expect(await deploy()).toContain("matches its files, and runs");
});

it("prints a fix that starts a stopped server", async () => {
  await node1.script("docker stop $(docker ps -qf name=shop_db)");
  await expect.poll(ready, until).toEqual([1, 0, 1]);
  const { conditions } = JSON.parse((await rig.belt("status", "--json")).stdout);
  const { fix } = conditions.find(({ name }: { name: string }) => name === "services");
  await belt(0, ...fix.split(" ").slice(1));
  await expectWell();
});

it.each([
  [["restart node1 --yes"]],
  [["stop node1 --yes", "start node1"]],
  [["evacuate node1 --yes --force", "swarm activate node1"]],
  [["restart mg1 node1 --yes"]],
])("brings back what it stopped: %j", async (commands) => {
  for (const command of commands) await belt(0, ...command.split(" "));
  await expectWell();
});

it("passes the check with a one-shot whose engine has restarted since it completed", async () => {
  await mg1.script(
    "docker service create -d --name shop_seed --restart-condition none --constraint node.role==worker --no-resolve-image localhost:1/idle:1 sh -c true",
  );
  await expect.poll(() => states("seed"), until).toMatch(/^Complete/);
  await mg1.script("docker service rm shop_cache shop_db");
  await node1.script("systemctl restart docker");
  const check = () => rig.belt("status", "--check");
  await expect
    .poll(check, until)
    .toMatchObject({ code: 0, stderr: expect.stringContaining("service shop_seed: it exited with 0") });
});
