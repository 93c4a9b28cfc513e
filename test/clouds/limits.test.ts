import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, test } from "vitest";
import { readTemplate } from "../../src/config/templates.ts";
import { signal, someRequests, specOf } from "../support/cloud-requests.ts";
import { clouds } from "../support/clouds/all.ts";
import { sharedBy } from "../support/clouds/bring-up.ts";
import { openProgramRig } from "../support/clouds/digitalocean/program-rig.ts";

async function planOf(text, dropletLimit = 5000) {
  await using rig = await openProgramRig({ text: "", dropletLimit });
  rig.env["OPERATORS"] = "203.0.113.7/32";
  await writeFile(path.join(rig.folder, "cluster.yml"), text);
  const { code, stdout, stderr } = await rig.belt("plan");
  expect(code, stderr).toBe(0);
  expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
  return `${stderr}${stdout}`;
}

describe("plan", { timeout: 120_000 }, () => {
  const { text } = readTemplate("swarm3k");

  test("accepts swarm3k, on one screen", async () => {
    const printed = await planOf(text);
    expect(printed).toMatch(/^create +node\[1:4697\] +4697 /m);
    expect(printed).toContain("create a private network in nyc3 with 10.64.0.0/16");
    expect(printed).not.toMatch(/will not run|would refuse|ingress|CPUs/);
    expect(printed.split("\n").length, printed).toBeLessThan(40);
  });

  test("accepts swarm2k", async () => {
    expect(await planOf(readTemplate("swarm2k").text)).not.toMatch(/will not run|would refuse|ingress/);
  });

  test("names every limit at once", async () => {
    const small = text
      .replace("size: 18", "size: 24")
      .replace("c-16", "4gb")
      .replace("digitalocean:\n", "digitalocean:\n  ipRange: 10.64.0.0/20\n");
    const printed = await planOf(small, 100);
    expect(printed).toContain("a limit of 100; the cluster needs 4700 more");
    expect(printed).toContain("4700 machines do not fit into the network, which has only 4094 usable addresses");
    expect(printed).toContain("a /24 has only 253; set the size in swarm.addressPools to 18");
    expect(printed).toMatch(/should have 16 CPUs.* mg\[1:3\] .*choose the size c-16/);
  });
});

describe.each(["digitalocean", "azure"])("%s", (name) => {
  /** One machine is to be created, in a cluster of so many. */
  const oneOf = (machineCount) => specOf(someRequests(1), { machineCount });
  const problems = async (rig, spec) => (await rig.run(rig.provider.check(spec, signal))).map(({ message }) => message);

  test("gives a new cluster a network that is large enough, and keeps it", async () => {
    await using rig = await clouds[name].open();
    const shared = sharedBy(rig.provider);
    expect(await problems(rig, oneOf(4700))).toEqual([]);
    await rig.run(shared.ensure(oneOf(4700), signal));
    expect(await problems(rig, oneOf(9000))).toEqual([]);
    expect(await rig.run(shared.inspect(oneOf(3), signal))).toEqual([]);
  });

  test("refuses to grow beyond the network that a cluster has, and plans no change to it", async () => {
    await using rig = await clouds[name].open();
    const shared = sharedBy(rig.provider);
    await rig.run(shared.ensure(oneOf(3), signal));
    expect(await problems(rig, oneOf(4700))).toEqual([expect.stringContaining("4700 machines do not fit")]);
    expect(await rig.run(shared.inspect(oneOf(4700), signal))).toEqual([]);
  });
});

test("aws refuses more machines than an existing network holds", async () => {
  await using rig = await clouds.aws.open();
  const spec = specOf(someRequests(1, { options: { vpc: "default" } }), { machineCount: 70_000 });
  expect(await rig.run(rig.provider.check(spec, signal))).toMatchObject([
    { message: expect.stringContaining("70000 machines do not fit") },
  ]);
});
