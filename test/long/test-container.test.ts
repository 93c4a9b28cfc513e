import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { probeContainer } from "../../src/core/hosts/probe-container.ts";
import { must } from "../support/database.ts";
import type { Outside } from "../support/outside.ts";
import { openRig, type Rig } from "../support/rig.ts";

const { signal } = new AbortController();

let rig: Rig;
let machine: Outside;
beforeAll(async () => {
  rig = await openRig("probes", "groups:\n  managers: { role: manager, machines: mg1 }\n");
  await must(rig, "up --yes");
  machine = await rig.machine("mg1");
});
afterAll(() => rig[Symbol.asyncDispose]());

/** Runs a probe on the machine, with its script changed if asked. */
function probe(change = (script) => script) {
  const exec = async (_, { stdin }) => {
    const output = await machine.script(`sh 2>&1 <<'SCRIPT' && echo 0 || echo $?\n${change(stdin)}SCRIPT`);
    const lines = output.trim().split("\n");
    return { code: Number(lines.pop()), stdout: lines.join("\n"), stderr: "" };
  };
  return probeContainer({ name: "mg1", exec }, signal);
}

const leftovers = async () => (await machine.script("docker ps -aq; docker images -aq")).match(/\S+/g) ?? [];

it("probes that overlap, as those of two watchers do, all pass and leave nothing", async () => {
  const probes = Array.from({ length: 12 }, (_, index) => sleep(100 * index).then(() => probe()));
  expect(await Promise.allSettled(probes)).toEqual(probes.map(() => ({ status: "fulfilled", value: true })));
  expect(await leftovers()).toEqual([]);
});

it("a probe removes what killed ones have left", async () => {
  const killedAfter = (command) => (script) => script.replace(RegExp(`engine ${command} .*`), "$&; kill -KILL $$$$");
  for (const [command, count] of Object.entries({ import: 1, run: 2 })) {
    await expect(probe(killedAfter(command))).rejects.toMatchObject({ code: "engine.unfit" });
    expect(await leftovers()).toHaveLength(count);
    expect(await probe()).toBe(true);
    expect(await leftovers()).toEqual([]);
  }
});
