import { afterAll, beforeAll, expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import { machineNameOf } from "../../src/swarm/machine-name.ts";
import { Secret } from "../../src/util/secret.ts";

/** A swarm of the manager mg1 and the workers node1 and node2. */
export interface SwarmUnderTest extends AsyncDisposable {
  with<T>(work: (cluster: Cluster) => Promise<T>): Promise<T>;
  /** Creates a service with one task, which a constraint keeps on node1. */
  createService(): Promise<void>;
  /** Lets time pass. */
  wait(ms: number): Promise<void>;
  /** Cuts a machine's power. */
  kill(name: string): Promise<void>;
}

/** An image that no machine has or can pull. */
export const missingImage = "localhost:1/missing";

const signal = new AbortController().signal;

/** What belt relies on in a swarm. The simulated one and a real one pass the same steps, each from where the last one ended. */
export function swarmSituations(open: () => Promise<SwarmUnderTest>): void {
  let swarm: SwarmUnderTest;
  /** By host name: a node that joins by hand has no label that tells. */
  let machineAt: ReadonlyMap<string, string>;
  beforeAll(async () => {
    swarm = await open();
    machineAt = new Map((await list()).map((node) => [node.hostname, machineNameOf(node)]));
  });
  afterAll(() => swarm[Symbol.asyncDispose]());

  const on = (name: string, call) => swarm.with(async ({ machines }) => call(await machines.engine(name, signal)));
  const local = (name: string) => on(name, async (engine) => (await engine.info(signal)).swarm);
  const list = () => on("mg1", ({ nodes }) => nodes.list(signal));
  const nodeOf = async (name: string) => {
    const { nodeId } = await local(name);
    return (await list()).find(({ id }) => id === nodeId);
  };
  const byId = (id: string) => async () => (await list()).find((node) => node.id === id);
  const update = async (name: string, change) => {
    const node = await nodeOf(name);
    await on("mg1", ({ nodes }) => nodes.update(node, change, signal));
  };
  const remove = (id: string, force: boolean) => on("mg1", ({ nodes }) => nodes.remove(id, force, signal));
  const runningOn = async () => {
    const [tasks, nodes] = [await on("mg1", (engine) => engine.tasks.list(undefined, signal)), await list()];
    const running = tasks.filter(({ state, isEnding }) => state === "running" && !isEnding);
    return {
      names: running.map(({ nodeId }) => machineAt.get(nodes.find(({ id }) => id === nodeId)?.hostname)).join(),
    };
  };

  const web = async () => (await on("mg1", ({ services }) => services.list(signal)))[0];
  const webSpecs = async () => {
    const { id } = await web();
    return await on("mg1", ({ services }) => services.specs(id, signal));
  };
  /** Waits for the last update first, whose end moves the service's version on. */
  const changeWeb = async (change) => {
    await eventually(web, { update: "none" });
    const before = await webSpecs();
    await on("mg1", ({ services }) => services.replaceSpec(before, change(before.spec), signal));
    return before.spec;
  };
  const withTemplate = (spec, change) => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ...change } });
  const withMissingImage = (spec, FailureAction: string) => ({
    ...withTemplate(spec, { ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image: missingImage } }),
    UpdateConfig: { Parallelism: 1, Order: "start-first", FailureAction },
  });
  const pending = async () =>
    (await on("mg1", ({ tasks }) => tasks.list(undefined, signal))).find(({ state }) => state === "pending");

  /** Reads again and again, for up to two minutes of the swarm's time, until the value matches. */
  async function eventually(read: () => Promise<unknown>, expected: object): Promise<void> {
    for (let left = 240; ; left--) {
      try {
        return expect(await read()).toMatchObject(expected);
      } catch (error) {
        if (left === 0) throw error;
        await swarm.wait(500);
      }
    }
  }

  it("update: a new constraint moves the task, the spec before is kept, and an old version is refused", async () => {
    await swarm.createService();
    const [{ id }] = await on("mg1", ({ services }) => services.list(signal));
    const specs = () => on("mg1", ({ services }) => services.specs(id, signal));
    const before = await specs();
    const Placement = { Constraints: [`node.hostname==${(await nodeOf("node2")).hostname}`] };
    const spec = { ...before.spec, TaskTemplate: { ...before.spec.TaskTemplate, Placement } };
    const replace = () => on("mg1", ({ services }) => services.replaceSpec(before, spec, signal));
    await replace();
    await expect(replace()).rejects.toMatchObject({ code: "engine.conflict" });
    await eventually(runningOn, { names: "node2" });
    expect((await specs()).previous.TaskTemplate.Placement).toEqual(before.spec.TaskTemplate.Placement);
  });

  it("update: one whose task fails rolls back if the service asks for that", async () => {
    const before = await changeWeb((spec) => withMissingImage(spec, "rollback"));
    await eventually(web, { update: "none", isRollback: true, running: 1 });
    expect(await webSpecs()).toMatchObject({ spec: before, previous: undefined });
    expect(await runningOn()).toEqual({ names: "node2" });
    expect(await on("mg1", ({ tasks }) => tasks.failed(signal))).not.toEqual([]);
  });

  it("update: otherwise it pauses, and the old task runs on if the new one was to start first", async () => {
    const before = await changeWeb((spec) => withMissingImage(spec, "pause"));
    await eventually(web, { update: "paused", running: 1 });
    const paused = await webSpecs();
    await on("mg1", ({ services }) => services.replaceSpec(paused, "previous", signal));
    await eventually(web, { update: "none", isRollback: true });
    expect((await webSpecs()).spec).toEqual(before);
    await eventually(runningOn, { names: "node2" });
  });

  it("drain: a paused node keeps its task, a drained one loses it, and an old version is refused", async () => {
    await update("mg1", { availability: "drain" });
    const stale = await nodeOf("node2");
    await update("node2", { availability: "pause" });
    await expect(on("mg1", ({ nodes }) => nodes.update(stale, {}, signal))).rejects.toMatchObject({
      code: "engine.conflict",
    });
    await swarm.wait(2000);
    expect(await runningOn()).toEqual({ names: "node2" });
    await update("node2", { availability: "drain" });
    await eventually(runningOn, { names: "" });
  });

  it("drain: a replacement is pending with the scheduler's reason, and starts once a node fits", async () => {
    const error =
      "no suitable node (2 nodes not available for new tasks; scheduling constraints not satisfied on 1 node)";
    await eventually(pending, { nodeId: "", error });
    await update("node2", { availability: "active" });
    await eventually(runningOn, { names: "node2" });
  });

  it("drain: the replacement starts on another node, and stays there", async () => {
    await changeWeb((spec) => withTemplate(spec, { Placement: {} }));
    await swarm.wait(2000);
    expect(await runningOn()).toEqual({ names: "node2" });
    await update("node2", { availability: "drain" });
    await eventually(runningOn, { names: "node1" });
    await update("node2", { availability: "active" });
    await swarm.wait(2000);
    expect(await runningOn()).toEqual({ names: "node1" });
  });

  it("leave: a ready node is not removed; one that left stays listed, and is down only later", async () => {
    const { id } = await nodeOf("node2");
    await expect(remove(id, false)).rejects.toThrow("is not down and can't be removed");
    await on("node2", (engine) => engine.swarm.leave(false, signal));
    expect(await local("node2")).toMatchObject({ state: "inactive", nodeId: "" });
    await eventually(byId(id), { status: "down" });
    await expect(on("mg1", (engine) => engine.swarm.leave(false, signal))).rejects.toThrow("attempting to leave");
  });

  it("join: needs a token, makes a new node beside the old one, and works once", async () => {
    const { workerToken } = await on("mg1", (engine) => engine.swarm.inspect(signal));
    const [leader, old] = [await nodeOf("mg1"), (await list()).find((node) => machineNameOf(node) === "node2")];
    const at = { advertiseAddress: old.address, dataPathAddress: old.address, listenAddress: `${old.address}:2377` };
    const join = (token: Secret) =>
      on("node2", (engine) => engine.swarm.join({ ...at, managers: [leader.manager.address], token }, signal));
    const wrong = workerToken.reveal().replace(/.$/, (last: string) => (last === "a" ? "b" : "a"));
    await expect(join(new Secret(wrong))).rejects.toMatchObject({ code: "swarm.token" });
    await join(workerToken);
    await eventually(() => nodeOf("node2"), { role: "worker", status: "ready", availability: "active", labels: {} });
    expect((await nodeOf("node2")).id).not.toBe(old.id);
    await expect(join(workerToken)).rejects.toThrow("already part of a swarm");
    await remove(old.id, false);
    expect(await byId(old.id)()).toBeUndefined();
  });

  it("promote: the node becomes a member of Raft, its engine a manager, and it cannot be removed", async () => {
    await expect(on("node1", ({ nodes }) => nodes.list(signal))).rejects.toThrow("not a swarm manager");
    await update("node1", { role: "manager" });
    await eventually(() => nodeOf("node1"), { manager: { leader: false, reachability: "reachable" } });
    await eventually(() => local("node1"), { isManager: true });
    await expect(remove((await nodeOf("node1")).id, true)).rejects.toThrow("must be demoted to worker");
  });

  it("demote: the reverse, but not of the last manager", async () => {
    await update("node1", { role: "worker" });
    await eventually(() => nodeOf("node1"), { role: "worker", manager: undefined });
    await eventually(() => local("node1"), { isManager: false, state: "active" });
    await expect(update("mg1", { role: "worker" })).rejects.toThrow("loss of quorum");
  });

  it("kill: a dead worker is listed as down, and its task is replaced while it still counts as running", async () => {
    await update("node1", { availability: "drain" });
    await eventually(runningOn, { names: "node2" });
    await update("node1", { availability: "active" });
    const { id } = await nodeOf("node2");
    await swarm.kill("node2");
    expect(await runningOn()).toEqual({ names: "node2" });
    await eventually(byId(id), { status: "down" });
    await eventually(runningOn, { names: "node1" });
    expect(await on("mg1", ({ tasks }) => tasks.list(id, signal))).toMatchObject([
      { state: "running", isEnding: true },
    ]);
    expect(await web()).toMatchObject({ running: 2, desired: 1 });
  });

  it("kill: one dead manager of two leaves no leader", async () => {
    await update("node1", { role: "manager" });
    await eventually(() => nodeOf("node1"), { manager: { reachability: "reachable" } });
    await swarm.kill("node1");
    await eventually(() => list().catch((error) => error), { code: "swarm.no-leader" });
    expect(await local("mg1")).toMatchObject({ isManager: true });
  });
}
