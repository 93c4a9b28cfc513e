import { expect } from "vitest";
import { type Json, nextLink } from "../../support/clouds/openstack/client.ts";
import { type It, idsOf, isNotFound, messageOf, outcome, type Sandbox } from "./sandbox.ts";

function attach({ api }: Sandbox, server: Json, volume: Json) {
  const body = { volumeAttachment: { volumeId: volume.id } };
  return api.call("compute", "POST", `/servers/${server.id}/os-volume_attachments`, body);
}

async function detach({ api }: Sandbox, server: Json, volume: Json): Promise<string> {
  return outcome(await api.call("compute", "DELETE", `/servers/${server.id}/os-volume_attachments/${volume.id}`));
}

async function extend({ api }: Sandbox, { id }: Json, new_size: number, headers = {}): Promise<string> {
  return outcome(await api.call("volume", "POST", `/volumes/${id}/action`, { "os-extend": { new_size } }, headers));
}

async function volumeGone({ api }: Sandbox, { id }: Json): Promise<void> {
  await api.until(() => api.call("volume", "GET", `/volumes/${id}`), isNotFound);
}

/** A server, and a volume in its zone that is attached to it. */
async function attached(sandbox: Sandbox): Promise<readonly [server: Json, volume: Json]> {
  const server = await sandbox.server();
  const volume = await sandbox.volume({ availability_zone: server["OS-EXT-AZ:availability_zone"] });
  expect(outcome(await attach(sandbox, server, volume))).toBe("200");
  return [server, await sandbox.volumeWhen(volume, "in-use")];
}

/** Cinder, and Nova's part in volumes. */
export function describeVolumes(it: It): void {
  it("makes a volume later, with a time that names no zone, and deletes it later", async ({ sandbox }) => {
    const { status, body } = await sandbox.askForVolume({ metadata: { a: "1" } });
    expect(status).toBe(202);
    expect(body.volume).toMatchObject({ status: "creating", size: 1, metadata: { a: "1" }, bootable: "false" });
    const volume = await sandbox.volumeWhen(body.volume, "available");
    expect(volume).toMatchObject({ attachments: [], created_at: expect.stringMatching(/:\d\d\.\d{6}$/) });
    expect(outcome(await sandbox.api.call("volume", "DELETE", `/volumes/${volume.id}`))).toBe("202");
    await volumeGone(sandbox, volume);
    expect(outcome(await sandbox.api.call("volume", "DELETE", `/volumes/${volume.id}`))).toBe("404 itemNotFound");
  });

  it("refuses an unknown zone with 400, an unknown type with 404, and too much with 413", async ({ sandbox, skip }) => {
    expect(outcome(await sandbox.askForVolume({ availability_zone: "nowhere" }))).toBe("400 badRequest");
    expect(outcome(await sandbox.askForVolume({ volume_type: "no-such-type" }))).toBe("404 itemNotFound");
    const most = (await sandbox.api.must("volume", "GET", "/limits")).limits.absolute.maxTotalVolumeGigabytes;
    skip(most < 0, "needs a quota of gigabytes");
    expect(outcome(await sandbox.askForVolume({ size: most + 1 }))).toBe("413 overLimit");
  });

  it("filters by metadata in any case, of which a key can be deleted once", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const [one, two] = [
      await sandbox.volume({ metadata: { mark, a: "1" } }),
      await sandbox.volume({ metadata: { mark } }),
    ];
    const found = async (metadata: object) =>
      idsOf(
        await api.all("volume", `/volumes/detail?metadata=${encodeURIComponent(JSON.stringify(metadata))}`, "volumes"),
      );
    const remove = async () => outcome(await api.call("volume", "DELETE", `/volumes/${one.id}/metadata/mark`));
    expect((await found({ mark })).sort()).toEqual(idsOf([one, two]).sort());
    expect(await found({ mark: mark.toUpperCase() })).toHaveLength(2);
    expect(await found({ mark, a: "1" })).toEqual([one.id]);
    expect([await remove(), await remove()]).toEqual(["200", "404 itemNotFound"]);
    expect(await found({ mark })).toEqual([two.id]);
    expect(outcome(await api.call("volume", "GET", "/volumes/detail?colour=red"))).toBe("400 badRequest");
  });

  it("pages volumes, but not past a marker that was deleted", async ({ sandbox }) => {
    const { api, mark } = sandbox;
    const made = [await sandbox.volume(), await sandbox.volume()];
    const path = `/volumes/detail?name=${mark}&limit=1`;
    expect(idsOf(await api.all("volume", path, "volumes")).sort()).toEqual(idsOf(made).sort());
    const { volumes, volumes_links } = await api.must("volume", "GET", path);
    await api.must("volume", "DELETE", `/volumes/${volumes[0].id}`);
    await volumeGone(sandbox, volumes[0]);
    expect(outcome(await api.call("volume", "GET", nextLink(volumes_links) ?? ""))).toBe("404 itemNotFound");
  });

  it("refuses a repeated attachment in the same words as another server's", async ({ sandbox }) => {
    const [server, volume] = await attached(sandbox);
    const other = await sandbox.server({ availability_zone: volume.availability_zone });
    expect(volume.attachments).toMatchObject([{ server_id: server.id, volume_id: volume.id }]);
    expect((await sandbox.look(server))["os-extended-volumes:volumes_attached"]).toEqual([
      { id: volume.id, delete_on_termination: false },
    ]);
    const [repeat, theft] = [await attach(sandbox, server, volume), await attach(sandbox, other, volume)];
    expect([outcome(repeat), messageOf(repeat)]).toEqual([
      "400 badRequest",
      expect.stringContaining("already attached"),
    ]);
    expect(theft.body).toEqual(repeat.body);
    expect(outcome(await sandbox.api.call("volume", "DELETE", `/volumes/${volume.id}`))).toBe("400 badRequest");
    expect(await detach(sandbox, other, volume)).toBe("404 itemNotFound");
    expect(await detach(sandbox, server, volume)).toBe("202");
    expect(await sandbox.volumeWhen(volume, "available")).toMatchObject({ attachments: [] });
  });

  it("grows an attached volume from microversion 3.42 on, and frees it when its server goes", async ({ sandbox }) => {
    const [server, volume] = await attached(sandbox);
    expect(await extend(sandbox, volume, 2, { "openstack-api-version": "volume 3.41" })).toBe("400 badRequest");
    expect(await extend(sandbox, volume, 1)).toBe("400 badRequest");
    expect(await extend(sandbox, volume, 2)).toBe("202");
    expect(await sandbox.volumeWhen(volume, "in-use")).toMatchObject({ size: 2 });
    await sandbox.api.must("compute", "DELETE", `/servers/${server.id}`);
    expect(await sandbox.volumeWhen(volume, "available")).toMatchObject({ attachments: [] });
  });

  it("boots a flavor without a disk only from a volume, which goes with the server", async ({ sandbox }) => {
    const flavorRef = sandbox.flavor("disklessFlavor").id;
    expect(outcome(await sandbox.order({ flavorRef }))).toBe("403 forbidden");
    const server = await sandbox.server({ flavorRef, ...sandbox.fromVolume() });
    const [root] = server["os-extended-volumes:volumes_attached"];
    expect([server.status, server.image, root.delete_on_termination]).toEqual(["ACTIVE", "", true]);
    expect(await sandbox.volumeWhen(root, "in-use")).toMatchObject({ bootable: "true", name: "" });
    expect(await detach(sandbox, server, root)).toBe("400 badRequest");
    await sandbox.api.must("compute", "DELETE", `/servers/${server.id}`);
    await volumeGone(sandbox, root);
  });

  it("takes the type of a boot volume from microversion 2.67 on", async ({ sandbox }) => {
    const [{ name }] = (await sandbox.api.must("volume", "GET", "/types")).volume_types;
    const [known, unknown] = [
      sandbox.fromVolume({ volume_type: name }),
      sandbox.fromVolume({ volume_type: "no-such-type" }),
    ];
    expect(outcome(await sandbox.order(known))).toBe("400 badRequest");
    expect(outcome(await sandbox.order(unknown, { version: "2.67" }))).toBe("400 badRequest");
    const [root] = (await sandbox.server(known, { version: "2.67" }))["os-extended-volumes:volumes_attached"];
    expect(await sandbox.volumeWhen(root, "in-use")).toMatchObject({ volume_type: name });
  });

  it("accepts a server whose boot volume is over the quota, and fails it later", async ({ sandbox, skip }) => {
    const most = (await sandbox.api.must("volume", "GET", "/limits")).limits.absolute.maxTotalVolumeGigabytes;
    skip(most < 0, "needs a quota of gigabytes");
    const server = await sandbox.server(sandbox.fromVolume({ volume_size: most + 1 }));
    expect(server).toMatchObject({ status: "ERROR", fault: { message: expect.stringMatching(/quota/i) } });
  });
}
