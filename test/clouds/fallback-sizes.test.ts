import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, test } from "vitest";
import { clouds } from "../support/clouds/all.ts";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";

/** Each cloud with fallback sizes: a size, its fallback, and a rig in which only the fallback has capacity. */
const soldOut = {
  aws: {
    sizes: ["t3.small", "t3a.medium"],
    open: async (text) => {
      const rig = await openAws({ text });
      rig.cloud.decideRoom((_, type) => (type === "t3.small" ? 0 : 100));
      return rig;
    },
  },
  azure: {
    sizes: ["Standard_B2s_v2", "Standard_D2s_v3"],
    open: async (text) => {
      const rig = await openAzure({ text });
      rig.cloud.decideFate(({ size }) => (size === "Standard_B2s_v2" ? "no-room" : "well"));
      return rig;
    },
  },
  hetzner: {
    sizes: ["cx23", "cpx22"],
    open: async (text) => {
      const rig = await openHetzner({ text });
      rig.cloud.project.hasRoom = (type) => type !== "cx23";
      return rig;
    },
  },
};

test("every cloud that has fallback sizes is tested here", () => {
  const having = Object.entries(clouds).filter(
    ([, { plugin }]) => plugin.options.safeParse({ otherSizes: [] }).success,
  );
  expect(having.map(([name]) => name)).toEqual(Object.keys(soldOut));
});

describe.each(Object.entries(soldOut))("%s", (name, { sizes: [size, fallback], open }) => {
  const text = `${name}: { size: ${size}, otherSizes: [${fallback}] }\ngroups:\n  hosts: { role: bare, machines: "node[1:4]" }\n`;
  const ids = async (rig) =>
    JSON.parse((await rig.belt("ls", "--json")).stdout).machines.flatMap(({ id }) => (id ? [id] : []));

  test("a machine with a fallback size has not drifted", async () => {
    await using rig = await open(text);
    const first = await rig.belt("up", "--yes");
    expect(first.code, first.stderr).toBe(0);
    const before = await ids(rig);
    expect(before).toHaveLength(4);
    expect((await rig.belt("plan")).stdout).not.toContain("should be");
    expect((await rig.belt("up", "--yes", "--allow-remove")).stdout).toContain("Nothing changed");
    expect(await ids(rig)).toEqual(before);
  });

  test("fallback sizes stay within the price limit, or the limit is said to have no effect", async () => {
    await using rig = await open(`${text}limits: { maxHourlyPrice: 0.06 }\n`);
    for (const _ of ["first", "again"]) {
      const { stdout, stderr } = await rig.belt("up", "--yes");
      const { prices } = JSON.parse((await rig.belt("plan", "--json")).stdout);
      if (prices.length === 0) return expect(stdout + stderr).toContain(`maxHourlyPrice has no effect on ${name}`);
      expect(stdout + stderr).toContain("does not cover all fallback sizes for node[3:4]");
      expect(await ids(rig)).toHaveLength(2);
      expect(prices[0].hourly).toSatisfy((hourly) => hourly > 0.05 && hourly <= 0.06);
    }
    const file = path.join(rig.folder, "cluster.yml");
    await writeFile(file, (await readFile(file, "utf8")).replace("0.06", "0.1"));
    expect((await rig.belt("up", "--yes")).code).toBe(0);
    expect(await ids(rig)).toHaveLength(4);
  });
});
