import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import path from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { openCluster } from "../../src/index.ts";
import type { Outside } from "../support/outside.ts";
import { askServer, portServerTar, serverCommand, serverPorts } from "../support/port-server.ts";
import { endingOf, managersAndWorkers, openRig, type Rig, runShell } from "../support/rig.ts";

const image = "localhost:1/server";
const patiently = { timeout: 90_000, interval: 250 };
const { loopback, loopback6, ownAddress } = serverPorts;

let rig: Rig;
let folder: string;
let manager: Outside;
let worker: Outside;

beforeAll(async () => {
  rig = await openRig("forward", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  folder = path.dirname(path.dirname(rig.state));
  [manager, worker] = await Promise.all([rig.machine("mg1"), rig.machine("node1")]);
  const tar = await portServerTar(folder);
  const load = (name) => `belt ssh ${name} --sudo -- docker import - ${image} < ${tar}`;
  expect((await runShell(folder, ["mg1", "node1"].map(load).join(" && "))).code).toBe(0);
  await manager.script("docker network create -d overlay --internal back");
  await create("db", "--network=back", "--constraint=node.hostname==node1");
  await create("none", "--replicas=0");
  await running("db");
}, 300_000);

afterAll(() => rig?.[Symbol.asyncDispose](), 120_000);

const create = (name, ...options) =>
  manager.run(
    ...["docker", "service", "create", "-d", "--no-resolve-image", "--restart-delay=1s", `--name=${name}`],
    ...[...options, image, ...serverCommand],
  );
const update = (words) => manager.script(`docker service update -d --no-resolve-image ${words}`);
const runningTasks = async (name) =>
  JSON.parse((await rig.belt("ps", "--json", name)).stdout).tasks.filter(({ state }) => state === "running");
const running = (name, count = 1) => vi.waitUntil(async () => (await runningTasks(name)).length === count, patiently);
const hostnameOf = async (name) => (await runningTasks(name))[0].containerId.slice(0, 12);
const relaysOn = async (machine) => Number(await machine.script("grep -lx belt-forward /proc/[0-9]*/comm | wc -l"));
const answer = async (port, line) => text((await askServer(port, line)).end());

/** Everything that arrives, without closing our half as `text` would. */
async function received(socket) {
  const chunks = [];
  await once(
    socket.on("data", (chunk) => chunks.push(chunk)),
    "end",
  );
  return Buffer.concat(chunks).toString();
}

/** A connection whose echo has been seen to work. */
async function echoing(port) {
  const socket = await askServer(port, "echo");
  socket.write("?");
  await once(socket, "data");
  return socket.pause();
}

/** The command, with a free local port for each of the task's. */
async function forward(name, ...remote) {
  const run = rig.start("forward", name, ...remote.map((port) => `0:${port}`), "--json");
  const first = await run.event(({ event }) => event === "forwarding");
  const ports = first.ports.map(({ local }) => local);
  return { ...run, first, ports, port: ports[0], [Symbol.dispose]: run.kill };
}

it("reaches a server on the loopback or overlay address of an image without a shell, and leaves nothing after Ctrl-C", async () => {
  const listeners = () => worker.script("ss -Hltn | sort");
  const before = await listeners();
  using run = await forward("db", loopback, ownAddress);
  expect(run.first).toMatchObject({ task: "db.1", node: "node1", ports: [{ address: "127.0.0.1" }, {}] });
  const name = await hostnameOf("db");
  for (const port of run.ports) expect(await answer(port, "name")).toBe(name);
  expect((await runShell(folder, `ss -Hltn 'sport = :${run.port}'`)).output).toMatch(
    /^LISTEN.* 127\.0\.0\.1:\d+ .*\n$/,
  );
  expect([await relaysOn(worker), await listeners()]).toEqual([1, before]);
  const open = await echoing(run.port);
  const cut = expect(received(open.resume())).rejects.toMatchObject({ code: "ECONNRESET" });
  run.interrupt();
  expect(await run.ended).toMatchObject({ code: 130, stderr: "" });
  await cut;
  await expect.poll(() => relaysOn(worker), patiently).toBe(0);
});

it("reaches a server that listens only on ::1", async ({ skip }) => {
  if (!existsSync("/proc/net/if_inet6")) skip("the kernel has no IPv6");
  using run = await forward("db.1", loopback6);
  expect(await answer(run.port, "name")).toBe(await hostnameOf("db"));
});

it("carries 500 connections at once, and leaves nothing after a kill", async () => {
  using run = await forward("db", loopback);
  const sockets = await Promise.all(Array.from({ length: 500 }, () => echoing(run.port)));
  const answers = await Promise.all(sockets.map((socket, index) => text(socket.end(`${index} `))));
  expect(answers).toEqual(sockets.map((_, index) => `${index} end`));
  (await echoing(run.port)).on("error", () => {});
  run.kill();
  await expect.poll(() => relaysOn(worker), patiently).toBe(0);
});

it("passes half-closes and resets both ways", async () => {
  using run = await forward("db", loopback);
  expect(await text((await askServer(run.port, "count")).end(Buffer.alloc(5_000_000)))).toBe("5000000");
  const speaker = await askServer(run.port, "listen");
  expect(await received(speaker)).toBe("");
  speaker.end(Buffer.alloc(3_000_000));
  await expect.poll(() => answer(run.port, "heard"), patiently).toBe("3000000");

  const bystander = await echoing(run.port);
  // Node.js takes a reset for an end if it arrives together with data, so a second client reports it.
  const client = `exec 3<>/dev/tcp/127.0.0.1/${run.port}; echo reset >&3; LC_ALL=C cat <&3`;
  expect((await runShell(folder, client)).output).toMatch(/^part.*reset by peer/);
  const flooded = await askServer(run.port, "send 100000");
  await once(flooded, "data");
  flooded.resetAndDestroy();
  expect(await text(bystander.end("still "))).toBe("still end");
  // The server forks for each connection.
  await expect.poll(() => worker.script("grep -lx perl /proc/[0-9]*/comm | wc -l"), patiently).toBe("1\n");
});

it("holds back a writer whose reader stalls, and no other connection", async () => {
  using run = await forward("db", loopback);
  const block = randomBytes(1024 ** 2);
  const blocks = Array.from({ length: 100 }, () => block);
  const digest = async (chunks) => {
    const hash = createHash("sha1");
    for await (const chunk of chunks) hash.update(chunk);
    return hash.digest("hex");
  };
  const [stalled, brisk] = [await askServer(run.port, "echo"), await askServer(run.port, "echo")];
  for (const socket of [stalled, brisk]) {
    for (const one of blocks) socket.write(one);
    socket.end();
  }
  const whole = await digest([...blocks, "end"]);
  expect(await digest(brisk)).toBe(whole);
  expect(stalled.writableLength).toBeGreaterThan(0);
  expect(await digest(stalled)).toBe(whole);
});

it("tells a taken local port, a service without tasks and a port where nothing listens apart", async () => {
  using run = await forward("db", 81, loopback);
  expect(await run.event(({ event }) => event === "refused")).toMatchObject({
    port: 81,
    message: expect.stringMatching(
      /^nothing listens on port 81 of db\.1 on node1; the task listens on 7001, (7002, )?7003$/,
    ),
    hint: expect.stringContaining("belt forward db.1 0:7001"),
  });
  await expect(answer(run.port, "name")).rejects.toMatchObject({ code: "ECONNRESET" });
  expect(await answer(run.ports[1], "name")).toBe(await hostnameOf("db"));

  const taken = await rig.belt("forward", "db", `${run.port}:${loopback}`);
  expect([taken.code, taken.stderr]).toEqual([2, expect.stringMatching(/already in use.*belt forward db 0:7001/s)]);
  const empty = await rig.belt("forward", "none", "0:80");
  expect([empty.code, empty.stderr]).toEqual([1, expect.stringMatching(/none has no tasks.*scale none=1/s)]);
  run.interrupt();
  expect((await run.ended).events.map(({ event }) => event)).toEqual(["forwarding", "refused"]);
});

it("follows a service through a broken connection and a replacement, and ends when it is removed", async () => {
  await create("web", "--constraint=node.hostname==node1");
  await running("web");
  await using cluster = await openCluster({ cwd: folder });
  const events = [];
  const options = { ports: [{ local: 0, remote: loopback }], onEvent: (event) => events.push(event) };
  await using forwarding = await cluster.tasks.forward("web", options, new AbortController().signal);
  const [{ local }] = forwarding.ports;
  const suspensions = () => events.filter(({ event }) => event === "suspended").length;
  const first = await answer(local, "name");

  await worker.signalSshd("SIGKILL");
  await expect.poll(suspensions, patiently).toBeGreaterThan(0);
  expect(await answer(local, "name")).toBe(first);

  // The new task runs for two seconds before its server listens.
  const before = suspensions();
  const move = "--constraint-rm node.hostname==node1 --constraint-add node.hostname==mg1";
  await update(`${move} --args '${serverCommand.join(" ")} 2' web`);
  await expect.poll(suspensions, patiently).toBeGreaterThan(before);
  expect(await answer(local, "name")).toBe(await hostnameOf("web"));
  expect(events.at(-1)).toMatchObject({ event: "forwarding", task: "web.1", node: "mg1" });
  await expect.poll(() => relaysOn(worker), patiently).toBe(0);

  await manager.script("docker service rm web");
  await expect(forwarding.ended).rejects.toMatchObject({ message: "the service web was removed" });
  await expect(askServer(local, "name")).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

it("moves on when a machine is lost, where the relay then exits, while an idle connection elsewhere stays", async () => {
  await create("each", "--mode=global");
  await running("each", 2);
  using idle = await forward("each.mg1", loopback);
  const quiet = await echoing(idle.port);
  using run = await forward("db", loopback);
  await update("--constraint-rm node.hostname==node1 db"); // the task stays, since its node still fits
  const open = await echoing(run.port);
  const cut = expect(received(open.resume())).rejects.toMatchObject({ code: "ECONNRESET" });

  await worker.link("down");
  const waiting = answer(run.port, "name");
  expect((await run.event(({ event }) => event === "suspended")).message).toContain("new connections wait up to 60 s");
  await run.event(({ event, node }) => event === "forwarding" && node === "mg1");
  expect(await waiting).toBe(await hostnameOf("db.mg1"));
  await cut;
  await expect.poll(() => relaysOn(worker), patiently).toBe(0);
  // It has been idle for longer than a relay waits for belt.
  expect(await text(quiet.end("still "))).toBe("still end");
  await worker.link("up");
});
