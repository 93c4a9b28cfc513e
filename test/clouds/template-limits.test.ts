import { readdirSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, test } from "vitest";
import { azure } from "../../src/providers/azure/index.ts";
import { openAzureRig, untilAll } from "../support/azure.ts";
import { aCloudRequest, machinesIn, signal, specOf } from "../support/cloud-requests.ts";
import { openProgramRig as openAws } from "../support/clouds/aws/program-rig.ts";
import { openProgramRig as openAzure } from "../support/clouds/azure/program-rig.ts";
import { openProgramRig as openOcean } from "../support/clouds/digitalocean/program-rig.ts";
import { openProgramRig as openHetzner } from "../support/clouds/hetzner/program-rig.ts";
import { openProgramRig as openOpenStack } from "../support/clouds/openstack/program-rig.ts";

const folder = path.join(import.meta.dirname, "../../templates");
const template = (name: string) => readFileSync(path.join(folder, name), "utf8");
const rigs = {
  aws: openAws,
  azure: openAzure,
  digitalocean: openOcean,
  hetzner: openHetzner,
  openstack: openOpenStack,
};
const providerOf = (text: string) => /^provider: (\w+)/m.exec(text)?.[1];

/** The program beside the cloud that a cluster file names. */
async function openWith(text: string, account = {}) {
  const rig = await rigs[providerOf(text)]({ text: "", ...account });
  rig.env["OPERATORS"] = "203.0.113.7/32";
  await writeFile(path.join(rig.folder, "cluster.yml"), text);
  return rig;
}

const planOf = async (rig) => JSON.parse((await rig.belt("plan", "--json")).stdout);
const sizesOf = async (rig) => JSON.parse((await rig.belt("ls", "--json")).stdout).machines.map(({ size }) => size);
/** The fakes have no engines behind their machines. */
const withoutSwarm = (text: string) => text.replace(/role: \w+/g, "role: bare").replace(/^ +availability.*\n/gm, "");

test.each(readdirSync(folder).filter((name) => name.endsWith(".yml") && providerOf(template(name)) in rigs))(
  "the limits of %s allow its machines, and all their fallbacks at once",
  async (name) => {
    await using rig = await openWith(template(name), { dropletLimit: 5000 });
    const { blockers, fallbacks = [] } = await planOf(rig);
    expect(blockers ?? []).toEqual([]);
    expect(fallbacks.flatMap(({ overLimit }) => overLimit)).toEqual([]);
    expect(fallbacks.length > 0).toBe(template(name).includes("otherSizes"));
  },
  120_000,
);

describe("hetzner-ha while its size is sold out", () => {
  const limited = (limit) => template("hetzner-ha.yml").replace(/maxHourlyPrice: \S+/, `maxHourlyPrice: ${limit}`);

  test("bills nothing under a limit that forbids the fallback, and names a limit that is enough", async () => {
    await using rig = await openWith(limited(0.1));
    rig.cloud.project.hasRoom = (type) => type !== "cx23";
    const { code, stderr } = await rig.belt("up", "--yes");
    expect(code).not.toBe(0);
    expect(rig.cloud.left().servers).toEqual([]);
    const [, enough] = /limits\.maxHourlyPrice rules out cpx22; ([\d.]+) would allow/.exec(stderr) ?? [];
    expect(enough, stderr).toBe("0.23");
    await writeFile(path.join(rig.folder, "cluster.yml"), withoutSwarm(limited(enough)));
    expect(await rig.belt("up", "--yes")).toMatchObject({ code: 0 });
    expect(await sizesOf(rig)).toEqual(Array(7).fill("cpx22"));
  });

  test("a tight limit stops nothing if the size is there after all", async () => {
    await using rig = await openWith(limited(0.1));
    await rig.belt("up", "--yes");
    expect(rig.cloud.left().servers).toHaveLength(7);
  });
});

describe("a new account", () => {
  test.each([
    ["aws-ha.yml", { vcpuQuota: 5 }],
    ["azure-ha.yml", { cores: 10 }],
  ])("is refused %s before anything is made, for as many vCPUs as the template says", async (name, account) => {
    await using rig = await openWith(template(name), account);
    rig.env["AWS_ENDPOINT_URL_SERVICE_QUOTAS"] = rig.cloud.url;
    const [, needed] = /needs? (\d+) vCPUs/.exec(template(name)) ?? [];
    const refused = { code: 5, stderr: expect.stringContaining(`the new machines need ${needed} more`) };
    expect(await rig.belt("up", "--yes")).toMatchObject(refused);
    expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
  });

  test("on AWS is told what it needs if its quota cannot be read", async () => {
    await using rig = await openWith(template("aws-ha.yml"));
    expect((await planOf(rig)).findings).toMatchObject([{ kind: "advice", what: expect.stringContaining("14 vCPUs") }]);
    expect((await rig.belt("up", "--dry-run")).stdout).toContain("14 vCPUs");
    rig.env["AWS_ENDPOINT_URL_SERVICE_QUOTAS"] = rig.cloud.url;
    expect((await planOf(rig)).findings).toEqual([]);
  });

  test.each([0, 4])("on Azure with %i vCPUs of the first size's family gets the other size", async (cores) => {
    const familyCores = { standardBsv2Family: cores };
    await using rig = await openWith(withoutSwarm(template("azure-ha.yml")), { familyCores });
    expect(await rig.belt("up", "--yes")).toMatchObject({ code: 0 });
    const machines = [...rig.cloud.subscription.vms.values()];
    expect(machines.filter(({ size }) => size === "Standard_D2s_v5")).toHaveLength(7 - cores / 2);
  });

  test("on Azure is refused if all families together have too few", async () => {
    const familyCores = { standardBsv2Family: 4, standardDSv5Family: 8 };
    await using rig = await openWith(template("azure-ha.yml"), { familyCores });
    const refused = { code: 5, stderr: expect.stringContaining("is 4, with 0 in use; the new machines need 6 more") };
    expect(await rig.belt("up", "--yes")).toMatchObject(refused);
    expect(Object.values(rig.cloud.left()).flat()).toEqual([]);
  });
});

describe("a program that calls Azure's provider", () => {
  test.each([
    ["no options", { options: {} }, "Standard_B2as_v2"],
    ["parsed options", { options: azure.options.parse({ size: "Standard_B2s_v2" }) }, "Standard_B2as_v2"],
    ["the default size by name", { options: {}, size: "Standard_B2s_v2" }, "Standard_B2as_v2"],
    ["an empty list", { options: { otherSizes: [] } }, undefined],
    ["another size", { options: {}, size: "Standard_D2s_v3" }, undefined],
  ])("with %s, while the default size is not on sale", async (_, change, fallback) => {
    await using rig = await openAzureRig({ closedSizes: ["Standard_B2s_v2"] });
    const requests = [aCloudRequest("node1", { size: undefined, ...change })];
    const problems = await rig.run(rig.provider.check(specOf(requests), signal));
    if (!fallback) return expect(problems).toMatchObject([{ message: expect.stringContaining("is not available") }]);
    expect(problems).toEqual([]);
    await rig.run(rig.provider.shared.ensure(specOf(requests), signal));
    machinesIn(await rig.run(rig.provider.create(requests, signal)));
    await rig.run(untilAll(rig, 1, ({ state }) => state.kind === "running"));
    expect([...rig.fake.subscription.vms.values()]).toMatchObject([{ size: fallback }]);
  });
});
