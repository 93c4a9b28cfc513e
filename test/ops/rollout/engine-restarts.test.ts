import { describe, expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../../support/in-world.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg[1:3]", "node[1:2]");
const debug = ", daemon: { debug: true }";

const planned = (world: InWorld): Promise<readonly string[]> =>
  world.with(async (cluster) =>
    (await cluster.plan({}, signal)).changes.map(({ action, machine, risk }) => `${action} ${machine} ${risk}`),
  );

const labelOf = (world: InWorld, name: string): string | undefined =>
  Object.values(world.world().swarms)
    .flatMap(({ nodes }) => nodes)
    .find(({ on }) => on === name)?.labels["belt.settings"];

describe("a change of engine.daemon in the file", () => {
  it("is in the plan as restarts of exactly these engines; up restarts each once, and a second up changes nothing", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    expect(await planned(world)).toEqual([]);
    world.news();

    await world.describe(groups, debug);
    const managers = ["mg1", "mg2", "mg3"].map((name) => `restart-engine ${name} quorum`);
    const workers = ["node1", "node2"].map((name) => `restart-engine ${name} moves-work`);
    expect(await planned(world)).toEqual([...managers, ...workers]);
    expect(world.news()).toEqual([]);

    expect((await world.up()).kind).toBe("done");
    const news = world.news();
    const restarted = news.filter((entry) => entry.startsWith("restart "));
    expect(restarted.toSorted()).toEqual(["mg1", "mg2", "mg3", "node1", "node2"].map((name) => `restart ${name}`));
    expect(restarted.slice(0, 2).toSorted()).toEqual(["restart node1", "restart node2"]); // managers last
    expect(news.filter((entry) => entry.startsWith("update ")).toSorted()).toEqual(
      ["mg1", "mg2", "mg3", "node1", "node2"].map((name) => `update ${name}`),
    );
    expect(await planned(world)).toEqual([]);
    expect((await world.up()).kind).toBe("unchanged");
    expect(world.news()).toEqual([]);
  });

  it("moves the tasks that can start elsewhere first, and lets tasks onto the node again afterwards", async () => {
    await using world = await openInWorld(groupsOf("mg1", "node1"));
    await world.up();
    await world.describe(groupsOf("mg1", "node1"), debug);
    world.change(() => ({
      tasks: [
        { on: "node1", service: "web" },
        { on: "node1", service: "db", volumes: ["data"] },
      ],
    }));
    world.news();
    await expect(world.up()).rejects.toMatchObject({ code: "guard.data" });
    const consent = { ...accepting, allowRemove: false, allowDataLoss: true };
    expect((await world.with((cluster) => cluster.up(consent, signal))).kind).toBe("done");
    const news = world.news();
    const restart = news.indexOf("restart node1");
    expect(news.slice(0, restart)).toEqual(expect.arrayContaining(["pause node1", "update service web"]));
    expect(news.slice(restart)).toContain("activate node1");
    expect(news).not.toContain("drain node1");
    expect(world.world().tasks).toContainEqual({ on: "node1", service: "db", volumes: ["data"] });
  });

  it("moves no task for settings that the engines refuse", async () => {
    await using world = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await world.up();
    world.change(() => ({ tasks: [{ on: "node1", service: "web" }] }));
    await world.describe(groupsOf("mg1", "node[1:2]"), ", daemon: { log-level: loud }");
    world.news();
    const { failures } = await world.up();
    expect(new Set(failures.map(({ error }) => error.code))).toEqual(new Set(["engine.unfit"]));
    expect(world.news()).toEqual([]);
  });

  it("restarts an engine only once the one before says that it is back", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    await world.describe(groups, debug);
    world.news();
    const seen: string[] = [];
    world.watch((call) => seen.push(...world.news().filter((entry) => entry.startsWith("restart ")), call));
    await world.up();
    const restarts = seen.flatMap((one, index) => (one.startsWith("restart ") ? [index] : []));
    expect(restarts).toHaveLength(5);
    for (const [turn, index] of restarts.slice(0, -1).entries()) {
      const name = seen[index]?.replace("restart ", "");
      expect(seen.slice(index, restarts[turn + 1])).toContain(`GET /info on ${name}`);
    }
  });

  it("first lets tasks onto a node again that an interrupted command left paused", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    const paused = { availability: "pause", labels: { "belt.aside": "active" } } as const;
    world.change(({ swarms }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => {
          const nodes = swarm.nodes.map((node) =>
            node.on === "node1" ? { ...node, ...paused, labels: { ...node.labels, ...paused.labels } } : node,
          );
          return [id, { ...swarm, nodes }];
        }),
      ),
    }));
    await world.describe(groups, debug);
    world.news();
    await world.up();
    const news = world.news();
    expect(news.indexOf("activate node1")).toBeGreaterThanOrEqual(0);
    expect(news.indexOf("activate node1")).toBeLessThan(news.findIndex((entry) => entry.startsWith("restart ")));
  });

  it("is unknown, and no change, for nodes without the label, which up writes without a restart", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    const written = labelOf(world, "node1");
    expect(written).toMatch(/^key:\w{16}( (daemon|api|certificates|firewall):\w{16}){4} mtu:1500 bind:early$/);
    world.change(({ swarms }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => [
          id,
          {
            ...swarm,
            nodes: swarm.nodes.map(({ labels: { "belt.settings": _, ...labels }, ...node }) => ({ ...node, labels })),
          },
        ]),
      ),
    }));
    world.news();
    expect(await planned(world)).toEqual([]);
    await world.up();
    expect(world.news().filter((entry) => !entry.startsWith("update "))).toEqual([]);
    expect(labelOf(world, "node1")).toBe(written);
    expect((await world.up()).kind).toBe("unchanged");
  });

  it("is refused while a manager does not answer, with what to do first", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    world.change(({ swarms }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => [
          id,
          {
            ...swarm,
            nodes: swarm.nodes.map((node) =>
              node.on === "mg3" && node.manager
                ? { ...node, manager: { ...node.manager, reachability: "unreachable" as const } }
                : node,
            ),
          },
        ]),
      ),
    }));
    const names = ["mg1", "mg2", "mg3", "node1"];
    const report = await world.with((cluster) => cluster.nodes.judge(names, "restart-engine", signal));
    expect(report).toMatchObject({
      verdict: "refused",
      reasons: expect.arrayContaining([expect.stringContaining("2 of 3 managers answer (not mg3)")]),
      offer: "Bring mg3 back first: `belt status` says why",
    });
  });

  it("restarts nothing that nobody was asked about since no manager answered, and shows it the next time", async () => {
    await using world = await openInWorld(groups);
    await world.up();
    await world.describe(groups, debug);
    world.change(({ swarms, nowMs }) => ({
      swarms: Object.fromEntries(
        Object.entries(swarms).map(([id, swarm]) => {
          const nodes = swarm.nodes.map((node) => ({
            ...node,
            manager: node.manager && { ...node.manager, leader: false },
          }));
          return [id, { ...swarm, nodes, leaderlessFrom: nowMs + 8000 }];
        }),
      ),
    }));
    world.news();
    const agreed = { actions: [], noSpare: true };
    const { failures } = await world.with((cluster) => cluster.up({ ...accepting, agreed }, signal));
    expect(new Set(failures.map(({ error }) => error.code))).toEqual(new Set(["guard.changed"]));
    expect(world.news().filter((entry) => entry.startsWith("restart "))).toEqual([]);
    await world.wait(8000); // by now they have a leader again
    expect((await planned(world)).filter((change) => change.startsWith("restart-engine"))).toHaveLength(5);
  });

  it("wants the word of who runs it where no manager is left to spare meanwhile", async () => {
    const only = groupsOf("mg1", "node1");
    await using world = await openInWorld(only);
    await world.up();
    await world.describe(only, debug);
    world.news();
    const { failures } = await world.with((cluster) => cluster.up({}, signal));
    expect(failures.map(({ machine, error }) => `${machine} ${error.code}`)).toContain("mg1 guard.no-spare");
    expect(world.news()).not.toContain("restart mg1");
    await world.up();
    expect(world.news()).toContain("restart mg1");
  });
});
