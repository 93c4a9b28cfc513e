import { expect, it } from "vitest";
import { Rows } from "../../../src/cli/render/progress/rows.ts";
import { phases } from "../../../src/state/events.ts";
import { groupsOf, openInWorld } from "../../support/in-world.ts";

/** How many machines have done each phase that was begun, and how many there are to do it. */
function countsIn(rows: Rows): Readonly<Record<string, string>> {
  const counts = phases.map((phase) => [phase, /\d+\/\d+/.exec(rows.phaseTitle(phase) ?? "")?.[0]] as const);
  return Object.fromEntries(counts.flatMap(([phase, count]) => (count === undefined ? [] : [[phase, count]])));
}

it("counts in each phase of up only the machines that go through it, and never more than the cluster has", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node[1:3]"));
  await all.up();
  const made = all.events.length;
  await all.describe(groupsOf("mg1", "node[1:2]"));
  await all.up(true);
  const shown = (from: number, to?: number) => {
    const rows = new Rows();
    for (const event of all.events.slice(from, to)) {
      rows.apply(event);
      for (const [done = 0, total = 0] of Object.values(countsIn(rows)).map((count) => count.split("/").map(Number))) {
        expect(done).toBeLessThanOrEqual(total);
        expect(total).toBeLessThanOrEqual(4);
      }
    }
    return countsIn(rows);
  };
  expect(shown(0, made)).toMatchObject({ create: "4/4", join: "4/4", label: "4/4", verify: "1/1" });
  expect(shown(made)).toMatchObject({ create: "3/3", leave: "1/1", remove: "1/1" });
});
