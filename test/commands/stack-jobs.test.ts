import { beforeEach, describe, expect, it } from "vitest";
import { jobOf } from "../../src/swarm/tasks/migration-spec.ts";
import { accepting } from "../support/in-world.ts";
import { withLeader } from "../support/swarm/raft.ts";
import { hostnameOf } from "../support/unlike.ts";
import { useOneStack } from "../support/world/one-stack.ts";

const { world, stacks, deploy, behave, tasks, during, changeSwarm } = useOneStack("mg[1:3]");
const signal = new AbortController().signal;
const job = (tag: number, more = {}) => ({
  image: `localhost:1/app:${tag}`,
  deploy: { mode: "replicated-job", ...more },
});
const shop = (tag: number, more = {}) => ({
  web: { image: `localhost:1/app:${tag}`, depends_on: { migrate: { condition: "service_completed_successfully" } } },
  migrate: job(tag, more),
});
const deploying = (...all: Parameters<typeof deploy>) => during(() => deploy(...all));
const brief = { runMs: 5000 };
const failing = { serviceId: "id-shop_migrate", error: "task: non-zero exit (3)" };
const onNode1 = { placement: { constraints: [`node.hostname==${hostnameOf("node1")}`] } };

/** The tag of each task that the migration has ever had. */
const seen = new Map<string, string>();
const runs = () => [...seen.values()].join(" ");
let onCall = () => {};
let terms = 0;
const elect = () => changeSwarm((swarm) => withLeader(swarm, `mg${(++terms % 3) + 1}`));

async function later() {
  elect();
  await world().wait(60_000);
  await world().with((cluster) => cluster.stacks.list(signal));
}

beforeEach(() => {
  behave(brief);
  for (let round = 0; round < 4; round++) elect();
  seen.clear();
  onCall = () => {};
  world().watch(() => {
    for (const { id, template } of tasks("shop_migrate")) seen.set(id, template.ContainerSpec.Image.at(-1));
    onCall();
  });
});

describe("under managers that have led before, a migration", () => {
  it("runs once for each deploy and restart, with an election after every call", async () => {
    onCall = elect;
    for (const tag of [1, 2, 2, 3]) await deploy(shop(tag));
    await world().with(({ services }) => services.restart(["shop_migrate"], {}, signal));
    await later();
    expect(runs()).toBe("1 2 3 3");
  });

  it.each([
    [{ replicas: 2 }, "1 1 2 2"],
    [{ replicas: 0 }, ""],
    [{ mode: "global-job", ...onNode1 }, "1 2"],
  ])("with %j runs as often as it asks for", async (more, expected) => {
    for (const tag of [1, 2, 2]) await deploy(shop(tag, more));
    await later();
    expect(runs()).toBe(expected);
  });

  it("is listed as the job that its file describes", async () => {
    await deploy(shop(1, onNode1));
    expect(await world().with((cluster) => cluster.tasks.list(["shop_migrate"], {}, signal))).toMatchObject([
      { name: "shop_migrate.node1", state: "complete", desiredState: "complete", reason: null },
    ]);
  });

  it("is not started again by an election after it has failed", async () => {
    behave(failing);
    expect((await deploying(shop(1))).error.code).toBe("stack.failed");
    await later();
    expect(runs()).toBe("1");
  });

  it("is retried as its restart policy says, and not after it has completed", async () => {
    const policy = { restart_policy: { condition: "on-failure", max_attempts: 2, delay: "3s" } };
    behave(failing);
    expect((await deploying(shop(1, policy))).error.message).toContain("exit code 3");
    behave(brief, { ...failing, slot: 1 });
    await deploy(shop(2, policy));
    await later();
    expect(await deploy(shop(2, policy))).toMatchObject({ kind: "unchanged" });
    expect(runs()).toBe("1 1 1 2 2");
  });

  it("is retried for no longer than the grace", async () => {
    behave(failing);
    const { error } = await deploying(shop(1, { restart_policy: { condition: "on-failure" } }));
    expect(error.message).toContain("its tasks keep failing");
  });

  it("warns if only Docker can retry it", async () => {
    const { notes } = await deploying(shop(1, { mode: "global-job", restart_policy: { condition: "any" } }));
    expect(notes).toContain("Docker may run it again after an election");
  });

  it("is started by the next deploy if a restart was interrupted between two runs", async () => {
    await deploy(shop(1));
    const interrupt = new AbortController();
    onCall = () => stacks().spec("shop_migrate").Mode.Replicated.Replicas === 0 && interrupt.abort();
    await expect(
      world().with(({ services }) => services.restart(["shop_migrate"], {}, interrupt.signal)),
    ).rejects.toThrow();
    expect(runs()).toBe("1");
    await deploy(shop(1));
    expect(runs()).toBe("1 1");
  });

  it("that an older belt has completed as a job is left alone until it changes", async () => {
    await deploy(shop(1));
    const id = "id-shop_migrate";
    const spec = jobOf(stacks().spec("shop_migrate"));
    const asJob = { desired: "complete", isGivenUp: false, template: spec.TaskTemplate };
    changeSwarm(({ services, tasks }) => ({
      services: { ...services, [id]: { version: 1, spec } },
      tasks: tasks.map((task) => (task.serviceId === id ? { ...task, ...asJob } : task)),
    }));
    expect(await deploy(shop(1))).toMatchObject({ kind: "unchanged" });
    await deploy(shop(2));
    expect(runs()).toBe("1 2");
  });

  it("fails its deploy if plain docker drains its node", async () => {
    const drained = (node) => (node.on === "node1" ? { ...node, availability: "drain" } : node);
    onCall = () =>
      tasks("shop_migrate")[0]?.state === "running" && changeSwarm(({ nodes }) => ({ nodes: nodes.map(drained) }));
    expect((await deploying(shop(1, onNode1))).error.message).toContain("its work may be half done");
  });

  it("can become a plain job", async () => {
    await deploy(shop(1));
    changeSwarm(() => ({ formerTerms: {} }));
    await deploy({ migrate: job(2) });
    expect([runs(), stacks().spec("shop_migrate").Mode]).toMatchObject(["1 2", { ReplicatedJob: {} }]);
  });

  it.each([
    ["evacuated", ({ nodes }) => nodes.evacuate(["node1"], { ...accepting, deadlineMs: 60_000 }, signal)],
    ["drained", ({ nodes }) => nodes.change(["node1"], { ...accepting, change: { kind: "drain" } }, signal)],
  ])("runs to its end on a node that is %s", async (_, drain) => {
    behave({ runMs: 30_000 });
    await deploying(shop(1, onNode1), { timeoutMs: 5000 });
    expect((await during(() => world().with(drain))).notes).toContain("waiting up to an hour for the job shop_migrate");
    expect(tasks("shop_migrate")).toMatchObject([{ state: "complete" }]);
  });
});

it.each(["replicated-job", "global-job"])("a %s that Docker overruns is never called deployed", async (mode) => {
  for (const writes of [["create service shop_seed"], []]) {
    expect(await deploying({ seed: job(1, { mode }) })).toMatchObject({
      writes,
      error: {
        message: expect.stringContaining("shop_seed: Docker has started more tasks of this job than were asked for"),
        hint: expect.stringContaining("belt docker service rm shop_seed && belt restart --engine 'mg[1:3]'"),
      },
    });
    await later();
  }
  const health = await world().with(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal));
  expect(health).toContainEqual(expect.objectContaining({ kind: "problem", service: "shop_seed" }));
});
