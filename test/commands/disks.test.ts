import { describe, expect, it } from "vitest";
import { hostnameOf } from "../support/unlike.ts";
import "../../src/core/resources/disks/fence.ts"; // virtual time does not wait for code that is being loaded
import "../../src/core/resources/disks/provide.ts";
import "../../src/core/resources/disks/mounts.ts";
import "../../src/api/disks.ts";
import { belt, fakeCluster } from "../cli/fakes.ts";
import { accepting } from "../support/in-world.ts";
import { openWatched } from "../support/watched-world.ts";

const { signal } = new AbortController();
const groups = (sizeGiB = 10, size = "1gb") => `rollout: { hold: 1s }
groups:
  managers: { role: manager, machines: mg1, availability: drain }
  web: { role: worker, machines: "node[1:2]" }
  db: { role: worker, machines: db1, heal: replace, size: ${size}, disks: { data: { size: ${sizeGiB}, mount: /srv/data } } }
`;
const pinned = [`node.hostname==${hostnameOf("db1")}`];
const bind = (Source: string) => ({ Type: "bind", Source, Target: Source });

/** A cluster whose service db runs on db1 with these mounts. */
async function open(Constraints = pinned, Mounts: readonly object[] = [bind("/srv/data/pg")]) {
  const all = await openWatched(groups());
  const TaskTemplate = { ContainerSpec: { Mounts }, Placement: { Constraints } };
  const spec = { Name: "db", Labels: {}, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate };
  all.changeSwarm(() => ({ services: { "id-db": { version: 1, spec } } }));
  all.change(() => ({ tasks: [{ on: "db1", service: "db" }] }));
  all.set("db1", { paths: { "/srv/data/pg": { kiB: 8, disk: "/srv/data" }, "/srv/own": { kiB: 8 } } });
  const remove = (options = {}) =>
    all.ann.with(async (cluster) => {
      const file = await cluster.file.edit({ kind: "remove", names: ["db1"] });
      return await cluster.machines.remove(["db1"], { ...accepting, ...options, file }, signal);
    });
  const steps = () => all.news().filter((line) => /\/data$|^(create|remove|fence|stop) db1$/.test(line));
  return { ...all, remove, steps };
}

describe("up", () => {
  it.each([false, true])(
    "hands the disk and its service to the successor (data loss allowed: %s)",
    async (allowDataLoss) => {
      await using all = await open([]);
      const places = new Set();
      all.faults.onCall = () => void places.add(all.placesOf("db")[0] || "db1");
      await all.ann.describe(`watch: {}\n${groups(10, "2gb")}`);
      expect((await all.ann.up({ allowRemove: true, allowDataLoss })).failures).toEqual([]);
      expect(all.steps()).toEqual(["fence db1", "detach db1/data", "remove db1", "create db1", "attach db1/data"]);
      expect([[...places], all.placesOf("db")]).toEqual([["db1"], ["db1"]]);
    },
  );

  it("grows a disk as a selected change, and refuses to shrink it", async () => {
    await using all = await open();
    await all.ann.describe(`watch: {}\n${groups(20)}`);
    expect(await all.ann.with((cluster) => cluster.plan({}, signal))).toMatchObject({
      changes: [{ machine: "disks", reason: expect.stringContaining("from 10 to 20 GiB") }],
      prices: [{ resources: [{ name: "disk", hourly: 0.02 }] }],
    });
    await all.ann.up({ only: [{ machine: "disks" }] });
    await all.ann.describe(`watch: {}\n${groups(10)}`);
    await expect(all.ann.up()).rejects.toThrow(/yml:10:\d+ groups.db.disks.data.size: .* cannot shrink/);
    expect(all.steps()).toEqual(["grow db1/data"]);
  });

  it.for([{}, { only: [{ machine: "disks" }] }])(
    "fails, and keeps it in the plan, until a file system has grown: %j",
    async (options) => {
      await using all = await open();
      const planned = async () =>
        (await all.ann.with((one) => one.plan({}, signal))).changes.map(({ reason }) => reason);
      all.set("db1", { growsToGiB: 10 });
      await all.ann.describe(`watch: {}\n${groups(20)}`);
      expect(await planned()).toHaveLength(1);
      for (const _ of ["with the disk", "alone"]) {
        const { failures } = await all.ann.up(options);
        expect(failures.map(({ error }) => error.message)).toEqual([
          "the file system on /srv/data of db1 has not grown to 20 GiB",
        ]);
        expect(await planned()).toEqual(["grow the file system of the disk db1/data to 20 GiB"]);
      }
      all.destroy("node1");
      expect((await all.ann.up({ only: [{ machine: "node1" }] })).failures).toEqual([]);
      all.set("db1", { growsToGiB: 20 });
      expect([(await all.ann.up()).failures, await planned()]).toEqual([[], []]);
    },
  );

  it("never takes a disk from another machine", async () => {
    await using all = await open();
    all.change(({ disks }) => ({ disks: [{ ...disks[0], attachedTo: "stranger" }] }));
    await expect(all.ann.up()).rejects.toThrow("is attached to another machine");
    all.destroy("db1");
    const { failures } = await all.ann.up({ only: [{ machine: "db1" }] });
    expect([failures[0].error.code, all.steps()]).toEqual(["guard.data", ["create db1"]]);
  });
});

describe("rm", () => {
  it("keeps the disk, which only disk rm deletes", async () => {
    await using all = await open();
    const removeDisk = () => all.ann.with(({ disks }) => disks.remove(["db1/data"], signal));
    await expect(removeDisk()).rejects.toMatchObject({ code: "guard.data" });
    await all.remove();
    expect(all.steps()).toEqual(["fence db1", "detach db1/data", "remove db1"]);
    await removeDisk();
    expect(all.steps()).toEqual(["delete db1/data"]);
  });

  it("switches a machine off before it detaches a disk that could not be unmounted", async () => {
    await using all = await open();
    all.set("db1", { isDiskBusy: true });
    await all.remove();
    expect(all.steps()).toEqual(["stop db1", "detach db1/data", "remove db1"]);
  });

  it("refuses for data beside the disk, and for a service that would start elsewhere", async () => {
    await using all = await open([], [bind("/srv/data/pg"), bind("/srv/own")]);
    await expect(all.remove()).rejects.toThrow(
      /destroyed: bind mount \/srv\/own [^/]*behind: bind mount \/srv\/data\/pg/,
    );
  });

  it("refuses for a volume on the disk that the service's spec does not define", async () => {
    await using all = await open(pinned, [{ Type: "volume", Source: "pg", Target: "/pg" }]);
    all.set("db1", { volumes: [{ Name: "pg", Driver: "local", Options: { o: "bind", device: "/srv/data/pg" } }] });
    await expect(all.remove()).rejects.toThrow("volume pg");
  });
});

describe("the watcher", () => {
  const lose = (all) => all.destroy("db1");
  const loseBoth = (all) => [lose(all), all.change(() => ({ disks: [] }))];

  it("replaces a machine that hangs, and takes its disk only once it is off", async () => {
    await using all = await open();
    await using _watcher = all.ann.watch();
    await all.minutes(1);
    const { id } = all.world().machines["db1"].machine;
    all.faults.onCall = () => {
      const now = all.world().machines["db1"];
      if (now?.machine.id === id && !now.isEngineOff)
        all.set("db1", { isEngineOff: true, isSilent: true, isDiskBusy: true });
    };
    await all.minutes(25);
    expect(all.steps()).toEqual(["stop db1", "detach db1/data", "remove db1", "create db1", "attach db1/data"]);
    expect(all.placesOf("db")).toEqual(["db1"]);
  });

  it.each([
    ["starts a service again on the disk of a lost machine", [], lose, "active", "db1"],
    ["keeps the successor drained if the machine had other data too", [bind("/srv/own")], lose, "drain", ""],
    ["keeps the successor drained if the disk is gone too", [], loseBoth, "drain", ""],
  ])("%s", async (_, mounts, fault, availability, place) => {
    await using all = await open(pinned, [bind("/srv/data/pg"), ...mounts]);
    await using _watcher = all.ann.watch();
    await all.minutes(1);
    fault(all);
    await all.minutes(4);
    expect(all.nodes().filter(({ on }) => on === "db1")).toMatchObject([{ status: "ready", availability }]);
    expect(all.placesOf("db")).toEqual([place]);
  });
});

it.each([
  [[], 2, []],
  [["--dry-run", "--yes"], 0, []],
  [["--yes"], 0, ["4711"]],
])("belt disk rm %j deletes only with consent, and by the id that it showed", async (flags, code, expected) => {
  const deleted: string[] = [];
  const planRemove = async () => [{ id: "4711", machine: "db1", name: "data", sizeGiB: 10 }];
  const cluster = fakeCluster({ disks: { planRemove, remove: async (ids) => void deleted.push(...ids) } });
  const run = await belt(["disk", "rm", "db1/data", ...flags], { library: { openDescribed: async () => cluster } });
  expect([run.code, deleted]).toEqual([code, expected]);
});
