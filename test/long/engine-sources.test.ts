import { afterAll, beforeAll, expect, it } from "vitest";
import { runtimes, serveDockerRepository } from "../support/docker-repository.ts";
import { endingOf, openRig, type Rig } from "../support/rig.ts";

/** The distribution's engine has a known fault. */
const versions = { distro: "28.2.2", docker: "28.5.2", later: "28.5.3" };
const head = "rollout: { hold: 1s }\ngroups:\n  managers: { role: manager, machines: mg1 }\n";

let rig: Rig;
let repository: Awaited<ReturnType<typeof serveDockerRepository>>;
beforeAll(async () => {
  rig = await openRig("engine-sources", head);
  expect(endingOf(await rig.up())).toBe("done");
  repository = await serveDockerRepository(rig, "mg1", versions);
  await on("mg1", repository.use);
  await on("mg1", "echo hush | docker secret create kept - && docker volume create data");
  await belt("upgrade", "engine", "--to-version", versions.distro, "--allow-bad-engine", "--yes");
}, 600_000);
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
  await repository?.[Symbol.asyncDispose]();
});

async function belt(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await rig.belt(...words);
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

const on = async (name: string, script: string) => (await (await rig.machine(name)).script(script)).trim();

/** The engine that runs on a machine, and the packages that are installed and held. */
async function engineOn(name: string): Promise<string> {
  const held = "dpkg -l | awk '/^hi/ { print $2 }'";
  return await on(name, `echo $(docker version -f '{{.Server.Version}}' | cut -d - -f 1) $(${held})`);
}

const fromDocker = `${versions.docker} containerd.io docker-ce docker-ce-cli`;
const stored = "echo $(docker secret ls --format '{{.Name}}') $(docker volume ls -q)";

/** The installed version of a package. */
const versionOf = (name: string) => on("mg1", `dpkg-query -W -f '\${Version}' ${name}`);

/** A source as Docker's instructions once had it, with the key in a file of its own. */
const olderKey = "/usr/share/keyrings/docker-archive-keyring.asc";
const dockerUrl = "https://download.docker.com/linux/debian";
const fetchOlderKey = `curl -fsS -o ${olderKey} ${dockerUrl}/gpg`;

it("upgrades the distribution's runc with its engine, and leaves it to apt as before", async () => {
  expect(await versionOf("runc")).toBe(runtimes.runc);
  expect(await on("mg1", "apt-mark showhold runc; apt-mark showmanual runc")).toBe("");
});

it("shows the move to Docker's packages without changing apt", async () => {
  const apt = "find /etc/apt -type f | sort | xargs cksum; dpkg -l";
  const before = await on("mg1", apt);
  expect(await belt("upgrade", "engine", "--dry-run")).toContain(`${versions.distro} → ${versions.docker}`);
  expect(await on("mg1", apt)).toBe(before);
});

it("leads from the distribution's faulty engine to Docker's sound one, by the command that status prints", async () => {
  const [, command = ""] = /Docker Engine 28\.2\.2 on mg1: .*To upgrade: belt (.*)/.exec(await belt("status")) ?? [];
  await belt(...command.split(" "), "--yes");
  expect(await engineOn("mg1")).toBe(fromDocker);
  expect(await on("mg1", stored)).toBe("kept data");
  expect(await belt("status")).not.toContain("Docker Engine");
  await belt("plan", "--detailed-exit-code");
});

it("goes back to the distribution's packages with rollout undo, and forth again", async () => {
  await belt("rollout", "undo", "--yes");
  expect(await engineOn("mg1")).toBe(`${versions.distro} docker-cli docker.io`);
  expect(await on("mg1", stored)).toBe("kept data");
  await belt("upgrade", "engine", "--yes");
  expect(await engineOn("mg1")).toBe(fromDocker);
});

it("upgrades containerd.io alone by the command that doctor prints, and takes it back with rollout undo", async () => {
  repository.publish("patched");
  const change = `containerd.io ${runtimes.first} → ${runtimes.patched}`;
  expect(await belt("upgrade", "hosts", "--dry-run")).toMatch(/containerd\.io on mg1 .*belt upgrade engine mg1/);
  const { findings } = JSON.parse((await rig.belt("doctor", "--json")).stdout);
  const outdated = findings.find(({ found }) => found.includes(change));
  expect(outdated).toMatchObject({ check: "engines", state: "warning" });
  expect(await belt(...outdated.next.split(" ").slice(1), "--yes")).toContain(change);
  expect([await versionOf("containerd.io"), await engineOn("mg1")]).toEqual([runtimes.patched, fromDocker]);
  expect(await on("mg1", "readlink /proc/$(systemctl show -P MainPID containerd)/exe")).toBe("/usr/bin/containerd");
  expect(await belt("upgrade", "engine", "--dry-run")).toContain("Nothing to upgrade");

  expect(await belt("rollout", "undo", "--yes")).toContain(`containerd.io ${runtimes.patched} → ${runtimes.first}`);
  expect([await versionOf("containerd.io"), await engineOn("mg1")]).toEqual([runtimes.first, fromDocker]);
});

const laterEngine = fromDocker.replace(versions.docker, versions.later);

it("upgrades to an engine that needs a newer containerd.io", async () => {
  repository.publish("later");
  await belt("upgrade", "engine", "--yes");
  expect([await versionOf("containerd.io"), await engineOn("mg1")]).toEqual([runtimes.later, laterEngine]);
  expect(await on("mg1", stored)).toBe("kept data");
});

it("gives way to a source of Docker's repository that somebody added later, with another key file", async () => {
  const source = `Types: deb\nURIs: ${dockerUrl}\nSuites: trixie\nComponents: stable\nSigned-By: ${olderKey}`;
  await on("mg1", `${fetchOlderKey} && echo '${source}' >/etc/apt/sources.list.d/docker.sources`);
  expect(await belt("upgrade", "engine", "--dry-run")).toContain("Nothing to upgrade");
  expect(await on("mg1", "apt-cache madison docker-ce")).toContain(versions.later);
});

it("names an older docker.list whose key is gone, and does not blame the network", async () => {
  const list = `echo 'deb [signed-by=${olderKey}] ${dockerUrl} trixie stable' >/etc/apt/sources.list.d/docker.list`;
  const script = `[ -e /usr/local/bin/gpg ] && exit\n${repository.use}\n${list}`;
  const hook = `host: { hooks: { afterReach: ${JSON.stringify(script)} } }\n`;
  await rig.describe(`${hook}${head}  workers: { role: worker, image: debian-13, machines: node1 }\n`);
  expect(await belt("plan")).toContain(`get Docker Engine ${versions.later}.`);
  const { code, stdout, stderr } = await rig.belt("up", "--yes");
  expect(code).not.toBe(0);
  expect(stdout + stderr).toContain("correct or remove that entry in /etc/apt/sources.list.d/docker.list");
  expect(stdout + stderr).not.toContain("Give the host access");
});

it("gives a machine without an engine the cluster's, through its older docker.list", async () => {
  await on("node1", fetchOlderKey);
  await belt("up", "--yes");
  expect(await engineOn("node1")).toBe(laterEngine);
});
