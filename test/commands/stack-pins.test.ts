import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { folderStore } from "../../src/state/folder-store.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { hostnameOf } from "../support/unlike.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { stacksIn } from "../support/world/stacks.ts";
import { volumePath } from "../support/world/storage.ts";

convertInRealTime();

const { signal } = new AbortController();
const groups = groupsOf("mg1", "node[1:2]");
let world: InWorld;
let stacks: ReturnType<typeof stacksIn>;
let fresh: ReturnType<InWorld["world"]>;
beforeAll(async () => {
  world = await openInWorld(groups, {}, folderStore);
  await world.up();
  stacks = stacksIn(world);
  fresh = world.world();
});
beforeEach(async () => {
  world.change(() => ({ swarms: fresh.swarms, machines: fresh.machines }));
  await world.describe(groups);
});
afterAll(() => world[Symbol.asyncDispose]());

const setKey = () => world.describe(`${groups}pinToData: true\n`);
const app = (deploy = {}, rest = {}) => ({ image: "localhost:1/idle:1", volumes: ["data:/data"], deploy, ...rest });
const on = (node: string) => [`node.hostname==${hostnameOf(node).toLowerCase()}`];
const pinOf = (name = "db") => stacks.spec(`shop_${name}`).TaskTemplate.Placement?.Constraints ?? [];
const place = (name = "db") => stacks.running()[`shop_${name}`][0];
const elsewhere = () => (place() === "node1" ? "node2" : "node1");
const pin = (node: string, more = {}) =>
  world.with(({ services }) => services.pin({ service: "shop_db", node, ...more }, signal));
const findings = () =>
  world.with(async (cluster) =>
    (await cluster.health(await cluster.observe({ swarm: true }, signal), {}, signal)).filter(
      ({ subject }) => subject === "shop_db",
    ),
  );

const belt = (...words: string[]) =>
  runInProcess(world.folder, [...words, "--yes"], { clock: new JumpingClock(world.world().nowMs) });

/** Deploys, and gives the warnings. */
async function deploy(services: object, data = {}): Promise<string> {
  const warnings: string[] = [];
  const stack = await stacks.write("shop", JSON.stringify({ services, volumes: { data, more: {} } }));
  await stacks.deploy(stack, { onWarning: (warning) => warnings.push(warning) });
  stacks.fillVolumes();
  return warnings.join("\n");
}

function putCopy(node: string, files: object): void {
  const path = volumePath("shop_data");
  const has = { volumes: [{ Name: "shop_data", Driver: "local", Mountpoint: path }], paths: { [path]: files } };
  world.change(({ machines }) => ({ machines: { ...machines, [node]: { ...machines[node], ...has } } }));
}

const exempt = [
  ["disposable", app({ labels: { "belt.data.disposable": "/data" } }), {}],
  ["read-only", app({}, { volumes: ["data:/data:ro"] }), {}],
  ["on each node", app({ mode: "global" }), {}],
  ["on NFS", app(), { driver_opts: { type: "nfs", o: "addr=files", device: ":/data" } }],
];

describe("without pinToData", () => {
  it("a deploy names a service that could leave its volume, until it has the printed constraint", async () => {
    expect(await deploy({ db: app() })).toContain(
      "shop_db could start on another node, with an empty volume shop_data",
    );
    expect(pinOf()).toEqual([]);
    const [home, warning] = [place(), await deploy({ db: app() })];
    const constraints = /constraints: \[(.*?)\]/.exec(warning).slice(1);
    expect(await deploy({ db: app({ placement: { constraints } }) })).toBe("");
    expect(place()).toBe(home);
  });

  it.each([
    ["an older", 100, "services.left-data"],
    ["a younger", 300, "services.split-data"],
  ])("status finds %s copy elsewhere, and its fix leads to the oldest", async (_, created, code) => {
    await deploy({ db: app() });
    const oldest = created < 200 ? elsewhere() : place();
    putCopy(place(), { kiB: 2048, created: 200 });
    putCopy(elsewhere(), { kiB: 1024, created });
    const what = expect.stringMatching(/1\.0 MiB, last written.*2\.0 MiB, last written/);
    expect(await findings()).toMatchObject([{ code, what, fix: expect.stringContaining(`pin shop_db ${oldest}`) }]);
    await pin(oldest);
    expect([place(), await findings(), await deploy({ db: app() }), pinOf()]).toEqual([oldest, [], "", on(oldest)]);
  });

  it("an empty twin is no finding, and takes a pin only with consent", async () => {
    await deploy({ db: app() });
    const other = elsewhere();
    putCopy(other, {});
    expect(await findings()).toEqual([]);
    await expect(pin(other)).rejects.toMatchObject({ code: "guard.data" });
    await pin(other, { allowDataLoss: true });
    expect(place()).toBe(other);
  });

  it("a running service is pinned where it is once the key is set, and a rollback keeps that", async () => {
    await deploy({ db: app() });
    const [home, db] = [place(), app({ labels: { release: "2" } })];
    await deploy({ db });
    await setKey();
    expect(await findings()).toMatchObject([{ code: "services.unpinned" }]);
    expect([await deploy({ db }), pinOf(), await findings()]).toEqual(["", on(home), []]);
    await world.with((cluster) => cluster.stacks.rollback("shop", {}, signal));
    expect([stacks.spec("shop_db").Labels.release, pinOf()]).toEqual([undefined, on(home)]);
  });
});

describe("with pinToData", () => {
  beforeEach(setKey);

  it("new services are spread over the workers, and those that share a volume stay together", async () => {
    const reader = app({}, { volumes: ["data:/data:ro"] });
    expect(await deploy({ db: app(), reader, queue: app({}, { volumes: ["more:/data"] }) })).toBe("");
    expect([pinOf(), pinOf("reader"), pinOf("queue")]).toEqual([on(place()), on(place()), on(elsewhere())]);
    expect(place()).not.toBe("mg1");
  });

  it.each(exempt)("a mount that is %s gets no pin and no warning", async (_, db, volume) => {
    expect([await deploy({ db }, volume), pinOf(), await findings()]).toEqual(["", [], []]);
  });

  it("a drain stops a pinned service only with --allow-outage, and it returns to its data", async () => {
    await deploy({ db: app() });
    const home = place();
    const refused = await belt("swarm", "drain", home);
    expect(refused).toMatchObject({ code: 4, output: expect.stringMatching(/would stop.*--allow-outage/s) });
    expect(await belt("rm", home, "--allow-outage")).toMatchObject({ code: 4 });
    expect(await belt("swarm", "drain", home, "--allow-outage")).toMatchObject({ code: 0 });
    await belt("swarm", "activate", home);
    await world.wait(600_000);
    expect([await findings(), place()]).toEqual([[], home]);
  });

  it("the owner's constraints hold", async () => {
    await deploy({ db: app({ placement: { constraints: ["node.role==manager"] } }) });
    expect(pinOf()).toEqual(["node.role==manager", ...on("mg1")]);
  });

  it("a new service goes to the data that a node has already", async () => {
    putCopy("mg1", { kiB: 64 });
    await deploy({ db: app() });
    expect(place()).toBe("mg1");
  });

  it("belt does not choose between two copies", async () => {
    for (const node of ["node1", "node2"]) putCopy(node, { kiB: 64 });
    await expect(deploy({ db: app() })).rejects.toMatchObject({
      code: "guard.data",
      message: expect.stringContaining("any of these copies"),
    });
    expect(stacks.stored()).toEqual([]);
  });

  it("a service without replicas is not said to start, and the printed command starts it", async () => {
    await deploy({ db: app({ replicas: 0 }) });
    const { output } = await belt("service", "pin", "shop_db", "node2", "--allow-data-loss");
    expect(output).not.toContain("starting");
    await belt(.../stays at 0 replicas.*: belt (.*)/.exec(output)[1].split(" "));
    expect(place()).toBe("node2");
  });

  it("replicas are named, not put on one volume", async () => {
    expect(await deploy({ db: app({ replicas: 2 }) })).toContain("a replica of shop_db could start on another node");
    expect(pinOf()).toEqual([]);
  });

  it("the pin ends when the data is declared disposable", async () => {
    await deploy({ db: app() });
    await deploy({ db: exempt[0][1] });
    expect(pinOf()).toEqual([]);
  });

  it("a service does not start empty when up makes its lost machine again", async () => {
    await deploy({ db: app() });
    const home = place();
    world.change(({ machines: { [home]: _, ...machines } }) => ({ machines }));
    await world.wait(60_000);
    expect((await belt("up")).output).toContain("To go on: belt service restart shop_db --allow-data-loss");
    expect(stacks.spec("shop_db").Mode).toEqual({ Replicated: { Replicas: 0 } });
  });
});
