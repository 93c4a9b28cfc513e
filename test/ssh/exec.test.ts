import { createHash, randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { Readable } from "node:stream";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { createConnect } from "../../src/ssh/connect.ts";
import type { Connection } from "../../src/ssh/connection.ts";
import { LATE_OUTPUT_MS, MAX_COLLECTED_BYTES } from "../../src/ssh/exec.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { FakeClock } from "../support/clock.ts";
import { type Sshd, startSshd, until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const { signal } = new AbortController();
const connect = createConnect({ clock: systemClock });
const TEN_MB = 10 * 1024 * 1024;
const sha = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");
let sshd: Sshd;
let connection: Connection;

beforeAll(async () => {
  sshd = await startSshd();
  connection = await connect(sshd.target(), signal);
});

afterAll(async () => {
  await connection[Symbol.asyncDispose]();
  await sshd[Symbol.asyncDispose]();
});

describe("a command's words", () => {
  it("arrive exactly, whatever is in them", async () => {
    const word = fc.oneof(
      fc.string({ unit: "binary" }).map((text) => text.replaceAll("\0", "")),
      fc.constantFrom("", " ", "'", '"', "\\", "$HOME", "`id`", "*", "~", "a=b", "\n", "-n", "!!", "#", "é", "{a,b}"),
    );
    await fc.assert(
      fc.property(fc.array(word, { minLength: 1, maxLength: 8 }), async (words) => {
        const { stdout } = await connection.exec(["printf", "%s\\0", ...words], { signal });
        expect(stdout.split("\0").slice(0, -1)).toEqual(words);
      }),
      { numRuns: 60 },
    );
  });

  it.each([
    ["an assignment", "a=b"],
    ["a keyword", "if"],
  ])("are a command even if the first looks like %s", async (_, word) => {
    const result = await connection.exec([word, "x"], { signal });
    expect(result.code).toBe(127);
    expect(result.stderr).toBe(`sh: 1: exec: ${word}: not found\n`);
  });

  it.each([
    ["there are none", []],
    ["one holds a NUL", ["echo", "a\0b"]],
  ])("are refused when %s", async (_, words) => {
    await expect(connection.exec(words, { signal })).rejects.toMatchObject({ code: "usage.invalid" });
  });
});

describe("how a command ends", () => {
  it.each([
    ["its exit code", ["sh", "-c", "exit 7"], 7],
    ["127 for a command that is not there", ["no-such-command"], 127],
    ["128 and the signal's number", ["sh", "-c", "kill -9 $$"], 137],
    ["128 and the number of another signal", ["sh", "-c", "kill -TERM $$"], 143],
  ])("is told as %s", async (_, argv, code) => {
    expect((await connection.exec(argv, { signal })).code).toBe(code);
  });

  it("keeps output and errors apart", async () => {
    expect(await connection.exec(["sh", "-c", "echo out; echo err >&2"], { signal })).toEqual({
      code: 0,
      stdout: "out\n",
      stderr: "err\n",
    });
  });

  it("collects nothing where it should not, and still hands it on", async () => {
    const chunks: Buffer[] = [];
    const onStdout = (chunk: Buffer): void => void chunks.push(chunk);
    const result = await connection.exec(["echo", "hello"], { signal, collect: false, onStdout });
    expect([result.stdout, Buffer.concat(chunks).toString()]).toEqual(["", "hello\n"]);
  });

  it("sends the end of input at once where there is none, so that nothing waits for it", async () => {
    expect((await connection.exec(["cat"], { signal })).stdout).toBe("");
  });
});

describe("much data", () => {
  const bytes = randomBytes(TEN_MB);

  it("comes out whole, in order", async () => {
    const most = String(MAX_COLLECTED_BYTES);
    const { stdout } = await connection.exec(["head", "-c", most, "/dev/zero"], { signal });
    expect(stdout.length).toBe(MAX_COLLECTED_BYTES);
  });

  it.each([
    ["output", "yes"],
    ["errors", "yes >&2"],
  ])("without an end among its %s ends the command and the connection, and fills no memory", async (_, line) => {
    await using talkative = await connect(sshd.target(), signal);
    const before = process.memoryUsage().rss;
    await expect(talkative.exec(["sh", "-c", line], { signal })).rejects.toMatchObject({
      code: "ssh.too-much",
      message: expect.stringMatching(/^node1: sh -c .*yes.* printed more than 8 MiB$/),
    });
    await expect(talkative.exec(["true"], { signal })).rejects.toMatchObject({ code: "ssh.closed" });
    expect(process.memoryUsage().rss - before).toBeLessThan(200 * 1024 ** 2);
  });

  it.each([
    ["bytes", () => bytes],
    ["a stream", () => Readable.from([bytes.subarray(0, 5_000_000), bytes.subarray(5_000_000)])],
  ])("goes both ways at once, given as %s", async (_, stdin) => {
    const hash = createHash("sha256");
    const onStdout = (chunk: Buffer): void => void hash.update(chunk);
    const result = await connection.exec(["cat"], { signal, stdin: stdin(), collect: false, onStdout });
    expect([result.code, hash.digest("hex")]).toEqual([0, sha(bytes)]);
  });

  it("stays whole while the server renews the connection's keys", async () => {
    await using renewing = await startSshd({ config: ["RekeyLimit 512K"] });
    await using own = await connect(renewing.target(), signal);
    const hash = createHash("sha256");
    const onStdout = (chunk: Buffer): void => void hash.update(chunk);
    const result = await own.exec(["cat"], { signal, stdin: bytes, collect: false, onStdout });
    expect([result.code, hash.digest("hex")]).toEqual([0, sha(bytes)]);
    expect(renewing.log().match(/SSH2_MSG_NEWKEYS received/g)?.length).toBeGreaterThan(2);
  });

  it("waits for a listener that takes its time", async () => {
    let pending = 0;
    let most = 0;
    let received = 0;
    const onStdout = async (chunk: Buffer): Promise<void> => {
      pending += 1;
      most = Math.max(most, pending);
      await new Promise((resolve) => setImmediate(resolve));
      pending -= 1;
      received += chunk.length;
    };
    await connection.exec(["head", "-c", String(TEN_MB), "/dev/zero"], { signal, collect: false, onStdout });
    expect([most, received]).toEqual([1, TEN_MB]);
  });

  it("is no trouble when the command ends without reading its input", async () => {
    expect((await connection.exec(["true"], { signal, stdin: bytes })).code).toBe(0);
    const endless = Readable.from(
      (function* () {
        for (;;) yield Buffer.alloc(65536);
      })(),
    );
    expect((await connection.exec(["sh", "-c", "exit 3"], { signal, stdin: endless })).code).toBe(3);
    endless.destroy();
  });

  it("leaves no session behind on the machine when commands end without reading their input", async () => {
    for (let round = 0; round < 12; round++)
      expect((await connection.exec(["true"], { signal, stdin: Buffer.alloc(TEN_MB) })).code).toBe(0);
  });

  it("ends the command when its source fails", async () => {
    const broken = new Readable({
      read() {
        this.destroy(new Error("disk error"));
      },
    });
    await expect(connection.exec(["cat"], { signal, stdin: broken })).rejects.toThrow("disk error");
  });

  it("is kept back where it may be given no more, and the command ends", async () => {
    const ran = path.join(sshd.folder, "ran");
    const run = (beforeInput: () => Promise<void>) =>
      connection.exec(["sh", "-s"], { signal, stdin: `touch ${ran}\n`, beforeInput });
    await expect(run(() => Promise.reject(new Error("the lock is lost")))).rejects.toThrow("the lock is lost");
    expect(existsSync(ran)).toBe(false);
    expect(await run(async () => {})).toMatchObject({ code: 0 });
    expect(existsSync(ran)).toBe(true);
    rmSync(ran);
  });

  it("ends the command when its listener fails", async () => {
    const onStdout = (): void => {
      throw new Error("listener failed");
    };
    await expect(connection.exec(["yes"], { signal, onStdout })).rejects.toThrow("listener failed");
  });
});

describe("output that goes on after the command has ended", () => {
  /** A connection on which time passes as the test says. */
  async function open(clock: FakeClock): Promise<Connection> {
    return await createConnect({ clock })(sshd.target(), signal);
  }
  const untilExit = (clock: FakeClock): Promise<void> =>
    until(
      () => clock.slept.at(-1) === LATE_OUTPUT_MS,
      () => "the command does not end",
    );

  it("ends with the command once nothing comes any more", async () => {
    const clock = new FakeClock();
    await using own = await open(clock);
    let came = "";
    const onStdout = (chunk: Buffer): void => {
      came += chunk;
    };
    // sshd may tell the exit before it has read what was printed before.
    const running = own.exec(["sh", "-c", "(sleep 0.1; echo begun; sleep 600) & exit 3"], { signal, onStdout });
    await untilExit(clock);
    await until(
      () => came !== "",
      () => "what was printed does not arrive",
    );
    await clock.runUntil(running);
    expect(await running).toMatchObject({ code: 3, stdout: "begun\n" });
  });

  it("is waited for as long as something comes", async () => {
    const clock = new FakeClock();
    await using own = await open(clock);
    const go = path.join(sshd.folder, "go");
    const line = `(for one in 1 2 3; do until [ -e ${go}$one ]; do sleep 0.02; done; echo late; done) & exit 0`;
    let came = 0;
    const onStdout = (): void => {
      came += 1;
    };
    const running = own.exec(["sh", "-c", line], { signal, onStdout });
    await untilExit(clock);
    for (const one of [1, 2, 3]) {
      await clock.advance(LATE_OUTPUT_MS * 0.8);
      await writeFile(`${go}${one}`, "");
      await until(
        () => came === one,
        () => "what was printed late does not arrive",
      );
    }
    expect((await running).stdout).toBe("late\nlate\nlate\n");
  });
});

describe("many commands on one connection", () => {
  it("all run, though sshd admits ten sessions", async () => {
    const numbers = Array.from({ length: 40 }, (_, index) => String(index));
    const results = await Promise.all(numbers.map((number) => connection.exec(["echo", number], { signal })));
    expect(results.map((result) => result.stdout.trim())).toEqual(numbers);
  });

  it("all run on an sshd that admits fewer than usual", async () => {
    await using strict = await startSshd({ config: ["MaxSessions 2"] });
    await using narrow = await connect(strict.target(), signal);
    const numbers = Array.from({ length: 12 }, (_, index) => String(index));
    const results = await Promise.all(numbers.map((number) => narrow.exec(["echo", number], { signal })));
    expect(results.map((result) => result.stdout.trim())).toEqual(numbers);
  });

  it("are refused by name on an sshd that admits none", async () => {
    await using strict = await startSshd({ config: ["MaxSessions 0"] });
    await using none = await connect(strict.target(), signal);
    await expect(none.exec(["true"], { signal })).rejects.toMatchObject({
      code: "ssh.closed",
      message: expect.stringContaining("node1 refused to open an SSH session"),
    });
  });
});

describe("a command that does not end", () => {
  it("is given up at its deadline, and the connection goes on", async () => {
    await expect(connection.exec(["sleep", "600"], { signal, deadlineMs: 100 })).rejects.toMatchObject({
      code: "ssh.deadline",
      message: "node1: sleep 600 did not finish within 100 ms",
    });
    expect((await connection.exec(["echo", "still here"], { signal })).stdout).toBe("still here\n");
  });

  it("is given up when the caller gives up", async () => {
    const caller = new AbortController();
    const onStdout = (): void => caller.abort(new Error("interrupted"));
    const running = connection.exec(["sh", "-c", "echo started; sleep 600"], { signal: caller.signal, onStdout });
    await expect(running).rejects.toThrow("interrupted");
  });

  it("gets no more of its input once it is given up", async () => {
    await using folder = await temporaryFolder();
    const at = (name: string): string => path.join(folder.path, name);
    const script = 'echo started; until [ -e "$1/go" ]; do sleep 0.05; done; wc -c >"$1/next"; mv "$1/next" "$1/count"';
    const caller = new AbortController();
    const onStdout = (): void => caller.abort(new Error("interrupted"));
    const options = { signal: caller.signal, onStdout, stdin: Buffer.alloc(TEN_MB) };
    await expect(connection.exec(["sh", "-c", script, "sh", folder.path], options)).rejects.toThrow("interrupted");
    await writeFile(at("go"), "");
    await until(() => existsSync(at("count")));
    expect(Number(readFileSync(at("count"), "utf8"))).toBeLessThan(TEN_MB);
  });

  it("gives its place back", async () => {
    const hanging = Array.from({ length: 16 }, () =>
      connection.exec(["cat"], { signal, deadlineMs: 150, stdin: new Readable({ read() {} }) }),
    );
    for (const result of await Promise.allSettled(hanging)) expect(result.status).toBe("rejected");
    expect((await connection.exec(["true"], { signal })).code).toBe(0);
  });
});

describe("a connection that dies", () => {
  it.each(["exec", "openSocket", "writeFile"] as const)(
    "settles what is under way and what comes after: %s",
    async (method) => {
      await using doomed = await connect(sshd.target({ name: "doomed" }), signal);
      const work = {
        exec: () => doomed.exec(["sleep", "600"], { signal }),
        openSocket: () => doomed.openSocket("/nowhere", signal),
        writeFile: () => doomed.writeFile("/proc/none/x", "x", 0o600, signal),
      };
      const running = doomed.exec(["sh", "-c", "echo up; sleep 600"], { signal, onStdout: () => kill(sshd) });
      await expect(running).rejects.toMatchObject({ code: "ssh.closed", message: "the connection to doomed ended" });
      await expect(work[method]()).rejects.toMatchObject({ code: "ssh.closed" });
      connection = await connect(sshd.target(), signal); // the shared one died with it
    },
  );

  it("reads the same when the machine dies with a question unread, and its kernel resets the connection", async () => {
    await using doomed = await connect(sshd.target({ name: "doomed" }), signal);
    sshd.signalSessions("SIGSTOP");
    const running = doomed.exec(["true"], { signal });
    setTimeout(() => kill(sshd), 50);
    await expect(running).rejects.toMatchObject({
      message: "the connection to doomed ended",
      cause: { code: "ECONNRESET" },
    });
    connection = await connect(sshd.target(), signal); // the shared one died with it
  });

  it("reads the same when more is sent to a machine that has died unnoticed", async () => {
    await using doomed = await connect(sshd.target({ name: "doomed" }), signal);
    // With anything unread, its kernel would reset the connection, as above: let it answer the last thing that was sent.
    const { promise: hasRead, resolve: onStdout } = Promise.withResolvers();
    const running = doomed.exec(["sh", "-c", "cat; echo up; exec sleep 600"], { signal, onStdout });
    await hasRead;
    kill(sshd);
    while (sshd.sessions().length > 0); // nothing else runs here meanwhile
    const first = doomed.exec(["true"], { signal });
    await new Promise((resolve) => process.nextTick(resolve)); // that is sent, and nothing is read yet
    const ends = await Promise.allSettled([running, first, doomed.exec(["true"], { signal })]);
    const reason = { message: "the connection to doomed ended", cause: { code: "EPIPE" } };
    expect(ends).toMatchObject([{ reason }, { reason }, { reason }]);
    connection = await connect(sshd.target(), signal); // the shared one died with it
  });

  it("is noticed by questions that stay unanswered, when the machine freezes in the middle of a command", async () => {
    const watchful = createConnect({ clock: systemClock, keepaliveMs: 50 });
    await using frozen = await watchful(sshd.target({ name: "frozen" }), signal);
    const onStdout = (): void => sshd.signalSessions("SIGSTOP");
    const running = frozen.exec(["sh", "-c", "echo up; sleep 600"], {
      signal,
      onStdout,
      deadlineMs: Number.POSITIVE_INFINITY,
    });
    await expect(running).rejects.toMatchObject({
      code: "ssh.closed",
      message: "the connection to frozen ended: Keepalive timeout",
    });
    sshd.signalSessions("SIGCONT");
  });

  it.each([
    [0, 20],
    [4, 45],
  ])("is noticed, after a login of %d s, within %d s", async (login, silence) => {
    const clock = new FakeClock();
    const greeted = () => void vi.spyOn(clock, "elapsed").mockReturnValue(login * 1000);
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    onTestFinished(() => void vi.useRealTimers());
    await using silent = await createConnect({ clock })(sshd.target(), signal, undefined, greeted);
    vi.advanceTimersByTime(silence * 1000 - 1);
    expect(silent.lost?.aborted).toBe(false);
    vi.advanceTimersByTime(1);
    expect(silent.lost?.aborted).toBe(true);
  });

  it("does not keep a command past its deadline when the machine freezes", async () => {
    const clock = new FakeClock();
    await using frozen = await createConnect({ clock })(sshd.target({ name: "frozen" }), signal);
    const isFrozen = Promise.withResolvers<void>();
    const onStdout = (): void => {
      sshd.signalSessions("SIGSTOP");
      isFrozen.resolve();
    };
    const running = frozen.exec(["sh", "-c", "echo up; sleep 600"], { signal, onStdout, deadlineMs: 300 });
    const late = { code: "ssh.deadline" };
    const given = expect(running).rejects.toMatchObject(late);
    await isFrozen.promise;
    await clock.advance(300);
    await given;
    const next = frozen.exec(["true"], { signal, deadlineMs: 100 });
    const also = expect(next).rejects.toMatchObject(late);
    await clock.advance(100);
    await also;
    sshd.signalSessions("SIGCONT");
  });

  it("takes what is under way with it when it is closed here, and sshd sees a clean end", async () => {
    const before = sshd.log().length;
    const closing = await connect(sshd.target(), signal);
    const quiet = Promise.withResolvers<void>();
    const running = closing.exec(["sh", "-c", "echo up; exec sleep 600"], { signal, onStdout: () => quiet.resolve() });
    running.catch(() => {});
    await quiet.promise;
    await closing[Symbol.asyncDispose]();
    await expect(running).rejects.toMatchObject({ code: "ssh.closed" });
    await until(
      () => /Received disconnect from .*:11/.test(sshd.log().slice(before)),
      () => "sshd saw no disconnect",
    );
  });

  it("throws nothing where nobody can catch it, with streams held back and half written", async () => {
    await using doomed = await connect(sshd.target({ name: "doomed" }), signal);
    const stuck = new Promise<void>(() => {});
    const both = doomed.exec(["sh", "-c", "cat /dev/zero"], {
      signal,
      onStdout: () => stuck,
      stdin: randomBytes(TEN_MB),
    });
    both.catch(() => {});
    await until(
      () => sshd.sessions().length > 2,
      () => "the command did not start",
    );
    kill(sshd);
    await expect(both).rejects.toMatchObject({ code: "ssh.closed" });
    connection = await connect(sshd.target(), signal);
  });
});

/** Ends the processes of all connections, as a crash would. */
function kill(server: Sshd): void {
  server.signalSessions("SIGKILL");
}
