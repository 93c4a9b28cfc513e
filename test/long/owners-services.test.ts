import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { leastWhile, runningReplicas } from "../support/replicas.ts";
import { type Ended, openRig, type Rig, whileHeld } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const image = "localhost:1/box:1";
const groups = `groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: node1 }
`;

let rig: Rig;
let mg1: Outside;
let node1: Outside;
beforeAll(async () => {
  rig = await openRig("owners-services", groups);
  const up = await rig.up();
  expect(up.code, up.stdout + up.stderr).toBe(0);
  await using folder = await temporaryFolder();
  await belt("--host", "mg1,node1", "docker", "import", await busyboxTar(folder.path), image);
  [mg1, node1] = await Promise.all([rig.machine("mg1"), rig.machine("node1")]);
});
afterEach(async () => {
  await mg1.script("docker service ls -q | xargs -r docker service rm");
  await belt("swarm", "activate", "node1");
  await until(
    async () => (await mg1.containers()).length + (await node1.containers()).length === 0,
    () => "tasks still run",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ stdout, stderr }: Ended) => stdout + stderr;

async function belt(...args: string[]) {
  const ended = await rig.belt(...args);
  expect(ended.code, said(ended)).toBe(0);
  return said(ended);
}

const docker = async (...args: string[]) => (await mg1.run("docker", ...args)).trim();
const inspect = async (name: string) => JSON.parse(await docker("service", "inspect", name))[0];
const update = (...args: string[]) => docker("service", "update", "--detach", "--no-resolve-image", ...args);
const availabilities = () => docker("node", "ls", "--format", "{{.Availability}}");
const idle = "trap exit TERM; while :; do /bin/busybox sleep 0.2; done";

async function create(name: string, script: string, ...args: string[]) {
  await docker("service", "create", "-d", "--no-resolve-image", "--name", name, ...args, image, "sh", "-c", script);
}

async function untilRuns(machines: Outside[], name: string, count: number) {
  await until(
    async () => (await runningReplicas(machines, name)) === count,
    () => `${name} does not run ${count} times`,
  );
}

/** Starts a service whose tasks are all on node1, and may run anywhere. */
async function createOnNode1(name: string, replicas: number, script: string, ...args: string[]) {
  await docker("node", "update", "--availability", "pause", "mg1");
  await create(name, script, "--replicas", String(replicas), ...args);
  await untilRuns([node1], name, replicas);
  await until(
    async () =>
      (await docker("service", "ls", "-f", `name=${name}`, "--format", "{{.Replicas}}")).startsWith(`${replicas}/`),
    () => `${name} is not ready`,
  );
  await docker("node", "update", "--availability", "active", "mg1");
}

/** Starts a service that needs some seconds after its own stop signal, and gives a reader of its starts and clean ends. */
async function createDatabase(name: string, on: string, seconds: number, ...args: string[]) {
  const machine = on === "mg1" ? mg1 : node1;
  await machine.script(`mkdir -p /srv/log; : >/srv/log/${name}`);
  const script = `trap '/bin/busybox sleep ${seconds}; echo clean >>/log/${name}; exit' USR1; echo start >>/log/${name}; while :; do /bin/busybox sleep 0.2; done`;
  const stop = ["--stop-signal", "USR1", "--stop-grace-period", "60s", "--constraint", `node.hostname==${on}`];
  await create(name, script, ...stop, "--mount", "type=bind,source=/srv/log,target=/log", ...args);
  const log = async () => (await machine.run("cat", `/srv/log/${name}`)).trim().split("\n").join(" ");
  await expect.poll(log).toBe("start");
  return async (starts = 2) => {
    await expect.poll(async () => (await log()).split("start").length).toBeGreaterThan(starts);
    return await log();
  };
}

it("gives tasks that cannot move their grace period in a restart, and starts none in between", async () => {
  const db = await createDatabase("db", "node1", 14, "--restart-condition", "on-failure");
  const quick = await createDatabase("quick", "node1", 0, "--mode", "global", "--mount", "type=volume,target=/own");
  const job = await createDatabase("job", "node1", 14, "--mode", "replicated-job");
  const volume = (await node1.run("docker", "volume", "ls", "-q")).trim();
  const output = await belt("restart", "node1", "--yes");
  expect(await job(1)).toBe("start clean");
  expect([await db(), await quick()]).toEqual(["start clean start", "start clean start"]);
  expect(output).toContain("db (60 s)");
  expect(await node1.run("docker", "volume", "ls", "-q")).toContain(volume);
  expect(await availabilities()).toBe("Active\nActive");
});

it("gives them their grace period when the whole swarm is stopped, and runs them after the start", async () => {
  const logs = [await createDatabase("db", "node1", 14), await createDatabase("db2", "mg1", 14)];
  await belt("stop", "mg1", "node1", "--yes");
  await belt("start", "mg1", "node1");
  for (const log of logs) expect(await log()).toBe("start clean start");
  expect(await availabilities()).toBe("Active\nActive");
});

it("gives them their grace period when the engine restarts for new settings", async () => {
  const logs = [await createDatabase("db", "node1", 14), await createDatabase("db2", "mg1", 14)];
  await rig.describe(`${groups}engine: { daemon: { max-concurrent-downloads: 7 } }\n`);
  await belt("up", "--yes");
  for (const log of logs) expect(await log()).toBe("start clean start");
  expect(await availabilities()).toBe("Active\nActive");
});

it("waits for a job, says so, and leaves it running with --force", async () => {
  const there = ["--constraint", "node.hostname==node1", "--mount", "type=bind,source=/run,target=/host,readonly"];
  const script = "until [ -e /host/job-ends ]; do /bin/busybox sleep 0.2; done";
  await create("report", script, "--mode", "replicated-job", ...there);
  await untilRuns([node1], "report", 1);
  expect(await belt("evacuate", "node1", "--dry-run")).toMatch(/report +1 of 1 +run to their end/);
  await belt("evacuate", "node1", "--force");
  const running = rig.start("evacuate", "node1", "--json");
  await running.event(({ message }) => /for the job report to finish/.test(message));
  expect(await runningReplicas([node1], "report")).toBe(1);
  await node1.run("touch", "/run/job-ends");
  expect((await running.ended).code).toBe(0);
  expect(await docker("service", "ps", "report", "--format", "{{.CurrentState}}")).toMatch(/^Complete/);
});

/** Lets the owner make an update whose tasks fail, while an evacuation is moving the service. */
async function badUpdateDuringEvacuation(failureAction: string) {
  const health = ["--health-cmd", "[ -e /ready ]", "--health-interval", "500ms", "--health-start-period", "60s"];
  const script = `[ -z "$BAD" ] || exit 1; /bin/busybox sleep 2; : >/ready; ${idle}`;
  await createOnNode1("web", 3, script, ...health, "--update-failure-action", failureAction, "--update-delay", "1s");
  const before = (await inspect("web")).Spec;
  let ended: Ended;
  const { least } = await leastWhile([mg1, node1], "web", async () => {
    const running = rig.start("evacuate", "node1");
    await until(
      async () => "belt.away" in (await inspect("web")).Spec.Labels,
      () => "web is not moved",
    );
    await whileHeld(running, () => update("--env-add", "BAD=1", "web"));
    ended = await running.ended;
    await until(
      async () => !/^(updating|rollback_started)$/.test((await inspect("web")).UpdateStatus?.State),
      () => "the update does not end",
    );
  });
  return { before, ended, least };
}

it("keeps the automatic rollback of a bad update during an evacuation", async () => {
  const { before, ended, least } = await badUpdateDuringEvacuation("rollback");
  expect((await inspect("web")).Spec).toEqual(before);
  expect([ended.code, least], said(ended)).toEqual([0, 3]);
  await untilRuns([mg1], "web", 3);
});

it("leaves a bad update paused, says whose it is, and rolls it back on request", async () => {
  const { before, ended, least } = await badUpdateDuringEvacuation("pause");
  expect([(await inspect("web")).UpdateStatus?.State, least]).toEqual(["paused", 3]);
  expect(ended.code).not.toBe(0);
  expect(said(ended)).toMatch(/someone else[\s\S]*belt rollback web/);
  await belt("rollback", "web");
  const { Labels, ...spec } = (await inspect("web")).Spec;
  expect({ ...spec, Labels: {} }).toEqual(before);
  expect(await availabilities()).toBe("Active\nActive");
  await untilRuns([mg1, node1], "web", 3);
});

it.each([
  ["no delay", 4, "0s"],
  ["a delay of an hour", 2, "1h"],
])("moves a service with %s without a gap, also if belt is killed meanwhile", async (_, replicas, delay) => {
  const health = ["--health-cmd", "[ -e /ready ]", "--health-interval", "500ms", "--health-start-period", "60s"];
  await createOnNode1("web", replicas, `/bin/busybox sleep 1; : >/ready; ${idle}`, ...health, "--update-delay", delay);
  const before = (await inspect("web")).Spec;
  const { least } = await leastWhile([mg1, node1], "web", async () => {
    const running = rig.start("evacuate", "node1");
    await until(
      async () => "belt.away" in (await inspect("web")).Spec.Labels,
      () => "web is not moved",
    );
    running.kill();
    await running.ended;
    await belt("evacuate", "node1");
  });
  expect([least, await runningReplicas([mg1], "web")]).toEqual([replicas, replicas]);
  expect((await inspect("web")).Spec).toEqual(before);
});

it("keeps the old tasks and the previous spec if Docker rolls a move back", async () => {
  await node1.run("mkdir", "-p", "/srv/only-here");
  const mount = ["--mount", "type=bind,source=/srv/only-here,target=/here,readonly"];
  await createOnNode1("web", 2, idle, ...mount, "--update-failure-action", "rollback");
  await update("--label-add", "team=shop", "web");
  const { least } = await leastWhile([node1], "web", async () => {
    expect(said(await rig.belt("evacuate", "node1"))).toMatch(
      /fail to start on other nodes: web[\s\S]*No\s+task\s+was\s+stopped/,
    );
  });
  expect([least, await availabilities()]).toEqual([2, "Active\nActive"]);
  await belt("rollback", "web");
  expect((await inspect("web")).Spec.Labels).toEqual({});
});

it("rolls back to the owner's previous spec after moves, and forth again", async () => {
  await createOnNode1("web", 2, idle, "--env", "PASSWORD=first-secret", "--update-monitor", "1s");
  expect(said(await rig.belt("rollback", "web"))).toContain("web has no previous spec");
  await docker("service", "update", "--no-resolve-image", "--env-add", "PASSWORD=second", "web");
  const running = async () => {
    const script = `docker ps -q | xargs -r docker inspect -f '{{index .Config.Env 0}}'`;
    return `${await mg1.script(script)}${await node1.script(script)}`.trim().split("\n");
  };
  expect(await belt("evacuate", "node1", "--dry-run")).toContain("belt rollback web");
  expect(await belt("evacuate", "node1")).toContain("belt rollback web");
  await belt("swarm", "activate", "node1");
  await belt("rebalance");
  expect(await docker("service", "inspect", "web")).not.toContain("first-secret");
  for (const value of ["first-secret", "second", "first-secret"]) {
    await belt("rollback", "web");
    expect(await running()).toEqual([`PASSWORD=${value}`, `PASSWORD=${value}`]);
  }
});

it("fails a rollback whose tasks fail, and says why", async () => {
  await create("web", `[ -z "$BAD" ] || exit 7; ${idle}`, "--env", "BAD=1", "--restart-delay", "1s");
  await update("--env-rm", "BAD", "web");
  await untilRuns([mg1, node1], "web", 1);
  const ended = await rig.belt("rollback", "web");
  expect(ended.code).not.toBe(0);
  expect(said(ended)).toMatch(/tasks of web fail with its previous spec \(.*7.*\), so the rollback is paused/);
});

it("does not move a single replica there and back", async () => {
  // The engine lists services by their random ids, and the order decided.
  const names = ["a", "b", "c", "d", "e", "f"];
  for (const name of names) await create(name, idle, "--replicas", "0");
  const ids = await docker("service", "ls", "--format", "{{.ID}} {{.Name}}");
  const [one, ...others] = ids
    .split("\n")
    .sort()
    .map((line) => line.split(" ")[1]);
  const many = others.at(-1);
  await docker("node", "update", "--availability", "pause", "mg1");
  await docker("service", "scale", "-d", `${one}=1`, `${many}=4`);
  await untilRuns([node1], many, 4);
  await untilRuns([node1], one, 1);
  await docker("node", "update", "--availability", "active", "mg1");
  await belt("rebalance");
  expect((await docker("service", "ps", "-q", one)).split("\n")).toHaveLength(1);
  await untilRuns([mg1], many, 2);
});
