import { mkdir } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { program } from "../../src/cli/program.ts";
import { belt } from "../cli/fakes.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { kinds } from "../support/data-cases.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { openShop } from "../support/world/shop.ts";
import { takeSnapshot } from "../support/world/snapshot.ts";
import { changeWorld } from "../support/world/state.ts";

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

it.each(program)("belt $name has --dry-run if it changes something", async ({ name, load }) => {
  const { options = [] } = await load();
  expect(options.some(({ flags }) => flags === "--dry-run")).toBe(![...reading, ...passing].includes(name));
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
  "access rm": ["access rm anna", "no operator named anna"],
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
  "rollout pause": ["rollout pause", "no rollout is under way"],
  evacuate: ["evacuate mg[1:3]", "shop_web"],
  active: ["active mg2", "Would make mg2 the active node"],
  cp: ["cp stack.yml shop_web:/tmp", "Would copy stack.yml"],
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
  push: ["push localhost:1/app:1", "Would send localhost:1/app:1 to all nodes"],
  "stack deploy": ["stack deploy -c stack.yml shop", "app:2 → localhost:1/app:3"],
  "stack rollback": ["stack rollback shop", "app:2 → localhost:1/app:1"],
  "stack rm": ["stack rm shop", "with 1 service"],
  "service restart": ["service restart shop_web", "Would restart shop_web"],
  "service scale": ["service scale shop_web=3", "deploy.replicas: 1 → 3"],
  rebalance: ["rebalance", "Nothing to move"],
  rollback: ["rollback shop_web", "Would undo the last update"],
  "lock break": ["lock break", "Nobody is changing"],
  refresh: ["refresh", "Would rebuild the journal"],
} as const;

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

it("prints one document with --json", async () => {
  const { output } = await dry("rm node2 --json");
  expect(JSON.parse(output.slice(output.indexOf('{\n  "version"'), output.lastIndexOf("}") + 1))).toEqual({
    version: 1,
    dryRun: true,
    would: "remove 1 machine of cluster shop: node2",
    details: expect.arrayContaining([expect.stringContaining("node1")]),
  });
});

describe("a dry run is refused like the command itself", () => {
  const same = async (line: string, code: number) => {
    const [tried, real] = [await dry(line), await shop.run(`${line} --yes`)];
    expect([tried.code, real.code], tried.output).toEqual([code, code]);
    const errorIn = ({ output }) => /^belt: .*/m.exec(output)?.[0];
    expect(errorIn(tried)).toBe(errorIn(real));
  };

  it.each([
    ["stop mg[1:2]", 4],
    ["restore backups", 4],
    ["release node1", 2],
    ["rollout resume", 2],
    ["rollout undo", 2],
    ["swarm unlock-key rotate", 2],
    ["watch install node1", 2],
    ["stack rollback shop --to-revision 9", 2],
    ["service restart nothing", 2],
    ["cluster new shop --provider world", 2],
  ])("belt %s", same);

  it("for a machine outside the swarm, and only then", async () => {
    await shop.must("swarm leave node1 --yes");
    for (const line of ["promote", "demote", "drain", "activate", "label a=b"]) await same(`swarm ${line} node1`, 2);
    for (const line of ["restart", "restart --engine", "swarm leave"]) await same(`${line} node1`, 0);
  });

  it("for data on a machine, unless its loss is allowed", async () => {
    const { volumes, paths } = kinds["a named volume"];
    changeWorld(shop.path, ({ machines }) => ({
      machines: { ...machines, node2: { ...machines["node2"], volumes, paths } },
    }));
    await same("rm node2", 4);
    expect(await dry("rm node2 --allow-data-loss")).toMatchObject({ code: 0 });
    expect((await dry("down")).output).toContain("node2: volume pgdata");
  });
});

describe("on this host", () => {
  const forbidden = () => expect.unreachable();

  it.each(["image bake", "image rm debian-13"])("belt %s --dry-run touches no image", async (line) => {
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
