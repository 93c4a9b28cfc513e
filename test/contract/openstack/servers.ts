import { expect } from "vitest";
import { type Json, nextLink } from "../../support/clouds/openstack/client.ts";
import { type It, idsOf, messageOf, outcome, type Sandbox, unknownId } from "./sandbox.ts";

/** A server's addresses as `fixed 10.213.0.7`. */
function addressesOf({ addresses }: Json): readonly string[] {
  return Object.values<Json[]>(addresses).flatMap((some) => some.map((one) => `${one["OS-EXT-IPS:type"]} ${one.addr}`));
}

/** A server that finds no host, and so costs no time. */
function unplaced(sandbox: Sandbox, fields: object = {}): Promise<Json> {
  return sandbox.server({ flavorRef: sandbox.flavor("impossibleFlavor").id, ...fields });
}

/** How servers are made, listed and deleted. */
export function describeServers(it: It): void {
  it("accepts a server at once, and shows its host and addresses later", async ({ sandbox }) => {
    const { subnet, floating_network_id } = await sandbox.routed();
    const port = await sandbox.port(subnet);
    const floating = await sandbox.make("floatingips", { floating_network_id, port_id: port.id });
    const labels = { metadata: { "belt-machine": "node1" }, tags: [sandbox.mark] };
    const { status, body } = await sandbox.order({ ...labels, networks: [{ port: port.id }], config_drive: true });
    expect([status, body.server.name, body.server.status]).toEqual([202, undefined, undefined]);
    expect(await sandbox.look(body.server)).toMatchObject({ ...labels, status: "BUILD", hostId: "" });
    const server = await sandbox.idle(body.server);
    expect(server).toMatchObject({
      status: "ACTIVE",
      tenant_id: sandbox.api.token.project.id,
      hostId: expect.stringMatching(/^[0-9a-f]{56}$/),
      image: { id: sandbox.image.id },
      flavor: { original_name: sandbox.flavor("flavor").name },
      created: expect.stringMatching(/T\d\d:\d\d:\d\dZ$/),
      config_drive: "True",
      "OS-EXT-AZ:availability_zone": expect.stringMatching(/./),
    });
    expect(server.flavor.id).toBeUndefined();
    expect(Object.keys(server.addresses)).toEqual([sandbox.mark]);
    expect(addressesOf(server)).toEqual([
      `fixed ${port.fixed_ips[0].ip_address}`,
      `floating ${floating.floating_ip_address}`,
    ]);
    expect(await sandbox.read("ports", port)).toMatchObject({
      device_id: server.id,
      device_owner: expect.stringMatching(/^compute:/),
    });
    const second = await sandbox.order({ networks: [{ port: port.id }] });
    expect([outcome(second), messageOf(second)]).toEqual([
      "409 conflictingRequest",
      `Port ${port.id} is still in use.`,
    ]);
  });

  it("learns of a later floating address, and lets a running server's port be deleted", async ({ sandbox }) => {
    const { subnet, floating_network_id } = await sandbox.routed();
    const port = await sandbox.port(subnet);
    const server = await sandbox.server({ networks: [{ port: port.id }] });
    const floating = await sandbox.make("floatingips", { floating_network_id, port_id: port.id });
    const when = (count: number) =>
      sandbox.api.until(
        () => sandbox.look(server),
        (seen) => addressesOf(seen).length === count,
      );
    expect(addressesOf(await when(2))).toContain(`floating ${floating.floating_ip_address}`);
    await sandbox.api.must("network", "DELETE", `/ports/${port.id}`);
    expect(await when(0)).toMatchObject({ status: "ACTIVE" });
  });

  it("accepts a twin on the same port, whose failure unbinds the port from the first server", async ({ sandbox }) => {
    const port = await sandbox.port();
    const order = () => sandbox.order({ networks: [{ port: port.id }] });
    const [first, twin] = [await order(), await order()];
    expect(outcome(twin)).toBe("202");
    const [running, failed] = [await sandbox.idle(first.body.server), await sandbox.idle(twin.body.server)];
    expect([running.status, failed.status]).toEqual(["ACTIVE", "ERROR"]);
    expect(await sandbox.read("ports", port)).toMatchObject({ device_id: "" });
  });

  it("repeats the user data when it refuses a field", async ({ sandbox }) => {
    const user_data = btoa("a private key");
    const refusal = await sandbox.order({ user_data, colour: "red" });
    expect(outcome(refusal)).toBe("400 badRequest");
    expect(messageOf(refusal)).toContain(user_data);
    expect(messageOf(await sandbox.order({ user_data: "secret!" }))).toContain("secret!");
    expect(messageOf(await sandbox.order({ user_data: "AAAA".repeat(16_384) }))).toContain("AAAA".repeat(100));
  });

  it("refuses what it does not know, names in place of ids, and odd tags", async ({ sandbox }) => {
    const orders = [
      { flavorRef: "no-such-flavor" },
      { imageRef: sandbox.image.name },
      { imageRef: unknownId },
      { availability_zone: "nowhere" },
      { networks: [{ port: unknownId }] },
      { networks: undefined },
      { tags: ["a/b"] },
      { tags: ["a,b"] },
      { tags: ["x".repeat(61)] },
      { metadata: { "a/b": "c" } },
      { metadata: { a: "x".repeat(256) } },
    ];
    for (const order of orders)
      expect(outcome(await sandbox.order(order)), JSON.stringify(order)).toBe("400 badRequest");
    expect(outcome(await sandbox.order({}, { group: unknownId }))).toBe("400 badRequest");
    expect(outcome(await sandbox.order({ tags: ["a"] }, { version: "2.51" }))).toBe("400 badRequest");
  });

  it("accepts a server that no host has room for, and keeps it in ERROR", async ({ sandbox }) => {
    const port = await sandbox.port();
    const server = await unplaced(sandbox, { networks: [{ port: port.id }] });
    const fault = { code: 500, message: expect.stringContaining("No valid host") };
    expect(server).toMatchObject({ status: "ERROR", hostId: "", fault, "OS-EXT-AZ:availability_zone": "" });
    expect(await sandbox.read("ports", port)).toMatchObject({ device_id: "" });
    const remove = async () => outcome(await sandbox.api.call("compute", "DELETE", `/servers/${server.id}`));
    expect([await remove(), await remove()]).toEqual(["204", "404 itemNotFound"]);
  });

  it("counts servers in ERROR against the quota, and answers a full one with 403", async ({ sandbox }) => {
    const { absolute } = (await sandbox.api.must("compute", "GET", "/limits")).limits;
    const fields = { flavorRef: sandbox.flavor("impossibleFlavor").id };
    const accepted = [];
    for (const _ of sandbox.room(absolute.maxTotalInstances, absolute.totalInstancesUsed))
      accepted.push(await sandbox.order(fields));
    for (const { body } of accepted) await sandbox.idle(body.server);
    const refusal = await sandbox.order(fields);
    expect(outcome(refusal)).toBe("403 forbidden");
    expect(messageOf(refusal)).toMatch(/^Quota exceeded for .*instances/);
  });

  it("takes a name for a pattern, and ignores case and filters that it does not know", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const one = await unplaced(sandbox, { name: `${mark}-node1`, tags: [mark, "a"] });
    const ten = await unplaced(sandbox, { name: `${mark}-NODE10`, tags: [mark] });
    const found = async (query: string, headers = {}) =>
      idsOf(await api.all("compute", `/servers/detail?${query}`, "servers", headers));
    expect(await found(`name=${mark}-node1`)).toEqual([ten.id, one.id]);
    expect(await found(`name=^${mark}-node1$`)).toEqual([one.id]);
    expect(await found(`tags=${mark}`)).toEqual([ten.id, one.id]);
    expect(await found(`tags=${mark},a`)).toEqual([one.id]);
    expect(await found(`tags=${mark.toUpperCase()}`)).toEqual([ten.id, one.id]);
    expect(await found(`name=${mark}&tags=a`, { "openstack-api-version": "" })).toEqual([ten.id, one.id]);
    expect(await found(`name=${mark}&tgas=a`)).toEqual([ten.id, one.id]);
  });

  it("pages from the newest, also past a marker that was deleted", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const [older, newer] = [await unplaced(sandbox), await unplaced(sandbox)];
    const first = await api.must("compute", "GET", `/servers/detail?name=${mark}&limit=1`);
    expect(idsOf(first.servers)).toEqual([newer.id]);
    await api.must("compute", "DELETE", `/servers/${newer.id}`);
    const second = await api.must("compute", "GET", nextLink(first.servers_links) ?? "");
    expect(idsOf(second.servers)).toEqual([older.id]);
    expect(await api.must("compute", "GET", nextLink(second.servers_links) ?? "")).toEqual({ servers: [] });
    expect(outcome(await api.call("compute", "GET", `/servers/detail?marker=${unknownId}`))).toBe("400 badRequest");
  });

  it("deletes slowly, unless the server is locked, and leaves its port with the floating address", async ({
    sandbox,
  }) => {
    const { subnet, floating_network_id } = await sandbox.routed();
    const port = await sandbox.port(subnet);
    const floating = await sandbox.make("floatingips", { floating_network_id, port_id: port.id });
    const server = await sandbox.server({ networks: [{ port: port.id }] });
    const remove = async () => outcome(await sandbox.api.call("compute", "DELETE", `/servers/${server.id}`));
    await sandbox.act(server, "lock");
    const whileLocked = await remove();
    await sandbox.act(server, "unlock");
    expect(whileLocked).toBe("409 conflictingRequest");
    expect([await remove(), await remove()]).toEqual(["204", "204"]);
    expect(await sandbox.look(server)).toMatchObject({ status: "ACTIVE", "OS-EXT-STS:task_state": "deleting" });
    await sandbox.gone(server);
    expect(await sandbox.read("ports", port)).toMatchObject({ device_id: "", device_owner: "" });
    expect(await sandbox.read("floatingips", floating)).toMatchObject({ port_id: port.id });
  });

  it("deletes a server that is still being built, and one by force", async ({ sandbox }) => {
    const [running, { body }] = [await sandbox.server(), await sandbox.order()];
    expect(outcome(await sandbox.api.call("compute", "DELETE", `/servers/${body.server.id}`))).toBe("204");
    expect(outcome(await sandbox.act(running, "forceDelete"))).toBe("202");
    for (const server of [body.server, running]) await sandbox.gone(server);
    expect(await sandbox.api.all("compute", `/servers/detail?name=${sandbox.mark}`, "servers")).toEqual([]);
  });

  it("fails a server rather than break anti-affinity, but not for the soft kind", async ({ sandbox }) => {
    const pair = async (policy: string) => {
      const group = (await sandbox.askForGroup(policy)).body.server_group.id;
      return [await sandbox.server({}, { group }), await sandbox.server({}, { group })];
    };
    const [first, second] = await pair("anti-affinity");
    expect(first.status).toBe("ACTIVE");
    expect(second.hostId).not.toBe(first.hostId);
    expect(second.fault?.message ?? second.status).toMatch(/^No valid host|^ACTIVE$/);
    expect(await pair("soft-anti-affinity")).toMatchObject([{ status: "ACTIVE" }, { status: "ACTIVE" }]);
  });

  it("pages server groups by offset without links, and deletes one that has members", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const { server_group: group } = (await sandbox.askForGroup("soft-anti-affinity")).body;
    expect(group).toMatchObject({ name: mark, policies: ["soft-anti-affinity"], members: [] });
    expect(outcome(await sandbox.askForGroup("anti-affinity"))).toBe("200");
    const page = (offset: number) => api.must("compute", "GET", `/os-server-groups?limit=1&offset=${offset}`);
    const [first, second] = [await page(0), await page(1)];
    expect(Object.keys(first)).toEqual(["server_groups"]);
    expect(new Set(idsOf([...first.server_groups, ...second.server_groups])).size).toBe(2);
    await sandbox.server({}, { group: group.id });
    const remove = async () => outcome(await api.call("compute", "DELETE", `/os-server-groups/${group.id}`));
    expect([await remove(), await remove()]).toEqual(["204", "404 itemNotFound"]);
  });

  it("refuses the older form of a server group from microversion 2.64 on, and one over the quota", async ({
    sandbox,
  }) => {
    const { api, mark } = sandbox;
    const older = { server_group: { name: mark, policies: ["anti-affinity"] } };
    const refusal = await api.call("compute", "POST", "/os-server-groups", older, {
      "openstack-api-version": "compute 2.67",
    });
    expect(outcome(refusal)).toBe("400 badRequest");
    const { absolute } = (await api.must("compute", "GET", "/limits")).limits;
    for (const _ of sandbox.room(absolute.maxServerGroups, absolute.totalServerGroupsUsed))
      await sandbox.askForGroup("anti-affinity");
    expect(outcome(await sandbox.askForGroup("anti-affinity"))).toBe("403 forbidden");
  });
}
