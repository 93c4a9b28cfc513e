import { describe, expect, it } from "vitest";
import { arrange, changeNode1, commands, full, groups, kinds } from "../support/data-cases.ts";
import { accepting, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;

describe("the data guard", () => {
  const open = async (text = groups) => {
    const all = await openInWorld(text, { hasPower: true });
    await all.up();
    all.news();
    return all;
  };

  it("runs no script on a machine that mounts only the system", async () => {
    await using all = await open();
    arrange(all, kinds["Portainer's agent"], "task");
    expect(await commands.rm(all)).toMatchObject({ kind: "done" });
    expect(all.world().looks).not.toHaveProperty(["look for data"]);
  });

  it("keeps a machine in the swarm that gets data while it is drained", async () => {
    await using all = await open();
    arrange(all, kinds["an empty folder"], "task");
    all.watch(
      () => all.world().ledger.includes("drain node1") && changeNode1(all, () => ({ paths: { "/srv/db": full } })),
    );
    expect(await commands.rm(all)).toMatchObject({ failures: [{ machine: "node1", error: { code: "guard.data" } }] });
    expect(all.news().at(-1)).toBe("drain node1");
  });

  it("keeps a machine outside the swarm that gets data while a node is drained", async () => {
    await using all = await open(`${groups}  boxes: { role: bare, machines: box1 }\n`);
    const { volumes, paths } = kinds["a named volume"];
    all.watch(() => {
      if (all.world().ledger.includes("drain node1"))
        all.change(({ machines }) => ({ machines: { ...machines, box1: { ...machines.box1, volumes, paths } } }));
    });
    const removing = all.with((cluster) => cluster.machines.remove(["node1", "box1"], accepting, signal));
    await expect(removing).rejects.toThrow("data on box1 would be destroyed: volume pgdata");
    expect(all.news()).not.toContain("remove box1");
  });

  it("releases an existing host with data, unless a task would leave that", async () => {
    await using all = await open();
    changeNode1(all, ({ machine }) => ({ machine: { ...machine, given: { taken: true } } }));
    const target = { group: "workers", to: { names: ["node2"] } };
    const bound = () => all.with(async (cluster) => (await cluster.planScale([target], signal)).bound);
    arrange(all, kinds["a bind mount"], "container");
    expect(await bound()).toEqual([]);
    arrange(all, kinds["a bind mount"], "task");
    expect(await bound()).toEqual([
      "tasks on node1 would leave their local data behind: bind mount /srv/db (service db, 2.0 MiB)",
    ]);
  });

  it("lets a global service stop, since its data stays, but does not destroy that", async () => {
    await using all = await open();
    arrange(all, kinds["a named volume"], "task");
    all.change(({ services: { "id-db": db } }) => ({
      services: { "id-db": { ...db, spec: { ...db.spec, Mode: { Global: {} } } } },
    }));
    await expect(commands.rm(all)).rejects.toMatchObject({ code: "guard.data" });
    expect(await commands.evacuate(all)).toMatchObject({ kind: "done" });
  });

  it("names a mistyped label, and keeps the data", async () => {
    await using all = await open();
    all.change(() => ({
      tasks: [{ on: "node1", service: "db", volumes: ["v"], labels: { "belt.data": "disposible" } }],
    }));
    await expect(commands.rm(all)).rejects.toThrow('the label belt.data is "disposible", not "disposable"');
  });

  it("counts a volume that a disposable service shares with another one", async () => {
    await using all = await open();
    const task = { on: "node1", volumes: ["v"] };
    all.change(() => ({
      tasks: [
        { ...task, service: "cache", labels: { "belt.data": "disposable" } },
        { ...task, service: "db" },
      ],
    }));
    await expect(commands.rm(all)).rejects.toThrow("volume v (service db, 1.0 MiB)");
  });

  it.for([
    ["stop-first", "it has the label belt.move=stop-first"],
    ["stopfirst", 'its label belt.move is "stopfirst", which is taken as "stop-first"'],
  ])("starts no second task of a service with belt.move=%s", async ([value, why]) => {
    await using all = await open();
    all.change(() => ({ tasks: [1, 2].map(() => ({ on: "node1", service: "db", labels: { "belt.move": value } })) }));
    const { moves } = await all.with((cluster) => cluster.nodes.planEvacuation(["node1"], signal));
    expect(moves).toMatchObject([{ how: "stops-first", why }]);
    await commands.rebalance(all);
    await commands.evacuate(all);
    expect(all.news()).toEqual(["drain node1"]);
  });
});
