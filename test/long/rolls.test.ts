import { readdir } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { z } from "zod";
import { type EngineRepository, startEngineRepository } from "../support/engine-repository.ts";
import { readJson } from "../support/local.ts";
import { type Outside, outside } from "../support/outside.ts";
import { fewestOfEach, runningTasks } from "../support/replicas.ts";
import { type Ended, endingOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";

/** The services whose replicas are counted, and how many each has. */
const replicas = { web: 12, pinned: 2, one: 1 };

/** An image for containers, from the machine's own files: no machine reaches a registry. */
const makeImage =
  "tar -chC / bin/sleep $(ldd /bin/sleep | grep -o '/lib[^ ]*') 2>/dev/null | docker import - localhost:1/box:1";

let repository: EngineRepository;
let rig: Rig;
beforeAll(async () => {
  repository = await startEngineRepository();
  rig = await openRig("ro-lls", file({}));
  const up = await rig.up();
  expect(endingOf(up), said(up)).toBe("done");
  await repository.fill(rig, "node1");
  await startService("web", "--replicas", "12");
  await startService("pinned", "--replicas", "2", "--constraint", "node.labels.disk==ssd");
  await startService("one");
  await startService("each", "--mode", "global");
  await until(
    async () => {
      const names = [...(await tasks()).values()];
      return Object.entries({ ...replicas, each: 8 }).every(([name, count]) => count === countOf(names, name));
    },
    () => "the services do not run",
  );
});
afterAll(async () => {
  await rig?.[Symbol.asyncDispose]();
  await repository?.[Symbol.asyncDispose]();
});

/** How long a command took, and its machines' phases if all of them are added up. */
function timesOf({ durationMs, events }: Ended): string {
  const began = new Map<string, number>();
  let own = 0;
  for (const event of events) {
    if (event.event === "phase-started") began.set(`${event.machine} ${event.phase}`, event.at);
    if (event.event === "phase-finished") own += event.at - (began.get(`${event.machine} ${event.phase}`) ?? event.at);
  }
  return `${Math.round(durationMs / 1000)} s, the machines' own times ${Math.round(own / 1000)} s`;
}

/** The cluster file, with more keys for the engine and a size. */
function file({ engine = "", size = "" }): string {
  const hooks = { afterReach: repository.use, beforeJoin: makeImage };
  return `rollout: { hold: 2s }
engine: { ${engine} }
host: { hooks: ${JSON.stringify(hooks)} }
groups:
  managers: { role: manager, machines: "mg[1:3]"${size} }
  workers: { role: worker, machines: "node[1:3]"${size} }
  disks: { role: worker, machines: "disk[1:2]", labels: { disk: ssd }${size} }
`;
}

const said = ({ code, stdout, stderr }: Ended): string => `${code} ${stdout} ${stderr}`;
const countOf = (names: readonly string[], name: string): number => names.filter((one) => one === name).length;

async function startService(name: string, ...words: readonly string[]): Promise<void> {
  const options = ["--detach", "--no-resolve-image", "--stop-grace-period", "1s", "--name", name, ...words];
  const created = await rig.belt("docker", "service", "create", ...options, "localhost:1/box:1", "/bin/sleep", "7777");
  expect(created.code, said(created)).toBe(0);
}

/** The machines that there were, by their ids. */
const known = new Map<string, Outside>();

/** The machines that exist now: some come and others go. */
async function machines(): Promise<readonly Outside[]> {
  const folder = path.join(await rig.folder(), "machines");
  const records = (await readdir(folder)).map((name) => readJson(folder, name, "machine.json").catch(() => undefined));
  return (await Promise.all(records)).flatMap((record) => {
    if (!record) return []; // it has just gone
    const { id, name } = machine.parse(record);
    const found = known.get(id) ?? outside({ id, name });
    known.set(id, found);
    return found;
  });
}

const machine = z.object({ id: z.string(), name: z.string() });

async function tasks(): Promise<ReadonlyMap<string, string>> {
  return await runningTasks(await machines());
}

const info = z.object({
  Swarm: z.object({ NodeID: z.string(), ControlAvailable: z.boolean(), Managers: z.number().default(0) }),
});

/** The managers whose engines say that they answer for the swarm, and how many the swarm has as they know it. */
async function managers(
  all: readonly Outside[],
): Promise<{ readonly ids: readonly string[]; readonly members: number }> {
  const infos = await Promise.all(all.map((one) => one.queryEngine("/info").then(info.parse, () => undefined)));
  const answering = infos.flatMap((one) => (one?.Swarm.ControlAvailable ? [one.Swarm] : []));
  return { ids: answering.map(({ NodeID }) => NodeID), members: Math.max(0, ...answering.map((one) => one.Managers)) };
}

/**
 * Brings the file about while every machine's tasks are counted, and proves that no replica was ever missing.
 *
 * @returns the fewest managers that answered, and by how many they were more than the majority needs, at worst.
 */
async function rolled(
  what: string,
  ...flags: readonly string[]
): Promise<{ readonly managers: number; readonly margin: number }> {
  const margins: number[] = [];
  const dips: string[] = [];
  const began = performance.now();
  const look = async (): Promise<ReadonlyMap<string, string>> => {
    const all = await machines();
    const [running, { ids, members }] = await Promise.all([runningTasks(all), managers(all)]);
    for (const [name, count] of Object.entries(replicas)) {
      const now = countOf([...running.values()], name);
      if (now < count) dips.push(`at ${Math.round(performance.now() - began)}: ${now} of ${name}`);
    }
    margins.push(ids.length - (Math.floor(members / 2) + 1));
    return new Map([...running, ...ids.map((id) => [id, "manager"] as const)]);
  };
  let up: Ended | undefined;
  const { least, samples } = await fewestOfEach(look, [...Object.keys(replicas), "manager"], async () => {
    up = await rig.belt("up", "--yes", "--json", ...flags);
    expect(endingOf(up), said(up)).toBe("done");
  });
  if (up) console.log(`${what}: ${timesOf(up)}, ${samples} looks`);
  const { manager = 0, ...services } = least;
  const history = await rig.belt("docker", "service", "ps", "--no-trunc", ...Object.keys(replicas));
  expect(services, [...dips, history.stdout, up?.stdout].join("\n")).toEqual(replicas);
  expect(samples).toBeGreaterThan(50);
  // A look takes time, in which a member may come or go: a margin counts once two looks in a row agree on it.
  const margin = Math.min(...margins.slice(1).map((now, index) => Math.max(now, margins[index] ?? now)));
  return { managers: manager, margin };
}

async function versions(): Promise<readonly string[]> {
  const format = "{{.Hostname}} {{.Status}} {{.Availability}} {{.EngineVersion}}";
  const { stdout } = await rig.belt("docker", "node", "ls", "--format", format);
  return [
    ...new Set(
      stdout
        .trim()
        .split("\n")
        .map((line) => line.replace(/^\S+ |\+\S*$/g, "")),
    ),
  ];
}

const pin = 'version: "28.5"';

/** Eight machines take their turns one after another, each with its tasks moved away first. */
const timeout = 30 * 60_000;

it("from engine 26.1 to 28.5", { timeout }, async () => {
  expect(await versions()).toEqual([expect.stringMatching(/^Ready Active 26\.1\./)]);
  await rig.describe(file({ engine: pin }));
  const { managers: fewest, margin } = await rolled("engines");
  expect(fewest).toBeGreaterThanOrEqual(2);
  expect(margin).toBeGreaterThanOrEqual(0);
  expect(await versions()).toEqual([expect.stringMatching(/^Ready Active 28\.5\./)]);
});

it("to another setting of the engine", { timeout }, async () => {
  await rig.describe(file({ engine: `${pin}, daemon: { log-driver: local }` }));
  const { managers: fewest, margin } = await rolled("a setting");
  expect(fewest).toBeGreaterThanOrEqual(2);
  expect(margin).toBeGreaterThanOrEqual(0);
});

it("to new machines of another size, beside a spare one", { timeout }, async () => {
  await rig.describe(file({ engine: `${pin}, daemon: { log-driver: local }`, size: ", size: 4gb" }));
  const { managers: fewest, margin } = await rolled("new machines", "--allow-remove");
  expect(fewest).toBeGreaterThanOrEqual(3);
  expect(margin).toBeGreaterThanOrEqual(0);
  expect(await versions()).toEqual([expect.stringMatching(/^Ready Active 28\.5\./)]);
});
