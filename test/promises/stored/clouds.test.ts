import { describe, expect, it } from "vitest";
import { changesOf, makesOf, openStored, restartsIn, threeAlike } from "./cloud-checks.ts";
import { type CloudFixture, openCloudRig } from "./cloud-rig.ts";
import { fakeClouds } from "./fake-clouds.ts";
import { fixtures } from "./files.ts";
import { listed } from "./program.ts";
import { today } from "./today.ts";

/** The provider's options in the last record of a kind: all that a release used, or the defaults that are kept. */
function optionsIn(journal = "", kind: "spec" | "defaults") {
  const records = journal
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const { spec, values } = records.findLast((record) => record.kind === kind);
  return values ?? spec.providerOptions[spec.provider];
}

describe.each(Object.keys(fakeClouds))("a cluster on %s", (provider) => {
  describe.each(fixtures<CloudFixture>(provider))("that %s made", (_, fixture) => {
    it("is listed, matches its file, restarts no engine, grows with machines like its own, and goes down", async () => {
      await using rig = await openStored(provider, fixture);
      const { belt } = rig;
      expect(await listed(belt)).toMatchObject(fixture.listed);
      expect(await changesOf(belt)).toEqual([]);
      await belt("up");
      await belt("scale", "workers=2", "--yes");
      expect(restartsIn(rig)).toEqual([]);
      const [before, after] = [fixture, rig.save()].map(({ files }) => files[".belt/shop/journal"]?.text);
      const inFile = provider === "openstack" && { image: "debian-13" };
      expect({ ...optionsIn(after, "defaults"), ...inFile }).toMatchObject(optionsIn(before, "spec"));
      expect(await makesOf(belt, rig)).toEqual(threeAlike);
      expect(await changesOf(belt)).toEqual([]);
      await belt("down", "shop", "--yes");
      await rig.settle();
      await using untouched = await openCloudRig(today, provider);
      expect(rig.cloud.fake.left()).toEqual(untouched.cloud.fake.left());
    });
  });
});
