import { copyFile, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { engines } from "../../support/world/state.ts";
import { changesOf, makesOf, openStored, restartsIn, threeAlike } from "./cloud-checks.ts";
import { type CloudFixture, openCloudRig } from "./cloud-rig.ts";
import { fakeClouds } from "./fake-clouds.ts";
import { fixtures } from "./files.ts";
import { listed } from "./program.ts";
import { today } from "./today.ts";

describe.each(Object.keys(fakeClouds))("a cluster on %s", (provider) => {
  describe.each(fixtures<CloudFixture>(provider))("that %s made", (release, fixture) => {
    it("keeps the fallback sizes that it had, and is told of them if it had none", async () => {
      const hadFallbacks = provider === "azure" || !["f00ad0a", "6e4b9a8c"].includes(release);
      await using rig = await openStored(provider, fixture);
      const { changes, findings } = JSON.parse(await rig.belt("plan", "--json"));
      const advice = findings.filter(({ kind, fix }) => kind === "advice" && fix.includes("otherSizes"));
      expect(changes).toEqual([]);
      expect(advice).toHaveLength(hadFallbacks ? 0 : 1);
      await writeFile(
        rig.at("cluster.yml"),
        (await readFile(rig.at("cluster.yml"), "utf8")).replace("node1", '"node[1:2]"').replaceAll('""', '"'),
      );
      const grown = JSON.parse(await rig.belt("plan", "--json"));
      expect(grown.summary.create).toBe(1);
      expect("fallbacks" in grown).toBe(hadFallbacks && provider !== "openstack"); // each cloud has its own flavors
    });

    it("is imported from its bundle, and grows there", async () => {
      await using rig = await openStored(provider, fixture);
      const belt = rig.elsewhere;
      await belt("import", rig.at("shop.age"));
      expect(await changesOf(belt)).toEqual([]);
      await belt("scale", "workers=2", "--yes");
      expect(await makesOf(belt, rig)).toEqual(threeAlike);
    });

    it("keeps its machines with its image in the file, and without its journal", async () => {
      await using rig = await openStored(provider, fixture);
      const text = await readFile(rig.at("cluster.yml"), "utf8");
      const others = text.replace(/^openstack: .*\n/m, ""); // it has no default image
      await writeFile(rig.at("cluster.yml"), `${others}${provider}: { image: ${fixture.listed[0]?.["image"]} }\n`);
      expect(await changesOf(rig.belt)).toEqual([]);
      await writeFile(rig.at("cluster.yml"), text);
      await rm(rig.at(".belt/shop/journal"));
      await rig.belt("refresh", "cluster.yml");
      expect(await changesOf(rig.belt)).toEqual([]);
    });

    if ("plan.json" in fixture.files)
      it("gets what its plan file says, unasked", async () => {
        await using rig = await openStored(provider, fixture);
        await copyFile(rig.at("planned.yml"), rig.at("cluster.yml"));
        await rig.belt("up", "--plan", "plan.json");
        expect(restartsIn(rig)).toEqual(["restart node1", "restart mg1"]);
        expect(await makesOf(rig.belt, rig)).toEqual(threeAlike);
      });

    if ("anna.age" in fixture.files)
      it("has its operator, whose own bundle opens and whose access ends", async () => {
        await using rig = await openStored(provider, fixture);
        const keys = () =>
          Object.values(rig.world().machines).map(
            ({ authorizedKeys }) => authorizedKeys.filter((line) => !line.startsWith("#")).length,
          );
        expect(await rig.belt("access", "ls")).toMatch(/^anna /m);
        await rig.elsewhere("import", rig.at("anna.age"));
        expect(await listed(rig.elsewhere)).toMatchObject(fixture.listed);
        expect(keys()).toEqual([1, 1]);
        await rig.belt("access", "rm", "anna", "--yes");
        expect(keys()).toEqual([0, 0]);
      });

    for (const backup of Object.keys(fixture.files).filter((name) => name.startsWith("backups/")))
      it("comes back from its backup, with its swarm, in an empty account", async () => {
        const world = { ...fixture.world, machines: {}, swarms: {} };
        await using rig = await openStored(provider, { ...fixture, cloud: {}, started: [], world });
        const verified = JSON.parse(await rig.elsewhere("backup", "verify", rig.at(backup), "--json"));
        expect(verified).toMatchObject({ cluster: "shop", machine: "mg1", machines: ["mg1", "node1"] });
        await rig.elsewhere("restore", rig.at(backup), "--yes");
        const swarms = Object.values(rig.world().machines).map(({ swarmId }) => swarmId);
        expect(swarms).toEqual(Object.values(fixture.world.machines).map(({ swarmId }) => swarmId));
        expect(await changesOf(rig.elsewhere)).toEqual([]);
      });
  });

  it.each(fixtures<CloudFixture>(`${provider}-rollout`))(
    "resumes a rollout in which %s was killed",
    async (_, fixture) => {
      await using rig = await openCloudRig(today, provider, fixture);
      const belt = rig.beltWith("--trust-folder");
      const versions = () => Object.values(rig.world().machines).map(({ engine = engines[0] }) => engine);
      expect(versions().toSorted()).toEqual(engines);
      await rig.settle(); // until the lock in the swarm has expired
      await belt("rollout", "resume", "--yes");
      expect(versions()).toEqual([engines[1], engines[1]]);
      expect(await listed(belt)).toMatchObject([
        { node: { availability: "active" } },
        { node: { availability: "active" } },
      ]);
    },
  );
});

describe.each([
  { provider: "aws", name: "ubuntu", newest: "ami-0a26040000000002", older: "ami-0a24040000000002" },
  { provider: "azure", name: "ubuntu-lts", newest: "ubuntu-26_04-lts", older: "ubuntu-24_04-lts" },
])("machines on $provider that got the newest Ubuntu as $name", ({ provider, name, newest, older }) => {
  const made = fixtures<CloudFixture>(provider).filter(([, { listed }]) => listed[0]?.["image"] === name);

  it.each(made)(
    "from %s are joined by their own release once there is a newer one, and match it",
    async (_, fixture) => {
      const earlier = JSON.parse(JSON.stringify(fixture).replaceAll(newest, older));
      await using rig = await openCloudRig(today, provider, earlier);
      const belt = rig.beltWith("--trust-folder");
      await belt("scale", "workers=2", "--yes");
      expect(JSON.stringify(rig.save().cloud)).not.toContain(newest);
      const file = path.join(rig.project, "cluster.yml");
      const text = await readFile(file, "utf8");
      await writeFile(file, `${text}${provider}: { image: ubuntu-24.04 }\n`);
      expect(await changesOf(belt)).toEqual([]);
      await writeFile(file, `${text}${provider}: { image: ubuntu-26.04 }\n`);
      expect(await changesOf(belt)).toMatchObject(Array(3).fill({ action: "replace" }));
    },
  );
});
