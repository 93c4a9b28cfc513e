import { describe, expect, onTestFinished, test } from "vitest";
import { idsOf, openSandbox, outcome } from "../../contract/openstack/sandbox.ts";
import { FakeClock } from "../../support/clock.ts";
import { connect, type Json } from "../../support/clouds/openstack/client.ts";
import { type OpenStackFakeOptions, startOpenStack } from "../../support/clouds/openstack/fake-openstack.ts";
import { addNetwork } from "../../support/clouds/openstack/networks.ts";
import { noQuotas } from "../../support/clouds/openstack/new-project.ts";
import { addServer } from "../../support/clouds/openstack/server-life.ts";
import { paperHosts } from "../../support/clouds/paper-hosts.ts";
import { reasonAgainstRealOpenStack, usualOffer } from "../../support/real-openstack.ts";

async function open(options: Omit<OpenStackFakeOptions, "clock"> = {}) {
  const clock = new FakeClock();
  const fake = await startOpenStack({ clock, ...options });
  onTestFinished(async () => await fake[Symbol.asyncDispose]());
  const api = await connect(fake.env, () => clock.advance(4000));
  const never = (why = "no credential"): never => expect.unreachable(why);
  const sandbox = await openSandbox({ api, offer: usualOffer, credential: never }, never);
  return { clock, fake, project: fake.project, api, sandbox };
}

describe("what the fake does that no contract test can make a real cloud do", () => {
  test("a token expires after an hour", async () => {
    const { clock, api } = await open();
    await clock.advance(3_599_000);
    expect(outcome(await api.call("compute", "GET", "/limits"))).toBe("200");
    await clock.advance(1000);
    expect(outcome(await api.call("compute", "GET", "/limits"))).toBe("401 error");
  });

  test("a softly deleted server is not listed, and keeps its port until it is deleted by force", async () => {
    const { project, api, sandbox } = await open();
    project.deletesSoftly = true;
    const port = await sandbox.port();
    const server = await sandbox.server({ networks: [{ port: port.id }] });
    await api.must("compute", "DELETE", `/servers/${server.id}`);
    expect(await sandbox.idle(server)).toMatchObject({ status: "SOFT_DELETED" });
    expect(await api.all("compute", "/servers/detail", "servers")).toEqual([]);
    expect(await sandbox.read("ports", port)).toMatchObject({ device_id: server.id });
    await sandbox.act(server, "forceDelete");
    await sandbox.gone(server);
    expect(await sandbox.read("ports", port)).toMatchObject({ device_id: "" });
  });

  test("an administrator sees another project's networks, and filters can be ignored", async () => {
    const { project, api } = await open();
    addNetwork(project, "theirs", "10.1.0.0/24");
    const found = async (query: string) => (await api.all("network", `/networks?${query}`, "networks")).length;
    expect(await found("name=theirs")).toBe(0);
    project.roles.push("admin");
    expect(await found("name=theirs")).toBe(1);
    project.ignoresFilters = true;
    expect(await found("name=theirs")).toBe(2);
  });

  test("another region comes first in the catalog, and has nothing", async () => {
    const { fake } = await open();
    fake.addRegion("RegionTwo");
    const first = await connect({ ...fake.env, OS_REGION_NAME: undefined }, async () => {});
    expect(outcome(await first.call("compute", "GET", "/limits"))).toBe("404");
  });

  test("ports and floating addresses take the addresses of the machines behind", async () => {
    const hosts = paperHosts();
    const { api, sandbox } = await open({ hosts });
    const { subnet, floating_network_id } = await sandbox.routed();
    // The fake's own first addresses would be the same as the machine's.
    await sandbox.make("floatingips", { floating_network_id, port_id: (await sandbox.port(subnet)).id });
    const port = await sandbox.port(subnet);
    const floating = await sandbox.make("floatingips", { floating_network_id, port_id: port.id });
    const server = await sandbox.server({ networks: [{ port: port.id }] });
    const { privateAddress, publicAddress } = hosts.addresses(server.id) ?? {};
    expect(server.addresses[sandbox.mark].map(({ addr }: Json) => addr)).toEqual([privateAddress, publicAddress]);
    expect(await sandbox.read("floatingips", floating)).toMatchObject({ floating_ip_address: publicAddress });
    await api.must("compute", "DELETE", `/servers/${server.id}`);
    await sandbox.gone(server);
    expect(hosts.addresses(server.id)).toBeUndefined();
  });

  test("a thousand servers and a stranger's take two pages", async () => {
    const { clock, fake, project, api, sandbox } = await open({ quotas: noQuotas });
    const stranger = addServer(project, { name: "stranger" });
    for (let count = 0; count < 1000; count += 1) await sandbox.order();
    await clock.advance(60_000);
    const servers = await api.all("compute", "/servers/detail?status=ACTIVE", "servers");
    expect([new Set(idsOf(servers)).size, servers.at(-1).id]).toEqual([1001, stranger.id]);
    expect(fake.ledger.calls("GET /compute/v2.1/servers/detail")).toHaveLength(2);
  });
});

test("tests use a real cloud that is not on loopback only when they are told to", () => {
  const far = { OS_AUTH_URL: "https://127.0.0.1.example.com/v3" };
  expect(reasonAgainstRealOpenStack({})).toContain("DevStack");
  expect(reasonAgainstRealOpenStack(far)).toContain("BELT_TEST_OPENSTACK=yes");
  expect(reasonAgainstRealOpenStack({ ...far, BELT_TEST_OPENSTACK: "yes" })).toBeUndefined();
  expect(reasonAgainstRealOpenStack({ OS_AUTH_URL: "http://127.0.0.1:5000/v3" })).toBeUndefined();
});
