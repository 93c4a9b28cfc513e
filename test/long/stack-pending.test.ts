import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { must, on, patiently, postgres, pushPostgres } from "../support/database.ts";
import { managersAndWorkers, openRig, type Rig } from "../support/rig.ts";

let rig: Rig;
let label = 0;

async function deploy(code = 0): Promise<void> {
  const placement = { constraints: ["node.hostname==node1"] };
  const app = {
    image: postgres,
    command: "sleep 1d",
    stop_signal: "SIGKILL",
    deploy: { placement, labels: { label } },
  };
  await writeFile(path.resolve(rig.state, "../../shop.yml"), JSON.stringify({ version: "3.8", services: { app } }));
  await must(rig, "stack deploy -c shop.yml --resolve-image never --grace 5s shop", code);
}

const state = () => on(rig, "mg1", "docker service ps -f desired-state=running --format {{.CurrentState}} shop_app");

/** The scheduler drops the task at its next pass, which any change of a node starts. */
async function reopenNode(): Promise<void> {
  await on(rig, "mg1", "docker node update --label-add pass=$$ mg1; sleep 2");
  await must(rig, "swarm activate node1");
}

beforeAll(async () => {
  rig = await openRig("pending", managersAndWorkers(1));
  await must(rig, "up --yes");
  await pushPostgres(rig);
  await deploy();
});
beforeEach(async () => {
  await on(rig, "mg1", "docker node update --availability drain node1");
  await expect.poll(state, patiently).toMatch(/^Pending/);
  label++;
});
afterAll(() => rig[Symbol.asyncDispose]());

it("starts a pending task once its node is back, although a deploy has changed a label meanwhile", async () => {
  await deploy(1);
  await reopenNode();
  await expect.poll(state, patiently).toMatch(/^Running/);
});

it.each(["the printed fix", "a deploy"])("names a task that the scheduler overlooks, and %s starts it", async (way) => {
  await on(rig, "mg1", `docker service update -d --no-resolve-image --label-add label=${label} shop_app`);
  await reopenNode();
  const [{ what, fix }] = JSON.parse((await rig.belt("status", "--json")).stdout).conditions;
  expect(what).toContain("Docker leaves a task pending");
  await (way === "a deploy" ? deploy() : must(rig, fix));
  expect(await state()).toMatch(/^Running/);
});
