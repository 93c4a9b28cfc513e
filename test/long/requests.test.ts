import { afterAll, beforeAll, expect, it } from "vitest";
import type { Outside } from "../support/outside.ts";
import { makePerlImage, probe, type Requests, requestsWhile, server } from "../support/requests.ts";
import { endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";

const services = { one: 1, three: 3 };

let rig: Rig;
let manager: Outside;
beforeAll(async () => {
  const hooks = JSON.stringify({ beforeJoin: makePerlImage });
  rig = await openRig("re-quests", `host: { hooks: ${hooks} }\n${managersAndWorkers(3)}`);
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  manager = await rig.machine("mg1");
  await manager.run("docker", "network", "create", "--driver", "overlay", "--attachable", "shop");
  const health = ["--health-cmd", probe, "--health-start-period", "1m", "--health-start-interval", "1s"];
  const options = ["--detach", "--no-resolve-image", "--network", "shop", "--endpoint-mode", "dnsrr", ...health];
  for (const [name, replicas] of Object.entries(services)) {
    const own = ["--name", name, "--replicas", String(replicas), "--constraint", "node.role==worker"];
    await manager.run("docker", "service", "create", ...options, ...own, "localhost:1/perl:1", "perl", "-e", server);
  }
  await untilSettled();
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

/** What `docker service ps` says of the services' tasks. */
async function tasks(format: string, ...words: readonly string[]): Promise<string> {
  return (await manager.run("docker", "service", "ps", "--format", format, ...words)).trim();
}

/** Waits until the services answer with all their tasks, and every old one has stopped. */
async function untilSettled(): Promise<void> {
  const replicas = services.one + services.three;
  let seen = "";
  await until(
    async () => {
      seen = await tasks("{{.DesiredState}} {{.CurrentState}}", ...Object.keys(services));
      const running = seen.match(/^\S+ Running/gm) ?? [];
      return running.length === replicas && running.every((states) => states === "Running Running");
    },
    () => `the tasks are ${seen}`,
  );
}

/** The node of the service that has only one task. */
async function nodeOfOne(): Promise<string> {
  return await tasks("{{.Node}}", "--filter", "desired-state=running", "one");
}

/** Sends requests while tasks move, until the last old one has stopped. */
async function requestsDuring(what: string, move: () => Promise<void>): Promise<Requests> {
  const requests = await requestsWhile(manager, { network: "shop", services: Object.keys(services) }, async () => {
    await move();
    await untilSettled();
  });
  const { sent, lost, longestGapMs } = requests;
  console.log(`${what}: ${sent} requests, ${lost.length} lost, no answer for at most ${longestGapMs} ms`);
  return requests;
}

async function expectNoneLost(...words: readonly string[]): Promise<void> {
  const { sent, lost } = await requestsDuring(`belt ${words.join(" ")}`, async () => {
    const ended = await rig.belt(...words, "--json");
    expect(endingOf(ended), ended.stdout + ended.stderr).toBe("done");
  });
  expect(lost).toEqual([]);
  expect(sent).toBeGreaterThan(100);
}

it("loses no request while a node is evacuated, and while tasks come back to it", async () => {
  const node = await nodeOfOne();
  await expectNoneLost("evacuate", node);
  expect((await rig.belt("swarm", "activate", node)).code).toBe(0);
  await expectNoneLost("rebalance");
});

it("loses no request while a worker restarts", async () => {
  await expectNoneLost("restart", await nodeOfOne());
});

it("loses no request while a worker is removed", async () => {
  await expectNoneLost("rm", await nodeOfOne(), "--yes");
});

it("would notice: a node that is drained without belt loses some", async () => {
  const node = await nodeOfOne();
  const { lost } = await requestsDuring("docker node update", async () => {
    await manager.run("docker", "node", "update", "--availability", "drain", node);
    await until(
      async () => (await nodeOfOne()) !== node,
      () => `one does not leave ${node}`,
    );
  });
  expect(lost.length).toBeGreaterThan(0);
});
