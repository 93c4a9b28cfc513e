import { writeFile } from "node:fs/promises";
import path from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { packed } from "../../src/swarm/stacks/revisions.ts";
import { groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { withStopped } from "../support/swarm/endings.ts";
import { withSpec } from "../support/swarm/orchestrator.ts";
import { hostnameOf } from "../support/unlike.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { stacksIn } from "../support/world/stacks.ts";
import { volumePath } from "../support/world/storage.ts";

convertInRealTime();

const signal = new AbortController().signal;
let world: InWorld;
let stacks: ReturnType<typeof stacksIn>;
let fresh: ReturnType<InWorld["world"]>;
beforeAll(async () => {
  world = await openInWorld(groupsOf("mg1", "node[1:2]"));
  await world.up();
  stacks = stacksIn(world);
  fresh = world.world();
});
beforeEach(() => world.change(() => ({ swarms: fresh.swarms, machines: fresh.machines })));
afterAll(() => world[Symbol.asyncDispose]());

const on = (node: string, rest = {}) => ({
  placement: { constraints: [`node.hostname==${hostnameOf(node)}`] },
  ...rest,
});
const app = (rest = {}) => ({ image: "localhost:1/idle:1", ...rest });
const files = (services: object, rest = {}, name = "shop") => stacks.write(name, JSON.stringify({ services, ...rest }));
const diff = async (...all: Parameters<typeof files>) => await stacks.warnings(await files(...all));

function changeMachine(name: string, change: object): void {
  world.change(({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...change } } }));
}

function changeSwarm(change: (swarm) => object): void {
  world.change(({ swarms }) => ({
    swarms: Object.fromEntries(Object.entries(swarms).map(([id, swarm]) => [id, { ...swarm, ...change(swarm) }])),
  }));
}

/** Deploys, and gives the warnings. */
async function deploy(services: object, rest = {}, name = "shop", options = {}): Promise<string> {
  const warnings: string[] = [];
  const stack = { ...(await files(services, rest, name)), ...options };
  await stacks.deploy(stack, { ...options, onWarning: (warning) => warnings.push(warning) });
  stacks.fillVolumes();
  return warnings.join("\n");
}

/** The error of a deploy, which must have changed nothing. */
async function refusal(...all: Parameters<typeof deploy>) {
  const state = () => JSON.stringify([stacks.stored(), world.world().services]);
  const before = state();
  const error = await deploy(...all).then(
    () => expect.unreachable("the deploy went through"),
    (thrown) => thrown,
  );
  expect(state()).toBe(before);
  return { code: error.code, message: error.message, hint: error.hint };
}

const suggestedName = (hint: string) => /"name: (\w+)"/.exec(hint)?.[1];

describe("a network that exists", () => {
  const services = { web: app({ networks: ["back"] }) };
  const back = (network: object) => ({ networks: { back: network } });
  const subnet = (text: string) => ({ ipam: { config: [{ subnet: text }] } });

  it.each([
    [{}, { internal: true }, "internal is false, not true"],
    [{ attachable: true }, {}, "attachable is true, not false"],
    [{}, { driver_opts: { encrypted: "" } }, "driver_opts.encrypted is unset, not true"],
    [{ driver_opts: { mtu: "1400" } }, {}, "driver_opts.mtu is 1400, not unset"],
    [{}, { driver: "weave" }, "driver is overlay, not weave"],
    [subnet("10.7.0.0/24"), subnet("10.8.0.0/24"), "subnet is 10.7.0.0/24, not 10.8.0.0/24"],
  ])("as %j is refused as %j, and deploys under the name that is suggested", async (first, second, found) => {
    await deploy(services, back(first));
    expect(await deploy(services, back(first))).toBe("");
    const { code, message, hint } = await refusal(services, back(second));
    expect([code, message]).toEqual(["usage.invalid", expect.stringContaining(found)]);
    expect(await deploy(services, back({ ...second, name: suggestedName(hint) }))).toMatch(
      /^the network shop_back is no longer used.*belt docker network rm shop_back$/,
    );
    expect(stacks.spec("shop_web").TaskTemplate.Networks[0].Target).toBe("id-shop_back_2");
  });

  it("with other labels is a warning", async () => {
    await deploy(services, back({}));
    expect(await deploy(services, back({ labels: { team: "a" } }))).toContain("labels.team is unset, not a");
  });

  it("keeps its subnet from every other network, until its stack is removed", async () => {
    await deploy(services, back(subnet("10.7.0.0/24")));
    expect((await refusal(services, back(subnet("10.7.0.0/16")), "blog")).message).toContain(
      "10.7.0.0/24 of shop_back",
    );
    const internal = back({ ...subnet("10.7.0.0/24"), internal: true });
    expect((await refusal(services, internal)).hint).toMatch(/belt stack rm shop$/);
    changeSwarm(() => ({ services: {}, tasks: [], networks: {}, configs: {} }));
    expect(await deploy(services, internal)).toBe("");
  });

  it("stays as it is with --keep-existing, and only warns until its settings change again", async () => {
    const [internal, next] = [back({ internal: true }), { web: { ...services.web, hostname: "next" } }];
    await deploy(services, back({}));
    expect((await refusal(services, internal)).hint).toContain("--keep-existing");
    expect(await deploy(services, internal, "shop", { keepExisting: true })).toContain("internal is false, not true");
    for (const same of [services, next]) expect(await deploy(same, internal)).toContain("internal is false, not true");
    expect((await refusal(next, back({ attachable: true }))).code).toBe("usage.invalid");
  });

  it("only warns if 0.2.0 may have deployed these files without a revision", async () => {
    await deploy(services, back({}));
    changeSwarm(({ configs }) => {
      const [id, { spec }] = Object.entries(configs).find(([name]) => name.includes("belt-shop-1-"));
      const Data = packed(JSON.parse(brotliDecompressSync(Buffer.from(spec.Data, "base64")))).toString("base64");
      return { configs: { ...configs, [id]: { version: 1, spec: { ...spec, Data } } } };
    });
    for (const _ of ["records it", "finds it recorded"])
      expect(await deploy(services, back({ internal: true }))).toContain("internal is false, not true");
  });

  it("cannot be replaced by one of a single node", async () => {
    expect((await refusal(services, back({ driver: "bridge" }))).message).toContain("services cannot use");
  });
});

describe("a volume on a node", () => {
  const services = (deploy: object = on("node1")) => ({ db: app({ volumes: ["rows:/rows"], deploy }) });
  const rows = (volume: object) => ({ volumes: { rows: volume } });
  const nfs = (o: string) => ({ driver_opts: { type: "nfs", o, device: ":/rows" } });

  it.each([
    [nfs("addr=10.0.0.1"), nfs("addr=10.0.0.2"), "driver_opts.o is addr=10.0.0.1, not addr=10.0.0.2"],
    [{}, nfs("addr=10.0.0.2"), "driver_opts.type is unset, not nfs"],
    [nfs("addr=10.0.0.1"), {}, "driver_opts.type is nfs, not unset"],
    [{}, { driver: "rexray" }, "driver is local, not rexray"],
    [nfs("password=first"), nfs("password=second"), "o is password=(hidden), not password=(hidden)"],
  ])("as %j is refused as %j, and deploys under the name that is suggested", async (first, second, found) => {
    await deploy(services(), rows(first));
    const { message, hint } = await refusal(services(), rows(second));
    expect(message).toMatch(/^the volume shop_rows on node1 differs/);
    expect(message).toContain(found);
    const changes = await world.with(async (cluster) =>
      cluster.stacks.diff(await files(services(), rows(second)), signal),
    );
    expect(changes.refusals).toEqual([expect.stringContaining(found)]);
    expect(JSON.stringify(changes)).not.toMatch(/first|second/);
    await deploy(services(), rows({ ...second, name: suggestedName(hint) }));
    expect(await deploy(services(), rows({ ...second, name: suggestedName(hint) }))).toBe("");
  });

  it("is compared although the service matches its files", async () => {
    await deploy(services(), rows(nfs("addr=10.0.0.2")));
    changeMachine("node1", { volumes: [{ Name: "shop_rows", Driver: "local" }] });
    expect(await deploy(services(), rows(nfs("addr=10.0.0.2")))).toContain("shop_rows on node1 differs");
  });

  it("stays as it is with --keep-existing", async () => {
    await deploy(services(), rows({}));
    expect((await refusal(services(), rows(nfs("addr=a")))).hint).toContain("--keep-existing");
    expect(await deploy(services(), rows(nfs("addr=a")), "shop", { keepExisting: true })).toContain("node1 differs");
  });

  it("is compared wherever a task may run, and a silent node is said to be unknown", async () => {
    changeMachine("node2", { volumes: [{ Name: "shop_rows", Driver: "local" }] });
    expect((await refusal(services({}), rows(nfs("addr=a")))).message).toContain("shop_rows on node2 differs");
    changeMachine("node2", { isSilent: true });
    expect(await deploy(services({}), rows(nfs("addr=a")))).toMatch(
      /^the volumes and paths on node2 could not be read/,
    );
  });

  it("that somebody has prepared is a warning, if the files give it no settings", async () => {
    changeMachine("node1", { volumes: [{ Name: "shop_rows", Driver: "local", Options: nfs("addr=a").driver_opts }] });
    expect(await deploy(services(), rows({}))).toContain("driver_opts.type is nfs, not unset");
  });

  it("that is external and missing is a warning, unless only other nodes have it", async () => {
    expect(await deploy(services(), rows({ external: true }))).toMatch(
      /^the external volume rows is missing on node1, where shop_db would start with an empty volume.*belt ssh --sudo node1 -- docker volume create rows$/,
    );
    world.change(() => ({ swarms: fresh.swarms }));
    changeMachine("node1", { volumes: [{ Name: "rows", Driver: "local" }] });
    expect((await refusal(services(on("node2")), rows({ external: true }))).message).toMatch(
      /on node2.*exists on node1$/,
    );
    expect(await diff(services({}), rows({ external: true }))).toContainEqual(
      expect.stringMatching(/on mg1.node2, .* may/),
    );
    expect(await deploy(services(), rows({ external: true }))).toBe("");
  });

  it("costs a deploy without changes no call to a worker, unless it has settings", async () => {
    await deploy(services(), rows({}));
    const calls: string[] = [];
    world.watch((call) => calls.push(call));
    await deploy(services(), rows({}));
    world.watch(() => {});
    expect(calls.filter((call) => call.includes("mg1"))).not.toEqual([]);
    expect(calls.filter((call) => /node\d|volumes/.test(call))).toEqual([]);
  });
});

describe("the source of a bind mount", () => {
  const web = (deploy = {}) => app({ volumes: ["/srv/site:/site:ro"], deploy });

  it("is refused if no node has it, and a warning if some lack it", async () => {
    expect(await refusal({ web: web(on("node1")) })).toMatchObject({
      code: "stack.failed",
      message: "shop_web mounts /srv/site, which is missing on node1",
    });
    changeMachine("node1", { paths: { "/srv/site": {} } });
    expect(await deploy({ web: web(on("node1")) })).toBe("");
    expect(await deploy({ web: web() })).toMatch(/missing on mg1.node2/);
  });

  it("may be left to another service of the stack", async () => {
    changeMachine("node1", { paths: { "/srv": {} } });
    const init = app({ volumes: ["/srv:/srv"], deploy: on("node1") });
    expect(await deploy({ web: web(on("node1")), init })).toContain("/srv/site, which is missing");
  });
});

describe("ports", () => {
  const host = (published: number, protocol = "tcp") => ({ target: 80, published, protocol, mode: "host" });
  const publishing = (port: unknown, deploy = {}) => app({ ports: [port], deploy });

  it.each([
    [host(8080), "8080:80", "cannot publish port 8080/tcp: blog_a already publishes that port in host mode"],
    [
      "8079-8081:79-81",
      host(8080),
      "cannot publish host port 8080/tcp: blog_a already publishes that port in the routing mesh",
    ],
    [host(53, "udp"), "53:53/udp", "cannot publish port 53/udp"],
    [
      host(8080),
      host(8080),
      "needs host port 8080/tcp on 1 of its nodes, but the port is available on 0; blog_a uses the port on node1",
    ],
  ])("%j and %j are refused, in one stack and in two", async (first, second, found) => {
    const [a, b] = [publishing(first, on("node1")), publishing(second, on("node1"))];
    expect((await refusal({ a, b })).message).toMatch(/shop_a.*shop_b (already publishes that|uses the) port/);
    await deploy({ a }, {}, "blog");
    expect((await refusal({ b })).message).toContain(found);
  });

  it("may be the same for another protocol, or in host mode on another node", async () => {
    const [a, b] = [publishing(host(53), on("node1")), publishing(host(53), on("node2"))];
    expect(await deploy({ a, b, c: publishing("53:53/udp") })).toBe("");
  });

  it.each([
    [app({ ports: ["80:80", host(80)] }), "publishes port 80/tcp twice"],
    [publishing("80:80", { endpoint_mode: "dnsrr" }), "with endpoint_mode: dnsrr"],
    [publishing(host(80), { replicas: 4 }), "on 4 of its nodes, but the port is available on 3"],
    [app({ deploy: { mode: "replicated-job", update_config: { delay: "1s" } } }), "not allow update_config for jobs"],
  ])("and other settings that cannot work are refused before the first service (%#)", async (last, found) => {
    expect((await refusal({ first: app(), last })).message).toContain(found);
  });

  it("pass along a chain of services in order, and in a circle by two deploys", async () => {
    const ports = (...numbers: number[]) =>
      Object.fromEntries(numbers.map((port, index) => ["abc"[index], port ? publishing(`${port}:80`) : app()]));
    await deploy(ports(81, 82, 83));
    world.news();
    await deploy(ports(82, 83, 84));
    expect(world.news().filter((line) => line.includes("service"))).toEqual(
      ["c", "b", "a"].map((name) => `update service shop_${name}`),
    );
    expect((await refusal(ports(83, 82, 84))).message).toContain("shop_a and shop_b wait for each other's ports");
    await deploy(ports(0, 82, 84));
    expect(await deploy(ports(83, 82, 84))).toMatch(/^shop_a will be down during its update[^\n]*$/);
  });
});

describe("a secret or config that keeps its name", () => {
  const content = (text: string) => writeFile(path.join(world.folder, "content"), text);
  const shared = { shared: { name: "shared", file: "content" } };
  const byDocker = { "id-shared": { version: 1, spec: { Name: "shared", Data: btoa("old") } } };

  it("is compared with a config that Docker has made", async () => {
    changeSwarm(({ configs }) => ({ configs: { ...configs, ...byDocker } }));
    await content("old");
    expect(await deploy({ web: app() }, { configs: shared })).toBe("");
    await content("new");
    expect(await deploy({ web: app() }, { configs: shared })).toContain("shared already exists with different content");
  });

  it("is refused with new content if belt has made it", async () => {
    await content("old");
    await deploy({ web: app() }, { configs: shared });
    await content("new");
    expect((await refusal({ web: app() }, { configs: shared })).message).toContain(
      "config shared already exists with different content",
    );
  });

  it("is said to be unknown if it is such a secret, and to stay in the stacks that use it", async () => {
    changeSwarm(() => ({ secrets: byDocker }));
    await content("new");
    expect(await deploy({ web: app() }, { secrets: shared })).toContain("does not show its content");
    const web = app({ secrets: ["shared"] });
    await deploy({ web }, { secrets: { shared: { external: true } } }, "blog");
    expect(await deploy({ web }, { secrets: shared })).toContain("the old content is still used by blog_web");
  });
});

describe("the data guard", () => {
  const volumes = { volumes: { rows: {}, other: {} } };
  const db = (mounts = ["rows:/rows"], deploy: object = on("node1"), rest = {}) =>
    app({ volumes: mounts, deploy, ...rest });
  const size = "volume shop_rows (2.0 MiB) on node1";

  it.each([
    [["other:/rows"], `will mount volume shop_other at /rows, and leaves ${size} behind`],
    [["rows:/moved"], `will mount ${size} at /moved instead of /rows`],
    [[], `will no longer mount anything at /rows, and leaves ${size} behind`],
  ])("names the data and its size for the mounts %j, and refuses for belt.data=keep", async (mounts, found) => {
    await deploy({ db: db() }, volumes);
    expect(await diff({ db: db(mounts) }, volumes)).toEqual([expect.stringContaining(found)]);
    const labelled = (value: string) => ({ db: db(mounts, on("node1", { labels: { "belt.data": value } })) });
    expect(await diff(labelled("disposable"), volumes)).toEqual([]);
    expect(await refusal(labelled("keep"), volumes)).toMatchObject({ code: "guard.data" });
    expect(await deploy(labelled("keep"), volumes, "shop", { allowDataLoss: true })).toContain(found);
  });

  it("gets a renamed volume back by the name that is suggested", async () => {
    await deploy({ db: db() }, volumes);
    const name = suggestedName((await diff({ db: db(["other:/rows"]) }, volumes)).join());
    expect(await deploy({ db: db(["other:/rows"]) }, { volumes: { other: { name } } })).toBe("");
  });

  it("lets disposable data pass to another service in one deploy, unless either service must be alone with it", async () => {
    const cache = (labels = {}, mounts?: string[]) =>
      db(mounts, on("node1", { labels: { "belt.data": "disposable", ...labels } }));
    const refused = async (services) => (await refusal(services, volumes)).message;
    for (const careful of [db(), cache({ "belt.move": "stop-first" })]) {
      await deploy({ a: careful }, volumes);
      expect(await refused({ b: cache() })).toContain("shop_a still mounts it");
      await deploy({ a: cache() }, volumes);
      expect(await refused({ b: careful })).toContain("shop_a still mounts it");
    }
    world.news();
    await deploy({ a: cache({}, []), b: cache() }, volumes);
    await deploy({ renamed: cache() }, volumes);
    expect(world.news()).toEqual(expect.arrayContaining(["create service shop_b", "create service shop_renamed"]));
  });

  it("follows a renamed service", async () => {
    const pruning = (pg: object) => [{ pg }, volumes, "shop", { prune: true }] as const;
    await deploy({ db: db() }, volumes);
    expect((await refusal(...pruning(db(undefined, on("node2"))))).message).toBe(
      "the constraints of shop_pg move it away from volume shop_rows on node1",
    );
    const warnings = async (pg: object) => await stacks.warnings({ ...(await files({ pg }, volumes)), prune: true });
    expect(await warnings(db(undefined, {}))).toEqual([expect.stringContaining("shop_pg may start on another node")]);
    expect(await warnings(db(["other:/rows"]))).toEqual([expect.stringContaining(`is removed, and leaves ${size}`)]);
  });

  it("finds the data of a stack that was removed, and comes back on another node", async () => {
    await deploy({ db: db() }, volumes);
    await world.with((one) => one.stacks.remove("shop", {}, signal));
    const elsewhere = (more = {}) => ({ db: db(undefined, on("node2", more)) });
    expect(await refusal(elsewhere(), volumes)).toMatchObject({
      code: "guard.data",
      message: expect.stringContaining("the constraints of shop_db move it away from volume shop_rows on node1"),
    });
    const sharing = { db: db(["rows:/rows", "other:/logs"], on("node2")), shipper: db(["other:/logs"], {}) };
    expect((await refusal(sharing, volumes)).message).toContain("away from volume shop_rows on node1");
    const Mountpoint = volumePath("shop_rows");
    const empty = { paths: { [Mountpoint]: {} }, volumes: [{ Name: "shop_rows", Driver: "local", Mountpoint }] };
    changeMachine("node2", empty);
    expect((await refusal(elsewhere(), volumes)).message).toContain("away from volume shop_rows on node1");
    expect(await diff(elsewhere({ labels: { "belt.data": "disposable" } }), volumes)).toEqual([]);
    expect(await deploy({ db: db() }, volumes)).toBe("");
  });

  const startsEmpty = "shop_db starts without volume shop_rows on node1, a node that it cannot run on";

  it.each([
    ["a writer without constraints", { shipper: db(undefined, {}) }],
    ["a service that reads it there", { backup: db(["rows:/rows:ro"]) }],
  ])("only warns a new service of a volume that may belong to %s", async (_, others) => {
    await deploy({ old: db(), ...others }, volumes);
    await deploy(others, volumes, "shop", { prune: true });
    const warned = (await diff({ db: db(undefined, on("node2")), ...others }, volumes)).join();
    expect(warned).toContain(startsEmpty);
    const constraints = [/make (\S+) its constraint/.exec(warned)[1]];
    const advised = await diff({ db: db(undefined, { placement: { constraints } }), ...others }, volumes);
    expect(advised.join()).not.toContain("without volume");
    expect(await deploy({ db: db(undefined, on("node2")), ...others }, volumes)).toContain(startsEmpty);
  });

  it("only warns a new service of a volume that its stack has not made", async () => {
    const Mountpoint = volumePath("shop_rows");
    changeMachine("node1", {
      paths: { [Mountpoint]: { kiB: 2048 } },
      volumes: [{ Name: "shop_rows", Driver: "local", Mountpoint }],
    });
    expect(await deploy({ db: db(undefined, on("node2")) }, volumes)).toContain(startsEmpty);
  });

  it("warns a service that was created without replicas when it gets its first", async () => {
    await deploy({ db: db() }, volumes);
    await world.with((one) => one.stacks.remove("shop", {}, signal));
    expect(await deploy({ db: db(undefined, { replicas: 0, ...on("node2") }) }, volumes)).toBe("");
    expect(await deploy({ db: db(undefined, on("node2")) }, volumes)).toContain(startsEmpty);
  });

  it("lets a new service have a volume of the same name on a node of its own", async () => {
    await deploy({ db: db() }, volumes);
    const both = { db: db(), second: db(undefined, on("node2")) };
    expect((await diff(both, volumes)).join()).not.toMatch(/move it away|starts without/);
    await world.with((one) => one.stacks.remove("shop", {}, signal));
    expect(await deploy(both, volumes)).not.toMatch(/move it away|starts without/);
  });

  it("finds the data of a service without tasks", async () => {
    await deploy({ db: db() }, volumes);
    await deploy({ db: db(undefined, { replicas: 0, ...on("node1") }) }, volumes);
    expect(await refusal({ db: db(undefined, on("node2")) }, volumes)).toMatchObject({ code: "guard.data" });
  });

  it.each(["volume", "bind"])("lets a service go to a copy of its %s, and back, but not to a twin", async (kind) => {
    const [source, folder] = kind === "bind" ? ["/srv/rows", "/srv/rows"] : ["rows", volumePath("shop_rows")];
    const to = (node: string) => [{ db: db([`${source}:/rows`], on(node)) }, volumes] as const;
    const write = (node: string, written: number) =>
      changeMachine(node, {
        paths: { [folder]: { kiB: 2048, written } },
        volumes: kind === "bind" ? [] : [{ Name: "shop_rows", Driver: "local", Mountpoint: folder }],
      });
    changeMachine("node2", { paths: { [folder]: {} } });
    write("node1", 1_800_000_000);
    await deploy(...to("node1"));
    write("node1", 1_800_000_000);
    expect((await refusal(...to("node2"))).hint).toContain(kind === "bind" ? "rsync -a" : "belt volume move");
    write("node2", 1_800_000_060);
    expect(await refusal(...to("node2"))).toEqual({
      code: "guard.data",
      message: expect.stringMatching(/node1 \(2.0 MiB, last written \S+:00:00Z\), to .* node2 \(.*:01:00Z\)/),
      hint: expect.stringMatching(/Compare the copies.*--allow-data-loss/s),
    });
    write("node2", 1_800_000_000);
    expect(await deploy(...to("node2"))).toContain("Nothing is deleted on node1");
    for (const node of ["node1", "node2"]) write(node, 1_800_000_000);
    expect(await deploy(...to("node1"))).toContain("Nothing is deleted on node2");
  });

  it("names the files in an image's own volume when they appear, and before they are deleted", async () => {
    const Name = "a".repeat(64);
    const Labels = { "com.docker.swarm.service.name": "shop_db" };
    changeMachine("node1", {
      containers: [
        { Id: "db", State: "running", Labels, Mounts: [{ Type: "volume", Name, Destination: "/rows/data", RW: true }] },
      ],
      volumes: [{ Name, Driver: "local", Mountpoint: volumePath(Name) }],
      paths: { [volumePath(Name)]: { kiB: 4096 } },
    });
    const what = "anonymous volume aaaaaaaaaaaa at /rows/data (4.0 MiB) on node1";
    expect(await deploy({ db: db() }, volumes)).toContain(`a new task starts without those files: ${what}`);
    expect(await deploy({ db: db() }, volumes)).toBe("");
    expect((await diff({ db: db(["rows:/rows/data"]) }, volumes)).join()).toContain(`shop_db loses ${what}`);
    const careful = db(undefined, on("node1", { labels: { "belt.data": "keep" } }), { environment: ["A=2"] });
    expect(await refusal({ db: careful }, volumes)).toMatchObject({ code: "guard.data" });
    const removal = expect.stringContaining(`removing shop_db deletes ${what}`);
    expect(await stacks.warnings({ ...(await files({ web: app() })), prune: true })).toContainEqual(removal);
    expect(await world.with((one) => one.stacks.losses("shop", signal))).toEqual([removal]);
  });

  it("names them for a service without mounts too, on each of its nodes", async () => {
    const Name = "a".repeat(64);
    const Labels = { "com.docker.swarm.service.name": "shop_db" };
    for (const [name, kiB] of [
      ["node1", 1024],
      ["node2", 4096],
    ])
      changeMachine(name, {
        containers: [
          { Id: "db", State: "running", Labels, Mounts: [{ Type: "volume", Name, Destination: "/rows", RW: true }] },
        ],
        volumes: [{ Name, Driver: "local", Mountpoint: volumePath(Name) }],
        paths: { [volumePath(Name)]: { kiB } },
      });
    const bare = (more = {}, rest = {}) => ({
      db: app({ deploy: { replicas: 2, placement: { constraints: ["node.role==worker"] }, ...more }, ...rest }),
    });
    const [both, edit] = [/at \/rows .* on node\d, .* on node\d/, { environment: ["A=2"] }];
    expect(await deploy(bare())).toMatch(both);
    expect(await diff(bare({ replicas: 3 }))).toEqual([]);
    expect(await diff(bare({}, edit))).toEqual([expect.stringMatching(both)]);
    expect(await diff(bare({ labels: { "belt.data.disposable": "/rows" } }, edit))).toEqual([]);
    expect((await diff(bare({ replicas: 0 }))).join()).toContain("scaled away loses its files");
    expect((await diff(bare(on("node1")))).join()).toMatch(/loses [^,]* on node2 when/);
    await world.with((one) => one.stacks.remove("shop", {}, signal));
    expect(JSON.stringify(world.events)).toContain("removing shop_db deletes anonymous volume");
  });

  it("warns before a failed service is started again, perhaps elsewhere", async () => {
    const once = { restart_policy: { condition: "none" } };
    await deploy({ db: db(undefined, on("node1", once)) }, volumes);
    await deploy({ db: db(undefined, once) }, volumes);
    expect(await diff({ db: db(undefined, once) }, volumes)).toEqual([
      expect.stringContaining("could start on another"),
    ]);
    changeSwarm((swarm) => withStopped(swarm, () => true, world.world().nowMs));
    await world.wait(60_000);
    expect(await diff({ db: db(undefined, once) }, volumes)).toEqual([expect.stringContaining("shop_rows on node1")]);
  });

  it("follows a renamed stack, and warns of the old one as a second writer", async () => {
    await deploy({ db: db() }, volumes);
    const [warning = ""] = await diff({ db: db() }, volumes, "store");
    expect(warning).toContain(`starts with the empty volume store_rows, while another stack has ${size}`);
    expect(await diff({ wiki: db() }, volumes, "blog")).toEqual([]);
    const named = { volumes: { rows: { name: suggestedName(warning) } } };
    expect(await diff({ db: db() }, named, "store")).toEqual([expect.stringContaining("at the same time as shop_db")]);
    changeSwarm(() => ({ services: {}, tasks: [] }));
    expect(await deploy({ db: db() }, named, "store")).toBe("");
  });

  it.each([
    [{ update_config: { order: "start-first" } }, "update_config.order: start-first"],
    [{ update_config: { failure_action: "rollback" }, rollback_config: { order: "start-first" } }, "rollback_config"],
    [{ replicas: 2 }, "gets 2 replicas: they write to volume shop_rows at once"],
  ])("warns of a second writer by %j, unless a label forbids or allows it", async (settings, found) => {
    const next = (labels = {}) => ({
      db: db(undefined, on("node1", { ...settings, labels }), { environment: ["A=2"] }),
    });
    await deploy({ db: db() }, volumes);
    expect(await refusal(next({ "belt.move": "stop-first" }), volumes)).toMatchObject({
      code: "guard.data",
      message: expect.stringContaining(found),
    });
    expect(await diff(next({ "belt.move": "start-first" }), volumes)).toEqual([]);
    expect(await deploy(next(), volumes)).toContain(found);
    expect(await deploy(next(), volumes)).toBe("");
  });

  it("warns of a service that begins to write to another's volume", async () => {
    await deploy({ db: db() }, volumes);
    expect(await diff({ db: db(), copy: db() }, volumes)).toEqual([
      expect.stringContaining("at the same time as shop_db"),
    ]);
    expect(await diff({ db: db(), copy: db(["rows:/rows:ro"]) }, volumes)).toEqual([]);
  });

  it("knows a folder under a volume's new name", async () => {
    const folder = { driver_opts: { type: "none", o: "bind", device: "/srv/rows" } };
    const both = { volumes: { rows: folder, other: folder } };
    changeMachine("node1", { paths: { "/srv/rows": { kiB: 8 } } });
    await deploy({ db: db() }, both);
    expect(await diff({ db: db(["other:/rows"]) }, both)).toEqual([]);
    expect((await refusal({ pg: db(["other:/rows"]) }, both)).hint).toContain("--prune");
  });

  it("lets replicas read one volume, or have one each", async () => {
    const each = { volumes: { rows: { name: "rows-{{.Task.Slot}}" }, other: {} } };
    expect(await deploy({ db: db(["rows:/rows", "other:/other:ro"], on("node1", { replicas: 2 })) }, each)).toBe("");
  });
});

it("says that a lower max_replicas_per_node moves no running task", async () => {
  await deploy({ web: app({ deploy: on("node1", { replicas: 2 }) }) });
  const spread = { web: app({ deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } } }) };
  expect(await diff(spread)).toEqual([expect.stringContaining("keeps more tasks on node1")]);
});

describe("a rollback", () => {
  const release = (version: number, replicas = 1) =>
    deploy({
      web: app({ image: `localhost:1/web:${version}`, environment: [`KEY=k${version}`], deploy: { replicas } }),
    });
  const running = () => {
    const { TaskTemplate, Mode } = stacks.spec("shop_web");
    return `${TaskTemplate.ContainerSpec.Image.at(-1)} x${Mode.Replicated.Replicas}`;
  };
  const scale = (Replicas: number) =>
    changeSwarm(({ services: { "id-shop_web": web } }) => ({
      services: { "id-shop_web": withSpec(web, { ...web.spec, Mode: { Replicated: { Replicas } } }) },
    }));
  const markNewest = (state: string) =>
    changeSwarm(({ configs }) => {
      const [id, config] = Object.entries(configs).findLast(([key]) => key.startsWith("id-belt-shop"));
      const key = "belt.revision-of-stack";
      const Labels = {
        ...config.spec.Labels,
        [key]: JSON.stringify({ ...JSON.parse(config.spec.Labels[key]), state }),
      };
      return { configs: { ...configs, [id]: { ...config, spec: { ...config.spec, Labels } } } };
    });
  async function rollBack(to?: number): Promise<string> {
    const told = world.events.length;
    await world.with((cluster) => cluster.stacks.rollback("shop", { to }, signal));
    return world.events
      .slice(told)
      .flatMap((one) => (one.event === "note" ? one.message : []))
      .join("\n");
  }

  it("returns to the previous release after a scale, says what it changed, and is undone by the next", async () => {
    await release(1);
    await release(2);
    scale(3);
    const said = await rollBack();
    expect(running()).toBe("1 x1");
    expect(said).toContain(
      "changed shop_web: deploy.replicas 3 → 1, environment.KEY, image localhost:1/web:2 → localhost:1/web:1",
    );
    expect(await rollBack()).toContain("this undoes the last rollback");
    expect(running()).toMatch(/^2/);
  });

  it("names the revision that undoes only the changes by hand, and the one further back", async () => {
    const named = (said: string) => Number(/--to-revision (\d+)/.exec(said)?.[1]);
    for (const version of [1, 2, 3]) await release(version);
    scale(3);
    await rollBack(named(await rollBack()));
    expect(running()).toBe("3 x1");
    world.change(() => ({ swarms: fresh.swarms }));
    for (const version of [1, 2, 3]) await release(version);
    await rollBack();
    await rollBack(named(await rollBack()));
    expect(running()).toBe("1 x1");
  });

  it("takes a scaled release for one release, after a failed deploy", async () => {
    await release(1);
    await release(2);
    scale(3);
    await world.wait(60_000);
    await release(3);
    markNewest("failed");
    await rollBack();
    expect(running()).toBe("2 x3");
    await rollBack();
    expect(running()).toBe("1 x1");
  });

  it("that has failed is tried again", async () => {
    await release(1);
    await release(2);
    await rollBack();
    markNewest("failed");
    await rollBack();
    expect(running()).toBe("1 x1");
  });

  it("undoes a deploy that only scaled", async () => {
    await release(1);
    await release(2);
    await release(2, 3);
    await rollBack();
    expect(running()).toBe("2 x1");
  });
});

describe("a run", () => {
  const db = (deploy: object) => ({ db: app({ volumes: ["rows:/rows"], deploy }) });
  /** The constraints that the run's service gets. The simulation has no containers to attach to. */
  async function constraintsOfRun(argv = ["true"]): Promise<unknown> {
    const stop = new AbortController();
    let constraints: unknown;
    world.watch(() => {
      const run = Object.values(world.world().services).find(({ spec }) => /^belt-run/.test(String(spec["Name"])));
      if (!run || stop.signal.aborted) return;
      constraints = Object(run.spec["TaskTemplate"]).Placement.Constraints;
      stop.abort();
    });
    const error = await world.with(({ tasks }) => tasks.run("shop_db", { argv }, stop.signal)).catch((one) => one);
    world.watch(() => {});
    return constraints ?? error.message;
  }

  it.each([1, 0])("of a service with %i replicas and no constraint goes to its data", async (replicas) => {
    await deploy(db(on("node2")), { volumes: { rows: {} } });
    await deploy(db({ replicas }), { volumes: { rows: {} } });
    const told = world.events.length;
    expect(await constraintsOfRun()).toEqual(["node.id==node2-id"]);
    expect(JSON.stringify(world.events.slice(told))).toContain("Running on node2, with volume shop_rows");
  });

  it("is refused if that node is not accepting tasks, or as a second task of a service that forbids one", async () => {
    await deploy(db(on("node2", { labels: { "belt.move": "stop-first" } })), { volumes: { rows: {} } });
    expect(await constraintsOfRun([])).toBe("a second task of shop_db would write to volume shop_rows");
    changeSwarm(({ nodes }) => ({ nodes: nodes.map((node) => ({ ...node, availability: "pause" })) }));
    expect(await constraintsOfRun()).toBe("shop_db has volume shop_rows on node2, which is not accepting tasks");
  });
});
