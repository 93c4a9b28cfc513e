import { describe, expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { hostnameOf } from "../support/unlike.ts";

const signal = new AbortController().signal;

const remove = (all: InWorld, ...names: readonly string[]) =>
  all.with((cluster) => cluster.machines.remove(names, accepting, signal));

describe("removing machines", () => {
  it("lists the provider's machines once, however many workers leave", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:5]"));
    await all.up();
    const before = all.world().looks["list"] ?? 0;
    expect(await remove(all, "node2", "node3", "node4", "node5")).toMatchObject({ kind: "done" });
    expect((all.world().looks["list"] ?? 0) - before).toBe(1);
    const observed = await all.with((cluster) => cluster.observe({ swarm: true }, signal));
    expect(observed.by).toBe("mg1");
    expect(observed.at).toBeGreaterThanOrEqual(all.events.at(-1)?.at ?? Number.NaN);
  });

  it("moves a worker's tasks, drains it, takes it out of the swarm, and destroys it last", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.change(() => ({ tasks: [{ on: "node2", service: "web" }] }));
    all.news();
    expect(await remove(all, "node2")).toMatchObject({ kind: "done" });
    const moved = ["pause node2", ...Array(3).fill("update service web"), "drain node2"];
    expect(all.news()).toEqual([...moved, "out node2", "leave node2", "remove node2"]);
    expect(all.world().tasks).toMatchObject([{ on: "mg1", service: "web" }]);
  });

  it("moves tasks only once when several workers leave, and at once where the file says so", async () => {
    const staying = /^(mg1|node3)$/;
    for (const [how, first] of [
      [
        "evacuate",
        ["pause node1", "pause node2", ...Array(3).fill("update service web"), "drain node1", "drain node2"],
      ],
      ["at-once", ["drain node1", "drain node2"]],
    ] as const) {
      await using all = await openInWorld(`${groupsOf("mg1", "node[1:3]")}drain: { how: ${how} }\n`);
      await all.up();
      all.change(() => ({ tasks: ["node1", "node2"].map((on) => ({ on, service: "web" })) }));
      all.news();
      expect(await remove(all, "node1", "node2")).toMatchObject({ kind: "done" });
      expect(all.news().slice(0, first.length)).toEqual(first);
      expect(all.world().tasks.map(({ on }) => on)).toEqual([
        expect.stringMatching(staying),
        expect.stringMatching(staying),
      ]);
    }
  });

  it("asks a machine again that was too busy to answer when it was to leave", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.news();
    let misses = 0;
    all.watch((call) => {
      if (call !== "GET /info on node2" || misses === 3 || !all.world().ledger.includes("drain node2")) return;
      misses += 1;
      throw new Error("busy");
    });
    expect(await remove(all, "node2")).toMatchObject({ kind: "done" });
    expect(misses).toBe(3);
    expect(all.news()).toEqual(["drain node2", "out node2", "leave node2", "remove node2"]);
  });

  it("removes machines that were recreated from another folder, whose host keys are not pinned in this one", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node[1:2]"));
    await all.up();
    all.change(({ machines }) => ({
      machines: Object.fromEntries(
        Object.entries(machines).map(([name, one]) => [
          name,
          name === "node2" || name === "mg3"
            ? { ...one, machine: { ...one.machine, hostKey: "ssh-ed25519 AAAA" } }
            : one,
        ]),
      ),
    }));
    all.news();
    await expect(remove(all, "node2", "mg3")).rejects.toMatchObject({ code: "guard.data" });
    const consent = { ...accepting, allowDataLoss: true };
    const removed = await all.with((cluster) => cluster.machines.remove(["node2", "mg3"], consent, signal));
    expect(removed).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(
      ["drain node2", "leave node2", "drain mg3", "demote mg3", "leave mg3"].concat("remove node2", "remove mg3"),
    );
    expect(all.events).toContainEqual(
      expect.objectContaining({ event: "note", machine: "node2", message: expect.stringContaining("host key") }),
    );
  });

  it("demotes a manager between drain and leave, and takes managers one at a time after the workers", async () => {
    await using all = await openInWorld(groupsOf("mg[1:5]", "node1"));
    await all.up();
    all.news();
    expect(await remove(all, "mg4", "mg5", "node1")).toMatchObject({ kind: "done" });
    const news = all.news();
    expect(news.slice(0, 11)).toEqual(
      ["drain node1", "out node1", "leave node1"].concat(
        ["mg4", "mg5"].flatMap((name) => ["drain", "demote", "out", "leave"].map((word) => `${word} ${name}`)),
      ),
    );
    expect([...news.slice(11)].sort()).toEqual(["remove mg4", "remove mg5", "remove node1"]);
  });

  it("asks for the majority once more after the drain: another manager may have failed meanwhile", async () => {
    await using all = await openInWorld(groupsOf("mg[1:3]", "node1"));
    await all.up();
    all.change(() => ({
      tasks: [{ on: "mg3", service: "web", stops: false, constraints: [`node.hostname==${hostnameOf("mg3")}`] }],
    }));
    all.news();
    const removing = remove(all, "mg3");
    while (!all.world().ledger.includes("drain mg3")) await new Promise((resolve) => setImmediate(resolve));
    all.change(({ swarms }) => ({
      tasks: [],
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => [
          id,
          {
            ...swarm,
            nodes: swarm.nodes.map((node) =>
              node.on === "mg2" && node.manager
                ? { ...node, manager: { ...node.manager, reachability: "unreachable" } }
                : node,
            ),
          },
        ]),
      ),
    }));
    expect(await removing).toMatchObject({
      kind: "failed",
      failures: [{ machine: "mg3", error: { code: "guard.quorum" } }],
    });
    expect(all.news()).toEqual(["drain mg3"]);
  });

  it("never takes the only manager, also not to make it anew, and not where it is all that there is", async () => {
    await using all = await openInWorld(`groups:\n  managers: { role: manager, machines: mg1 }\n`);
    await all.up();
    await all.describe(`rollout: { surge: 0 }\ngroups:\n  managers: { role: manager, machines: mg1, size: 2gb }\n`);
    all.news();
    expect((await all.up(true)).failures).toMatchObject([
      { machine: "mg1", phase: "leave", error: { code: "guard.quorum" } },
    ]);
    expect(all.news()).toEqual([]);
  });

  it("ends the swarm with the whole cluster, when all of its machines go", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node1"));
    await all.up();
    all.news();
    expect(await remove(all, "mg1", "node1")).toMatchObject({ kind: "done" });
    expect([...all.news()].sort()).toEqual(["remove mg1", "remove node1"]);
  });

  it("removes machines that were made by name and are in no swarm", async () => {
    await using all = await openInWorld(`groups:\n  loose: { role: none, machines: "node[1:2]" }\n`);
    await all.up();
    all.news();
    expect(await remove(all, "node2")).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["remove node2"]);
  });

  it("makes a node that was left half way active again once it is to stay", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.change(() => ({
      tasks: [{ on: "node2", service: "web", stops: false, constraints: [`node.hostname==${hostnameOf("node2")}`] }],
    }));
    all.news();
    const stop = new AbortController();
    const removing = all.with((cluster) => cluster.machines.remove(["node2"], accepting, stop.signal));
    removing.catch(() => {});
    while (!all.world().ledger.includes("drain node2")) await new Promise((resolve) => setImmediate(resolve));
    stop.abort(new Error("stopped"));
    await expect(removing).rejects.toThrow();
    all.change(() => ({ tasks: [] }));
    expect(await all.up()).toMatchObject({ kind: "done" });
    expect(all.news()).toEqual(["drain node2", "activate node2"]);
  });
});
