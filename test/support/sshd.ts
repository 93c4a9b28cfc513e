import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { chmod, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Target } from "../../src/ssh/connection.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { sendSignal } from "../../src/util/process/signals.ts";

/** How a test's sshd differs from the plain one. */
export interface SshdOptions {
  /** Further lines of sshd_config(5). */
  readonly config?: readonly string[];
  /** Port to listen on; a free one unless given. */
  readonly port?: number;
  readonly hostKey?: ReturnType<typeof generateKeyPair>;
  readonly clientKey?: ReturnType<typeof generateKeyPair>;
  /** Programs that come first in the PATH of commands, by name: the text of a shell script. */
  readonly programs?: Readonly<Record<string, string>>;
  /** Gives it a layer of its own over /etc, where nothing that is written reaches this host, and a systemd that seems to run. */
  readonly ownSystem?: boolean;
  /** Further names for root, each with its login shell; the home is the folder `home-NAME`. */
  readonly rootsWithShell?: Readonly<Record<string, string>>;
}

/** A real sshd of a test's own, on loopback. */
export interface Sshd extends AsyncDisposable {
  readonly port: number;
  /** A folder of its own that everybody may enter, gone with the server. */
  readonly folder: string;
  /** A user that is not root, known only to this sshd and to what runs under it. */
  readonly plainUser: string;
  readonly hostKey: ReturnType<typeof generateKeyPair>;
  readonly clientKey: ReturnType<typeof generateKeyPair>;
  /** A target for this server; root unless said otherwise. */
  target(changes?: Partial<Target>): Target;
  /** All that sshd has logged, at DEBUG1. */
  log(): string;
  /** The processes of sshd's connections, and what runs in them, by the host's process ids. */
  sessions(): readonly number[];
  /** Sends a signal to all of {@link Sshd.sessions}. */
  signalSessions(signal: NodeJS.Signals): void;
}

const PLAIN_USER = "beltuser";

/** Where a server with a system of its own has what was written in its /etc, and nothing else. */
export const writtenInEtc = "/run/written-in-etc";

/**
 * Starts sshd in a process and mount namespace of its own, so that the end of it is the end of all that ran under it, and a
 * user can be added without touching this host. Needs root and Debian's openssh-server.
 */
export async function startSshd(options: SshdOptions = {}): Promise<Sshd> {
  if (!existsSync("/usr/sbin/sshd")) throw new Error("these tests need sshd: apt-get install openssh-server");
  const folder = await mkdtemp(path.join(tmpdir(), "belt-sshd-"));
  const hostKey = options.hostKey ?? generateKeyPair("host");
  const clientKey = options.clientKey ?? generateKeyPair("client");
  const port = options.port ?? (await freePort());
  await writeFiles(folder, { ...options, hostKey, clientKey, port });
  const namespaces = ["--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const child = spawn("unshare", [...namespaces, "sh", path.join(folder, "start")], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const logFile = path.join(folder, "log");
  const log = (): string => (existsSync(logFile) ? readFileSync(logFile, "utf8") : "");
  const stop = async (): Promise<void> => {
    await ended(child);
    await rm(folder, { recursive: true, force: true });
  };
  try {
    await until(
      () => /Server listening on/.test(log()),
      () => `sshd did not start: ${log()}`,
    );
  } catch (error) {
    await stop();
    throw error;
  }
  const sessions = (): readonly number[] => descendants(child.pid ?? 0).slice(1);
  return {
    port,
    folder,
    plainUser: PLAIN_USER,
    hostKey,
    clientKey,
    target: (changes) => ({
      name: "node1",
      address: "127.0.0.1",
      port,
      user: "root",
      privateKey: clientKey.privateKey,
      hostKeys: [hostKey.publicKey],
      ...changes,
    }),
    log,
    sessions,
    signalSessions: (signal) => {
      const pids = sessions();
      // All are held still first: one that is left alive for a moment would say farewell for the others.
      if (signal === "SIGKILL") for (const pid of pids) sendSignal(pid, "SIGSTOP");
      for (const pid of pids) sendSignal(pid, signal);
    },
    [Symbol.asyncDispose]: stop,
  };
}

/** How long a test may wait for one thing, in milliseconds: `vitest.config.ts` gives those with machines more. */
export const patienceMs = Number(process.env["BELT_TEST_PATIENCE"] ?? 45_000);

/**
 * Waits until something is so. A look that fails is one at which it was not so: an engine between two leaders or two starts answers
 * with errors. The pauses grow, because looks take processor time from what is waited for.
 */
export async function until(isSo: () => boolean | Promise<boolean>, otherwise: () => string): Promise<void> {
  const from = performance.now();
  for (;;) {
    const looked = await Promise.resolve()
      .then(isSo)
      .catch((error: unknown) => ({ error }));
    if (looked === true) return;
    const waitedMs = performance.now() - from;
    if (waitedMs > patienceMs) throw new Error(otherwise(), looked === false ? {} : { cause: looked.error });
    await delay(Math.min(5 + waitedMs / 50, 200));
  }
}

/** A TCP port of loopback that nobody listens on, below those that the kernel gives to whoever connects or wants any. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(20_000, 32_000);
    const server = createServer().listen(port, "127.0.0.1");
    const isFree = await once(server, "listening").then(
      () => true,
      () => false,
    );
    if (!isFree) continue;
    server.close();
    await once(server, "close");
    return port;
  }
}

type Keyed = Required<Pick<SshdOptions, "hostKey" | "clientKey" | "port">> & SshdOptions;

async function writeFiles(folder: string, options: Keyed): Promise<void> {
  const file = (name: string): string => path.join(folder, name);
  await chmod(folder, 0o755);
  for (const name of ["home", "bin"]) await mkdir(file(name));
  for (const [name, text] of Object.entries(options.programs ?? {}))
    await writeFile(file(`bin/${name}`), text, { mode: 0o755 });
  await writeFile(file("host"), options.hostKey.privateKey.reveal(), { mode: 0o600 });
  await writeFile(file("authorized"), `${options.clientKey.publicKey}\n`);
  const roots = Object.entries(options.rootsWithShell ?? {});
  for (const [name] of roots) await mkdir(file(`home-${name}`));
  const further = roots.map(([name, shell]) => `${name}:x:0:0::${file(`home-${name}`)}:${shell}\n`).join("");
  await writeFile(file("passwd"), `${passwdOf(folder)}${further}`);
  const shadow = [PLAIN_USER, ...roots.map(([name]) => name)].map((name) => `${name}:*:19000:0:99999:7:::\n`);
  await writeFile(file("shadow"), `${readFileSync("/etc/shadow", "utf8")}${shadow.join("")}`, { mode: 0o600 });
  spawnSync("chown", ["1977:65534", file("home")]);
  await writeFile(file("config"), [...configOf(folder, options), ...(options.config ?? [])].join("\n"));
  await writeFile(file("start"), startOf(folder, options.ownSystem === true));
}

function configOf(folder: string, options: Keyed): readonly string[] {
  return [
    `Port ${options.port}`,
    "ListenAddress 127.0.0.1",
    `HostKey ${folder}/host`,
    `AuthorizedKeysFile ${folder}/authorized .ssh/authorized_keys`,
    `SetEnv PATH=${folder}/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    "StrictModes no",
    "PidFile none",
    "UsePAM no",
    "UseDNS no",
    "PermitRootLogin prohibit-password",
    "PasswordAuthentication no",
    "MaxStartups 200",
    "LogLevel DEBUG1",
  ];
}

/** Root gets a home of its own here, so that what this host's root has in his shell's start-up files plays no part. */
function passwdOf(folder: string): string {
  const others = readFileSync("/etc/passwd", "utf8").replace(/^root:.*\n/m, "");
  return `root:x:0:0:root:${folder}/home:/bin/bash\n${others}${PLAIN_USER}:x:1977:65534::${folder}/home:/bin/sh\n`;
}

/**
 * The folder for sshd's privilege separation and the added user are seen only inside the mount namespace. A system of its own has no
 * engine, also if this host has one.
 */
function startOf(folder: string, ownSystem: boolean): string {
  const system = `mkdir -p /run/systemd/system /run/etc ${writtenInEtc}
mount -t overlay overlay -o lowerdir=/etc,upperdir=${writtenInEtc},workdir=/run/etc /etc
for engine in /usr/bin/dockerd /usr/sbin/dockerd; do [ ! -e "$engine" ] || mount --bind /dev/null "$engine"; done`;
  return `set -e
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/sshd
${ownSystem ? system : ""}
mount --bind ${folder}/passwd /etc/passwd
mount --bind ${folder}/shadow /etc/shadow
exec /usr/sbin/sshd -D -E ${folder}/log -f ${folder}/config
`;
}

/** The process ids below one: sshd itself first. Any of them may end at any moment. */
function descendants(pid: number): readonly number[] {
  const children = childrenOf(pid).trim().split(" ").filter(Boolean).map(Number);
  return children.flatMap((child) => [child, ...descendants(child)]);
}

function childrenOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
  } catch {
    return ""; // it has just ended
  }
}

function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => {
    child.once("exit", () => resolve());
    child.kill("SIGKILL"); // its children die with it, by --kill-child
  });
}
