import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeEach, expect, it } from "vitest";
import { openDescribed } from "../../src/api/open-cluster.ts";
import type { Cluster } from "../../src/api/types.ts";
import { loadSpec } from "../../src/core/load-spec.ts";
import { markerFile, printMarker } from "../../src/providers/ssh/marker.ts";
import { createConnect } from "../../src/ssh/connect.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { quoteCommand } from "../../src/util/process/shell.ts";
import { testDependencies } from "../support/dependencies.ts";
import { FakeDaemon } from "../support/fake-daemon.ts";
import { accepting } from "../support/in-world.ts";
import { type OwnSsh, openOwnSsh } from "../support/own-ssh.ts";
import { type Sshd, type SshdOptions, startSshd, writtenInEtc } from "../support/sshd.ts";

const { signal } = new AbortController();
const up = { ...accepting, allowRemove: false };

let own: OwnSsh;
beforeEach(async () => {
  own = await openOwnSsh();
  return () => own[Symbol.asyncDispose]();
});

/** A host that is a real sshd with a system of its own, and runs these commands first. */
async function openHost(programs: SshdOptions["programs"] = {}, ...first: readonly string[]): Promise<Sshd> {
  // Its programs are those of this host: a host that is taken against expectation must not get an engine.
  const sshd = await startSshd({ ownSystem: true, programs: { "apt-get": "#!/bin/sh\nexit 1\n", ...programs } });
  await own.writeKey("id", sshd.clientKey.privateKey.reveal());
  await own.writeKnownHosts([`[127.0.0.1]:${sshd.port} ${sshd.hostKey.publicKey}`]);
  for (const command of first) await run(sshd, command);
  return sshd;
}

/** Runs a command as the host's operator does. */
async function run({ port }: Sshd, command: string): Promise<string> {
  const argv = ["ssh", "-p", String(port), "root@127.0.0.1", command];
  const { code, stdout, stderr } = await runProcess(argv, { signal, env: own.env });
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

/** Everything that anybody wrote on the host. */
const written = (sshd: Sshd): Promise<string> =>
  run(sshd, `find ${writtenInEtc} "$HOME" ! -type d -printf '%p %s\\n' | sort`);

/** A cluster whose only machine is the host. */
async function withCluster<T>({ port }: Sshd, role: string, work: (cluster: Cluster) => Promise<T>): Promise<T> {
  const file = path.join(own.folder, "cluster.yml");
  const host = `{ address: 127.0.0.1, port: ${port}, user: root }`;
  const groups = `groups: { all: { role: ${role}, hosts: { box1: ${host} } } }`;
  await writeFile(file, `version: 1\nname: refused\nprovider: ssh\n${groups}\n`);
  const connect = createConnect({ clock: systemClock, env: own.env });
  const deps = testDependencies(own.folder, { env: own.env, connect });
  const source = { kind: "file", path: file } as const;
  const described = { spec: await loadSpec(source, [], deps), source };
  await using cluster = await openDescribed({ path: path.join(own.folder, ".belt") }, described, deps);
  return await work(cluster);
}

const installed = (name: string) => ({ "dpkg-query": `#!/bin/sh\necho 'installed ${name} 26.1.5'\n` });

it.each<[string, SshdOptions["programs"], string, string]>([
  ["no systemd", {}, "rmdir /run/systemd/system", "does not run systemd"],
  ["podman-docker", installed("podman-docker"), "true", "podman-docker, which conflicts with the Docker Engine"],
  ["a masked unit", {}, "ln -sf /dev/null /etc/systemd/system/docker.service", "docker.service is masked"],
  ["another system", {}, "rm -f /etc/os-release; echo ID=plan9 >/etc/os-release", "box1 runs plan9: beltkit cannot"],
])("a host with %s is refused, and has nothing of beltkit on it", async (_, programs, first, why) => {
  await using sshd = await openHost(programs, first);
  const before = await written(sshd);
  const outcome = await withCluster(sshd, "none", (cluster) => cluster.up(up, signal));
  expect(outcome.failures).toMatchObject([
    { machine: "box1", phase: "create", error: { message: expect.stringContaining(why) } },
  ]);
  expect(await written(sshd)).toBe(before);
  const seen = await withCluster(sshd, "none", (cluster) => cluster.observe({ swarm: false }, signal));
  expect(seen.machines.flatMap(({ machine }) => machine ?? [])).toEqual([]);
});

it("a host in another swarm is refused, and has nothing of beltkit on it", async () => {
  const daemon = new FakeDaemon();
  const swarm = { LocalNodeState: "active", NodeID: "n1", ControlAvailable: true, Cluster: { ID: "theirs" } };
  daemon.handler = ({ path: asked }) =>
    asked.endsWith("/info") ? { body: { ID: "e", Swarm: swarm } } : { status: 500 };
  const socket = path.join(own.folder, "engine");
  await using _listening = await daemon.listen(socket);
  const dial = `const socket = require("net").connect("${socket}"); process.stdin.pipe(socket).pipe(process.stdout)`;
  await using sshd = await openHost({ docker: `#!/bin/sh\nexec ${process.execPath} -e '${dial}'\n` });
  const before = await written(sshd);
  const outcome = await withCluster(sshd, "manager", (cluster) => cluster.up(up, signal));
  const why = expect.stringContaining("box1 is in another swarm: it is a manager of the swarm theirs");
  expect(outcome.failures).toMatchObject([{ machine: "box1", phase: "create", error: { message: why } }]);
  expect(await written(sshd)).toBe(before);
  expect(daemon.requests.filter(({ method }) => method !== "GET")).toEqual([]);
});

const theirs = JSON.stringify({
  version: 1,
  clusterId: "theirs",
  clusterName: "theirs",
  machine: "web1",
  group: "all",
  id: "ssh-1",
  createdAt: "",
  specHash: "",
  user: "root",
  keys: [],
});
const claimForThem = `mkdir -p /etc/beltkit; echo '${theirs}' >${markerFile}`;
const why = expect.stringContaining("already belongs to the cluster theirs, as web1");

it("a host that another cluster claims at the same time keeps their marker, and does not get our key", async () => {
  // Our marker is synced just before it is put in place.
  await using sshd = await openHost({ sync: `#!/bin/sh\n${claimForThem}\n` });
  const { failures } = await withCluster(sshd, "bare", (cluster) => cluster.up(up, signal));
  expect(failures).toMatchObject([{ machine: "box1", error: { message: why } }]);
  expect(await run(sshd, `ls -A /etc/beltkit; cat ${markerFile}`)).toBe(`cluster.json\n${theirs}\n`);
  expect(await run(sshd, 'cat "$HOME/.ssh/authorized_keys" 2>&1 || :')).not.toContain("belt-refused");
  expect((await withCluster(sshd, "bare", (cluster) => cluster.down({}, signal))).failures).toEqual([]);
});

it("a host of another cluster is refused, which the plan says before", async () => {
  await using sshd = await openHost({}, claimForThem);
  const { findings } = await withCluster(sshd, "none", (cluster) => cluster.plan({}, signal));
  expect(findings).toContainEqual(expect.objectContaining({ kind: "problem", name: "box1", what: why }));
  const { failures } = await withCluster(sshd, "none", (cluster) => cluster.up(up, signal));
  expect(failures).toMatchObject([{ machine: "box1", error: { message: why } }]);
});

it("a host where the cluster's key cannot be added gets its marker taken back", async () => {
  await using sshd = await openHost({}, 'touch "$HOME/.ssh"');
  const before = await written(sshd);
  const outcome = await withCluster(sshd, "bare", (cluster) => cluster.up(up, signal));
  expect(outcome.failures).toMatchObject([
    { error: { message: expect.stringContaining("cannot add the cluster's key") } },
  ]);
  expect(await written(sshd)).toBe(before);
});

it("a host where the marker cannot be written does not get the cluster's key", async () => {
  await using sshd = await openHost({}, "touch /etc/beltkit");
  const before = await written(sshd);
  const outcome = await withCluster(sshd, "bare", (cluster) => cluster.up(up, signal));
  expect(outcome.failures).toMatchObject([
    { error: { message: expect.stringContaining("cannot write /etc/beltkit/cluster.json") } },
  ]);
  expect(await written(sshd)).toBe(before);
});

/** Takes the host, and leaves its record as a command does that is killed while it adds or removes the cluster's key. */
async function leavePending(sshd: Sshd): Promise<void> {
  const [kept, program] = [path.join(own.folder, "kept.json"), path.join(own.folder, "bin", "ssh")];
  const record = path.join(own.folder, ".belt/refused/providers/ssh/hosts.json");
  const keeping = `#!/bin/sh\ncase "$*" in *belt-write*) cp ${record} ${kept} ;; esac\n`;
  await writeFile(
    program,
    (await readFile(program, "utf8")).replace("#!/bin/sh\n", () => keeping),
  );
  expect((await withCluster(sshd, "bare", (cluster) => cluster.up(up, signal))).failures).toEqual([]);
  await writeFile(record, await readFile(kept));
}

it("a host that got the key from a command that was killed then is released by down", async () => {
  await using sshd = await openHost();
  await leavePending(sshd);
  expect((await withCluster(sshd, "bare", (cluster) => cluster.down({}, signal))).failures).toEqual([]);
  expect(await run(sshd, 'cat "$HOME/.ssh/authorized_keys"; ls /etc')).not.toMatch(/belt-refused|beltkit/);
});

it("a host that was left without the key by a command that was killed then is no machine", async () => {
  await using sshd = await openHost();
  await leavePending(sshd);
  await run(sshd, 'rm -r "$HOME/.ssh/authorized_keys" /etc/beltkit');
  const { machines } = await withCluster(sshd, "bare", (cluster) => cluster.observe({ swarm: false }, signal));
  expect(machines).toMatchObject([{ name: "box1", machine: undefined }]);
});

it.each(["/etc/beltkit", markerFile])("a marker is read by sudo if only root may read %s", async (hidden) => {
  const hide = `mkdir -m 755 /etc/beltkit; echo {} >${markerFile}; chmod 700 ${hidden}`;
  await using sshd = await openHost({ sudo: '#!/bin/sh\necho "sudo $*"\n' }, hide);
  const asNobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", printMarker];
  expect(await run(sshd, quoteCommand(asNobody))).toBe(`sudo -n -- cat ${markerFile}\n`);
});

it("a host that fits is taken after one login of its operator: its marker and the cluster's key are seen there", async () => {
  await using sshd = await openHost();
  const logins = path.join(own.folder, "logins");
  const program = path.join(own.folder, "bin", "ssh");
  const counting = `#!/bin/sh\ncase " $* " in *" -M "*) echo once >>${logins} ;; esac\n`;
  await writeFile(program, (await readFile(program, "utf8")).replace("#!/bin/sh\n", counting));
  const outcome = await withCluster(sshd, "bare", async (cluster) => {
    await cluster.plan({ checked: true }, signal); // as `belt up` does
    return await cluster.up(up, signal);
  });
  expect(outcome.failures).toEqual([]);
  expect(await readFile(logins, "utf8")).toBe("once\n");
  expect(await written(sshd)).toMatch(/\/beltkit\/cluster\.json \d+\n[\s\S]*\/\.ssh\/authorized_keys \d+\n/);
});
