import { expect } from "vitest";
import { nextLink } from "../../support/clouds/openstack/client.ts";
import { type It, idsOf, messageOf, outcome } from "./sandbox.ts";

const numbers = (...keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, expect.any(Number)]));

/** Versions, flavors, images, zones and limits. */
export function describeOffer(it: It): void {
  it("answers a microversion that is too new with 406 and its range", async ({ sandbox: { api } }) => {
    const { version } = (await api.must("compute", "GET", "")).version;
    const at = (service: "compute" | "volume", asked: string) =>
      api.call(service, "GET", "/limits", undefined, { "openstack-api-version": `${service} ${asked}` });
    const refusal = await at("compute", "2.999");
    expect(outcome(refusal)).toBe("406 computeFault");
    expect(messageOf(refusal)).toContain(`maximum is ${version}.`);
    expect(outcome(await at("compute", version))).toBe("200");
    expect(outcome(await at("volume", "3.999"))).toBe("406 computeFault");
  });

  it("lists flavors in pages", async ({ sandbox }) => {
    const all = await sandbox.api.all("compute", "/flavors/detail", "flavors");
    const first = await sandbox.api.must("compute", "GET", "/flavors/detail?limit=1");
    const second = await sandbox.api.must("compute", "GET", nextLink(first.flavors_links) ?? "");
    expect(idsOf([...first.flavors, ...second.flavors])).toEqual(idsOf(all.slice(0, 2)));
    expect(sandbox.flavor("flavor")).toMatchObject(numbers("vcpus", "ram", "disk"));
  });

  it("finds an image by its whole name or its id", async ({ sandbox: { api, image } }) => {
    const found = async (query: string) => idsOf((await api.must("image", "GET", `/v2/images?${query}`)).images);
    const name = encodeURIComponent(image.name);
    expect(image).toMatchObject({ status: "active", ...numbers("min_disk", "min_ram") });
    expect(await found(`name=${name}&status=active`)).toContain(image.id);
    expect(await found(`name=${name}&status=queued`)).not.toContain(image.id);
    expect(await found(`name=${name.slice(0, -1)}`)).not.toContain(image.id);
    expect(await api.must("image", "GET", `/v2/images/${image.id}`)).toMatchObject({ name: image.name });
    const byName = await api.call("image", "GET", `/v2/images/${name}`);
    expect(byName).toMatchObject({ status: 404, body: expect.stringContaining("<html>") });
  });

  it("links the next page of images by a path below the catalog's URL", async ({ sandbox: { api, image } }) => {
    const { next } = await api.must("image", "GET", `/v2/images?name=${encodeURIComponent(image.name)}&limit=1`);
    expect(next).toMatch(/^\/v2\/images\?/);
    expect(idsOf((await api.must("image", "GET", next)).images)).not.toContain(image.id);
  });

  it("names the zones of servers and of volumes, and the types of volumes", async ({ sandbox: { api } }) => {
    const zone = expect.objectContaining({ zoneName: expect.any(String), zoneState: { available: true } });
    for (const service of ["compute", "volume"] as const)
      expect((await api.must(service, "GET", "/os-availability-zone")).availabilityZoneInfo).toContainEqual(zone);
    const [type] = (await api.must("volume", "GET", "/types")).volume_types;
    expect(type).toMatchObject({ id: expect.any(String), name: expect.any(String) });
  });

  it("tells the project's limits and what is used of them", async ({ sandbox: { api } }) => {
    expect((await api.must("compute", "GET", "/limits")).limits.absolute).toMatchObject({
      ...numbers("maxTotalInstances", "maxTotalCores", "maxTotalRAMSize", "maxServerGroups", "maxServerGroupMembers"),
      ...numbers("totalInstancesUsed", "totalCoresUsed", "totalRAMUsed", "totalServerGroupsUsed"),
    });
    expect((await api.must("volume", "GET", "/limits")).limits.absolute).toMatchObject(
      numbers("maxTotalVolumes", "maxTotalVolumeGigabytes", "totalVolumesUsed", "totalGigabytesUsed"),
    );
    const { quota } = await api.must("network", "GET", `/quotas/${api.token.project.id}/details`);
    for (const kind of ["network", "subnet", "router", "port", "floatingip", "security_group", "security_group_rule"])
      expect(quota[kind], kind).toEqual(numbers("limit", "used", "reserved"));
  });
}
