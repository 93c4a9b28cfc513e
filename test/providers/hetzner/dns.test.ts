import { expect, test } from "vitest";
import { dns } from "../../../src/providers/hetzner/dns.ts";
import { describeDnsService } from "../../contract/dns.ts";
import { goodToken, readOnlyToken, startHetzner } from "../../support/clouds/hetzner/fake-hetzner.ts";
import { addZone, plant } from "../../support/clouds/hetzner/zones.ts";
import { quickClock } from "../../support/quick-clock.ts";

const signal = new AbortController().signal;
const www = { name: "www", type: "A", ttl: 60, values: ["192.0.2.1"] };

async function open(token = goodToken) {
  const clock = quickClock(100);
  const fake = await startHetzner({ clock, timings: { actionMs: 1000 } });
  const hosted = addZone(fake.project, "example.com");
  const context = { clock, random: () => 0.5, env: { HCLOUD_TOKEN: token, HCLOUD_ENDPOINT: fake.url } };
  const find = async () => {
    const zone = await dns.zone(context, { zone: hosted.name, options: {} }, signal);
    if (!zone) throw new Error("the zone was not found");
    return zone;
  };
  return { fake, hosted, context, find, [Symbol.asyncDispose]: fake[Symbol.asyncDispose] };
}

describeDnsService(
  dns,
  async () => {
    const rig = await open();
    const { fake, hosted } = rig;
    return {
      ...rig,
      zone: hosted.name,
      plant: (record) => plant(hosted, record),
      loseNextReply: () => fake.faults.add({ on: ({ method }) => method !== "GET", effect: { kind: "lose-reply" } }),
      breakListing: () =>
        fake.faults.add({
          on: ({ query }) => Number(query.get("page")) > 1,
          times: Number.POSITIVE_INFINITY,
          effect: { kind: "cut" },
        }),
    };
  },
  { limitsSets: true },
);

test("a secondary zone is refused with a way out", async () => {
  await using rig = await open();
  rig.hosted.mode = "secondary";
  await expect(rig.find()).rejects.toMatchObject({
    code: "provider.refused",
    hint: expect.stringContaining("primary server"),
  });
});

test("a token that is rejected does not make the zone look absent", async () => {
  await using rig = await open("mistyped");
  await expect(rig.find()).rejects.toMatchObject({ code: "provider.requirements" });
});

test("a read-only token is named when a record is written", async () => {
  await using rig = await open(readOnlyToken);
  const creating = (await rig.find()).change([{ after: www }], signal);
  await expect(creating).rejects.toThrow("cannot create the A record of www.example.com: the token is read-only");
});

test("a set has the zone's TTL by default, a CNAME is relative to the zone, and a protected set is special", async () => {
  await using rig = await open();
  rig.hosted.sets.set("a/CNAME", { name: "a", type: "CNAME", ttl: null, values: ["Web"], isProtected: true });
  expect(await (await rig.find()).list(signal)).toContainEqual({
    name: "a",
    type: "CNAME",
    ttl: 3600,
    values: ["web.example.com"],
    isSpecial: true,
  });
});

test("a record that somebody created meanwhile is not taken for belt's", async () => {
  await using rig = await open();
  plant(rig.hosted, { name: "www", type: "A", data: "198.51.100.7" });
  await expect((await rig.find()).change([{ after: www }], signal)).rejects.toMatchObject({ code: "provider.refused" });
  expect(rig.fake.resources.records("example.com")).toMatchObject([{ values: ["198.51.100.7"] }]);
});

test("an action that ends with an error stops the changes after it", async () => {
  await using rig = await open();
  const zone = await rig.find();
  await zone.change([{ after: www }], signal);
  rig.fake.project.fails = (command) => command === "delete_rrset";
  const changing = zone.change([{ before: www }, { after: { ...www, name: "later" } }], signal);
  await expect(changing).rejects.toThrow('could not delete the A record of www.example.com: "Action failed"');
  expect(rig.fake.resources.records("example.com")).toMatchObject([{ name: "www" }]);
});

test("a set with more records than Hetzner takes is refused before any change", async () => {
  await using rig = await open();
  const values = Array.from({ length: 51 }, (_, index) => `192.0.2.${index + 1}`);
  const changing = (await rig.find()).change([{ after: www }, { after: { ...www, name: "all", values } }], signal);
  await expect(changing).rejects.toThrow("has 51 values, and Hetzner takes 50");
  expect(rig.fake.resources.records("example.com")).toEqual([]);
});
