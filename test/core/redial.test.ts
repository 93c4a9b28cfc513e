import { once } from "node:events";
import { createServer } from "node:http";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { reachWith, Sessions } from "../../src/core/sessions.ts";
import { createConnect } from "../../src/ssh/connect.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { startSshd, until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { aMachine } from "../support/world.ts";

const signal = new AbortController().signal;

/** Sessions with a real sshd, whose engine is a socket that only tells its version. */
async function setUp() {
  const stack = new AsyncDisposableStack();
  const first = await startSshd();
  const { port, hostKey, clientKey } = first;
  const socket = path.join(stack.use(await temporaryFolder()).path, "engine.sock");
  const engine = createServer((_, reply) => {
    reply.setHeader("Api-Version", "1.45");
    reply.end(JSON.stringify({ Version: "26.1.5", ApiVersion: "1.45", Os: "linux", Arch: "amd64" }));
  });
  await once(stack.use(engine).listen(socket), "listening");
  const real = createConnect({ clock: systemClock, keepaliveMs: 500 });
  const all = { sshd: first, logins: 0, machine: aMachine("a", undefined, { publicAddress: "127.0.0.1", port }) };
  stack.defer(() => all.sshd[Symbol.asyncDispose]());
  const connect = async (...given) => {
    const connection = await real(...given);
    all.logins += 1;
    return { ...connection, openSocket: (_, inner) => connection.openSocket(socket, inner) };
  };
  const sessions = new Sessions({
    reach: reachWith({ connect, clock: systemClock, random: Math.random, emit: () => {} }),
    privateKey: async () => clientKey.privateKey,
    hostKeys: async () => [all.sshd.hostKey.publicKey],
    clock: systemClock,
    ssh: {},
  });
  return Object.assign(all, {
    sessions: stack.use(sessions),
    open: (deadlineMs = 20_000) => sessions.open(all.machine, deadlineMs, signal),
    start: async (key = hostKey) => {
      all.sshd = await startSshd({ port, hostKey: key, clientKey });
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  });
}

const echo = async ({ connection }) => (await connection.exec(["echo", "here"], { signal })).stdout;

describe("a machine is dialed again", () => {
  it.each([
    ["was cut", "SIGKILL"],
    ["is half-open", "SIGSTOP"],
  ])("if its connection %s, once for all who ask", async (_, how) => {
    await using all = await setUp();
    const dead = await all.open();
    all.sshd.signalSessions(how);
    await expect(echo(dead)).rejects.toMatchObject({ code: "ssh.closed" });
    const sessions = await Promise.all([all.open(), all.open()]);
    expect(await Promise.all(sessions.map(echo))).toEqual(["here\n", "here\n"]);
    expect(await sessions[0].engine.version(signal)).toMatchObject({ version: "26.1.5" });
    expect(all.logins).toBe(2);
  });

  it("after a dial that failed, and nothing is kept of it while it is gone", async () => {
    await using all = await setUp();
    await all.open();
    expect(all.sessions.size).toBe(1);
    await all.sshd[Symbol.asyncDispose]();
    await until(
      () => all.sessions.size === 0,
      () => "the connection is still kept",
    );
    await expect(all.open(300)).rejects.toMatchObject({ code: "ssh.unreachable" });
    expect(all.sessions.size).toBe(0);
    await all.start();
    expect(await echo(await all.open())).toBe("here\n");
  });

  it("for one who holds its engine, as the lock in the swarm does", async () => {
    await using all = await setUp();
    const held = await all.open();
    await held.engine.version(signal);
    all.sshd.signalSessions("SIGKILL");
    await expect(echo(held)).rejects.toMatchObject({ code: "ssh.closed" });
    await until(
      async () => (await held.engine.version(signal)).version === "26.1.5",
      () => "the engine does not answer again",
    );
    expect(all.logins).toBe(2);
  });
});
