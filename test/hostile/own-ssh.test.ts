import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { connectAsOperator, type OwnConnection } from "../../src/ssh/openssh/connect-as-operator.ts";
import type { Waiting } from "../../src/ssh/waiting.ts";
import { type BeltError, isBeltError, messageOf } from "../../src/util/errors.ts";
import {
  type Behavior,
  floodings,
  type HostileServer,
  says,
  silences,
  speaksSsh,
  startHostile,
  strangers,
} from "../support/hostile-ssh.ts";
import { growthDuring } from "../support/memory-growth.ts";
import { type OwnSsh, openOwnSsh } from "../support/own-ssh.ts";
import { quickClockHere } from "../support/quick-clock.ts";
import { startSshd } from "../support/sshd.ts";

/** Fast enough that a login is over before ssh itself gives up, after 15 real seconds. */
const clock = quickClockHere(6);
const { signal } = new AbortController();

let own: OwnSsh;
beforeAll(async () => {
  own = await openOwnSsh();
});
afterAll(async () => own[Symbol.asyncDispose]());

/** Logs in and runs a first command: a server may fall silent only then. */
async function login(
  name: string,
  port: number,
  onWaiting: (waiting: Waiting) => void = () => {},
): Promise<OwnConnection> {
  const host = { address: "127.0.0.1", user: "root", port, jump: undefined };
  const context = { clock, env: own.env, onWaiting };
  const connection = await connectAsOperator({ name, host, user: "root", hostKeys: "accept-new" }, context, signal);
  try {
    await connection.exec(["true"], { signal });
    return connection;
  } catch (error) {
    await connection[Symbol.asyncDispose]();
    throw error;
  }
}

async function attackedBy(server: HostileServer, onWaiting?: (waiting: Waiting) => void): Promise<BeltError> {
  await own.writeKey("id", server.target().privateKey.reveal());
  const error = await login("box1", server.port, onWaiting).then(
    () => expect.fail("ssh got in"),
    (reason: unknown) => reason,
  );
  if (isBeltError(error)) return error;
  throw error;
}

describe("the operator's ssh, at a server that falls silent", () => {
  it.concurrent.each(silences)("%s: it is told, and given up by then", async (_, behavior, owed) => {
    const owes = owed.replace("authenticate USER", "finish the SSH login");
    await using server = await startHostile(behavior);
    const waitings: Waiting[] = [];
    const error = await attackedBy(server, (waiting) => waitings.push(waiting));
    expect(waitings.at(-1)).toMatchObject({ machine: "box1", owes });
    expect(error.message).toMatch(
      new RegExp(`^box1 did not ${owes} within (?:60 s|30 s \\(to wait longer, use --answer-timeout\\))$`),
    );
    expect(clock.now()).toBeLessThan((waitings.at(-1)?.until ?? 0) + 60_000);
  });

  it("after it was slow before: each step is told", async () => {
    const late: Behavior = (socket) => void setTimeout(() => says("SSH-2.0-Late\r\n")(socket), 1500);
    await using server = await startHostile(late);
    const owed: string[] = [];
    await attackedBy(server, ({ owes }) => owed.push(owes));
    expect(owed).toEqual(["identify itself as SSH", "finish the key exchange"]);
  });

  it("gets into another host meanwhile", async () => {
    await using silent = await startHostile(silences[0]?.[1] ?? speaksSsh({}));
    await using sshd = await startSshd();
    await own.writeKey("id", sshd.clientKey.privateKey.reveal()); // before both: it is one file
    const lost = login("box1", silent.port).then(() => expect.fail("ssh got in"), messageOf);
    await using connection = await login("box2", sshd.port);
    expect((await connection.exec(["echo", "here"], { signal })).stdout).toBe("here\n");
    expect(await lost).toContain("box1");
  });
});

describe("the operator's ssh, at a server that is none or never ends", () => {
  it.each<[what: string, Behavior, code: string, message: RegExp]>([
    ["HTTP, and hangs up", strangers.httpThatHangsUp, "ssh.unreachable", /does not speak SSH: .*"HTTP\/1\.1 400 Bad/],
    ["HTTP, and stays", strangers.httpThatStays, "ssh.unreachable", /does not speak SSH: .*"HTTP\/1\.1 400 Bad/],
    ["SSH 1", strangers.ssh1, "ssh.unreachable", /cannot be reached: /],
    ["lines without end", floodings.lines, "ssh.unreachable", /does not speak SSH: its first line is "hello"/],
    ["SSH_MSG_DEBUG without end", floodings.debug, "ssh.too-much", /keeps sending data instead of accepting the login/],
    [
      "messages for the user without end",
      floodings.userBanner,
      "ssh.too-much",
      /keeps sending data instead of accepting/,
    ],
  ])("%s: it fails soon, with little memory used", async (_, behavior, code, message) => {
    await using server = await startHostile(behavior);
    let error: BeltError | undefined;
    const grownMiB = await growthDuring(async () => {
      error = await attackedBy(server);
    });
    expect(error).toMatchObject({ code, retryable: false, message: expect.stringMatching(message) });
    expect(error?.message).toMatch(/^box1 /);
    expect(grownMiB).toBeLessThan(64);
  });
});
