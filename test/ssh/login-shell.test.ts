import { spawnSync } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { shellLines } from "../../src/cli/docker/shell-env.ts";
import { createConnect } from "../../src/ssh/connect.ts";
import type { Connection } from "../../src/ssh/connection.ts";
import { connectAsOperator } from "../../src/ssh/openssh/connect-as-operator.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { type OwnSsh, openOwnSsh } from "../support/own-ssh.ts";
import { type Sshd, startSshd } from "../support/sshd.ts";

/** A login shell, its start-up file, and lines for it that print before a command, during its end, and without a newline. */
const shells = {
  bash: ["/bin/bash", ".bashrc", 'trap "echo bye" EXIT\necho Welcome!\nprintf "%s" "1 update"'],
  dash: ["/bin/dash", undefined, ""],
  zsh: ["/bin/zsh", ".zshenv", "TRAPEXIT() { echo bye }\necho Welcome!\nprintf '%s' '1 update'"],
  tcsh: ["/bin/tcsh", ".cshrc", "echo Welcome\\!\necho -n '1 update'"],
  fish: [
    "/usr/bin/fish",
    ".config/fish/config.fish",
    "function bye --on-event fish_exit; echo bye; end\necho Welcome!\nprintf '%s' '1 update'",
  ],
} as const;
type Shell = keyof typeof shells;
const names = Object.keys(shells) as Shell[];
const greeting = (name: Shell): string | undefined => (name === "dash" ? undefined : "Welcome!\n1 update");

const { signal } = new AbortController();
const connect = createConnect({ clock: systemClock });
const odd = [
  "a b",
  "it's",
  '"',
  "\\",
  "\\\\n",
  "!!",
  "!x",
  "$HOME `id` $(id)",
  "*",
  "~",
  "#",
  "",
  "-n",
  "%s%%",
  "é\t\n\nx\n",
];
let sshd: Sshd;
let own: OwnSsh;

beforeAll(async () => {
  const rootsWithShell = { ...Object.fromEntries(names.map((name) => [name, shells[name][0]])), closed: "/bin/bash" };
  const sudo = '#!/bin/sh\n[ "$1 $2" = "-n --" ] || exit 99\nshift 2\nexec "$@"\n';
  const docker = '#!/bin/sh\necho "$@"; exec cat\n';
  sshd = await startSshd({ rootsWithShell, programs: { sudo, docker } });
  for (const name of names) {
    const [, startUp, lines] = shells[name];
    if (startUp === undefined) continue;
    const file = path.join(sshd.folder, `home-${name}`, startUp);
    await mkdir(path.dirname(file), { recursive: true });
    await writeFile(file, `${lines}\n`);
  }
  await writeFile(path.join(sshd.folder, "home-closed", ".bashrc"), "echo Closed for maintenance\nexit 0\n");
  own = await openOwnSsh();
  await own.writeKey("id", sshd.clientKey.privateKey.reveal());
  await own.writeKnownHosts([`[127.0.0.1]:${sshd.port} ${sshd.hostKey.publicKey}`]);
});
afterAll(async () => {
  await own[Symbol.asyncDispose]();
  await sshd[Symbol.asyncDispose]();
});

it.each(names)("what belt env prints sets exactly the values in %s", (name) => {
  const values = odd.filter((value) => !value.includes("\n"));
  const shell = name === "tcsh" ? "csh" : name === "fish" ? "fish" : "sh";
  const lines = shellLines(
    shell,
    values.map((value, index) => ({ name: `V${index}`, value })),
    "belt env",
  );
  const evaluated = shell === "csh" ? 'eval "`cat`"' : shell === "fish" ? "cat | source" : 'eval "$(cat)"';
  const env = { PATH: process.env["PATH"], HOME: sshd.folder };
  const run = spawnSync(shells[name][0], ["-c", `${evaluated}; env -0`], { input: lines, env, encoding: "utf8" });
  const set = new Map(run.stdout.split("\0").map((line) => [line.replace(/=.*/s, ""), line.replace(/^[^=]*=/, "")]));
  expect(values.map((_, index) => set.get(`V${index}`))).toEqual(values);
});

/** Both ways to run commands: the cluster's own connection, and the operator's ssh. */
const ways: Readonly<Record<string, (user: string) => Promise<Connection>>> = {
  "the cluster's key": (user) => connect(sshd.target({ user }), signal),
  "the operator's ssh": (user) => {
    const host = { address: "127.0.0.1", port: sshd.port, user, jump: undefined };
    return connectAsOperator(
      { name: "node1", host, user, hostKeys: "strict" },
      { clock: systemClock, env: own.env },
      signal,
    );
  },
};

describe.each(Object.entries(ways))("over %s", (_, open) => {
  it.each(names)("%s as the login shell changes neither words nor answers, whatever it prints", async (name) => {
    await using connection = await open(name);
    const all = await connection.exec(["printf", "%s\\0", ...odd], { signal });
    expect(all.stdout.split("\0")).toEqual([...odd, ""]);
    expect([all.greeting, all.stderr]).toEqual([greeting(name), ""]);
    const script = { signal, sudo: true, stdin: 'echo "$1"; echo no >&2; exit 3' };
    expect(await connection.exec(["sh", "-s", "--", "it's\n!1"], script)).toMatchObject({
      code: 3,
      stdout: "it's\n!1\n",
      stderr: "no\n",
    });
    const file = path.join(sshd.folder, "new", `it's ${name}!`);
    await connection.writeFile(file, "text", 0o600, signal);
    expect(await readFile(file, "utf8")).toBe("text");
    const socket = await connection.openSocket("/none.sock", signal);
    socket.end("ping");
    expect(await text(socket)).toBe("--host unix:///none.sock system dial-stdio\nping");
  });

  it("a login shell that runs no commands is told as that", async () => {
    await expect(open("closed")).rejects.toMatchObject({
      code: "ssh.command-failed",
      message: 'the login shell of closed on node1 does not run commands: it printed "Closed for maintenance"',
    });
  });
});
