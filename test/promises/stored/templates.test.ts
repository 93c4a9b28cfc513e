/** Each sample is what a release left after `belt plan TEMPLATE --out plan.json`, if it had that, and `belt up TEMPLATE`. */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { cheapPassphrases } from "../../support/cheap-passphrases.ts";
import { openCloudRig } from "./cloud-rig.ts";
import { type Belt, listed } from "./program.ts";
import { today } from "./today.ts";

cheapPassphrases();

const folder = path.join(import.meta.dirname, "samples/templates");
const imagesOf = async (belt: Belt) => [...new Set((await listed(belt)).map(({ image }) => image))];
const changesOf = async (belt: Belt) => JSON.parse(await belt("plan", "--json")).changes;

describe.each(readdirSync(folder))("the cluster of %s", { timeout: 120_000 }, (name) => {
  const sample = JSON.parse(readFileSync(path.join(folder, name), "utf8"));
  const { template, provider, files } = sample;
  const own = [sample.listed[0].image];
  const open = async (from?: typeof sample) => {
    const rig = await openCloudRig(today, provider, from);
    rig.cloud.env.OPERATORS = "203.0.113.7/32";
    return { ...rig, belt: rig.beltWith("--trust-folder"), at: (file: string) => path.join(rig.project, file) };
  };

  it("keeps its machines through up, import and scale, and new ones are like them", async () => {
    await using rig = await open(sample);
    const { belt, elsewhere } = rig;
    expect(await changesOf(belt)).toEqual([]);
    await belt("up", template, "--yes");
    expect(await listed(belt)).toMatchObject(sample.listed);
    await belt("export", "all.age", "--with-ca");
    await elsewhere("import", rig.at("all.age"));
    expect(await changesOf(elsewhere)).toEqual([]);
    await belt("scale", "workers=5", "--yes");
    expect([await imagesOf(belt), await changesOf(belt)]).toEqual([own, []]);
  });

  it("keeps them when the template becomes its file", async () => {
    await using rig = await open(sample);
    writeFileSync(rig.at("cluster.yml"), await rig.beltWith()("template", "show", template));
    expect(await changesOf(rig.belt)).toEqual([]);
  });

  if (template === "do-small") {
    it("keeps its image when its folder is lost", async () => {
      await using rig = await open(sample);
      const { id } = JSON.parse(files[`.belt/${template}/journal`].text.split("\n")[0]);
      rmSync(rig.at(".belt"), { recursive: true });
      const { findings } = JSON.parse(await rig.belt("refresh", template, "--id", id, "--json"));
      expect(JSON.stringify([findings, await changesOf(rig.belt)])).not.toContain("debian");
    });

    it("is restored with its image", async () => {
      await using rig = await open(sample);
      await rig.belt("backup", "--to", "backups", "--yes");
      const saved = rig.save();
      await using empty = await open({
        ...saved,
        cloud: {},
        started: [],
        world: { ...saved.world, machines: {}, swarms: {} },
      });
      await empty.elsewhere("restore", rig.at("backups"), "--yes");
      expect([await imagesOf(empty.elsewhere), await changesOf(empty.elsewhere)]).toEqual([own, []]);
    });

    if ("plan.json" in files)
      it("is made from its plan file with the image that was planned", async () => {
        await using rig = await open();
        writeFileSync(rig.at("plan.json"), files["plan.json"].text);
        await rig.belt("up", template, "--plan", "plan.json");
        expect([await imagesOf(rig.belt), await changesOf(rig.belt)]).toEqual([own, []]);
      });
  }

  it("has Debian 13 if it is made today", async () => {
    await using rig = await open();
    await rig.belt("up", template, "--yes");
    expect([await imagesOf(rig.belt), await changesOf(rig.belt)]).toEqual([[expect.stringMatching(/^debian-13/)], []]);
    expect(await rig.belt("template", "show", template)).toContain("image: debian-13");
  });
});
