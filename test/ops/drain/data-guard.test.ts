import { describe, expect, it } from "vitest";
import { refuseDataLoss } from "../../../src/ops/drain/data-guard.ts";
import { accepting, groupsOf, openInWorld } from "../../support/in-world.ts";

const signal = new AbortController().signal;

describe("the guard of data", () => {
  it("has nothing against nothing, and says all that it found at once", () => {
    expect(() => refuseDataLoss([])).not.toThrow();
    const refusals = ["a keeps data", "b keeps data"].map((message) => ({ kind: "left", message }));
    expect(() => refuseDataLoss(refusals)).toThrow("a keeps data; b keeps data");
  });

  it("chooses the ways out by the kind of a refusal, whatever its sentence says", () => {
    const hint = expect.stringMatching(/^Start or repair[^.]*\. To continue/);
    expect(() => refuseDataLoss([{ kind: "unknown", message: "tasks on a" }])).toThrow(
      expect.objectContaining({ hint }),
    );
  });
});

describe("before anything is done, the guard of data", () => {
  const data = [
    { on: "node1", service: "db", volumes: ["pgdata"] },
    { on: "node2", service: "cache", volumes: ["keys"] },
    { on: "node2", service: "web" },
  ];

  it("names every service and volume of all machines that are to go, and nothing is changed", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:3]"));
    expect((await all.up()).failures).toEqual([]);
    all.change(() => ({ tasks: data }));
    all.news();
    const before = await all.file();
    const removing = all.with(async (cluster) => {
      const file = await cluster.file.edit({ kind: "remove", names: ["node1", "node2"] });
      return await cluster.machines.remove(["node1", "node2"], { ...accepting, file }, signal);
    });
    await expect(removing).rejects.toMatchObject({
      code: "guard.data",
      message:
        "data on node1 would be destroyed: volume pgdata (service db, 1.0 MiB); data on node2 would be destroyed: volume keys (service cache, 1.0 MiB)",
    });
    expect([all.news(), await all.file()]).toEqual([[], before]);
  });

  it("says the same to a plan of an evacuation, unless the file lets tasks leave their volumes", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:3]"));
    await all.up();
    all.change(() => ({ tasks: data }));
    const bound = () =>
      all.with(async (cluster) => (await cluster.nodes.planEvacuation(["node1", "node3"], signal)).bound);
    expect(await bound()).toEqual([
      "tasks on node1 would leave their local data behind: volume pgdata (service db, 1.0 MiB)",
    ]);
    await all.describe(`${groupsOf("mg1", "node[1:3]")}drain: { localVolumes: move }\n`);
    expect(await bound()).toEqual([]);
  });

  it("is asked too when up is to remove or to replace machines", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.change(() => ({ tasks: data }));
    all.news();
    await all.describe(groupsOf("mg1", "node2"));
    await expect(all.up(true)).rejects.toMatchObject({
      code: "guard.data",
      message: expect.stringContaining("volume pgdata (service db"),
    });
    await all.describe(groupsOf("mg1", "node[1:2]").replace('[1:2]"', '[1:2]", size: 2gb'));
    await expect(all.up(true)).rejects.toMatchObject({
      code: "guard.data",
      message: expect.stringMatching(/pgdata.*keys/),
    });
    expect(all.news()).toEqual([]);
  });

  it("lets tasks go where the file or the user says so", async () => {
    await using all = await openInWorld(`${groupsOf("mg1", "node[1:2]")}drain: { localVolumes: move }\n`);
    await all.up();
    all.change(() => ({ tasks: data }));
    const remove = (name: string, allowDataLoss: boolean) =>
      all.with((cluster) => cluster.machines.remove([name], { ...accepting, allowDataLoss }, signal));
    expect(await remove("node1", false)).toMatchObject({ kind: "done" });
    await all.describe(groupsOf("mg1", "node2"));
    expect(await remove("node2", true)).toMatchObject({ kind: "done" });
  });

  it("keeps a worker where no manager can be asked what runs on it", async () => {
    await using all = await openInWorld(groupsOf("mg1", "node[1:2]"));
    await all.up();
    all.change(({ machines: { mg1, ...workers } }) => ({
      machines: mg1
        ? { ...workers, mg1: { ...mg1, machine: { ...mg1.machine, state: { kind: "stopped" } } } }
        : workers,
    }));
    all.news();
    const remove = (allowDataLoss: boolean) =>
      all.with((cluster) => cluster.machines.remove(["node2"], { ...accepting, allowDataLoss }, signal));
    await expect(remove(false)).rejects.toMatchObject({
      code: "guard.data",
      message: "no manager answers, so it is unknown whether tasks keep data on node2; bring a manager back first",
    });
    expect(all.news()).toEqual([]);
    expect(await remove(true)).toMatchObject({ kind: "done" });
  });
});
