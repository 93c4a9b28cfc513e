import { readdir } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { withAliases } from "../../src/compat/cluster.ts";
import { withEngineAliases } from "../../src/compat/engine.ts";
import type { Cluster } from "../../src/index.ts";
import { folderStore } from "../../src/state/folder-store.ts";
import { openEngine } from "../../src/swarm/api/client.ts";
import { Secret } from "../../src/util/secret.ts";
import { FakeClock } from "../support/clock.ts";
import { FakeDaemon } from "../support/fake-daemon.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

const signal = new AbortController().signal;
const cautious = { acceptNoSpare: false, moveLocalVolumes: false, force: false };

/** A simulated cluster that is up. `run` opens it as a program does. */
async function running(groups = groupsOf("mg1", "w[1:2]"), store?: typeof folderStore) {
  const world = await openInWorld(groups, { hasPower: true, resizeRestarts: true, isUniform: true }, store);
  await world.up();
  world.news();
  const run = <T>(work: (cluster: Cluster) => Promise<T>): Promise<T> =>
    world.with((cluster) => work(withAliases(cluster)));
  const node = async (name: string) =>
    (await run((cluster) => cluster.observe({ swarm: true }, signal))).nodes?.find(({ hostname }) => hostname === name);
  return { ...world, run, node };
}

describe("the deprecated methods of a cluster", () => {
  test("build a swarm by hand, and take it down", async () => {
    await using world = await running("groups: {}\n");
    await world.run((cluster) => cluster.create(["a", "b"], { size: "2gb", bare: true }, signal));
    expect(world.world().machines["b"]).toMatchObject({ configured: false, machine: { size: "2gb" } });
    await world.run((cluster) => cluster.bootstrap(["a", "b"], signal));
    expect(world.world().machines["b"]?.configured).toBe(true);
    await world.run((cluster) => cluster.swarmInit("a", signal));
    await world.run((cluster) => cluster.swarmJoin("a", ["b"], "worker", signal));
    expect([(await world.node("a"))?.role, (await world.node("b"))?.role]).toEqual(["manager", "worker"]);
    await world.run((cluster) =>
      cluster.changeNodes({ kind: "label", set: { disk: "ssd" }, drop: [] }, ["b"], {}, signal),
    );
    expect((await world.node("b"))?.labels).toMatchObject({ disk: "ssd" });
    expect(await world.run((cluster) => cluster.down(signal))).toMatchObject({ kind: "done", failures: [] });
    expect(world.world().machines).toEqual({});
  });

  test("pass the options and the signal of both forms of down on", async () => {
    await using world = await running(groupsOf("mg1", "w1"));
    const aborted = AbortSignal.abort(new Error("stopped"));
    await expect(world.run((cluster) => cluster.down(aborted))).rejects.toThrow("stopped");
    await expect(world.run((cluster) => cluster.down({}, aborted))).rejects.toThrow("stopped");
    world.change(() => ({ machines: {} }));
    await expect(world.run((cluster) => cluster.down(signal))).rejects.toMatchObject({ code: "guard.unseen" });
    expect((await world.run((cluster) => cluster.down({ forget: true }, signal))).kind).toBe("done");
  });

  test("stop, start and restart machines; a restart moves no task first", async () => {
    await using world = await running();
    world.change(() => ({ tasks: [{ on: "w1", service: "web" }] }));
    for (const action of ["restart", "stop", "start"] as const)
      expect((await world.run((cluster) => cluster.power(action, ["w1"], {}, signal))).kind).toBe("done");
    // The updates set and remove the node's label belt.stopped.
    expect(world.news()).toEqual(["restart w1", "update w1", "stop w1", "start w1", "update w1"]);
  });

  test("edit the file, and write it alone or with a resize or a removal", async () => {
    await using world = await running();
    const settings = [{ key: "limits.maxMachines", value: "17" }];
    await world.run(async (cluster) => cluster.writeFile(await cluster.editFile({ kind: "set", settings })));
    expect(await world.file()).toContain("maxMachines: 17");
    await world.run(async (cluster) =>
      cluster.resize(
        { ...cautious, names: ["w1", "w2"], size: "4gb" },
        await cluster.editFile({ kind: "size", names: ["w1", "w2"], size: "4gb" }),
        signal,
      ),
    );
    expect(world.world().machines["w2"]?.machine.size).toBe("4gb");
    expect(await world.file()).toContain("size: 4gb");
    await world.run(async (cluster) =>
      cluster.remove(["w2"], {}, await cluster.editFile({ kind: "remove", names: ["w2"] }), signal),
    );
    expect(Object.keys(world.world().machines).sort()).toEqual(["mg1", "w1"]);
    expect(await world.file()).not.toContain("w[1:2]");
  });

  test("are refused by the guards, unless they are told to accept the risk", async () => {
    await using world = await running(groupsOf("mg[1:3]", "w[1:2]"));
    world.change(() => ({ tasks: [{ on: "w1", service: "db", volumes: ["data"] }] }));
    const refused = (code: string, work: (cluster: Cluster) => Promise<unknown>) =>
      expect(world.run(work)).rejects.toMatchObject({ code });
    await refused("guard.quorum", (cluster) => cluster.power("stop", ["mg1", "mg2"], {}, signal));
    await refused("guard.no-spare", (cluster) => cluster.power("stop", ["mg2"], {}, signal));
    await refused("guard.no-spare", (cluster) => cluster.changeNodes({ kind: "demote" }, ["mg2"], {}, signal));
    await refused("guard.data", (cluster) => cluster.remove(["w1"], {}, undefined, signal));
    expect(world.news()).toEqual([]);
    const verdict = (kind: Parameters<Cluster["judge"]>[0], ...names: readonly string[]) =>
      world.run(async (cluster) => (await cluster.judge(kind, names, signal)).verdict);
    expect(await verdict("stop", "mg1", "mg2")).toBe("refused");
    expect(await verdict("demote", "mg2")).toBe("ask");
    expect(await verdict("resize", "mg2")).toBe("ask");
    expect(await verdict("resize", "w2")).toBe("allowed");
    expect(await verdict("restart", "w2")).toBe("allowed");
    await world.run((cluster) => cluster.remove(["w1"], { moveLocalVolumes: true }, undefined, signal));
    await world.run((cluster) => cluster.power("stop", ["mg3"], { acceptNoSpare: true }, signal));
    expect(world.news()).toEqual(expect.arrayContaining(["remove w1", "stop mg3"]));
  });

  test("take moveLocalVolumes for allowDataLoss, which comes first", async () => {
    await using world = await running();
    world.change(() => ({ tasks: [{ on: "w2", service: "db", volumes: ["data"] }] }));
    await world.describe(groupsOf("mg1", "w1"));
    const blockers = async (consent) =>
      (await world.run((cluster) => cluster.plan({ overrides: { allowRemove: true, ...consent } }, signal))).blockers;
    expect(await blockers({ moveLocalVolumes: true })).toBeUndefined();
    expect(await blockers({ moveLocalVolumes: false, allowDataLoss: true })).toBeUndefined();
    expect(await blockers({ moveLocalVolumes: true, allowDataLoss: false })).toMatchObject([{ code: "guard.data" }]);
  });

  test("read and change the state", async () => {
    await using world = await running(groupsOf("mg1", "w1"), folderStore);
    await world.run(async (cluster) => {
      expect(await cluster.activeNode(signal)).toBe("mg1");
      await cluster.setActiveNode("w1");
      expect(await cluster.activeNode(signal)).toBe("w1");
      expect((await cluster.connect("w1", signal)).name).toBe("w1");
      const { machines } = await cluster.observe({ swarm: true }, signal);
      expect(machines.map((view) => cluster.standing(view))).toEqual(
        machines.map(() => ({ state: "ready", lastFailure: undefined })),
      );
      expect(await readdir(await cluster.clientCertificates())).toEqual(["ca.pem", "cert.pem", "key.pem"]);
      const before = cluster.journal().length;
      world.change(({ machines: { w1, ...machines } }) => ({ machines }));
      expect((await cluster.refresh(signal)).failures).toEqual([]);
      expect(JSON.stringify(cluster.journal().slice(before))).toContain("w1");
    });
  });

  test("show and break the lock", async () => {
    await using world = await running(groupsOf("mg1", "w1"));
    await world.run(async (cluster) => {
      const engine = await cluster.engine("mg1", signal);
      const holder = {
        owner: "o",
        fence: 9,
        host: "other",
        pid: 1,
        startTime: "",
        boot: "",
        user: "ops",
        command: "belt scale",
        since: "",
        beatMs: 0,
      };
      const { labels, version } = await engine.swarmInspect(signal);
      world.change(() => ({ hasSwarmLabels: true }));
      await engine.setSwarmLabels({ ...labels, "belt.lock": JSON.stringify(holder) }, version, signal);
      expect(await cluster.lockState(signal)).toMatchObject({ folder: undefined, swarm: holder });
      await cluster.breakLock(signal);
      expect((await cluster.lockState(signal)).swarm).toBeUndefined();
    });
  });

  test("give the provider's images", async () => {
    await using world = await openInWorld("groups: {}\n");
    await world.with(async (cluster) => {
      expect(await withAliases(cluster).images()).toBeUndefined();
      const images = { list: async () => [] };
      const provider = async () => Object.assign(await cluster.provider(), { images });
      expect(await withAliases({ ...cluster, provider }).images()).toBe(images);
    });
  });
});

describe("the deprecated methods of an engine", () => {
  test("list and change nodes, tasks and services, beside the current ones", async () => {
    await using world = await running();
    const tasks = ["w1", "w1", "w2"].map((on) => ({ on, service: "web" }));
    world.change(() => ({ tasks }));
    await world.run(async (cluster) => {
      const engine = await cluster.machines.engine("mg1", signal);
      const nodes = await engine.nodes(signal);
      expect(nodes).toEqual(await engine.nodes.list(signal));
      const [w1, w2] = ["w1", "w2"].map((name) => nodes.find(({ hostname }) => hostname === name));
      if (!w1 || !w2) throw new Error("a worker is missing");
      expect(await engine.tasks(w2.id, signal)).toMatchObject([{ nodeId: w2.id, serviceId: "id-web" }]);
      expect(await engine.tasks.list(undefined, signal)).toHaveLength(3);
      expect(Object.fromEntries(await engine.taskCounts(signal))).toEqual({ [w1.id]: 2, [w2.id]: 1 });
      expect(await engine.serviceNames(signal)).toEqual(new Map([["id-web", "web"]]));
      await engine.updateNode(w1, { availability: "pause" }, signal);
      await engine.removeNode(w2.id, true, signal);
      expect(world.news()).toEqual(["pause w1", "leave w2"]);
    });
  });

  test("send the requests that form a swarm, and count pending tasks", async () => {
    const daemon = new FakeDaemon();
    const sent: unknown[] = [];
    const replies: Readonly<Record<string, unknown>> = {
      "/swarm/init": '"n1"',
      "/swarm": { Version: { Index: 7 }, Spec: {} },
      "/tasks": ["pending", "pending", "running"].map((State) => ({ Status: { State } })),
    };
    daemon.handler = async ({ method, path, query, body }) => {
      const route = path.replace(/^\/v[\d.]+/, "");
      if (method === "POST") sent.push([`${route}?${query}`, body]);
      return { body: replies[route] };
    };
    await using engine = withEngineAliases(
      openEngine({ name: "a", dial: () => daemon.dial(), clock: new FakeClock() }),
    );
    const addresses = { advertiseAddress: "192.0.2.1", dataPathAddress: "192.0.2.1", listenAddress: "0.0.0.0:2377" };
    const settings = { addressPools: [], autolock: true, certExpiryHours: 1, labels: { a: "b" } };
    expect(await engine.swarmInit({ ...addresses, ...settings }, signal)).toBe("n1");
    await engine.swarmJoin({ ...addresses, managers: ["192.0.2.2:2377"], token: new Secret("t") }, signal);
    await engine.rotateTokens(signal);
    await engine.swarmLeave(true, signal);
    expect(sent).toMatchObject([
      ["/swarm/init?", { AutoLockManagers: true, Spec: { Labels: { a: "b" }, CAConfig: { NodeCertExpiry: 3.6e12 } } }],
      ["/swarm/join?", { RemoteAddrs: ["192.0.2.2:2377"], JoinToken: "t" }],
      ["/swarm/update?version=7&rotateWorkerToken=true&rotateManagerToken=true", {}],
      ["/swarm/leave?force=true", undefined],
    ]);
    expect(await engine.pendingTasks(signal)).toBe(2);
  });
});
