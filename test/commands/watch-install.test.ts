import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, vi } from "vitest";
import { openTarget } from "../../src/api/open-cluster.ts";
import { withoutHostSettings } from "../../src/config/edit/machines.ts";
import { handoverOf } from "../../src/ops/watch/install/credentials.ts";
import { deliveryFor } from "../../src/ops/watch/install/program.ts";
import { unitText } from "../../src/ops/watch/install/unit.ts";
import { providers } from "../../src/providers/registry.ts";
import * as own from "../../src/util/process/own-program.ts";
import { anOutcome, belt, fakeCluster, libraryOf } from "../cli/fakes.ts";
import { testDependencies } from "../support/dependencies.ts";
import { accepting } from "../support/in-world.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { heartbeatsOf } from "../support/older-watcher.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { worldConnect } from "../support/world/host.ts";
import { worldProvider } from "../support/world/provider.ts";
import { changeWorld, holdWorld, readWorld } from "../support/world/state.ts";
import { aMachine, aMachineSpec, aSpec } from "../support/world.ts";

// Virtual time does not wait for code that is being loaded.
await Promise.all([
  import("../../src/api/watch.ts"),
  import("../../src/ops/watch/install/install.ts"),
  import("../../src/core/run/lock-state.ts"),
]);

const { signal } = new AbortController();
const env = { HCLOUD_TOKEN: "the-token-of-the-cloud", ALERT_URL: "https://localhost:1/the-secret-hook" };
const text = `version: 1
name: shop
provider: hetzner
engine: { install: never, api: "off" }
firewall: { operators: [203.0.113.7/32] }
watch:
  notify: { webhook: "\${ALERT_URL:-}" } # to the team
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain }
  workers: { role: worker, machines: node1 }
  boxes: { role: none, machines: box1 }
`;

/** A cluster on the simulated world, which stands for a cloud. A unit that is started there is a watcher in this process. */
async function openShop() {
  await using made = new AsyncDisposableStack();
  const folder = made.use(await temporaryFolder());
  made.use(holdWorld(folder.path));
  changeWorld(folder.path, () => ({ hasSwarmLabels: true }));
  const clock = new JumpingClock(Date.now());
  const around = { now: () => clock.now() };
  const cwd = path.join(folder.path, "ann");
  const file = path.join(cwd, "cluster.yml");
  const seen = { operators: [], argv: [], scripts: [], events: [], uploads: [], isBroken: false };
  const running = new Map();
  const stop = async (name) => {
    await running.get(name)?.();
    return running.delete(name);
  };
  made.defer(() => Promise.all([...running.keys()].map(stop)));

  const hetzner = async () => {
    const plugin = worldProvider(folder.path, { firewall: "provider" }, around);
    const ours = (machine) => ({ ...machine, provider: "hetzner" });
    const open = async (context) => {
      const { list, create, shared, ...provider } = await plugin.open(context);
      return {
        ...provider,
        list: async (...args) => (await list(...args)).map(ours),
        create: async (...args) => (await create(...args)).map((one) => ({ ...one, machine: ours(one.machine) })),
        shared: {
          ...shared,
          inspect: async ({ firewall }) => (`${firewall.operators}` === `${seen.operators}` ? [] : ["change 22/tcp"]),
          ensure: async ({ firewall }) => void Object.assign(seen, { operators: firewall.operators }),
        },
      };
    };
    return { ...plugin, name: "hetzner", open };
  };
  const answers = {
    "look for Node.js": () => "belt.systemd=yes\nbelt.processor=x86_64\n",
    "try belt": (name) => (seen.uploads.includes(name) ? "" : undefined),
    "look for libatomic": () => "",
    "unpack belt": () => "",
    "install the watcher": (name) => stop(name).then(() => ""),
    "read the watcher's log": () =>
      `belt.NRestarts=0\nbelt.CPUUsageNSec=${1e9 * (seen.cpuSeconds?.shift() ?? 0)}\nthe cloud refuses ${env.HCLOUD_TOKEN}`,
    "remove the watcher": async (name) => ((await stop(name)) ? "belt.found=yes\n" : ""),
    "start the watcher": async (name) => {
      if (seen.isBroken) return "";
      const there = path.join(folder.path, name);
      await cp(cwd, there, { recursive: true, filter: (from) => !from.includes("/lock") });
      const ending = new AbortController();
      const run = (cluster) => cluster.watch.run({ runsOn: name }, ending.signal);
      const ended = using(run, there, { username: "root", emit: () => {} }).catch(() => {});
      running.set(name, () => Promise.all([ending.abort(), ended]));
      return "";
    },
  };
  const connectFrom = (isInside) => async (target, inner) => {
    const connection = await worldConnect(folder.path, { ...around, isInside })(target, inner);
    const exec = async (argv, options) => {
      seen.argv.push(argv.join(" "));
      const answer = answers[/^# beltkit: (.*)/.exec(String(options.stdin))?.[1]];
      if (!answer) return await connection.exec(argv, options);
      seen.scripts.push(options.stdin);
      await seen.onScript?.(String(options.stdin));
      const stdout = await answer(target.name);
      return { code: stdout === undefined ? 127 : 0, stdout: stdout ?? "", stderr: "" };
    };
    return { ...connection, exec, writeFile: async () => void seen.uploads.push(target.name) };
  };
  const using = async (work, at = cwd, change = {}) => {
    const emit = (event) => seen.events.push(event);
    const deps = testDependencies(at, {
      clock,
      env,
      connect: connectFrom(at !== cwd),
      providers: { hetzner },
      emit,
      ...change,
    });
    const target = { kind: "file", path: path.join(at, "cluster.yml"), found: true };
    await using cluster = await openTarget({ path: path.join(at, ".belt") }, { target, sets: [] }, deps);
    return await work(cluster);
  };
  await mkdir(cwd);
  await writeFile(file, text);
  await writeFile(path.join(cwd, "belt"), "a single executable");
  await using((cluster) => cluster.up(accepting, signal));
  seen.uploads.length = 0;
  const opened = made.move();
  return {
    cwd,
    file,
    seen,
    stop,
    with: using,
    install: (...names) => using((cluster) => cluster.watch.install(names, { program: "belt" }, signal)),
    watchers: async () => (await using(({ watch }) => watch.status(signal))).watchers.map(({ who }) => who).sort(),
    changes: async () => (await using((cluster) => cluster.plan({}, signal))).changes,
    health: () => using(async (one) => one.health(await one.observe({ swarm: true }, signal), {}, signal)),
    address: (name) => readWorld(folder.path).machines[name].machine.privateAddress,
    activate: (name) =>
      changeWorld(folder.path, ({ swarms }) => {
        const [[id, swarm]] = Object.entries(swarms);
        const nodes = swarm.nodes.map((node) => (node.on === name ? { ...node, availability: "active" } : node));
        return { swarms: { [id]: { ...swarm, nodes } } };
      }),
    minutes: (count) => clock.sleep(count * 60_000, signal),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

describe("installed watchers", () => {
  it("of an older belt are renewed by the command that the plan names", async () => {
    await using shop = await openShop();
    await shop.install("mg1");
    await shop.stop("mg1");
    changeWorld(path.dirname(shop.cwd), heartbeatsOf("0.2.0"));
    await writeFile(shop.file, (await readFile(shop.file, "utf8")).replace("watch:\n", "watch:\n  prune: 80%\n"));
    const warning = expect.objectContaining({
      what: expect.stringContaining("watch.prune"),
      fix: "belt watch install mg1",
    });
    expect((await shop.with((cluster) => cluster.plan({}, signal))).findings).toContainEqual(warning);
    await shop.with((cluster) => cluster.up(accepting, signal));
    expect(await shop.health()).toEqual([warning]);
    await shop.install("mg1");
    expect(await shop.health()).toEqual([]);
  });

  it.for(["silent", "stalled"])("that are %s get a fix that first applies an edited file", async (fault) => {
    await using shop = await openShop();
    const edit = async (from, to) => writeFile(shop.file, (await readFile(shop.file, "utf8")).replace(from, to));
    await edit("watch:\n", "watch:\n  prune: 80%\n");
    await shop.with((cluster) => cluster.up(accepting, signal));
    await shop.install("mg1");
    await shop.stop("mg1");
    if (fault === "silent") await shop.minutes(4);
    else changeWorld(path.dirname(shop.cwd), heartbeatsOf("0.2.0"));
    await edit("80%", "85%");
    expect(await shop.health()).toMatchObject([{ code: `watcher.${fault}`, fix: "belt up && belt watch install mg1" }]);
    await shop.with((cluster) => cluster.up(accepting, signal));
    await shop.install("mg1");
    expect(await shop.health()).toEqual([]);
  });

  it("are reinstalled under the watcher's lock, for which deploys wait, and copied without it", async () => {
    await using shop = await openShop();
    await shop.install("mg1");
    await shop.stop("mg1");
    shop.seen.uploads.length = 0;
    const executable = path.join(shop.cwd, "belt");
    using _ = vi
      .spyOn(own, "ownProgram")
      .mockReturnValue({ form: "single", system: "linux x64", executable, command: [executable] });
    const due = (key, value) =>
      key === "belt.watch" ? JSON.stringify({ ...JSON.parse(value), reinstall: ["mg1"], watchers: {} }) : value;
    changeWorld(path.dirname(shop.cwd), (world) => JSON.parse(JSON.stringify(world), due));
    const holders = [];
    shop.seen.onScript = async (script) => {
      if (/^# beltkit: (unpack belt|install the watcher)/.test(script))
        holders.push((await shop.with(({ state }) => state.lock(signal))).swarm?.command);
    };
    await shop.with(({ watch }) => watch.run({ once: true }, signal));
    expect(holders).toEqual([undefined, "belt watch"]);
  });

  it("get SSH and their secrets, keep tasks off their machines, are missed, and leave nothing", async () => {
    await using shop = await openShop();
    const plan = await shop.with(({ watch }) => watch.planInstall(["mg1"], { program: "belt" }, signal));
    expect(plan.credentials).toEqual(
      expect.arrayContaining(["HCLOUD_TOKEN, for Hetzner", "ALERT_URL, for the cluster file"]),
    );
    expect([shop.seen.uploads, await readFile(shop.file, "utf8")]).toEqual([[], text]);

    expect(await shop.install("mg1", "box1")).toMatchObject({ kind: "done", failures: [] });
    expect(await shop.watchers()).toEqual(["root on box1", "root on mg1"]);
    const open = ["203.0.113.7/32", `${shop.address("mg1")}/32`, `${shop.address("box1")}/32`];
    expect([shop.seen.operators, await shop.changes(), await shop.health()]).toEqual([open, [], []]);
    const journal = await readFile(path.join(shop.cwd, ".belt/shop/journal"), "utf8");
    const shown = JSON.stringify([plan, shop.seen.argv, shop.seen.events, journal]);
    for (const secret of Object.values(env)) {
      expect(shop.seen.scripts.join()).toContain(secret);
      expect(shown).not.toContain(secret);
    }
    expect(await shop.install("mg1")).toMatchObject({ kind: "done" });
    expect(shop.seen.uploads.sort()).toEqual(["box1", "mg1"]);

    const refused = { code: "guard.watcher" };
    await shop.with(async ({ nodes }) => {
      await expect(nodes.change(["mg1"], { change: { kind: "activate" } }, signal)).rejects.toMatchObject(refused);
      await expect(nodes.join(["box1"], { leader: "mg1", role: "worker" }, signal)).rejects.toMatchObject(refused);
    });
    const installed = await readFile(shop.file, "utf8");
    await writeFile(shop.file, installed.replace("availability: drain", "availability: active"));
    await expect(shop.changes()).rejects.toThrow(
      /cluster.yml:9:5.*mg1 has a watcher, so it must stay a drained manager/s,
    );
    await writeFile(shop.file, installed);
    const removed = await shop.with(({ file }) => file.edit({ kind: "remove", names: ["box1"] }));
    expect(removed.spec.watch.machines).toEqual(["mg1"]);

    await shop.stop("box1");
    shop.activate("mg1");
    await shop.minutes(4);
    expect((await shop.health()).map(({ fix }) => fix)).toEqual(
      expect.arrayContaining(["belt watch install box1", "belt swarm drain mg1"]),
    );

    expect(await shop.with(({ watch }) => watch.uninstall(undefined, signal))).toMatchObject({ kind: "done" });
    expect([await shop.watchers(), shop.seen.operators]).toEqual([[], ["203.0.113.7/32"]]);
    expect(await readFile(shop.file, "utf8")).toBe(text);
    expect(await shop.with(({ watch }) => watch.uninstall(["mg1"], signal))).toMatchObject({ kind: "unchanged" });
  });

  it("run on active managers once the file has the setting that each refusal names", async () => {
    await using shop = await openShop();
    const edit = async (from, to) => writeFile(shop.file, (await readFile(shop.file, "utf8")).replace(from, to));
    const up = () => shop.with((cluster) => cluster.up(accepting, signal));
    const activate = () => shop.with(({ nodes }) => nodes.change(["mg1"], { change: { kind: "activate" } }, signal));
    const refused = { code: "guard.watcher", hint: expect.stringContaining("watch.onActiveManagers: true") };
    await shop.install("mg1", "box1");
    shop.activate("mg2");
    await expect(shop.install("mg2")).rejects.toMatchObject(refused);
    await expect(activate()).rejects.toMatchObject(refused);
    await edit("availability: drain", "availability: active");
    await expect(up()).rejects.toThrow("unless watch.onActiveManagers is true");

    await edit("watch:\n", "watch:\n  onActiveManagers: true\n");
    expect(await activate()).toMatchObject({ kind: "done" });
    await up();
    const { notes } = await shop.with(({ watch }) => watch.planInstall(["mg2"], { program: "belt" }, signal));
    expect(notes[0]).toMatch(/a task on mg2 .* can read these credentials/);
    expect(await shop.install("mg2")).toMatchObject({ kind: "done" });
    expect([await shop.changes(), await shop.health()]).toEqual([[], []]);
    await expect(shop.install("node1")).rejects.toThrow("node1 is a worker");
    const joining = shop.with(({ nodes }) => nodes.join(["box1"], { leader: "mg1", role: "worker" }, signal));
    await expect(joining).rejects.toMatchObject({ code: "guard.watcher" });
  });

  it("are refused before anything is copied, and fail with their log if they stay silent", async () => {
    await using shop = await openShop();
    shop.activate("mg2");
    await expect(shop.install("mg1", "mg2", "node1")).rejects.toThrow(/^mg2 is not drained, node1 is a worker: /);
    await expect(shop.install("mg9")).rejects.toMatchObject({ code: "usage.no-such-machine" });
    const install = (options) => shop.with(({ watch }) => watch.install(["mg1"], options, signal));
    await expect(install({ program: "missing" })).rejects.toThrow(/there is no file .*missing/);
    await expect(install({})).rejects.toThrow(
      "belt cannot be copied to mg1: this belt runs from source code, not from a package or an executable",
    );
    await writeFile(shop.file, text.replace("node1", '"node[1:9]"'));
    await expect(shop.install("mg1")).rejects.toMatchObject({ hint: "Apply it first: belt up" });
    await writeFile(shop.file, text);
    expect([shop.seen.uploads, shop.seen.operators]).toEqual([[], ["203.0.113.7/32"]]);

    shop.seen.isBroken = true;
    const { kind, failures } = await shop.install("mg1");
    expect([kind, failures[0].error.message]).toEqual([
      "failed",
      "the watcher on mg1 did not send a heartbeat within 90 s. Its log ends with:\nthe cloud refuses [secret]",
    ]);
    // One that computes is still starting.
    shop.seen.cpuSeconds = [40, 80, 81];
    expect((await shop.install("mg1")).failures[0].error.message).toContain("within 270 s");

    const unit = await shop.with(({ watch }) => watch.unit({}));
    expect(unit).toContain("# This cluster uses: HCLOUD_TOKEN, ALERT_URL\n");
    expect(unit).toContain(`Environment=BELT_HOME=${shop.cwd}/.belt\n`);
    for (const secret of Object.values(env)) expect(unit).not.toContain(secret);
  });
});

describe("belt watch install", () => {
  it.each([
    [{ answers: ["y"] }, [], 0, 1],
    [{ answers: ["n"] }, [], 1, 0],
    [{}, [], 2, 0],
    [{}, ["--yes"], 0, 1],
  ])("lists the credentials, and asks: %j %j", async (setting, flags, code, installs) => {
    const calls = [];
    const watch = {
      planInstall: async () => ({ credentials: ["the key"], notes: [], file: { path: "f", before: "", after: "" } }),
      install: async (names) => {
        calls.push(names);
        return anOutcome();
      },
    };
    const library = libraryOf(fakeCluster({ watch }));
    const run = await belt(["watch", "install", "mg[1:2]", ...flags], { ...setting, library });
    expect(run.stderr).toContain("These credentials will be stored on mg[1:2], readable only by root:\n  - the key\n");
    expect([run.code, calls]).toEqual([code, Array(installs).fill(["mg1", "mg2"])]);
  });
});

describe("what a watcher gets", () => {
  const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
  const handover = (provider, env, change = {}, machine = {}) =>
    handoverOf(
      {
        spec: aSpec([aMachineSpec("mg1", { provider })], { provider, ...change }),
        deps: { env, providers },
        given: { hidden: [] },
        folder: { keys: "" },
        vault: { read: async () => undefined, isLocked: async () => false },
      },
      [aMachine("mg1", undefined, { provider, region: "eu-west-1", ...machine })],
    );
  const backup = (to) => ({ backup: { to, everyMs: 1, recipients: [] } });

  it("is OpenStack's whole login in one variable", async () => {
    const login = { OS_APPLICATION_CREDENTIAL_ID: "a1", OS_APPLICATION_CREDENTIAL_SECRET: "its-secret" };
    const { credentials, variables } = await handover("openstack", { OS_AUTH_URL: "https://localhost:1", ...login });
    expect(credentials).toContain("the application credential a1, for OpenStack");
    expect(variables).toEqual({ BELT_OPENSTACK_CREDENTIALS: expect.stringContaining("its-secret") });
  });

  it.each([
    ["local", {}, {}, "the provider local works only on this host"],
    ["hetzner", env, { providerPaths: { hetzner: "./own.js" } }, "works only on this host"],
    ["azure", { AZURE_SUBSCRIPTION_ID: "s" }, {}, "needs AZURE_TENANT_ID, AZURE_CLIENT_ID, AZURE_CLIENT_SECRET"],
    ["aws", { ...keys, AWS_PROFILE: "me" }, {}, "AWS_PROFILE is set"],
    ["aws", { ...keys, AWS_SESSION_TOKEN: "t" }, {}, "AWS_SESSION_TOKEN is set"],
    ["ssh", { BELT_PASSPHRASE: "p" }, backup("backups"), "backup.to is a relative path on this host"],
    ["ssh", {}, backup("/srv/backups"), "needs BELT_PASSPHRASE for the backups"],
    ["ssh", { BELT_PASSPHRASE: "p" }, backup("s3://b"), "AWS_SECRET_ACCESS_KEY for the bucket"],
    ["ssh", {}, { dns: { provider: "cloudflare" } }, "needs CLOUDFLARE_API_TOKEN for Cloudflare"],
    ["ssh", {}, { dns: { provider: "nimbus" } }, "the DNS service nimbus works only on this host"],
  ])("is refused on %s with %j and %j", async (provider, env, change, message) => {
    await expect(handover(provider, env, change)).rejects.toThrow(message);
  });

  it("is refused beside a host that lacks the cluster's key", async () => {
    await expect(handover("ssh", {}, {}, { given: { taken: false } })).rejects.toThrow("only your personal SSH key");
  });

  it.each(["http", "https"])("has a warning if backups refuse the bucket's server: %s", async (scheme) => {
    const env = { ...keys, BELT_PASSPHRASE: "p", AWS_ENDPOINT_URL_S3: `${scheme}://s3.test` };
    const { notes } = await handover("ssh", env, backup("s3://b"));
    expect(notes.join().includes("will fail")).toBe(scheme === "http");
  });

  it("is no more than it needs", async () => {
    const { variables } = await handover("aws", { ...keys, ...env, BELT_PASSPHRASE: "p", BELT_KEYS: "k" });
    expect(variables).toEqual({ ...keys, AWS_DEFAULT_REGION: "eu-west-1" });
  });

  it("includes the credentials for DNS once, and a note about hooks", async () => {
    const change = { dns: { provider: "aws" }, hooks: { beforeDrain: "./pause" } };
    const { credentials, notes } = await handover("aws", keys, change);
    expect(credentials.filter((line) => line.includes("AWS_ACCESS_KEY_ID"))).toHaveLength(1);
    expect(notes).toContainEqual(expect.stringMatching(/hooks will run as root/));
    const { variables } = await handover("ssh", { CLOUDFLARE_API_TOKEN: "t" }, { dns: { provider: "cloudflare" } });
    expect(variables).toEqual({ CLOUDFLARE_API_TOKEN: "t" });
  });

  it("has a file that names no other files, also through aliases", () => {
    const file = `host: { files: [{ path: /a, from: a }], timezone: &zone UTC }\ngroups:\n  a: { host: {}, size: \${SIZE}, labels: { zone: *zone } }\n`;
    expect(withoutHostSettings(file, ["a"])).toBe(`groups:\n  a: { size: \${SIZE}, labels: { zone: &zone UTC } }\n`);
  });

  it.each([
    ["package", "darwin arm64", "v26.0.0", { node: "/bin/node", hasPackage: true }],
    ["package", "linux x64", "v27.1.0", { node: "/bin/node", hasPackage: true }],
    ["package", "linux x64", "v24.21.0", { executable: "/own", hasPackage: true }],
    ["single", "linux x64", "v24.0.0", { executable: "/own", hasPackage: false }],
    ["package", "linux arm64", "v18.20.0", "with Node.js v18.20.0, and this host is linux arm64"],
    ["single", "darwin x64", "v24.0.0", "this executable is for darwin x64"],
  ])("is a program that fits: a %s on %s, for a machine with Node.js %s", (form, system, nodeVersion, expected) => {
    const platform = { name: "mg1", processor: "x86_64", node: "/bin/node", nodeVersion };
    const choose = () => deliveryFor(platform, { form, system, executable: "/own" });
    if (typeof expected === "string") expect(choose).toThrow(expected);
    else expect(choose()).toEqual(expected);
  });
});

describe("the unit", () => {
  const settings = (folder, executable = "/usr/bin/env") => ({
    cluster: "shop",
    program: [executable, `${folder}/bin.js`],
    options: ["--metrics", "[::1]:9650"],
    uid: 0,
    folder,
    variables: { BELT_HOME: `${folder}/.belt` },
  });

  it("keeps paths as they are, and refuses those that systemd would", () => {
    expect(unitText(settings(String.raw`/a b/"5%" $x\y`)).split("\n")).toEqual(
      expect.arrayContaining([
        String.raw`WorkingDirectory=/a b/"5%%" $x\y`,
        String.raw`Environment="BELT_HOME=/a b/\"5%%\" $x\\y/.belt"`,
        String.raw`ExecStart=/usr/bin/env "/a b/\"5%%\" $$x\\y/bin.js" --cluster shop watch --metrics "[::1]:9650"`,
      ]),
    );
    expect(() => unitText(settings("/a\nExecStartPre=/x"))).toThrow("systemd does not accept the path");
    expect(() => unitText(settings("/a", "/it's/node"))).toThrow("systemd does not accept the path");
  });

  it.runIf(existsSync("/usr/bin/systemd-analyze"))("passes systemd's own check", async () => {
    await using folder = await temporaryFolder();
    const [executable, file] = [path.join(folder.path, "my 5% $node"), path.join(folder.path, "belt.service")];
    await writeFile(executable, "", { mode: 0o755 });
    await writeFile(file, unitText(settings(String.raw`/a b/"5%" $x\y`, executable)));
    const { stderr } = await promisify(execFile)("systemd-analyze", ["verify", file]);
    expect(stderr).not.toContain("belt.service");
  });
});
