import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { local } from "../../src/providers/local/index.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { localContext } from "../support/local.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas, runningTasks } from "../support/replicas.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** One swarm with its services goes through all of these tests, in their order. */
const file = `rollout: { hold: 1s }
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain }
  workers: { role: worker, machines: "node[1:2]" }
`;
const managers = ["mg1", "mg2", "mg3"];
const replicas = { web: 4, one: 1 };
const briefly = ["--steady", "2s"];

let rig: Rig;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let workers: readonly Outside[];
beforeAll(async () => {
  folder = await temporaryFolder();
  rig = await openRig("lifecycle", file);
  await done("up");
  workers = await Promise.all(["node1", "node2"].map(rig.machine));
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box")).code).toBe(0);
  await (await rig.machine("mg1")).script(
    "printf sesame | docker secret create key -; printf blue | docker config create theme -",
  );
  for (const [name, count] of Object.entries(replicas)) {
    const options = `--detach --no-resolve-image --secret key --config theme --stop-grace-period 1s --replicas ${count}`;
    await docker("mg1", `service create --name ${name} ${options} localhost:1/box /bin/busybox sleep 7777`);
    await until(
      async () => (await runningReplicas(workers, name)) === count,
      () => `${name} does not run`,
    );
  }
});
afterAll(async () => {
  await rig?.[Symbol.asyncDispose]();
  await folder?.[Symbol.asyncDispose]();
});

/** What docker prints on a machine, without belt, as sorted lines. */
async function docker(machine, line) {
  return (await (await rig.machine(machine)).script(`docker ${line}`)).trim().split("\n").sort();
}

/** Runs a command that must end well. */
async function done(...args) {
  const ended = await rig.belt(...args, "--yes", "--json");
  expect(endingOf(ended), ended.stdout + ended.stderr).toBe("done");
}

/** The same, while the containers on the workers are counted: no service may ever be short of one. */
async function doneUnnoticed(...args) {
  const { least, samples } = await leastOfEach(workers, Object.keys(replicas), () => done(...args));
  expect(least).toEqual(replicas);
  expect(samples).toBeGreaterThan(0);
}

/** What the swarm keeps, by id. */
async function contents() {
  const lists = ["service", "secret", "config"].map((kind) => docker("mg1", `${kind} ls --format '{{.ID}} {{.Name}}'`));
  return await Promise.all([...lists, docker("mg1", "node ls --quiet --filter role=worker")]);
}

/** Waits until all five nodes are ready, and each of the three managers has a vote and says so itself. */
async function untilWhole() {
  const format = "'{{.Hostname}} {{.Status}} {{.ManagerStatus}}'";
  const whole = [
    ...managers.map((name) => expect.stringMatching(`^${name} Ready (Leader|Reachable)$`)),
    ...["node1", "node2"].map((name) => expect.stringMatching(`^${name} Ready ?$`)),
  ];
  for (const name of managers) await expect.poll(() => docker(name, `node ls --format ${format}`)).toEqual(whole);
}

/** Destroys machines at their provider, as somebody does at its console. */
async function destroy(names) {
  const { signal } = new AbortController();
  await using provider = await local.open(localContext());
  const machines = await provider.list(path.basename(await rig.folder()), signal);
  await provider.remove(
    machines.filter(({ name }) => names.includes(name)),
    signal,
  );
}

it("evacuates a worker and fills it again, with all replicas, and leaves the services as they were", async () => {
  const specs = () => docker("mg1", "service inspect web one --format '{{json .Spec}}'");
  const before = await specs();
  const [name] = await docker("mg1", "service ps one --filter desired-state=running --format '{{.Node}}'");
  const emptied = await rig.machine(name);
  await doneUnnoticed("evacuate", name);
  await expect.poll(() => emptied.containers()).toEqual([]);
  expect((await rig.belt("swarm", "activate", name)).code).toBe(0);
  await doneUnnoticed("rebalance");
  await expect.poll(() => runningReplicas([emptied], "web")).toBe(2);
  expect(await specs()).toEqual(before);
});

it("rolls a setting through all engines, with all replicas", async () => {
  await rig.describe(`engine: { daemon: { log-driver: local } }\n${file}`);
  await doneUnnoticed("up");
  for (const name of [...managers, "node1", "node2"])
    expect([name, await docker(name, "info --format '{{.LoggingDriver}}'")]).toEqual([name, ["local"]]);
  await untilWhole();
});

it("recovers from the loss of two managers, the leader among them, and stops no container", async () => {
  const [before, tasks] = [await contents(), await settledTasks()];
  const nodes = await docker("mg1", "node ls --format '{{.Hostname}} {{.ManagerStatus}}'");
  const kept = nodes.find((line) => line.endsWith("Reachable")).split(" ")[0];
  await destroy(managers.filter((name) => name !== kept));
  await doneUnnoticed("recover", ...briefly);
  await untilWhole();
  expect(await contents()).toEqual(before);
  expect(await runningTasks(workers)).toEqual(tasks);
});

it("restores a backup after the loss of all managers, and new tasks get their secret and config", async () => {
  const passphrase = path.join(folder.path, "passphrase");
  await writeFile(passphrase, "correct horse battery\n");
  const [backups, key] = [path.join(folder.path, "backups"), ["--passphrase-file", passphrase]];
  await rig.describe(`watch: {}\nengine: { daemon: { log-driver: local } }\n${file}`);
  await done("up");
  const alerted = JSON.stringify({ ...(await watchersRecord()), alerts: { price: "no machine is added" } });
  await docker("mg1", "config rm beltkit-watch");
  await docker(
    "mg1",
    `config create --label belt.format=1 --label 'belt.watch=${alerted}' beltkit-watch /etc/hostname`,
  );
  const before = await contents();
  const made = await rig.belt("backup", "--to", backups, ...key);
  expect(made.code, made.stderr).toBe(0);
  await destroy(managers);
  await done("restore", backups, ...key, ...briefly);
  await untilWhole();
  expect(await contents()).toEqual(before);
  expect(await watchersRecord()).toHaveProperty("restored", ["price"]);

  const old = await settledTasks();
  await docker("mg1", "service scale --detach one=2");
  await expect.poll(() => runningReplicas(workers, "one")).toBe(2);
  const read = [];
  for (const worker of workers)
    for (const { id } of await worker.containers())
      if (!old.has(id))
        read.push(await worker.run("docker", "exec", id, "busybox", "cat", "/run/secrets/key", "/theme"));
  expect(read).toEqual(["sesameblue"]);
  expect(endingOf(await rig.up())).toBe("unchanged");
});

async function watchersRecord() {
  const [label] = await docker("mg1", `config inspect beltkit-watch --format '{{index .Spec.Labels "belt.watch"}}'`);
  return JSON.parse(label);
}

/** The running tasks, once those that were replaced have stopped. */
async function settledTasks() {
  await expect.poll(async () => (await runningTasks(workers)).size).toBe(replicas.web + replicas.one);
  return await runningTasks(workers);
}
