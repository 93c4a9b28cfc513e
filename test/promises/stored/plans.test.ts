import { readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { valuesIn } from "../../../src/core/plan/wordings.ts";
import { digest } from "../../../src/util/digest.ts";
import { folderOf, releases } from "../releases.ts";
import { openPlanned, type SavedPlan } from "./plans.ts";
import { today } from "./today.ts";

// The first release saved no plans.
describe.each(releases.filter((release) => release !== "f00ad0a"))("a plan that %s saved", (release) => {
  const plans: SavedPlan[] = JSON.parse(readFileSync(path.join(folderOf(release), "plans/plans.json"), "utf8"));
  const open = async (saved: SavedPlan) => {
    const rig = await openPlanned(today, release, saved);
    const [belt, file] = [rig.beltWith("--trust-folder"), path.join(rig.project, "saved.json")];
    await writeFile(file, saved.plan);
    return Object.assign(rig, { belt, file, apply: () => belt("up", "--plan", "saved.json") });
  };
  const find = (title: string, provider = "hetzner") =>
    plans.find((one) => one.title.includes(title) && one.provider === provider);

  it.each(plans)("for $title on $provider is applied", async (saved) => {
    const { changes } = JSON.parse(saved.plan);
    expect(changes).not.toEqual([]);
    expect(changes.filter(({ reason, resource }) => !resource?.follows && !valuesIn(reason))).toEqual([]);
    await using rig = await open(saved);
    expect(await rig.apply()).toContain("is up");
  });

  it.each([
    ["settings", "taskHistory: 9", "taskHistory: 8"],
    ["settings", "a; b", "a; c"],
    ["settings", "drain", "pause"],
    ["settings", "[81]", "[82]"],
    ["replacement", "8gb", "4gb"],
    ["new cluster", "role: worker", "role: worker, size: 8gb"],
    ["new cluster", "groups:", "azure: { ipRange: 10.77.0.0/16 }\ngroups:", "azure"],
  ])("for %s is refused once %j is %j", async (title, from, to, provider?: string) => {
    const saved = find(title, provider);
    await using rig = await open({ ...saved, file: saved.file.replace(from, to) });
    await expect(rig.apply()).rejects.toThrow(/ended with 4.*the plan has changed/s);
  });

  if (release === "2787315c")
    it.each(["settings", "new cluster"])("for %s is applied in any words, once it is saved again", async (title) => {
      await using rig = await open(find(title));
      await rig.belt("plan", "--out", "saved.json");
      const { digest: _, ...plan } = JSON.parse(await readFile(rig.file, "utf8"));
      for (const change of plan.changes) change.reason = "in other words";
      await writeFile(rig.file, JSON.stringify({ ...plan, digest: digest(plan) }));
      expect(await rig.apply()).toContain("is up");
    });
});
