import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { entryFolders, hostCgroups } from "../../src/providers/local/host/cgroup.ts";
import { local } from "../../src/providers/local/index.ts";
import { hostLockFile, hostLockFolder, hostStateFile } from "../../src/providers/local/layout.ts";
import type { Machine } from "../../src/providers/provider.ts";
import { holdElsewhere } from "../support/hold-lock.ts";
import { type LocalRoot, localContext, openLocalRoot } from "../support/local.ts";
import { type Outside, outside } from "../support/outside.ts";
import { program } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const execute = promisify(execFile);
const { signal } = new AbortController();
const clusterId = `neighbours-users-${process.pid}`;
/** A user of this host who is nobody else, here or on the machine, nor in another run beside this one. */
const uid = 54_321 + (process.pid % 10_000);

let root: LocalRoot;
let machine: Machine;
let inside: Outside;
/** A process of the machine that runs under the attacker's number: the one door that the kernel leaves open. */
let twin: string;
let places: Readonly<Record<string, string>>;

/** What a shell line of the attacker's ends with: its code, and all that it prints. */
function attack(line: string): string {
  const ids = [`--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"];
  const env = { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C", ...places };
  const ended = spawnSync("setpriv", [...ids, "--", "sh", "-c", line], { encoding: "utf8", env, cwd: "/" });
  return `${ended.status} ${ended.stdout}${ended.stderr}`;
}

/** The unix sockets that have a path on this host. */
async function sockets(): Promise<readonly string[]> {
  const lines = (await readFile("/proc/net/unix", "utf8")).split("\n");
  return lines.flatMap((line) => line.split(/\s+/)[7] ?? []).filter((name) => name.startsWith("/"));
}

beforeAll(async () => {
  root = await openLocalRoot();
  const before = new Set(await sockets());
  const [outcome] = await root.provider.create([root.request(clusterId, "box")], signal);
  if (!outcome || outcome.kind === "refused") throw outcome?.error;
  machine = outcome.machine;
  inside = outside(machine);
  expect(await root.ssh(machine, "systemctl is-system-running --wait")).toBe("running\n");
  const folder = path.join(root.path, "clusters", clusterId, "machines", "box");
  // A program of this host, so that it runs on both sides; in the machine's own files, and where its engine keeps containers.
  for (const kept of ["root/opt/tool", "docker/tool"]) {
    await copyFile("/usr/bin/id", path.join(folder, kept));
    await execute("chown", ["0:0", path.join(folder, kept)]);
    await chmod(path.join(folder, kept), 0o4755);
  }
  await inside.serve("twin", "setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups", "sleep", "1000");
  await until(
    async () => {
      twin = spawnSync("pgrep", ["-u", String(uid), "sleep"], { encoding: "utf8" }).stdout.trim();
      return twin !== "";
    },
    () => "no process of the machine has the attacker's number",
  );
  places = {
    ROOT: root.path,
    FOLDER: folder,
    ID: machine.id,
    TWIN: `/proc/${twin}/root`,
    LOCK: hostLockFile,
    LOCKS: hostLockFolder,
    STATE: hostStateFile,
    GROUP: entryFolders(await hostCgroups(), machine.id)[0] ?? "",
    SOCKETS: (await sockets()).filter((name) => !before.has(name)).join(" "),
  };
});
afterAll(async () => {
  await root[Symbol.asyncDispose]();
});

describe("another user of the host", () => {
  it("is somebody who can run programs here, and knows where things are", () => {
    expect(attack("id -u; ls /run/netns")).toMatch(new RegExp(`^0 ${uid}\n(.*\n)*${machine.id}\n`));
  });

  it.each([
    [
      "reads a machine's key from its layer",
      "cat $FOLDER/upper/etc/ssh/ssh_host_ed25519_key",
      /^1 .*Permission denied/,
    ],
    ["reads it from its mounted disk", "cat $FOLDER/root/etc/ssh/ssh_host_ed25519_key", /^1 .*Permission denied/],
    ["reads it by a process of the machine", "cat $TWIN/etc/ssh/ssh_host_ed25519_key", /^1 .*Permission denied/],
    ["reads what a machine prints", "cat $FOLDER/console.log", /^1 .*Permission denied/],
    ["lists clusters", "ls $ROOT/clusters", /^2 .*Permission denied/],
    ["runs a set-uid program of a machine", "$FOLDER/root/opt/tool -u", /^126 .*Permission denied/],
    ["runs it from the machine's layer", "$FOLDER/upper/opt/tool -u", /^126 .*Permission denied/],
    ["runs one that a container left", "$FOLDER/docker/tool -u", /^126 .*Permission denied/],
    // The kernel takes no set-uid bit from mounts of another namespace: mnt_may_suid() in fs/namespace.c.
    ["runs it by a process of the machine", "$TWIN/opt/tool -u", new RegExp(`^0 ${uid}\n$`)],
    ["holds the host's lock", "flock --nonblock $LOCK true", /^66 .*Permission denied/],
    ["holds the folder of the lock", "flock --nonblock $LOCKS true", /^66 .*Permission denied/],
    ["holds a machine's lock", "flock --nonblock $FOLDER true", /^66 .*Permission denied/],
    [
      "puts a lock of their own in its place",
      "rm -rf $LOCKS; mv $LOCKS /tmp; touch $LOCKS/lock",
      /^1 .*Permission denied/,
    ],
    ["writes into belt's folders", "touch $ROOT/x || touch $FOLDER/x", /^1 .*Permission denied/],
    ["writes what belt remembers of the host", "echo {} >$STATE", /^2 .*Permission denied/],
    ["enters a machine's network", "nsenter --net=/run/netns/$ID true", /^1 .*Operation not permitted/],
    ["enters it as root of a namespace", "unshare -r nsenter --net=/run/netns/$ID true", /^1 .*not permitted/],
    ["takes a machine's network away", "rm -f /run/netns/$ID", /^1 .*(Permission denied|busy)/],
    ["ends a machine", "kill $(pgrep -f machine=$ID)", /^1 .*not permitted/i],
    ["takes a machine's limits away", "echo 0 >$GROUP/cgroup.procs", /^2 .*Permission denied/],
  ])("%s: in vain", (_, line, result) => {
    expect(attack(line)).toMatch(result);
  });

  it("finds no socket of a machine, or of belt, on the host", () => {
    // Tests beside this one have sockets in folders of their own.
    const ours = (places["SOCKETS"] ?? "")
      .split(" ")
      .filter((name) => /^\/(run|var)\/.*belt/.test(name) || name.includes(root.path) || name.includes(machine.id));
    expect(ours.map((name) => `${name} ${attack(`test -w ${name}`)}`)).toEqual([]);
  });
});

it("whoever waits for the host's lock is told for whom", async () => {
  const notes: string[] = [];
  const context = {
    ...localContext({ ...process.env, BELT_LOCAL_ROOT: root.path }),
    note: (text: string) => notes.push(text),
  };
  const provider = await local.open(context);
  const held = await holdElsewhere(hostLockFile);
  const waiting = provider.shared?.remove(`${clusterId}-none`, signal);
  await expect
    .poll(() => notes)
    .toEqual([`waiting for process ${held.pid}, which holds the lock on this host's local machines`]);
  await held[Symbol.asyncDispose]();
  await waiting;
});

describe("the file system of a machine", () => {
  it("has neither set-uid programs nor devices for the host, and both for itself", async () => {
    const line = (await readFile("/proc/self/mounts", "utf8"))
      .split("\n")
      .find((mount) => mount.startsWith(machine.id));
    expect(line).toMatch(/ overlay rw,nosuid,nodev,/);
    const as = `setpriv --reuid=${uid} --clear-groups`;
    expect(await inside.script(`cp /usr/bin/id /opt/own && chmod 4755 /opt/own && ${as} /opt/own -u`)).toBe("0\n");
    expect(
      await inside.script("echo 'ALL ALL=NOPASSWD: ALL' >/etc/sudoers.d/all; su -s /bin/sh nobody -c 'sudo -n id -u'"),
    ).toBe("0\n");
    expect(await inside.script("mknod -m 666 /opt/null c 1 3 && echo gone >/opt/null && cat /opt/null")).toBe("");
  });
});

describe("what belt writes", () => {
  it.each([
    [0, true],
    [uid, false],
  ])("has no program code in it where user %i could replace it: kept is %s", async (owner, isKept) => {
    await using folder = await temporaryFolder();
    await execute("chown", [String(owner), folder.path]);
    const { NODE_COMPILE_CACHE: _, ...env } = process.env;
    const [command, ...words] = program;
    await execute(command, [...words, "--version"], { env: { ...env, HOME: folder.path } });
    expect(existsSync(path.join(folder.path, ".cache/beltkit"))).toBe(isKept);
  });

  it.each(["000", "077"])(
    "has modes of its own, and none that lets others write, under the umask %s",
    async (umask) => {
      await using folder = await temporaryFolder();
      const home = path.join(folder.path, "home");
      await mkdir(home, { mode: 0o700 });
      const text = `version: 1\nname: neighbours-umask\nprovider: local\ngroups: { bare: { role: bare, machines: box } }\n`;
      await writeFile(path.join(folder.path, "cluster.yml"), text);
      const own = path.join(folder.path, "local");
      await mkdir(path.join(own, "images"), { recursive: true });
      await execute("sh", ["-c", `ln -s "$1"/images/* "$2"/images/`, "link", root.path, own]);
      const env = { ...process.env, HOME: home, BELT_HOME: path.join(folder.path, ".belt"), BELT_LOCAL_ROOT: own };
      const belt = (...words: readonly string[]) =>
        execute("sh", ["-c", `umask ${umask}; exec "$@"`, "belt", ...program, ...words], {
          cwd: folder.path,
          env,
        });
      try {
        await belt("up", "--yes");
        const found = `find home .belt local ${hostLockFolder} -ignore_readdir_race -path '*/upper/*' -prune -o -path '*/root/*' -prune -o -path '*/images/*' -prune -o ! -type l -printf '%m %p\\n'`;
        const { stdout } = await execute("sh", ["-c", found], { cwd: folder.path });
        const lines = stdout.trim().split("\n");
        expect(lines.length).toBeGreaterThan(20);
        expect(lines.filter((line) => /^\d*[2367]\d? /.test(line) || /^\d?\d[2367]\d /.test(line))).toEqual([]);
        expect(
          lines.filter((line) => /local\/clusters$|machines\/box$/.test(line)).map((line) => line.split(" ")[0]),
        ).toEqual(["755", "755"]);
      } finally {
        await belt("down", "neighbours-umask", "--yes");
      }
    },
  );
});
