import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { link, mkdir, readdir, readlink, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { openCluster } from "../../src/index.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";
import { busyboxTar } from "../support/busybox-image.ts";
import { growthDuring } from "../support/memory-growth.ts";
import type { Outside } from "../support/outside.ts";
import { endingOf, managersAndWorkers, openRig, program, type Rig, runShell } from "../support/rig.ts";

const image = "localhost:1/busybox";
const patiently = { timeout: 90_000, interval: 250 };
const idle = 'trap "exit 0" TERM; while :; do sleep 1 & wait; done';

let rig: Rig;
let folder: string;
let manager: Outside;

beforeAll(async () => {
  rig = await openRig("tasks", managersAndWorkers(2));
  expect(endingOf(await rig.up())).toBe("done");
  folder = path.dirname(path.dirname(rig.state));
  manager = await rig.machine("mg1");
  await busyboxTar(folder);
  for (const name of (await readApplets()).filter((one) => one !== "sh" && one !== "busybox"))
    await symlink("busybox", path.join(folder, "image/bin", name));
  const load = (name) => `tar -C image -c . | belt ssh ${name} --sudo -- docker import - ${image}`;
  expect((await shell(["mg1", "node1", "node2"].map(load).join(" && "))).code).toBe(0);
  await manager.script("docker network create -d overlay back; printf hunter2 | docker secret create key -");
  await create("web", idle, "--replicas=2", "--constraint=node.role==worker", "--replicas-max-per-node=1");
  await create(
    "shop_db",
    idle,
    "--constraint=node.hostname==node1",
    "--label=com.docker.stack.namespace=shop",
    "--label=traefik.enable=true",
    "--container-label=traefik.enable=true",
    "--network=name=back,alias=db",
    "--secret=key",
    "--env=COLOR=red",
    "--publish=8080:80",
    "--mount=type=volume,source=data,target=/data",
  );
  await running("web", 2);
  await running("shop", 1);
}, 300_000);

afterAll(() => rig?.[Symbol.asyncDispose](), 120_000);

const readApplets = async () => (await shell("/bin/busybox --list")).output.trim().split("\n");
const shell = (line) => runShell(folder, line);
const create = (name, script, ...options) =>
  manager.run(
    ...["docker", "service", "create", "-d", "--no-resolve-image", `--name=${name}`, ...options, image],
    ...["/bin/sh", "-c", script],
  );
const tasks = async (...words) => JSON.parse((await rig.belt("ps", "--json", ...words)).stdout).tasks;
const running = (name, count) =>
  vi.waitUntil(async () => (await tasks(name)).filter(({ state }) => state === "running").length === count, patiently);
const runs = async () =>
  (await manager.script("docker service ls -q --filter label=belt.run")).split("\n").slice(0, -1);

/** A program whose output is looked at while it runs. */
function start([command, ...words]) {
  const child = spawn(command, words, { cwd: folder });
  const seen = { stdout: "", stderr: "" };
  for (const stream of ["stdout", "stderr"])
    child[stream].on("data", (chunk) => {
      seen[stream] += chunk;
    });
  return {
    child,
    seen,
    code: once(child, "close").then(([code]) => code),
    shows: (text, stream = "stdout") => expect.poll(() => seen[stream], patiently).toMatch(text),
    [Symbol.dispose]: () => child.kill("SIGKILL"),
  };
}

describe("belt exec", () => {
  it("finds a task by service, slot, node or id, and never guesses", async () => {
    for (const { name, id, node, containerId } of await tasks("web"))
      for (const one of [name, `web.${node}`, id.slice(0, 12)])
        expect((await rig.belt("exec", one, "hostname")).stdout).toBe(containerId.slice(0, 12));
    const both = await rig.belt("exec", "web", "hostname");
    expect([both.code, both.stdout]).toEqual([2, ""]);
    expect(both.stderr).toMatch(/web has 2 running tasks:\n +web\.1 on node\d.*\n +web\.2 on node\d/);
    expect((await rig.belt("exec", "db", "true")).stderr).toContain("Did you mean shop_db?");
  });

  it("passes input, both outputs, options and the exit code on", async () => {
    const script = "echo $A $(id -u) $PWD; echo oops >&2; exit 7";
    const ended = await rig.belt("exec", "-e", "A=b c", "-u", "12", "-w", "/bin", "shop_db", "--", "sh", "-c", script);
    expect(ended).toMatchObject({ code: 7, stdout: "b c 12 /bin", stderr: "oops\n" });
    await writeFile(path.join(folder, "noise"), randomBytes(20_000_000));
    expect(await shell("belt exec shop_db cat < noise | cmp - noise")).toEqual({ code: 0, output: "" });
    expect(await shell("yes | belt exec shop_db -- sh -c 'head -1; exit 4'")).toEqual({ code: 4, output: "y\n" });
    expect(await shell("belt exec shop_db yes | head -1")).toEqual({ code: 0, output: "y\n" });
    expect((await rig.belt("exec", "-it", "shop_db", "tty")).stdout).toMatch(/^\/dev\/pts\//);
    expect([126, 127]).toContain((await rig.belt("exec", "shop_db", "nothing")).code);
    expect((await rig.belt("exec", "shop_db", "ps")).stdout).not.toContain("yes");
  });

  it.each(["SIGINT", "SIGTERM"])("ends the command and its children on %s", async (signal) => {
    const script = 'trap "echo bye; exit" TERM; sleep 777 & echo up; wait';
    using run = start([...program, "exec", "shop_db", "--", "sh", "-c", script]);
    await run.shows("up");
    run.child.kill(signal);
    expect([await run.code, run.seen.stdout]).toEqual([130, "up\nbye\n"]);
    expect((await rig.belt("exec", "shop_db", "ps")).stdout).not.toContain("sleep 777");
  });

  it("has a terminal with a size, resizes and Ctrl-C, and restores ours", async () => {
    const belt = quoteCommand([...program, "exec", "shop_db"]);
    const line = `tty > tty; stty rows 31 cols 97; stty -g > before; ${belt}; echo code=$?; stty -g > after`;
    using run = start(["script", "-qec", line, "/dev/null"]);
    const type = (keys) => run.child.stdin.write(keys);
    await run.shows("/ #");
    type("stty size\r");
    await run.shows("31 97");
    await shell('stty -F "$(cat tty)" rows 40 cols 120');
    type('until [ "$(stty size)" = "40 120" ]; do sleep 0.1; done; echo size$((1+1)); sleep 888\r');
    await run.shows("size2");
    await expect.poll(async () => (await rig.belt("exec", "shop_db", "ps")).stdout, patiently).toContain("sleep 888");
    type("\x03");
    await run.shows(/\^C.*\/ #/s);
    type("exit 5\r");
    await run.shows("code=5");
    await run.code;
    expect((await shell("cmp before after")).code).toBe(0);
  });
});

it("belt cp copies files and folders both ways, and no link that leads out", async () => {
  const at = (...parts) => path.join(folder, ...parts);
  await mkdir(at("site/sub"), { recursive: true });
  await writeFile(at("site/sub/@a b"), randomBytes(5_000_000), { mode: 0o755 });
  await link(at("site/sub/@a b"), at("site/twin"));
  await symlink("sub/@a b", at("site/in"));
  await symlink("/etc/passwd", at("site/out"));
  const copies = [
    "site shop_db:/data",
    "site shop_db:/data/named",
    "site/. shop_db:/data/named/sub",
    "site/in shop_db:/one",
  ];
  expect(await shell(copies.map((words) => `belt cp ${words}`).join(" && "))).toEqual({ code: 0, output: "" });
  const listed = await rig.belt("exec", "shop_db", "--", "stat", "/data/site/out", "/data/named/sub/twin", "/one");
  expect(listed.code).toBe(0);

  const back = await rig.belt("cp", "shop_db:/data/site", "back");
  expect([back.code, back.stderr]).toEqual([0, expect.stringMatching(/^site\/out was not copied: /)]);
  expect((await readdir(at("back"))).sort()).toEqual(["in", "sub", "twin"]);
  expect(await readlink(at("back/in"))).toBe("sub/@a b");
  expect((await stat(at("back/twin"))).mode & 0o777).toBe(0o755);
  const again =
    "belt cp shop_db:/data/site/in back/sub && belt cp shop_db:/one . && belt cp shop_db:/data/site/sub/. back";
  const same = ["back/sub/in", "one", "back/@a b", "back/twin"].map((file) => `cmp site/twin '${file}'`);
  expect(await shell([again, ...same].join(" && "))).toEqual({ code: 0, output: "" });

  for (const [from, to, message] of [
    ["shop_db:/none", ".", "shop_db.1 has no /none"],
    ["shop_db:/run/secrets/key", ".", "which docker cp cannot access"],
    ["one", "shop_db:/dev/shm", "which docker cp cannot access"],
    ["shop_db:/one", "none/x", "there is no folder"],
    ["one", "shop_db:/none/x", "shop_db.1 has no folder /none"],
    ["shop_db:/data/site", "one", "is not a folder"],
    ["site", "shop_db:/one", "cannot overwrite non-directory"],
  ])
    expect((await rig.belt("cp", from, to)).stderr).toContain(message);
  expect((await readdir(folder)).filter((name) => name.startsWith(".belt-cp"))).toEqual([]);
});

it("belt ps says why tasks wait or fail, and belt stats what they use", async () => {
  const once = "--restart-condition=none";
  await create("nowhere", idle, "--constraint=node.labels.disk==ssd");
  await create("crash", "exit 3", once);
  await create(
    "sick",
    idle,
    once,
    "--health-cmd=echo no database; false",
    "--health-interval=1s",
    "--health-retries=1",
  );
  await create("greedy", "exec tail /dev/zero", once, "--limit-memory=16m");
  await create("busy", "exec yes > /dev/null", "--limit-cpu=0.2", "--limit-memory=64m", "--stop-grace-period=0s");
  const reasons = async () => (await tasks("nowhere", "crash", "sick", "greedy")).map(({ reason }) => reason);
  await expect
    .poll(reasons, patiently)
    .toEqual([
      "it ended with exit code 3",
      expect.stringContaining("memory"),
      "no node fits: no available node meets the constraint node.labels.disk==ssd",
      "its health check fails: no database",
    ]);
  expect((await rig.belt("ps")).stdout).toMatch(
    /^crash\.1 +\w{12} +\w+ +failed +\d+s +\S+ +it ended with exit code 3$/m,
  );
  expect((await rig.belt("exec", "crash", "true")).stderr).toContain("no task of crash is running");
  await running("busy", 1);
  const [busy] = JSON.parse((await rig.belt("stats", "busy", "--json")).stdout).tasks;
  expect(busy).toMatchObject({ name: "busy.1", memoryLimitBytes: 64 * 1024 ** 2, processes: 1 });
  expect(busy.cpuPercent).toBeGreaterThan(0);
  expect(busy.cpuPercent).toBeLessThan(40);
  await manager.script("docker service rm nowhere crash sick greedy busy");
});

it("belt logs gives whole lines and characters where the engine has cut them", async () => {
  await create("wide", `echo one; yes € | head -20000 | tr -d '\\n'; echo; echo end; ${idle}`, "--log-driver=local");
  const last = async (count) => (await rig.belt("logs", "wide", "--raw", "-n", count)).stdout;
  await expect.poll(() => last("1"), patiently).toBe("end");
  expect(await last("2")).toBe(`${"€".repeat(20_000)}\nend`);
  expect(await last("4")).toMatch(/^one\n€+\nend$/);
  await manager.script("docker service rm wide");
});

describe("belt run", () => {
  it("has the service's secrets, variables, mounts and networks, and gives bytes and exit code", async () => {
    const script = "cat /run/secrets/key; echo $COLOR $X >/data/ran; nslookup db >/dev/null; ping -c1 db >&2; exit 9";
    const ended = await rig.belt("run", "shop_db", "-e", "X=1", "--entrypoint", "sh", "--", "-c", script);
    expect(ended).toMatchObject({ code: 9, stdout: "hunter2", stderr: expect.stringContaining("PING db (10.") });
    expect((await rig.belt("exec", "shop_db", "cat", "/data/ran")).stdout).toBe("red 1");
    // Docker Engine 20.10 drops the newline after a line of more than 16 KiB.
    const bytes = `${process.env["BELT_TEST_ENGINE"] === "20.10" ? "gzip -nc" : "cat"} /bin/busybox`;
    const same = await shell(`belt run web -- ${bytes} | cmp - <(belt exec web.1 -- ${bytes} </dev/null)`);
    expect(same).toEqual({ code: 0, output: "" });
    const missing = await rig.belt("run", "web", "nothing");
    expect([missing.code, missing.stderr]).toEqual([1, expect.stringContaining("its image has no command nothing")]);
    expect(await runs()).toEqual([]);
  });

  it("is no member of the stack, goes with Ctrl-C, and is cleared after a kill", async () => {
    const words = [...program, "run", "shop_db", "--", "sh", "-c", `echo up; ${idle}`];
    using stopped = start(words);
    await stopped.shows("up");
    const [own] = await runs();
    const { Spec, Endpoint } = await manager.queryEngine(`/services/${own}`);
    expect(JSON.stringify([Spec, Endpoint])).not.toMatch(/traefik|namespace|Aliases|8080/);
    expect((await tasks("shop")).map(({ name }) => name)).toEqual(["shop_db.1"]);

    using killed = start(words);
    await killed.shows("up");
    killed.child.kill("SIGKILL");
    await killed.code;
    expect(await runs()).toHaveLength(2);
    expect((await rig.belt("run", "web", "true")).stderr).toMatch(
      /^Removed the service belt-run-shop_db-\w+, left over from/,
    );
    expect(await runs()).toEqual([own]);

    stopped.child.kill("SIGINT");
    expect(await stopped.code).toBe(130);
    expect(await runs()).toEqual([]);
    const containers = await (await rig.machine("node1")).containers();
    expect(containers.filter(({ labels }) => labels["com.docker.swarm.service.name"] === Spec.Name)).toEqual([]);
  });
});

describe("belt logs", () => {
  const counting = (pause) => `trap "exit 0" TERM; i=0; while :; do echo $HOSTNAME $((i+=1)); sleep ${pause}; done`;
  const linesOf = (text) =>
    text
      .split("\n")
      .filter((line) => line.endsWith("}"))
      .map((line) => JSON.parse(line));

  /** Every task has counted from 1, without a gap or a repeat. */
  function expectComplete(lines, count) {
    const byTask = [...Map.groupBy(lines, ({ taskId }) => taskId).values()];
    expect(byTask).toHaveLength(count);
    for (const own of byTask)
      expect(own.map(({ text }) => Number(text.split(" ")[1]))).toEqual(own.map((_, i) => i + 1));
  }

  it("follows a task that moves, and merges ended tasks with running ones by time", async () => {
    await create("count", counting(0.1), "--constraint=node.hostname==node1");
    await create("beside", counting(0.1), "--constraint=node.hostname==mg1", "--tty");
    await running("count", 1);
    await running("beside", 1);
    using run = start([...program, "logs", "count", "-f", "--json"]);
    await run.shows('"node":"node1"');
    const move = "--constraint-rm node.hostname==node1 --constraint-add node.hostname==node2";
    await manager.script(`docker service update -d --no-resolve-image ${move} count`);
    await run.shows(/"node":"node2".* 20"/);
    expectComplete(linesOf(run.seen.stdout), 2);

    const all = linesOf((await rig.belt("logs", "count", "beside", "--json")).stdout);
    expectComplete(all, 3);
    expect(all.map(({ time }) => time)).toEqual(all.map(({ time }) => time).sort());
    expect((await rig.belt("logs", "count", "-n", "1")).stdout).toMatch(
      /^count\.1@node1: \w+ \d+\ncount\.1@node2: \w+ \d+$/,
    );
    expect((await rig.belt("logs", "count.node1", "--since", "1ms")).stdout).toBe("");
    await manager.script("docker service rm count beside");
    expect([await run.code, run.seen.stderr]).toEqual([0, ""]);
  });

  it("resumes after a broken connection, without a gap or a repeat", async () => {
    await create("steady", counting(0.1), "--constraint=node.hostname==node1");
    await running("steady", 1);
    using run = start([...program, "logs", "steady", "-f", "--json"]);
    await run.shows('"node":"node1"');
    await (await rig.machine("node1")).signalSshd("SIGKILL");
    await run.shows(/^belt: log lines from node1 are missing: /, "stderr");
    await run.shows(` ${linesOf(run.seen.stdout).length + 70}"`);
    expectComplete(linesOf(run.seen.stdout), 1);
    await manager.script("docker service rm steady");
  });

  it("keeps a long line whole, and shows control characters", async () => {
    await create("odd", "printf '%040000d\\n\\033[2Jlast' 7", "--restart-condition=none");
    await expect.poll(async () => (await tasks("odd"))[0]?.state, patiently).toBe("complete");
    const { stdout } = await rig.belt("logs", "odd");
    expect(stdout.replace(/^odd\.1@\w+: /gm, "")).toBe(`${"7".padStart(40_000, "0")}\n\\u001b[2Jlast`);
  });

  it("holds on to little of 300 MB, also with a slow reader", async () => {
    const script = "yes $(printf %0999d 1) | head -n 150000";
    const options = ["--replicas=2", "--restart-condition=none", "--log-driver=json-file", "--log-opt=max-size=1g"];
    await create("flood", script, ...options);
    const states = async () => (await tasks("flood")).map(({ state }) => state);
    await expect.poll(states, patiently).toEqual(["complete", "complete"]);
    const belt = quoteCommand([...program, "logs", "flood"]);
    const piped = await shell(`NODE_OPTIONS=--max-old-space-size=64 ${belt} | (sleep 3; wc -l)`);
    expect(piped.output).toBe("300000\n");

    // Buffers lie outside of that heap.
    await using cluster = await openCluster({ cwd: folder });
    let count = 0;
    const grownMiB = await growthDuring(async () => {
      for await (const lines of cluster.tasks.logs(["flood"], {}, new AbortController().signal)) {
        if (count === 0) await delay(3000);
        count += lines.length;
      }
    });
    expect(count).toBe(300_000);
    expect(grownMiB).toBeLessThan(64);
    await manager.script("docker service rm flood");
  });

  it("spends one line on a node that dies, and goes on with the others", async () => {
    await create("each", counting(0.2), "--mode=global");
    await running("each", 3);
    using run = start([...program, "logs", "each", "-f"]);
    await run.shows("each.node2:");
    const lost = await rig.machine("node2");
    await lost.link("down");
    const expectPartial = async () => {
      const [logs, stats] = await Promise.all([rig.belt("logs", "each", "web"), rig.belt("stats")]);
      expect([logs.code, stats.code]).toEqual([3, 3]);
      expect(logs.stderr).toMatch(/^belt: log lines from node2 are missing: .*\n$/);
      expect(logs.stdout).toContain("each.node1:");
      expect(stats.stderr).toMatch(/^belt: no statistics from node2: .*\n$/);
      expect(stats.stdout).toContain("each.node1");
    };
    await expectPartial(); // before the managers know
    await run.shows("node2", "stderr");
    await expect.poll(async () => (await tasks("each.node2"))[0]?.reason, patiently).toBe("its node is down");
    await expectPartial();
    expect((await rig.belt("exec", "each.node2", "true")).code).toBe(255);
    run.seen.stdout = "";
    await run.shows("each.node1:");
    expect(run.seen.stderr).toMatch(/^belt: log lines from node2 are missing: .*\n$/);
    await lost.link("up");
    await run.shows(/each\.node2: +\w+ 1\n/);
    run.child.kill("SIGINT");
    expect(await run.code).toBe(130);
  });
});
