import { describe, expect, test } from "vitest";
import { parseSpec } from "../../src/config/read/parse-spec.ts";
import { formatProblems } from "../../src/config/read/problems.ts";
import { clusterFileJsonSchema, knownKeys } from "../../src/config/schema/json-schema.ts";
import { listTemplates, readTemplate } from "../../src/config/templates.ts";
import type { ClusterSpec } from "../../src/config/types.ts";
import { providers } from "../../src/providers/registry.ts";
import { compressNames } from "../../src/util/ranges/ranges.ts";

const templates = listTemplates();

/** What templates of clouds want to be told. */
const env = { OPERATORS: "203.0.113.7/32" };

async function specOf(text: string): Promise<ClusterSpec> {
  const parsed = await parseSpec({ file: "template", text, env, sets: [], providers });
  if (parsed.kind === "spec") return parsed.spec;
  throw new Error(formatProblems(parsed.problems));
}

test("there are templates", () => {
  expect(templates.map(({ name }) => name)).toEqual([
    ...["aws-ha", "azure-ha", "do-small", "ha", "hetzner-ha", "laptop", "openstack-ha", "quickstart"],
    ...["swarm2k", "swarm3k"],
  ]);
});

describe.each(templates)("the template $name", ({ name, description, text }) => {
  test("is valid without warnings, and carries its own name", async () => {
    const parsed = await parseSpec({ file: name, text, env, sets: [], providers });
    expect(parsed).toMatchObject({ kind: "spec", spec: { name } });
  });

  test("has only keys that the schema knows", async () => {
    const plugins = Object.entries(providers).map(async ([key, load]) => [key, (await load()).options] as const);
    const known = knownKeys(clusterFileJsonSchema(Object.fromEntries(await Promise.all(plugins))), []);
    const keys = text.match(/^[a-z]\w*(?=:)/gm) ?? [];
    expect(keys.length).toBeGreaterThan(3);
    expect(known).toEqual(expect.arrayContaining(keys));
  });

  test("names the schema for editors and describes itself in one line", () => {
    expect(text.split("\n")[0]).toBe("# yaml-language-server: $schema=./cluster.schema.json");
    expect(text).toContain("belt schema > cluster.schema.json");
    expect(description).toMatch(/^[A-Z].{20,100}\.$/);
  });
});

test("quickstart is one manager and two workers that all take tasks", async () => {
  const { machines } = await specOf(readTemplate("quickstart").text);
  expect(machines.map(({ name, role, availability }) => `${name} ${role} ${availability}`)).toEqual([
    "mg1 manager active",
    "node1 worker active",
    "node2 worker active",
  ]);
});

test("ha is three managers and five workers", async () => {
  const { machines } = await specOf(readTemplate("ha").text);
  const named = (role: string) =>
    compressNames(machines.filter((machine) => machine.role === role).map(({ name }) => name));
  expect([named("manager"), named("worker")]).toEqual(["mg[1:3]", "node[1:5]"]);
});

test("do-small is one manager and two workers that publish the web", async () => {
  const { machines, firewall } = await specOf(readTemplate("do-small").text);
  expect(machines.map(({ name, role, provider }) => `${name} ${role} ${provider}`)).toEqual([
    "mg1 manager digitalocean",
    "node1 worker digitalocean",
    "node2 worker digitalocean",
  ]);
  expect(firewall?.operators).toEqual(["203.0.113.7/32"]);
  expect(firewall?.publish.map(({ from, sources }) => `${from} ${sources}`)).toEqual(["80 0.0.0.0/0", "443 0.0.0.0/0"]);
});

test("aws-ha is three managers and four workers over three zones", async () => {
  const { machines, firewall } = await specOf(readTemplate("aws-ha").text);
  expect(machines.map(({ name, role, zones }) => `${name} ${role} ${zones?.[0]}`)).toEqual([
    ...["mg1 manager a", "mg2 manager b", "mg3 manager c"],
    ...["node1 worker a", "node2 worker b", "node3 worker c", "node4 worker a"],
  ]);
  expect(firewall?.publish.map(({ from, groups }) => `${from} ${groups}`)).toEqual([
    "80 managers,workers",
    "443 managers,workers",
  ]);
});

test("hetzner-ha is three managers in three locations, whose engines know how much the network carries", async () => {
  const { machines, engine } = await specOf(readTemplate("hetzner-ha").text);
  const managers = machines.filter(({ role }) => role === "manager");
  expect(managers.map(({ name, zones }) => `${name} ${zones?.[0]}`)).toEqual(["mg1 fsn1", "mg2 nbg1", "mg3 hel1"]);
  expect([machines.length, engine.mtu]).toEqual([7, 1450]);
});

test("swarm2k is three drained managers of eight processors and 2,300 small nodes", async () => {
  const { machines, limits, swarm, host } = await specOf(readTemplate("swarm2k").text);
  const of = (role: string) => machines.filter((machine) => machine.role === role);
  expect(of("manager").map(({ name, size, availability }) => `${name} ${size} ${availability}`)).toEqual([
    "mg1 s-8vcpu-16gb drain",
    "mg2 s-8vcpu-16gb drain",
    "mg3 s-8vcpu-16gb drain",
  ]);
  expect(compressNames(of("worker").map(({ name }) => name))).toBe("node[1:2300]");
  expect(limits.maxMachines).toBeGreaterThanOrEqual(machines.length);
  // The ingress network has an address for every node.
  expect(Math.min(...swarm.addressPools.map(({ size }) => 2 ** (32 - size)))).toBeGreaterThan(machines.length + 2);
  expect(Number(host?.sysctl["net.ipv4.neigh.default.gc_thresh3"])).toBeGreaterThan(machines.length);
});

test.each(["aws-ha", "azure-ha", "do-small", "hetzner-ha", "openstack-ha", "swarm2k", "swarm3k"])(
  "%s asks who the operators are",
  async (name) => {
    const { text } = readTemplate(name);
    const parsed = await parseSpec({ file: name, text, env: {}, sets: [], providers });
    if (parsed.kind === "spec") throw new Error("it was taken without operators");
    expect(parsed.problems.map(({ key, message }) => `${key}: ${message}`)).toEqual([
      expect.stringMatching(/^firewall\.operators.*: OPERATORS is not set: export it, give --set OPERATORS=…/),
    ]);
  },
);

test.each([
  ["quikstart", "did you mean quickstart?"],
  [
    "../package",
    "existing templates: aws-ha, azure-ha, do-small, ha, hetzner-ha, laptop, openstack-ha, quickstart, swarm2k, swarm3k",
  ],
])("there is no template %s", (name, hint) => {
  expect(() => readTemplate(name)).toThrow(expect.objectContaining({ code: "usage.invalid", hint }));
});
