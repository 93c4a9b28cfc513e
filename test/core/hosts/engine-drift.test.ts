import { describe, expect, it } from "vitest";
import { agreementTo } from "../../../src/api/approvals.ts";
import { appliedFile } from "../../../src/core/hosts/steps/paths.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../../support/in-world.ts";
import { changeMachine } from "../../support/world/swarm-copies.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg1", "node1");

const planOf = (all: InWorld, inspect = false) => all.with((cluster) => cluster.plan({ inspect }, signal));

const planned = async (all: InWorld, inspect = false) =>
  (await planOf(all, inspect)).changes.map(({ action, machine, risk }) => `${action} ${machine} ${risk}`);

/** Applies the plan as it is now; returns the failures and the restarts. */
async function apply(all: InWorld) {
  const agreed = agreementTo(await planOf(all));
  all.news();
  const { failures } = await all.with((cluster) => cluster.up({ ...accepting, agreed }, signal));
  return [
    ...failures.map(({ machine, error }) => `${machine} ${error.code}`),
    ...all.news().filter((entry) => entry.startsWith("restart ")),
  ];
}

async function broughtUp(text: string) {
  const all = await openInWorld(text, { firewall: "provider" });
  await all.describe(`firewall: { operators: [203.0.113.7/32] }\n${text}`, "", "operators");
  await all.up();
  return all;
}

/** As after a run that was cut off: the engine has not read its files. */
function leaveUnread(all: InWorld, name: string) {
  changeMachine(all.folder, name, ({ files }) => ({ files: { ...files, [appliedFile]: "" } }));
}

describe("a restart that no label tells of", () => {
  it("is refused unless the plan named it, and the next plan names it", async () => {
    await using all = await broughtUp(groups);
    leaveUnread(all, "node1");
    expect(await planned(all)).toEqual([]);
    expect(await planned(all, true)).toEqual(["restart-engine node1 moves-work"]);
    expect(await apply(all)).toEqual(["node1 guard.changed"]);
    expect(await apply(all)).toEqual(["restart node1"]);
    expect(await planned(all, true)).toEqual([]);
  });

  it("is in the plan of nodes without the label", async () => {
    await using all = await broughtUp(groups);
    all.change(({ swarms }) => {
      const bare = Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map(({ labels: { "belt.settings": _, ...labels }, ...node }) => ({
          ...node,
          labels,
        }));
        return [id, { ...swarm, nodes }];
      });
      return { swarms: Object.fromEntries(bare) };
    });
    expect(await planned(all)).toEqual([]);
    leaveUnread(all, "mg1");
    expect(await planned(all)).toEqual(["restart-engine mg1 quorum"]);
  });

  it("is in the plan of machines outside the swarm", async () => {
    const outside = `${groups}  builders: { role: none, machines: "box1" }\n`;
    await using all = await broughtUp(outside);
    leaveUnread(all, "box1");
    expect(await planned(all)).toEqual(["restart-engine box1 none"]);
    const agreed = { actions: [], noSpare: false };
    const { failures } = await all.with((cluster) => cluster.up({ agreed }, signal));
    expect(failures.map(({ error }) => error.code)).toEqual(["guard.changed"]);
    expect(await apply(all)).toEqual(["restart box1"]);
  });
});
