import { describe, expect, test } from "vitest";
import { createInterrupts } from "../../src/cli/host/interrupts.ts";
import type { Connection, ExecOptions, ExecResult, TerminalStreams } from "../../src/ssh/connection.ts";
import { BeltError } from "../../src/util/errors.ts";
import { ScriptedConnection } from "../support/scripted-connection.ts";
import { belt, fakeCluster, libraryOf, type Setting } from "./fakes.ts";

type Answer = Partial<ExecResult> | BeltError;

/** A machine that answers every command alike and keeps what came. */
class Answering extends ScriptedConnection {
  readonly answer: Answer;
  stdin = "";

  constructor(name: string, answer: Answer) {
    super([], { name });
    this.answer = answer;
  }

  override async exec(argv: readonly string[], options: ExecOptions): Promise<ExecResult> {
    this.commands.push({ argv, stdin: "", sudo: options.sudo ?? false });
    if (this.answer instanceof Error) throw this.answer;
    if (options.stdin !== undefined && typeof options.stdin !== "string" && !(options.stdin instanceof Uint8Array)) {
      for await (const chunk of options.stdin) this.stdin += String(chunk);
    }
    const result = { code: 0, stdout: "", stderr: "", ...this.answer };
    await options.onStdout?.(Buffer.from(result.stdout));
    await options.onStderr?.(Buffer.from(result.stderr));
    return options.collect === false ? { code: result.code, stdout: "", stderr: "" } : result;
  }

  override terminal(_streams?: TerminalStreams, argv?: readonly string[]): Promise<never> {
    this.commands.push({ argv: argv ?? ["the login shell"], stdin: "", sudo: false });
    return Promise.reject(new BeltError("ssh.closed", "the terminal was closed", { hint: "Try again." }));
  }
}

const unreachable = (name: string): BeltError =>
  new BeltError("ssh.unreachable", `${name} does not answer`, { hint: `belt console ${name}` });

function machines(
  answers: Readonly<Record<string, Answer>>,
): Setting & { readonly at: ReadonlyMap<string, Answering> } {
  const at = new Map(Object.entries(answers).map(([name, answer]) => [name, new Answering(name, answer)]));
  const connect = async (name: string): Promise<Connection> => {
    const connection = at.get(name);
    if (!connection) throw unreachable(name);
    return connection;
  };
  return { at, library: libraryOf(fakeCluster({ machines: { connect } })) };
}

describe("belt ssh to one machine", () => {
  test("passes input in, output and exit code out, without a prefix", async () => {
    const given = machines({ node1: { code: 5, stdout: "out\n", stderr: "err\n" } });
    const run = await belt(["ssh", "node1", "--", "cat", "a b"], { ...given, stdin: "hello" });
    expect(run).toEqual({ code: 5, stdout: "out\n", stderr: "err\n" });
    expect(given.at.get("node1")?.stdin).toBe("hello");
    expect(given.at.get("node1")?.commands).toMatchObject([{ argv: ["cat", "a b"], sudo: false }]);
  });

  test("hands a single word to the remote shell as a line", async () => {
    const given = machines({ node1: {} });
    await belt(["ssh", "node1", "--sudo", "--", "uname -r | cut -d. -f1"], given);
    expect(given.at.get("node1")?.commands).toMatchObject([
      { argv: ["sh", "-c", "uname -r | cut -d. -f1"], sudo: true },
    ]);
  });

  test.each([
    [["node1", "uptime"], ["node1"], ["sh", "-c", "uptime"]],
    [["node1", "uname -r | cut -c1"], ["node1"], ["sh", "-c", "uname -r | cut -c1"]],
    [["node1", "ping", "node2"], ["node1"], ["ping", "node2"]],
    [
      ["mg0", "node1", "cat", "/etc/os-release"],
      ["mg0", "node1"],
      ["cat", "/etc/os-release"],
    ],
  ])("without dashes, %j runs what is no machine", async (words, names, argv) => {
    const given = machines({ mg0: {}, node1: {}, node2: {} });
    expect((await belt(["ssh", ...words], given)).code).toBe(0);
    const ran = [...given.at].flatMap(([name, { commands }]) => commands.map((command) => [name, command.argv]));
    expect(ran).toEqual(names.map((name) => [name, argv]));
  });

  test.each([
    [["node1", "node9"], "has no machine node9"],
    [["node1", "nodee2", "uptime"], "has no machine nodee2"],
    [["uptime", "node1"], "has no machine uptime"],
    [["node1", "ls", "-la"], "next: belt ssh node1 -- ls -la"],
  ])("without dashes, %j is refused and runs nothing", async (words, message) => {
    const given = machines({ node1: {} });
    expect(await belt(["ssh", ...words], given)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
    expect(given.at.get("node1")?.commands).toEqual([]);
  });

  test("ends with 255 when the connection fails, and with the error's own code otherwise", async () => {
    expect(await belt(["ssh", "node1", "--", "true"], machines({}))).toMatchObject({
      code: 255,
      stderr: expect.stringContaining("belt console node1"),
    });
    expect(await belt(["ssh", "node9", "--", "true"], machines({}))).toMatchObject({ code: 2 });
  });

  test("without a command opens the login shell", async () => {
    const given = machines({ node1: {} });
    const run = await belt(["ssh", "node1"], given);
    expect(run).toMatchObject({ code: 255, stderr: expect.stringContaining("the terminal was closed") });
    expect(given.at.get("node1")?.commands).toMatchObject([{ argv: ["the login shell"] }]);
  });

  test.each(["--sudo", "--group"])("%s without a command warns, and opens the login shell", async (flag) => {
    const given = machines({ node1: {} });
    const run = await belt(["ssh", "node1", flag], given);
    expect(run.stderr).toContain(`warning: ${flag} has no effect without a command`);
    expect(given.at.get("node1")?.commands).toMatchObject([{ argv: ["the login shell"] }]);
  });
});

test.each([
  [["ssh", "node1", "--", "top"], ""],
  [["ssh", "node[1:2]", "--", "top"], "The command may still be running on the machines.\n"],
  [["ssh", "node[1:2]", "--group", "--", "top"], "The command may still be running on the machines.\n"],
  [["--host", "node1", "docker", "events"], ""],
])("Ctrl-C ends belt %j without advice to continue", async (words, stderr) => {
  const said: string[] = [];
  const interrupts = createInterrupts({ say: (text) => said.push(text), exit: () => {} });
  class Endless extends ScriptedConnection {
    override exec(_argv: readonly string[], { signal }: ExecOptions): Promise<never> {
      queueMicrotask(() => interrupts.receive("SIGINT"));
      return new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    }
  }
  const connect = async (name: string): Promise<Connection> => new Endless([], { name });
  const run = await belt(words, { library: libraryOf(fakeCluster({ machines: { connect } })), interrupts });
  expect([run, said]).toEqual([{ code: 130, stdout: "", stderr }, []]);
});

describe("belt ssh to several machines", () => {
  test("prefixes each line, gives no input, and ends with the worst code", async () => {
    const given = machines({ mg0: { stdout: "a\nb\n" }, node1: { code: 3, stdout: "c", stderr: "d\n" } });
    const run = await belt(["ssh", "mg0", "node1", "--", "x"], { ...given, stdin: "not for them" });
    expect(run).toEqual({
      code: 3,
      stdout: "mg0:   a\nmg0:   b\nnode1: c\n",
      stderr: "node1: d\nbelt: exit code 3 on node1\n",
    });
    expect(given.at.get("node1")?.stdin).toBe("");
  });

  test("names the machine whose connection failed and ends with 255", async () => {
    const run = await belt(["ssh", "node[1:2]", "--", "x"], machines({ node1: { stdout: "fine\n", code: 9 } }));
    expect(run.code).toBe(255);
    expect(run.stdout).toBe("node1: fine\n");
    expect(run.stderr).toBe(
      "node2: belt: node2 does not answer\nnode2: next: belt console node2\nbelt: exit code 9 on node1\n",
    );
  });

  test.each([[["ssh", "node[1:2]", "--", "x"]], [["--host", "node[1:2]", "docker", "ps"]]])(
    "on a terminal with color, %j shows failures without codes of styles",
    async (words) => {
      const run = await belt(words, { ...machines({}), answers: [], env: { NO_COLOR: "" } });
      expect(run.stderr).toContain("node2: belt: node2 does not answer\nnode2: next: belt console node2\n");
    },
  );

  test("--group shows equal outputs once, under the compressed names", async () => {
    const given = machines({
      mg0: { stdout: "6.1\n", code: 1 },
      node1: { stdout: "6.12\n" },
      node2: { stdout: "6.12\n" },
    });
    const run = await belt(["ssh", "mg0", "node[1:2]", "--group", "--", "uname", "-r"], given);
    expect(run).toEqual({
      code: 1,
      stdout: "--- mg0 (1, exit code 1) ---\n  6.1\n--- node[1:2] (2) ---\n  6.12\n",
      stderr: "",
    });
  });

  test("--group leaves the margin to its own headings, so that no machine speaks for another", async () => {
    const forged = "--- node2 (1) ---\n\r\x1b[1A--- node2 (1) ---";
    const given = machines({ node1: { stdout: forged, stderr: forged }, node2: {} });
    const run = await belt(["ssh", "node[1:2]", "--group", "--", "x"], given);
    expect(run.stdout.split("\n").filter((line) => !line.startsWith("  "))).toEqual([
      ...["--- node1 (1) ---", "--- node2 (1) ---", ""],
    ]);
    for (const control of ["\r", "\x1b"]) expect(run.stdout + run.stderr).not.toContain(control);
  });

  test("a shell on several is refused with the command that would work", async () => {
    const run = await belt(["ssh", "node[1:2]"], machines({}));
    expect(run).toMatchObject({ code: 2 });
    expect(run.stderr).toContain("belt ssh 'node[1:2]' -- uptime");
  });
});

test("belt ssh-config names the cluster's key and pinned host keys by absolute path", async () => {
  const { stdout } = await belt(["ssh-config", "node1"], { library: libraryOf(fakeCluster()) });
  expect(stdout).toContain("Host node1\n  HostName 192.0.2.2\n");
  expect(stdout).toContain('IdentityFile "/home/me/.belt/shop/keys/ssh"');
  expect(stdout).toContain('UserKnownHostsFile "/home/me/.belt/shop/known_hosts"');
  expect(stdout).not.toContain("node2");
});
