import { readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, test } from "vitest";
import { clouds } from "../support/clouds/all.ts";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openOcean } from "../support/clouds/digitalocean/program-rig.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";
import { openProgramRig as openOpenStack } from "../support/clouds/openstack/program-rig.ts";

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
    sizes: ["Standard_B2s_v2", "Standard_D2s_v5"],
    open: async (text) => {
      const rig = await openAzure({ text });
      rig.cloud.decideFate(({ size }) => (size === "Standard_B2s_v2" ? "no-room" : "well"));
      return rig;
    },
  },
  digitalocean: {
    sizes: ["s-1vcpu-1gb", "s-1vcpu-2gb"],
    open: async (text) => {
      const rig = await openOcean({ text });
      rig.cloud.account.hasRoom = (size) => size !== "s-1vcpu-1gb";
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
  openstack: {
    sizes: ["m1.small", "m1.medium"],
    open: async (text) => {
      const rig = await openOpenStack({ text: text.replace("openstack: {", "openstack: { image: debian-13,") });
      rig.cloud.project.hasRoom = (flavor) => flavor !== "m1.small";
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

const hosts = (count, more = "") => `groups:\n  hosts: { role: bare, machines: "node[1:${count}]"${more} }\n`;
const planOf = async (rig) => JSON.parse((await rig.belt("plan", "--json")).stdout);
const machinesOf = async (rig) => JSON.parse((await rig.belt("ls", "--json")).stdout).machines.filter(({ id }) => id);
const ids = async (rig) => (await machinesOf(rig)).map(({ id }) => id);

async function editFile(rig, from, to) {
  const file = path.join(rig.folder, "cluster.yml");
  await writeFile(file, (await readFile(file, "utf8")).replace(from, to));
}

describe.each(Object.entries(soldOut))("%s", (name, { sizes: [size, fallback], open }) => {
  const text = `${name}: { size: ${size}, otherSizes: [${fallback}] }\ngroups:\n  hosts: { role: bare, machines: "node[1:4]" }\n`;

  // Each OpenStack has flavors of its own.
  if (clouds[name].plugin.defaultFallbacks)
    test("the default size has fallbacks, which the plan shows", async () => {
      await using rig = await open(hosts(2));
      const { fallbacks, findings } = await planOf(rig);
      const [first] = clouds[name].plugin.defaultFallbacks;
      expect(findings).toEqual([]);
      expect(fallbacks).toMatchObject([{ provider: name, machines: ["node1", "node2"], size, overLimit: [] }]);
      expect(fallbacks[0].otherSizes[0].size).toBe(first);
      expect((await rig.belt("plan")).stdout).toContain(`If ${size} is sold out, for node[1:2]: ${first}`);
      const up = await rig.belt("up", "--yes");
      expect(up.code, up.stderr).toBe(0);
      expect(await ids(rig)).toHaveLength(2);
      expect(await planOf(rig)).toMatchObject({ changes: [], findings: [] });
    });

  test.each([
    ["group", hosts(1, `, size: ${size}`)],
    ["block", `${name}: { size: ${size} }\n${hosts(1)}`],
  ])("only on Azure do they apply if the %s names that size", async (_, named) => {
    await using rig = await open(named);
    const { fallbacks } = await planOf(rig);
    const up = await rig.belt("up", "--yes");
    if (name === "azure") {
      expect([up.code, fallbacks[0].otherSizes[0].size]).toEqual([0, "Standard_B2as_v2"]);
      expect([...rig.cloud.subscription.vms.values()]).toMatchObject([{ size: "Standard_B2as_v2" }]);
      expect(await planOf(rig)).toMatchObject({ changes: [], findings: [] });
    } else {
      expect(fallbacks).toBeUndefined();
      expect(up.stderr).toMatch(/capacity|not available|no host/);
    }
  });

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
    const limit = name === "hetzner" ? 0.08 : 0.06;
    await using rig = await open(`${text}limits: { maxHourlyPrice: ${limit} }\n`);
    const { fallbacks } = await planOf(rig);
    if (fallbacks[0].currency)
      expect(fallbacks).toMatchObject([
        { machines: ["node1", "node2"], otherSizes: [{ size: fallback }], overLimit: [] },
        { machines: ["node3", "node4"], otherSizes: [], overLimit: [fallback] },
      ]);
    for (const _ of ["first", "again"]) {
      const { stdout, stderr } = await rig.belt("up", "--yes");
      const { prices } = JSON.parse((await rig.belt("plan", "--json")).stdout);
      if (prices.length === 0) return expect(stdout + stderr).toContain(`maxHourlyPrice has no effect on ${name}`);
      expect(stdout + stderr).toContain("does not cover all fallback sizes for node[3:4]");
      expect(await ids(rig)).toHaveLength(2);
      expect(prices[0].hourly).toSatisfy((hourly) => hourly > limit - 0.01 && hourly <= limit);
    }
    await editFile(rig, `${limit}`, "0.2");
    expect((await rig.belt("up", "--yes")).code).toBe(0);
    expect(await ids(rig)).toHaveLength(4);
  });
});

describe("on Hetzner", () => {
  test("the plan prices each fallback, and names those that the limit rules out", async () => {
    await using rig = await openHetzner({ text: `${hosts(2)}limits: { maxHourlyPrice: 0.043 }\n` });
    expect((await rig.belt("plan")).stdout).toContain(
      "If cx23 is sold out, for node1: cx33 (0.0096 EUR an hour each), then cpx22 (0.0328 EUR an hour each).\n" +
        "If cx23 is sold out, for node2: cx33 (0.0096 EUR an hour each); limits.maxHourlyPrice rules out cpx22.\n",
    );
  });

  test("machines with default fallbacks have not drifted after the journal was lost", async () => {
    await using rig = await openHetzner({ text: hosts(1) });
    await rig.belt("up", "--yes");
    rig.cloud.project.hasRoom = (type) => type === "cpx22";
    await editFile(rig, "1:1", "1:2");
    await rig.belt("up", "--yes");
    await rm(path.join(rig.folder, ".belt/shop/journal"));
    await rig.belt("refresh", "cluster.yml");
    expect((await machinesOf(rig)).map(({ size }) => size)).toEqual(["cx23", "cpx22"]);
    expect((await planOf(rig)).changes).toEqual([]);
  });

  test("a retired size is refused by the plan, and skipped if there is another", async () => {
    await using rig = await openHetzner({ text: `hetzner: { size: cx22 }\n${hosts(1)}` });
    expect((await planOf(rig)).findings).toMatchObject([
      { kind: "requirement", fix: "Hetzner no longer sells that size. Choose another size." },
    ]);
    await editFile(rig, "cx22", "cx22, otherSizes: [cx23]");
    expect((await rig.belt("up", "--yes")).code).toBe(0);
    expect(await machinesOf(rig)).toMatchObject([{ size: "cx23" }]);
    expect(rig.cloud.ledger.calls("POST /v1/servers")).toHaveLength(1);
  });

  test("servers of a size that was retired since stay, and are priced", async () => {
    await using rig = await openHetzner({ text: `hetzner: { size: cx23 }\n${hosts(1)}` });
    await rig.belt("up", "--yes");
    for (const server of rig.cloud.project.servers.values()) server.type = "cx22";
    await editFile(rig, "cx23", "cx22");
    expect(await planOf(rig)).toMatchObject({ changes: [], findings: [], prices: [{ unknown: [] }] });
  });
});
