import { describe, expect, it } from "vitest";
import { agreementTo } from "../../src/api/approvals.ts";
import { readPlan, writePlan } from "../../src/api/plan-document.ts";
import { appliedFile } from "../../src/core/hosts/steps/paths.ts";
import type { ChangeSelector } from "../../src/core/plan/planned.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { changeMachine } from "../support/world/swarm-copies.ts";

const signal = new AbortController().signal;

const file = ({ label = "a", size = "1gb", more = "node3", role = "worker", swarm = "" }) => `${swarm}groups:
  managers: { role: manager, machines: mg1 }
  deputies: { role: ${role}, machines: deputy }
  workers: { role: worker, machines: "node[1:2]", labels: { tier: ${label} } }
  big: { role: worker, machines: "big[1:2]", size: ${size} }
  more: { role: worker, machines: "${more}" }
`;

/** A cluster with a change of every kind pending. */
async function behindItsFile(): Promise<InWorld> {
  const all = await openInWorld(file({ more: "node3,gone" }), { hasPower: true });
  await all.up();
  all.change(() => ({ hasSwarmLabels: true }));
  await all.with((cluster) => cluster.machines.power(["node1", "node2"], { action: "stop" }, signal));
  all.change(({ machines: { gone: _, ...machines }, swarms }) => ({
    machines,
    swarms: Object.fromEntries(
      Object.entries(swarms).map(([id, swarm]) => {
        const nodes = swarm.nodes.map((node) => (node.on === "gone" ? { ...node, status: "down" as const } : node));
        return [id, { ...swarm, nodes }];
      }),
    ),
  }));
  await all.describe(
    file({ label: "b", size: "2gb", more: "node4", role: "manager", swarm: "swarm: { taskHistory: 9 }\n" }),
  );
  all.news();
  return all;
}

const pending = async (all: InWorld, only?: readonly ChangeSelector[]): Promise<readonly string[]> =>
  (await all.with((cluster) => cluster.plan(only ? { only } : {}, signal))).changes.map(
    ({ action, machine }) => `${action} ${machine}`,
  );

const apply = (all: InWorld, only: readonly ChangeSelector[]) =>
  all.with(async (cluster) => {
    const agreed = agreementTo(await cluster.plan({ only, inspect: true }, signal));
    return await cluster.up({ ...accepting, agreed }, signal);
  });

describe("one change of a plan", () => {
  it.for<[ChangeSelector, readonly string[]]>([
    [{ action: "start", machine: "node1" }, ["start node1"]],
    [{ action: "label", machine: "node1" }, ["start node1", "label node1"]],
    [{ action: "replace", machine: "big1" }, ["replace big1"]],
    [{ machine: "node4" }, ["create node4", "bootstrap node4", "join node4"]],
    [{ action: "promote", machine: "deputy" }, ["promote deputy"]],
    [{ action: "destroy", machine: "node3" }, ["drain node3", "leave node3", "remove node3", "destroy node3"]],
    [{ action: "remove", machine: "gone" }, ["remove gone"]],
  ])("is made alone, and all others stay pending: %j", async ([selector, expected]) => {
    await using all = await behindItsFile();
    const before = await pending(all);
    expect(await pending(all, [selector])).toEqual(expected);
    expect(await apply(all, [selector])).toMatchObject({ kind: "done" });
    expect(await pending(all)).toEqual(before.filter((change) => !expected.includes(change)));
    const others = ["node1", "node2", "node3", "node4", "big1", "big2", "deputy", "swarm"].filter(
      (name) => name !== selector.machine,
    );
    expect(all.news().filter((call) => others.some((name) => call.endsWith(` ${name}`)))).toEqual([]);
  });

  it("may be a setting of the swarm", async () => {
    await using all = await behindItsFile();
    expect(await apply(all, [{ machine: "swarm" }])).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["configure swarm"]);
  });

  it("does nothing if it is no longer needed", async () => {
    await using all = await behindItsFile();
    expect(await apply(all, [{ action: "start", machine: "big1" }])).toMatchObject({ kind: "unchanged" });
    expect(all.news()).toEqual([]);
  });

  it("may be a restart that only an inspection finds", async () => {
    await using all = await openInWorld("", { firewall: "provider" });
    await all.describe(`firewall: { operators: [203.0.113.7/32] }\n${groupsOf("mg1", "node[1:2]")}`, "", "operators");
    await all.up();
    all.change(() => ({ hasSwarmLabels: true }));
    for (const name of ["node1", "node2"])
      changeMachine(all.folder, name, ({ files }) => ({ files: { ...files, [appliedFile]: "" } }));
    all.news();
    expect(await apply(all, [{ action: "restart-engine", machine: "node2" }])).toMatchObject({ kind: "done" });
    expect(all.news().filter((call) => call.startsWith("restart "))).toEqual(["restart node2"]);
  });

  it("stays alone in a written plan", async () => {
    await using all = await behindItsFile();
    const only = [{ action: "start", machine: "node1" }] as const;
    await all.with(async (cluster) => {
      const plan = await cluster.plan({ only }, signal);
      const agreed = readPlan({ file: "plan.json", text: writePlan(cluster, plan) }, cluster, plan);
      expect(agreed.only).toEqual(only);
    });
  });

  it.for<[ChangeSelector, string]>([
    [{ machine: "node3" }, "guard.removal"],
    [{ machine: "nod1" }, "usage.no-such-machine"],
  ])("is refused like any other: %j", async ([selector, code]) => {
    await using all = await behindItsFile();
    await expect(all.with((cluster) => cluster.up({ only: [selector] }, signal))).rejects.toMatchObject({ code });
    expect(all.news()).toEqual([]);
  });
});

it("scale leaves the other groups and the swarm's settings as they are", async () => {
  await using all = await behindItsFile();
  const before = await pending(all);
  await all.with(async (cluster) => {
    const plan = await cluster.planScale([{ group: "more", to: { names: ["node3", "node4"] } }], signal);
    expect(await cluster.scale(plan, accepting, signal)).toMatchObject({ kind: "done" });
  });
  expect(all.news()).not.toContain("configure swarm");
  expect(await pending(all)).toEqual(before.filter((change) => !/ (node3|node4|gone)$/.test(change)));
});

it("scale does not take a machine without a group for a stale node", async () => {
  await using all = await openInWorld(groupsOf("mg1", "node1,other"));
  await all.up();
  await all.describe(groupsOf("mg1", "node1"));
  changeMachine(all.folder, "other", ({ machine }) => ({ machine: { ...machine, group: "" } }));
  await all.with(async (cluster) =>
    cluster.scale(await cluster.planScale([{ group: "workers", to: { count: 2 } }], signal), accepting, signal),
  );
  expect(Object.keys(all.world().machines).sort()).toEqual(["mg1", "node1", "node2", "other"]);
});

describe("an open cluster", () => {
  it("reads its file again on request, and stays usable if that is broken", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"));
    await all.with(async (cluster) => {
      await cluster.up(accepting, signal);
      await all.describe("groups: 3\n");
      await expect(cluster.reopen()).rejects.toMatchObject({ code: "spec.invalid" });
      await all.describe(groupsOf("mg1", "node[1:2]"));
      await using again = await cluster.reopen();
      expect([again.id, cluster.spec.machines.length]).toEqual([cluster.id, 2]);
      expect(await again.up(accepting, signal)).toMatchObject({ kind: "done" });
    });
    expect(Object.keys(all.world().machines).sort()).toEqual(["mg1", "node1", "node2"]);
  });
});
