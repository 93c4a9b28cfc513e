import { appendFile, readFile, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import type { Call } from "../support/clouds/call.ts";
import { openResourceRig, usual } from "../support/clouds/resource-rig.ts";

test("whole commands show a cloud's balancer, and go on if it does not answer", { timeout: 120_000 }, async () => {
  await using rig = await openResourceRig("hetzner", usual);
  const { resources, faults } = rig.cloud;
  expect(await rig.must("plan")).toMatch(/^The balancer: [\d.]+ EUR an hour/m);
  const up = await rig.must("up --yes");
  const address = resources.balancers()[0]?.address;
  expect(up).toContain(`The balancer is at ${address}.`);
  expect(await rig.must("status")).toContain(`balancer: ${address} (80/tcp, 443/tcp to 8443)`);
  expect(JSON.parse((await rig.belt("status", "--json")).stdout).balancer.targets).toMatchObject([
    { name: "node1", state: "in" },
    { name: "node2", state: "in" },
  ]);
  expect(await rig.must("down shop --yes --dry-run")).toContain(
    "with 2 machines, the balancer at hetzner, the DNS records in example.com at hetzner (@, admin) and all else",
  );

  rig.cloud.ledger.clear();
  for (const line of ["down", "stop node2", "start node2", "rm node2 --no-file --allow-data-loss"])
    await rig.must(`${line} --dry-run`);
  expect(rig.changes()).toEqual([]);

  const on = ({ operation }: Call): boolean => resources.keyOf(operation) === "balancer";
  faults.add({ on, times: Number.POSITIVE_INFINITY, effect: { kind: "delay-reply", ms: 60_000 } });
  const text = await rig.must("status");
  expect(text).toMatch(/active +2 +node\[1:2\]\n\nbalancer: unknown\n/);
  expect(text).toContain("the state of the balancer is unknown: no answer");
  expect((await rig.belt("status", "--check")).code).toBe(6);
});

test("status waits for Azure's report of health, which comes after a pause", { timeout: 120_000 }, async () => {
  await using rig = await openResourceRig("azure", { ports: "80", machines: "node1" });
  await rig.must("up --yes");
  const { clock } = rig.network;
  await clock.runUntil(clock.sleep(60_000, new AbortController().signal));
  expect(JSON.parse((await rig.belt("status", "--json")).stdout).balancer).toMatchObject({
    targets: [{ health: [{ status: "healthy" }] }],
  });
  await rig.must("status --check");
});

test("plan and up warn while targets on AWS cannot call their own balancer", { timeout: 120_000 }, async () => {
  await using rig = await openResourceRig("aws", { ports: "80", machines: "node1" });
  const [file, warning] = [`${rig.folder}/cluster.yml`, "connections from hosts to the internal balancer"];
  const preserves = () =>
    [...rig.cloud.account.targetGroups.values()].map(({ attributes }) => attributes.get("preserve_client_ip.enabled"));
  expect(await rig.must("plan")).not.toContain(warning);
  for (const { routes } of rig.cloud.account.routeTables.values())
    routes.splice(1, 1, { destination: "0.0.0.0/0", gatewayId: "nat-1" });
  await appendFile(file, "aws: { vpc: default, publicAddress: false }\n");
  expect(await rig.must("up --yes")).toContain(warning);
  expect([await rig.must("plan"), preserves()]).toEqual([expect.stringContaining(warning), ["true"]]);
  await writeFile(file, (await readFile(file, "utf8")).replace("drain:", "proxyProtocol: true, drain:"));
  expect([await rig.must("up --yes"), preserves()]).toEqual([expect.not.stringContaining(warning), ["false"]]);
});

test("a machine that a record points at is not removed from the file", async () => {
  await using rig = await openResourceRig("hetzner", { records: "db: node2" });
  await rig.must("up --yes");
  rig.cloud.ledger.clear();
  const { code, stderr } = await rig.belt("scale", "hosts=node1", "--yes");
  expect([code, stderr]).toEqual([2, expect.stringContaining('dns.records.db: points at "node2", which is no')]);
  expect(rig.changes()).toEqual([]);
});

test("belt policy prints the permissions for DNS apart from those for machines", async () => {
  await using rig = await openResourceRig("hetzner", {});
  const [own, dns] = [await rig.belt("policy", "aws"), await rig.belt("policy", "aws", "--dns")];
  expect(JSON.stringify(JSON.parse(own.stdout))).not.toContain("route53:");
  expect(own.stderr).toContain("belt policy aws --dns");
  expect(JSON.stringify(JSON.parse(dns.stdout))).toContain("route53:");
  expect(await rig.must("policy rfc2136")).toContain("update-policy");
  expect((await rig.belt("policy", "nimbus")).stderr).toContain("cloudflare");
  expect((await rig.belt("policy", "ssh", "--dns")).code).toBe(2);
});
