import { describe, expect, it } from "vitest";
import { withSpec } from "../support/swarm/orchestrator.ts";
import { hostnameOf } from "../support/unlike.ts";
import { useOneStack } from "../support/world/one-stack.ts";

const { world, stacks, deploy, behave, tasks, during } = useOneStack();
const signal = new AbortController().signal;
const app = (tag: number, deploy = {}, rest = {}) => ({ image: `localhost:1/app:${tag}`, deploy, ...rest });
const restart = (names: string[], options = {}) =>
  during(() => world().with(({ services }) => services.restart(names, options, signal)));
const scale = (replicas: object, options = {}) =>
  during(() => world().with(({ services }) => services.scale(replicas, options, signal)));
const running = (service: string) => tasks(service).flatMap(({ id, state }) => (state === "running" ? id : []));
const done = { error: undefined };
const refused = (code: string, text: string) => ({
  error: { code, message: expect.stringContaining(text) },
  writes: [],
});

describe("a restart", () => {
  it("replaces the tasks of the named services, which then still match their files", async () => {
    const services = { web: app(1, { replicas: 2 }), web2: app(1), agent: app(1, { mode: "global" }) };
    await deploy(services);
    const [old, other] = [[...running("shop_web"), ...running("shop_agent")], running("shop_web2")];
    expect(await restart(["shop_web", "shop_agent"])).toMatchObject(done);
    const now = [...running("shop_web"), ...running("shop_agent")];
    expect([now.length, now.filter((id) => old.includes(id)), running("shop_web2")]).toEqual([4, [], other]);
    expect(await deploy(services)).toMatchObject({ kind: "unchanged" });
  });

  it("leaves the last update to be rolled back", async () => {
    await deploy({ web: app(1) });
    await deploy({ web: app(2) });
    expect(await restart(["shop_web"])).toMatchObject(done);
    await world().with(({ nodes }) => nodes.rollback("shop_web", {}, signal));
    expect(stacks().spec("shop_web").TaskTemplate.ContainerSpec.Image).toBe("localhost:1/app:1");
  });

  it("explains a task that fails, and a later change warns of the paused update", async () => {
    await deploy({ web: app(1, { replicas: 2 }) });
    behave({ error: "task: non-zero exit (3)" });
    const { error } = await restart(["shop_web"]);
    expect(error.message).toMatch(/^the restart of shop_web has failed\nshop_web\.\d on \w+: .*exit code 3.*paused/);
    behave();
    expect((await scale({ shop_web: 3 })).notes).toContain("the last update of shop_web is paused");
  });

  it("runs a job again, but does not interrupt one", async () => {
    await deploy({ report: app(1, { mode: "replicated-job" }) });
    expect(await restart(["shop_report"])).toMatchObject({ ...done, notes: expect.stringContaining("runs it again") });
    expect(tasks("shop_report").map(({ state }) => state)).toEqual(["complete", "complete"]);
    expect((await restart(["shop_report"], { timeoutMs: 10_000 })).error.code).toBe("stack.failed");
    expect(await restart(["shop_report"])).toMatchObject(refused("guard.data", "is still running"));
  });

  it("is refused if no node has the pushed image any more", async () => {
    await deploy({ web: app(1) });
    world().change(({ machines }) => ({
      machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, images: [] }])),
    }));
    expect(await restart(["shop_web"])).toMatchObject(refused("stack.failed", "no registry has it"));
    expect(await scale({ shop_web: 2 })).toMatchObject(refused("stack.failed", "no registry has it"));
    expect(await scale({ shop_web: 0 })).toMatchObject(done);
  });
});

describe("scaling", () => {
  it("holds until the next deploy, and says so", async () => {
    await deploy({ web: app(1) });
    const first = running("shop_web");
    expect((await scale({ shop_web: 3 })).notes).toContain("the next deploy or rollback of shop resets the replicas");
    expect(running("shop_web")).toEqual([...first, expect.any(String), expect.any(String)]);
    expect(await scale({ shop_web: 3 })).toMatchObject({ ...done, writes: [] });
    await deploy({ web: app(1) });
    expect(running("shop_web")).toHaveLength(1);
  });

  it("to 0 waits until the tasks have stopped", async () => {
    await deploy({ web: app(1) });
    behave({ stopMs: 120_000 });
    expect((await scale({ shop_web: 0 }, { timeoutMs: 30_000 })).error.code).toBe("timeout");
    expect(await scale({ shop_web: 0 })).toMatchObject(done);
    expect(running("shop_web")).toEqual([]);
    expect(await restart(["shop_web"])).toMatchObject(refused("usage.invalid", "is scaled to 0"));
  });

  it("explains tasks without a node, with the way back", async () => {
    await deploy({ web: app(1, { placement: { max_replicas_per_node: 1 } }) });
    const { error } = await scale({ shop_web: 3 });
    expect(error.message).toMatch(/^the scaling of shop_web has failed\nshop_web\.\d: no node fits/);
    expect(error.hint).toContain("belt service scale shop_web=1");
  });

  it("works for a service outside of any stack", async () => {
    await deploy({ web: app(1) });
    world().change(({ swarms }) => {
      const [[id, swarm]] = Object.entries(swarms);
      const service = swarm.services["id-shop_web"];
      const services = { "id-shop_web": withSpec(service, { ...service.spec, Labels: {} }) };
      return { swarms: { [id]: { ...swarm, services } } };
    });
    expect(await scale({ shop_web: 2 })).toMatchObject({ ...done, notes: expect.not.stringContaining("next deploy") });
    expect(running("shop_web")).toHaveLength(2);
  });

  it("changes no service if one is refused", async () => {
    await deploy({ web: app(1), agent: app(1, { mode: "global" }), report: app(1, { mode: "replicated-job" }) });
    expect(await scale({ shop_web: 2, shop_agent: 2 })).toMatchObject(refused("usage.invalid", "is a global service"));
    expect(await scale({ shop_web: 2, shop_report: 2 })).toMatchObject(refused("usage.invalid", "is a job"));
    expect(await scale({ shop_web: 1.5 })).toMatchObject(refused("usage.invalid", "cannot have 1.5 replicas"));
    expect((await scale({ web: 2 })).error.hint).toContain("Did you mean shop_web?");
  });
});

describe("a service with data", () => {
  const db = async (settings: object) => {
    await deploy({ db: app(1, settings, { volumes: ["data:/data"] }) }, {}, { volumes: { data: {} } });
    stacks().fillVolumes();
  };

  it("is not started anew where it could miss its volume, unless that is allowed", async () => {
    await db({});
    const refusal = refused("guard.data", "may start on another node, without volume shop_data");
    expect(await restart(["shop_db"])).toMatchObject(refusal);
    expect(await scale({ shop_db: 0 })).toMatchObject(done);
    expect(await scale({ shop_db: 1 })).toMatchObject(refusal);
    expect(await scale({ shop_db: 1 }, { allowDataLoss: true })).toMatchObject(done);
  });

  it("is restarted on its node, and gets no second writer", async () => {
    await db({
      placement: { constraints: [`node.hostname==${hostnameOf("node1")}`] },
      labels: { "belt.move": "stop-first" },
    });
    expect(await restart(["shop_db"])).toMatchObject({ ...done, writes: ["update service shop_db"] });
    expect(await scale({ shop_db: 2 })).toMatchObject(refused("guard.data", "write to volume shop_data at once"));
  });
});
