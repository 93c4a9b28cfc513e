import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { local } from "../../src/providers/local/index.ts";
import type { Machine, Provider } from "../../src/providers/provider.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { expectEngine } from "../support/expect-engine.ts";
import { localContext } from "../support/local.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { type Ended, endingOf, failuresOf, finishes, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { briefly, typed } from "../support/typed.ts";

const managers = ["mg1", "mg2", "mg3", "mg4", "mg5"];
const workers = ["node1", "node2"];
/** The replicas of each service. The tasks of `data` have a volume. */
const replicas = { web: 4, data: 2 };
/** A busy host takes longer. */
const verify = ["--verify", "5m", "--steady", "5s"];

let rig: Rig;
let hosts: readonly Outside[];
beforeAll(async () => {
  const groups =
    'groups:\n  managers: { role: manager, machines: "mg[1:5]", availability: drain }\n  workers: { role: worker, machines: "node[1:2]" }\n';
  rig = await openRig("long-recover", groups);
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  hosts = await Promise.all(workers.map(rig.machine));
  await (await rig.machine("mg1")).script(
    `printf secret | docker secret create key -; printf config | docker config create settings -`,
  );
  await serve("web", "--secret", "key");
  await serve("data", "--mount", "type=volume,source=data,target=/data");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

async function serve(name: keyof typeof replicas, ...options: readonly string[]): Promise<void> {
  const create = ["service", "create", "--detach", "--no-resolve-image", "--name", name, ...options];
  const words = [...create, "--replicas", String(replicas[name]), "localhost:1/box:1", "/bin/busybox", "sleep", "7777"];
  expect((await rig.belt("docker", ...words)).code).toBe(0);
  await until(
    async () => (await runningReplicas(hosts, name)) === replicas[name],
    () => `${name} does not run`,
  );
}

/** Runs `belt recover` while the services' tasks on the workers are counted: none may stop. */
async function recover(...options: readonly string[]): Promise<Ended> {
  const ended: Ended[] = [];
  const { least, samples } = await leastOfEach(hosts, Object.keys(replicas), async () => {
    ended.push(await rig.belt("recover", ...options, ...verify, "--yes", "--json"));
  });
  expect(least).toEqual(replicas);
  const [only] = ended;
  if (!only) throw new Error("belt did not end");
  expect(failuresOf(only)).toEqual([]);
  console.log(
    `recover ${options.join(" ")}: ${Math.round(only.durationMs / 1000)} s, replicas counted ${samples} times`,
  );
  return only;
}

/** Every node as a manager lists it: `mg1 Leader`, `node1`. */
async function nodesBy(manager: string): Promise<readonly string[]> {
  const format = "{{.Hostname}} {{.ManagerStatus}}";
  return linesOf(await (await rig.machine(manager)).run("docker", "node", "ls", "--format", format));
}

/** How many managers have a vote and are reached, as one of them lists them. */
async function votersBy(manager: string): Promise<number> {
  return (await nodesBy(manager)).filter((line) => /Leader|Reachable/.test(line)).length;
}

/** What the swarm keeps, by id: services, secrets, configs, and the nodes of workers. */
async function contentsBy(manager: string): Promise<readonly string[]> {
  const lists = ["service", "secret", "config"].map((kind) => `docker ${kind} ls --format '{{.ID}} {{.Name}}'`);
  const nodes = "docker node ls --filter role=worker --format '{{.ID}} {{.Hostname}}'";
  return linesOf(await (await rig.machine(manager)).script([...lists, nodes].join("\n")));
}

function linesOf(text: string): readonly string[] {
  return text
    .trim()
    .split("\n")
    .map((line) => line.trim())
    .sort();
}

/** The managers that a worker's own engine is with. */
async function managersOf(worker: string): Promise<readonly string[]> {
  const format = "{{range .Swarm.RemoteManagers}}{{println .Addr}}{{end}}";
  const addresses = linesOf(await (await rig.machine(worker)).run("docker", "info", "--format", format));
  const names = new Map((await rig.list()).map(({ name, privateAddress }) => [`${privateAddress}:2377`, name]));
  return addresses.map((address) => names.get(address) ?? address).sort();
}

async function cutPower(...names: readonly string[]): Promise<void> {
  for (const name of names) await (await rig.machine(name)).kill();
}

/** Changes machines at their provider, as somebody does at its console while belt is at work or not. */
async function atProvider(
  names: readonly string[],
  change: (provider: Provider, machines: readonly Machine[], signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const { signal } = new AbortController();
  await using provider = await local.open(localContext());
  const machines = await provider.list(path.basename(await rig.folder()), signal);
  await change(
    provider,
    machines.filter(({ name }) => names.includes(name)),
    signal,
  );
}

/**
 * Three managers, the majority, with the leader first, and the two others. If there are two that once joined through one of the three,
 * it is those: that makes it harder for them to find the swarm again.
 */
async function halves(): Promise<{ readonly lost: readonly string[]; readonly kept: readonly [string, string] }> {
  const leader = (await nodesBy("mg1")).find((line) => line.endsWith(" Leader"))?.split(" ")[0];
  const machines = await rig.list();
  const through = new Map<string, string | undefined>();
  for (const name of managers) {
    const state = JSON.parse(await (await rig.machine(name)).run("cat", "/var/lib/docker/swarm/docker-state.json"));
    through.set(name, machines.find(({ privateAddress }) => state.RemoteAddr === `${privateAddress}:2377`)?.name);
  }
  const others = managers.filter((name) => name !== leader);
  const pairs = others.flatMap((one) => others.filter((name) => name !== one).map((other) => [one, other] as const));
  const kept = pairs.find((pair) => pair.every((name) => !pair.includes(through.get(name) ?? name))) ?? pairs[0];
  if (!leader || !kept) throw new Error("mg1 lists no leader");
  return { lost: [leader, ...managers.filter((name) => name !== leader && !kept.includes(name))], kept };
}

/** The nodes that an engine has taken into a swarm that it led, since its machine was switched on. */
async function takenBy(manager: string): Promise<string> {
  const log = "journalctl -b -u docker -o cat | grep 'was successfully registered' || true";
  return await (await rig.machine(manager)).script(log);
}

it("only starts managers whose power was cut, the leader among them", async () => {
  const { lost, kept } = await halves();
  await cutPower(...lost);
  expect((await rig.belt("status")).stdout).toMatch(/quorum lost .*: belt recover/);
  const ended = await recover();
  expect(endingOf(ended), ended.stderr).toBe("done");
  expect(ended.stderr).toContain("only have to be started");
  await expect.poll(() => votersBy(kept[0])).toBe(5);
});

it("goes on without three lost managers, after a kill too; switched on meanwhile, they are no second swarm", async () => {
  const { lost, kept } = await halves();
  const words = lost.flatMap((name) => ["--lost", name]);
  await cutPower(...lost);
  const first = rig.start("recover", ...words, ...verify, "--yes", "--json");
  const isAlone = await first.event((event) => kept.some((name) => finishes("join", name)(event)));
  first.kill();
  await first.ended;
  const leader = "machine" in isAlone ? String(isAlone.machine) : "";

  // The majority of the old swarm, with its leader.
  await atProvider(lost, (provider, machines, signal) =>
    Promise.all(machines.map((machine) => provider.power?.start(machine, signal))),
  );
  expect(endingOf(await recover(...words))).toMatch(/^(done|unchanged)$/);
  await until(
    async () => (await votersBy(leader)) === 5,
    () => "the lost managers do not return",
  );
  // The leader reaches a manager some seconds before that one can answer itself.
  for (const name of lost)
    await until(
      async () => isDeepStrictEqual(await nodesBy(name).catch(() => []), await nodesBy(leader)),
      () => `${name} does not list the same nodes as ${leader}`,
    );
  for (const name of lost) expect(await takenBy(name)).toBe("");
  for (const worker of workers) await expect.poll(() => managersOf(worker)).toEqual(managers);
  expect(endingOf(await rig.up())).toBe("unchanged");
});

/** Stops a manager's engine, does something to the state of its swarm, and tries to start it again. */
async function harmState(manager: string, harm: string): Promise<void> {
  const script = `systemctl stop docker.socket docker\ncd /var/lib/docker/swarm\n${harm}\nsystemctl start docker || true`;
  await (await rig.machine(manager)).script(script);
}

it("rebuilds the swarm if two managers are destroyed, and another one has lost its state", async () => {
  const { lost, kept } = await halves();
  const [leader = "", other = "", third = ""] = lost;
  const before = await contentsBy(kept[0]);
  await atProvider([leader, other], (provider, machines, signal) => provider.remove(machines, signal));
  await harmState(third, "rm -r ../swarm/*");
  const ended = await recover();
  expect(endingOf(ended), ended.stderr).toBe("done");
  expect(ended.stderr).toContain("has lost the majority of its managers");
  await expect.poll(() => votersBy(leader)).toBe(5);
  expect(await contentsBy(kept[0])).toEqual(before);
  const again = await rig.up();
  expect([endingOf(again), failuresOf(again)]).toEqual(["unchanged", []]);
});

it("does not follow lost managers that are switched on without the rebuilt swarm, and brings that back", async () => {
  const { lost, kept } = await halves();
  await cutPower(...lost);
  expect(endingOf(await recover(...lost.flatMap((name) => ["--lost", name])))).toBe("done");
  await (await rig.machine(kept[0])).script("printf later | docker secret create later -");
  const current = await contentsBy(kept[0]);
  await cutPower(...kept);
  await atProvider(lost, (provider, machines, signal) =>
    Promise.all(machines.map((machine) => provider.power?.start(machine, signal))),
  );
  await until(
    async () => (await votersBy(lost[0] ?? "")) === 3,
    () => "the former swarm has no leader",
  );
  const before = "outdated state from before the swarm was rebuilt";
  expect((await rig.belt("status")).stdout).toContain(before);
  const refused = await rig.belt("up", "--yes");
  expect([refused.code, refused.stderr]).toEqual([4, expect.stringContaining(before)]);
  const ended = await rig.belt("recover", ...verify, "--yes", "--json");
  expect([endingOf(ended), failuresOf(ended)]).toEqual(["done", []]);
  await expect.poll(() => votersBy(kept[0])).toBe(5);
  expect(await contentsBy(lost[0] ?? "")).toEqual(current);
});

it("starts an engine that was only stopped: its node keeps its id, its labels and its availability", async () => {
  const { lost, kept } = await halves();
  const [leader = "", stopped] = [lost[0], kept[0]];
  const ask = async (): Promise<string> =>
    (await rig.machine(leader)).run("docker", "node", "inspect", stopped, "--format", "{{.ID}} {{json .Spec}}");
  await (await rig.machine(leader)).run("docker", "node", "update", "--label-add", "rack=r7", stopped);
  const before = await ask();
  await (await rig.machine(stopped)).script("systemctl stop docker.socket docker");
  expect(endingOf(await recover())).toBe("done");
  expect(await ask()).toBe(before);
});

it("joins a manager again whose Raft log is damaged", async () => {
  const { lost, kept } = await halves();
  await harmState(kept[0], 'for file in raft/*/*; do printf damaged >"$file"; done');
  expect(endingOf(await recover())).toBe("done");
  await expect.poll(() => votersBy(lost[0] ?? "")).toBe(5);
  await typed(rig, "belt recover --rebalance", {}, briefly);
  await typed(rig, "belt rebalance");
  await expect.poll(() => typed(rig, "belt status")).toContain("5 of 5 managers answer"); // one may answer late
});
