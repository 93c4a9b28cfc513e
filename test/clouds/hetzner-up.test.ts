import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, test } from "vitest";
import { readTemplate } from "../../src/config/templates.ts";
import { openProgramRig } from "../support/clouds/hetzner/program-rig.ts";

test("the template hetzner-ha is planned with its price, and its machines are made once and removed", async () => {
  await using rig = await openProgramRig({ text: "" });
  rig.env["OPERATORS"] = "203.0.113.7/32";
  const { text } = readTemplate("hetzner-ha");
  const write = (file: string) => writeFile(path.join(rig.folder, "cluster.yml"), file);
  await write(text);
  const plan = await rig.belt("plan");
  expect(plan.stdout, plan.stderr).toContain("7 to create");
  expect(plan.stdout).toContain("0.0476 EUR an hour");
  expect(rig.cloud.left().servers).toEqual([]);

  // Nothing stands behind these servers that could run an engine.
  await write(text.replaceAll(/role: \w+/g, "role: bare").replace(/^ +availability:.*\n/m, ""));
  rig.cloud.faults.add({ on: "POST /v1/servers", skip: 2, effect: { kind: "lose-reply" } });
  const up = await rig.belt("up", "--yes");
  expect(up.code, up.stderr).toBe(0);
  const placed = [...rig.cloud.project.servers.values()].map(
    ({ name, location }) => `${name.split("-")[0]} ${location}`,
  );
  const workers = [1, 2, 3, 4].map((number) => `node${number} fsn1`);
  expect(placed.sort()).toEqual(["mg1 fsn1", "mg2 nbg1", "mg3 hel1", ...workers]);
  expect((await rig.belt("up", "--yes")).stdout).toContain("Nothing changed");
  const down = await rig.belt("down", "hetzner-ha", "--yes");
  expect(down.code, down.stderr).toBe(0);
  expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
}, 120_000);
