import { mkdir, readFile, rm, symlink } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { program } from "../../src/cli/program.ts";
import { takeLock } from "../../src/state/lock/folder-lock.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { surroundings } from "../../src/util/process/surroundings.ts";
import { Secret } from "../../src/util/secret.ts";
import { belt } from "../cli/fakes.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { kinds } from "../support/data-cases.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";
import { restoreSnapshot, takeSnapshot } from "../support/world/snapshot.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";

cheapPassphrases();
convertInRealTime();

/** These only read, or write the page or plan that they are asked for. */
const reading = [
  ...["init", "plan", "adopt", "ls", "ip", "inspect", "status", "console", "ssh-config", "env", "inventory"],
  ...["ps", "logs", "stats", "schema", "policy", "doctor", "report", "explain", "completion", "version", "ui"],
  ...["cluster ls", "cluster config", "backup ls", "backup verify", "backup timer", "access ls", "keys", "keys unlock"],
  ...["watch status", "watch unit", "rollout status", "disk ls", "image ls", "swarm status", "stack diff", "stack ls"],
  ...[
    "stack template",
    "provider ls",
    "template ls",
    "template show",
    "lock show",
    "volume ls",
    "volume backups",
    "volume key",
  ],
];
/** These pass on the user's commands or connections, whose effect belt cannot know. */
const passing = ["ssh", "exec", "forward", "docker"];

it.each(program)("belt $name has --dry-run, and a case here, if it changes something", async ({ name, load }) => {
  const { options = [] } = await load();
  const hasDryRun = options.some(({ flags }) => flags === "--dry-run");
  expect(hasDryRun).toBe(![...reading, ...passing].includes(name));
  expect(name in lines || name in refusals || name in onThisHost).toBe(hasDryRun);
});

/** The commands that the simulated cluster can run, each with a part of what its dry run says. */
const lines = {
  up: ["up --set groups.workers.machines=node[1:3]", "node3"],
  down: ["down", "Would take down cluster shop, with 5 machines"],
  recover: ["recover", "nothing to recover"],
  use: ["use shop", "Would select cluster shop"],
  "cluster new": ["cluster new other --provider world", "name: other"],
  "cluster update": ["cluster update limits.maxMachines=50", "Would write"],
  export: ["export other.age", "Would export cluster shop to other.age"],
  backup: ["backup --to backups", "The swarm's state is copied from mg"],
  "backup prune": ["backup prune backups --keep 1d", "Would remove 1 backup of 2"],
  restore: ["restore backups --as drill", "Would create the missing machines of cluster drill"],
  "access add": ["access add ben", "Would give ben access"],
  rotate: ["rotate --all --now", "Would replace the SSH key"],
  "keys encrypt": ["keys encrypt", "Would encrypt"],
  "keys decrypt": ["keys decrypt", "are not encrypted"],
  "watch pause": ["watch pause", "Would pause"],
  "watch resume": ["watch resume", "Would resume"],
  "watch uninstall": ["watch uninstall mg2", "Would remove the watcher"],
  scale: ["scale workers=1", "Remove: node"],
  create: ["create 1gb extra", "Would create 1 machine of 1gb (extra)"],
  bootstrap: ["bootstrap node1", "Would install or repair"],
  rm: ["rm node2", "Would remove 1 machine of cluster shop: node2"],
  start: ["start node1", "Would start 1 machine"],
  stop: ["stop mg2", "Would stop 1 machine"],
  restart: ["restart mg[1:3],node1", "shop_web"],
  watch: ["watch --once", "found nothing to do"],
  resize: ["resize node1 2gb", "Would resize 1 machine of cluster shop to 2gb"],
  "upgrade engine": ["upgrade engine", "MACHINE"],
  "upgrade hosts": ["upgrade hosts", "MACHINE"],
  evacuate: ["evacuate mg[1:3]", "shop_web"],
  active: ["active mg2", "Would make mg2 the active node"],
  run: ["run shop_web", "Would start one new task of shop_web"],
  "swarm init": ["swarm init mg1", "Would create a swarm on"],
  "swarm join": ["swarm join mg1 node1", "Would join"],
  "swarm tokens": ["swarm tokens rotate", "Would replace the join tokens"],
  "swarm unlock": ["swarm unlock", "Would unlock"],
  "swarm promote": ["swarm promote node[1:2]", "Would promote 2 machines"],
  "swarm demote": ["swarm demote mg[2:3]", "Would demote 2 machines"],
  "swarm drain": ["swarm drain node1", "Would drain"],
  "swarm activate": ["swarm activate node1", "Would activate"],
  "swarm label": ["swarm label node1 disk=ssd", "Would change the labels"],
  "swarm leave": ["swarm leave node1", "Would remove from the swarm"],
  "stack deploy": ["stack deploy -c stack.yml shop", "app:2 → localhost:1/app:3"],
  "stack rollback": ["stack rollback shop", "app:2 → localhost:1/app:1"],
  "stack rm": ["stack rm shop", "- service shop_web"],
  "service restart": ["service restart shop_web", "Would restart shop_web"],
  "service pin": ["service pin shop_web node1", "pin shop_web to node1"],
  "service scale": ["service scale shop_web=3", "deploy.replicas: 1 → 3"],
  rebalance: ["rebalance", "Nothing to move"],
  rollback: ["rollback shop_web", "Would undo the last update"],
  "lock break": ["lock break", "Nobody is changing"],
  refresh: ["refresh", "Would rebuild the journal"],
} as const;

/** Command lines that are refused, with their exit codes. */
const refusals = {
  up: ["up missing.yml", 2],
  down: ["down other", 2],
  use: ["use other", 2],
  "cluster new": ["cluster new shop --provider world", 2],
  "cluster update": ["cluster update groups.workers.machines=node1", 4],
  export: ["export shop.age", 2],
  import: ["import shop.age", 2],
  restore: ["restore backups", 4],
  "access add": ["access add B_n", 2],
  "access rm": ["access rm nobody", 2],
  "watch install": ["watch install node1", 2],
  "watch uninstall": ["watch uninstall node9", 2],
  scale: ["scale workers=2000", 4],
  create: ["create 64gb node1 --no-file", 2],
  rm: ["rm mg[1:3]", 4],
  release: ["release node1", 2],
  stop: ["stop mg[1:2]", 4],
  "rollout pause": ["rollout pause", 2],
  "rollout resume": ["rollout resume", 2],
  "rollout undo": ["rollout undo", 2],
  "swarm init": ["swarm init mg[1:2]", 2],
  "swarm join": ["swarm join mg9 node1", 2],
  "swarm demote": ["swarm demote mg[1:3]", 4],
  "swarm unlock-key": ["swarm unlock-key rotate", 2],
  cp: ["cp missing shop_web:/tmp", 2],
  run: ["run shop", 2],
  push: ["push --input missing.tar", 2],
  scp: ["scp stack.yml node9:/tmp", 2],
  context: ["context node9", 2],
  prune: ["prune node9", 2],
  rollback: ["rollback nothing", 2],
  "stack rm": ["stack rm a/b", 2],
  "stack rollback": ["stack rollback shop --to-revision 9", 2],
  "service restart": ["service restart nothing", 2],
  "disk rm": ["disk rm node1/data", 2],
  "volume move": ["volume move nothing node1", 2],
  "volume rm": ["volume rm nothing", 2],
  "volume backup": ["volume backup", 2],
  "volume restore": ["volume restore pgdata", 2],
  "volume verify": ["volume verify", 2],
} as const;

const onThisHost = { "image bake": "image bake", "image rm": "image rm debian-13" };

let shop: Awaited<ReturnType<typeof openShop>>;
beforeAll(async () => {
  shop = await openShop();
  await shop.stack(3);
  await mkdir(path.join(shop.path, "backups"));
  await shop.must("backup --to backups --skip-proof");
  await shop.write("backups/shop-20200101T060000Z.age", "");
  await shop.must("export shop.age");
});
afterAll(() => shop[Symbol.asyncDispose]());

/** Runs a line with --dry-run, and checks that neither the machines nor a file have changed. A failure leaves its log. */
async function dry(line: string, more = {}) {
  const files = () =>
    takeSnapshot(shop.path)
      .files.filter(({ name }) => !name.includes("/log/"))
      .map(({ name, content }) => {
        const {
          nowMs: _,
          looks: __,
          ...world
        } = name === "world.json" ? JSON.parse(`${content}`) : { content: `${content}` };
        return [name, world];
      });
  const before = files();
  const ended = await shop.run(`${line} --dry-run`, more);
  expect(files()).toEqual(before);
  return ended;
}

it.each(Object.values(lines))("belt %s --dry-run asks nothing and changes nothing", async (line, said) => {
  const { code, output } = await dry(line);
  expect(code, output).toBe(0);
  expect(output).toContain(said);
});

it.each([
  ["backups", false],
  ["new-folder", false],
  ["loop", true],
])("the dry run of a backup to %s warns of its store: %s", async (place, warns) => {
  const folder = path.join(shop.path, place);
  if (warns) await symlink(folder, folder);
  const { code, output } = await shop.run(`backup --to ${place} --dry-run`);
  if (warns) await rm(folder);
  expect([code, output.includes("its store cannot be read")], output).toEqual([0, warns]);
});

it.each([
  ["ls", "belt volume backups"],
  ["verify", "belt volume verify"],
])("a refusal of belt volume backup %s points to %s", async (name, command) => {
  expect(await dry(`volume backup ${name}`)).toMatchObject({ code: 2, output: expect.stringContaining(command) });
});

it("belt volume move says how a bind mount is moved", async () => {
  const refused = { code: 2, output: expect.stringContaining("copy its folder") };
  expect(await dry("volume move shop_web:/data node1")).toMatchObject(refused);
});

it("belt import --dry-run opens the file, and imports nothing", async () => {
  const cwd = path.join(shop.path, "elsewhere");
  await mkdir(path.join(cwd, ".belt"), { recursive: true });
  const { output } = await dry("import ../shop.age", { cwd });
  expect(output).toContain("Would import cluster shop");
  expect(await dry("import shop.age")).toMatchObject({ code: 2 });
});

it("belt plan says when only the watcher's settings have changed", async () => {
  const { output } = await shop.run("plan --set watch.restartAfter=20s");
  expect(output).toContain("watchers do not follow it yet");
  expect((await shop.run("plan")).output).not.toContain("watchers do not follow");
});

it("neither waits for another command's lock nor takes it over", async () => {
  const requester = { ...surroundings(), clock: systemClock, emit: () => {} };
  await using _lock = await takeLock(
    path.join(shop.path, ".belt/shop/lock"),
    { command: "belt up", after: 0 },
    requester,
  );
  expect(await dry("stop node1")).toMatchObject({ code: 0 });
});

it("asks for no new passphrase, but refuses one that is too short", async () => {
  expect(await dry("export other.age", { env: {} })).toMatchObject({ code: 0 });
  expect(await dry("export other.age", { env: { BELT_PASSPHRASE: "short" } })).toMatchObject({ code: 2 });
});

it("prints one document with --json", async () => {
  const { output } = await dry("rm node2 --json");
  expect(JSON.parse(output.slice(output.indexOf('{\n  "version"'), output.lastIndexOf("}") + 1))).toEqual({
    version: 1,
    dryRun: true,
    would: "remove 1 machine of cluster shop: node2",
    details: expect.arrayContaining([expect.stringContaining("node1")]),
  });
});

describe("a command that forgets its dry run", () => {
  const { signal } = new AbortController(); // not even the command's own
  const node1 = async (cluster) =>
    (await (await cluster.provider()).list(cluster.id, signal)).find(({ name }) => name === "node1");
  const changes = {
    "removes the cluster": (cluster) => cluster.down({}, signal),
    "drains a node": (cluster) => cluster.nodes.change(["node1"], { change: { kind: "drain" } }, signal),
    "writes the cluster file": async ({ file }) =>
      file.write(await file.edit({ kind: "remove", names: ["node2"] }), signal),
    "encrypts the keys": ({ keys }) => keys.encrypt(new Secret("correct horse battery")),
    "breaks the lock": ({ state }) => state.breakLock(signal),
    "calls the provider": async (cluster) => (await cluster.provider()).power.stop(await node1(cluster), signal),
    "calls an engine": async ({ machines }) => (await machines.engine("node1", signal)).swarm.leave(true, signal),
    "runs a command on a host": async ({ machines }) =>
      (await machines.connect("node1", signal)).exec(["apt-get", "install", "rsync"], { signal }),
    "writes a file on a host": async ({ machines }) =>
      (await machines.connect("node1", signal)).writeFile("/etc/motd", "", 0o644, signal),
    "writes a file here": (_, { io }) => io.host.writeFile("new.txt", ""),
    "runs a program here": (_, { io }) => io.host.runAttached(["true"], {}),
    "creates a cluster": (_, { library }) => library.newCluster({ name: "other", provider: "world" }),
  };

  it.each(Object.entries(changes))("is stopped before it %s, even if it catches the error", async (_, change) => {
    const entry = program.find(({ name }) => name === "use");
    const definition = await entry.load();
    let isAborted = false;
    const run = async (_call, context) => {
      await using cluster = await context.library.open("shop", () => {});
      for (const _attempt of [1, 2]) await change(cluster, context).catch(() => {});
      isAborted = context.signal.aborted;
    };
    using _load = vi.spyOn(entry, "load").mockResolvedValue({ ...definition, run });
    expect(await dry("use")).toMatchObject({ code: 1, output: expect.stringContaining("the dry run ended before") });
    expect(isAborted).toBe(true);
  });
});

describe("a dry run is refused like the command itself", () => {
  const same = async (line: string, code: number) => {
    const [tried, real] = [await dry(line), await shop.run(`${line} --yes`)];
    expect([tried.code, real.code], tried.output).toEqual([code, code]);
    const errorIn = ({ output }) => /^belt: .*/m.exec(output)?.[0];
    expect(errorIn(tried)).toBe(errorIn(real));
  };

  it.each(Object.values(refusals))("belt %s", same);

  it("for a machine outside the swarm, and only then", async () => {
    await shop.must("swarm leave node1 --yes");
    for (const line of ["promote", "demote", "drain", "activate", "label a=b"]) await same(`swarm ${line} node1`, 2);
    for (const line of ["restart", "restart --engine", "swarm leave"]) await same(`${line} node1`, 0);
  });

  it("for an engine's restart, although the list of operators would be written afterwards", async () => {
    await using own = await openShop();
    await own.must("access add ben");
    await rm(path.join(own.path, ".belt/shop/operators.json"));
    await own.must("stop mg2 --yes");
    const file = await readFile(path.join(own.path, "cluster.yml"), "utf8");
    await own.write("cluster.yml", file.replace("engine: {", "engine: { daemon: { debug: true },"));
    for (const line of ["bootstrap mg1", "swarm init mg1"]) {
      const [tried, real] = [await own.run(`${line} --dry-run`), await own.run(`${line} --yes`)];
      expect([tried.code, real.code], tried.output).toEqual([4, 4]);
      expect(tried.output).toContain(/^belt: (?:mg1: )?(.*)/m.exec(real.output)[1]);
    }
  });

  it("for a machine that does not answer, although the list of operators would be written afterwards", async () => {
    await using own = await openShop();
    await own.must("access add ben");
    await rm(path.join(own.path, ".belt/shop/operators.json"));
    changeWorld(own.path, ({ machines }) => ({
      machines: { ...machines, node1: { ...machines["node1"], isSilent: true } },
    }));
    const failed = { code: 1, output: expect.stringContaining("belt: node1 does not answer") };
    for (const line of ["bootstrap node1 --dry-run", "bootstrap node[1:2] --dry-run", "bootstrap node1"])
      expect(await own.run(line), line).toMatchObject(failed);
  });

  it("for data on a machine, unless its loss is allowed", async () => {
    const { volumes, paths } = kinds["a named volume"];
    changeWorld(shop.path, ({ machines }) => ({
      machines: { ...machines, node2: { ...machines["node2"], volumes, paths } },
    }));
    await same("rm node2", 4);
    expect(await dry("rm node2 --allow-data-loss")).toMatchObject({
      code: 0,
      output: expect.stringContaining("Delete with node2: volume pgdata"),
    });
    for (const line of ["scale workers=node1", "up --set groups.workers.machines=node1 --allow-remove"])
      expect((await dry(`${line} --allow-data-loss`)).output).toContain("Delete with node2: volume pgdata");
    expect((await dry("down")).output).toContain("node2: volume pgdata");
  });
});

describe("with a broken cluster file", () => {
  let broken: typeof shop;
  let world: ReturnType<typeof readWorld>;
  let snapshot: ReturnType<typeof takeSnapshot>;
  beforeAll(async () => {
    broken = await openShop();
    await broken.write("cluster.yml", "groups: [");
    [snapshot, world] = [takeSnapshot(broken.path), readWorld(broken.path)];
  });
  afterAll(() => broken[Symbol.asyncDispose]());

  it.each(Object.values(lines))("belt %s and its dry run agree on whether they need it", async (line) => {
    await rm(path.join(broken.path, ".belt"), { recursive: true });
    restoreSnapshot(broken.path, snapshot);
    changeWorld(broken.path, () => world);
    const [tried, real] = [await broken.run(`${line} --dry-run`), await broken.run(`${line} --yes`)];
    const needsIt = ({ output }) => /^belt: .*cluster\.yml/m.test(output);
    expect(needsIt(tried), tried.output + real.output).toBe(needsIt(real));
  });
});

describe("on this host", () => {
  const forbidden = () => expect.unreachable();

  it.each(Object.values(onThisHost))("belt %s --dry-run touches no image", async (line) => {
    const fix = { title: "install packages", apply: forbidden };
    const images = {
      check: async () => [{ message: "packages are missing", hint: "", fix }],
      bake: forbidden,
      store: { remove: forbidden },
      [Symbol.asyncDispose]: async () => {},
    };
    const run = await belt([...line.split(" "), "--dry-run"], { library: { openImages: async () => images } });
    expect(run).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Would (build|remove 1 image:) debian-13/) });
  });
});
