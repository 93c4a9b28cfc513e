import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { engineVersions, offerBothEngines, offerCrashingEngine } from "../support/newer-engine.ts";
import type { Outside } from "../support/outside.ts";
import { leastOfEach, runningReplicas } from "../support/replicas.ts";
import { endingOf, failuresOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const groups = `rollout: { hold: 2s }\n${managersAndWorkers(2)}`;
const names = ["node1", "node2", "mg1"];
let rig: Rig;
let machines: readonly Outside[];
beforeAll(async () => {
  rig = await openRig("un-do", groups);
  expect(endingOf(await rig.up())).toBe("done");
  machines = await Promise.all(names.map(rig.machine));
  for (const machine of machines) await machine.script(offerBothEngines);
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:2]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  const options = ["--detach", "--no-resolve-image", "--replicas", "2", "--constraint", "node.role==worker"];
  const create = [
    "docker",
    "service",
    "create",
    "--name",
    "web",
    ...options,
    "localhost:1/box:1",
    "/bin/busybox",
    "sleep",
    "7777",
  ];
  expect((await rig.belt(...create)).code).toBe(0);
  await until(
    async () => (await runningReplicas(machines, "web")) === 2,
    () => "the service does not run",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

/** Everything that a rollout may change: packages, what is held, all files of the engine's configuration, nodes and services. */
async function everything(): Promise<readonly string[]> {
  const look = `
dpkg-query -W; apt-mark showhold
find /etc/docker /etc/systemd/system/docker* -type f -exec stat -c '%a %U %n' {} + -exec sha256sum {} + | sort
systemctl is-active docker.service docker.socket || true; dockerd --version`;
  const swarm = [
    ["docker", "service", "inspect", "web", "--format", "{{json .Spec}}"],
    ["docker", "node", "inspect", "node1", "node2", "mg1", "--format", "{{json .Spec}} {{.Status.State}}"],
  ];
  return [
    ...(await Promise.all(machines.map((machine) => machine.script(look)))),
    ...(await Promise.all(swarm.map(async (words) => (await rig.belt(...words)).stdout))),
  ];
}

const rollout = async () => JSON.parse((await rig.belt("rollout", "status", "--json")).stdout).rollout;
const undo = ["rollout", "undo", "--yes", "--json"];

it("a setting that the engine does not start with stops after one machine, and undo restores all as it was", async () => {
  const before = await everything();
  const { least } = await leastOfEach(machines, ["web"], async () => {
    await rig.describe(`engine: { daemon: { seccomp-profile: /none-such.json } }\n${groups}`);
    const up = await rig.up();
    expect(failuresOf(up), up.stderr).toHaveLength(3);
    const { stop, ...failed } = await rollout();
    expect(failed).toMatchObject({ state: "failed", command: "belt up", done: [] });
    expect(stop.machine).toMatch(/^node/);
    const now = await everything();
    expect(names.filter((_, index) => now[index] !== before[index])).toEqual([stop.machine]);
    const again = await rig.up(); // the same file breaks no other engine
    expect(failuresOf(again), again.stderr).toHaveLength(3);
    const later = await everything();
    expect(names.filter((_, index) => later[index] !== before[index])).toEqual([stop.machine]);
    const undone = await rig.belt(...undo);
    expect(endingOf(undone), undone.stdout + undone.stderr).toBe("done");
  });
  expect(await everything()).toEqual(before);
  expect(least["web"]).toBeGreaterThanOrEqual(1);
  expect(endingOf(await rig.belt(...undo))).toBe("unchanged");
  await rig.describe(groups);
  expect(endingOf(await rig.up())).toBe("unchanged");
});

it("undo leaves an engine running whose disk is full, and goes through once there is space", async () => {
  const before = await everything();
  expect(endingOf(await rig.belt("upgrade", "engine", "node1", "--yes", "--json"))).toBe("done");
  const engine = () => machines[0].script("systemctl show -p MainPID docker");
  const running = await engine();
  // The running engine keeps its open files below the mount.
  await machines[0].script("mount -t tmpfs -o size=4k full /var/lib/docker");
  const refused = await rig.belt(...undo);
  await machines[0].script("umount /var/lib/docker");
  expect(refused.stdout).toContain("/var/lib/docker on node1 is full");
  expect(await engine()).toBe(running);
  expect(endingOf(await rig.belt(...undo))).toBe("done");
  expect(await everything()).toEqual(before);
});

it("undo brings back the former version, also if it is killed", async () => {
  const before = await everything();
  const { least } = await leastOfEach(machines, ["web"], async () => {
    const upgraded = await rig.belt("upgrade", "engine", "node[1:2]", "--yes", "--json");
    expect(endingOf(upgraded), upgraded.stderr).toBe("done");
    expect((await everything())[0]).toContain(engineVersions.newer);
    const running = rig.start(...undo);
    await until(
      async () => (await machines[0]?.script("dpkg-query -W docker.io"))?.includes(engineVersions.old) ?? false,
      () => "the former engine is not installed",
    );
    running.kill();
    await running.ended;
    const again = await rig.belt("rollout", "resume", "--yes", "--json");
    expect(endingOf(again), again.stdout + again.stderr).toBe("done");
  });
  expect(await everything()).toEqual(before);
  expect(least).toEqual({ web: 2 });
});

it("a package whose engine dies of SIGSEGV is named, and undo brings the former one back", async () => {
  const before = await everything();
  await machines[0]?.script(offerCrashingEngine);
  const upgraded = await rig.belt("upgrade", "engine", "node1", "--yes");
  expect(upgraded.code).not.toBe(0);
  expect(upgraded.stdout + upgraded.stderr).toMatch(/killed by SIGSEGV.*belt rollout undo/s);
  await expect
    .poll(async () => (await rig.belt("status")).stderr, { timeout: 60_000 })
    .toMatch(/killed by SIGSEGV.*belt rollout undo/s);
  const undone = await rig.belt(...undo);
  expect(endingOf(undone), undone.stdout + undone.stderr).toBe("done");
  expect(await everything()).toEqual(before);
});

it.each([
  ["deleted", "rm /etc/docker/daemon.json"],
  ["overwritten", `echo '{"debug":false}' >/etc/docker/daemon.json`],
])("undo keeps the engine's TLS if daemon.json had been %s by hand", async (how, edit) => {
  const keys = async () => JSON.parse(await machines[0].script("cat /etc/docker/daemon.json"));
  const before = await keys();
  await machines[0].script(edit);
  expect(endingOf(await rig.belt("bootstrap", "node1", "--yes", "--json"))).toBe("done");
  await machines[0].script("chmod 600 /etc/docker/daemon.json");
  const undone = await rig.belt(...undo);
  expect(endingOf(undone), undone.stdout + undone.stderr).toBe("done");
  expect(await machines[0].script("stat -c %a /etc/docker/daemon.json")).toMatch(/^600\b/);
  expect(await keys()).toEqual(how === "deleted" ? before : { ...before, debug: false });
  expect((await rig.belt("status")).code).toBe(0);
});

it("an engine that does not start with its previous settings keeps its present ones, and stays in service", async () => {
  await machines[0].script(`sed -i '1a "seccomp-profile": "/none-such.json",' /etc/docker/daemon.json`);
  await rig.describe(`engine: { daemon: { seccomp-profile: unconfined } }\n${groups}`);
  expect(endingOf(await rig.belt("bootstrap", "node1", "--yes", "--json"))).toBe("done");
  const undone = await rig.belt(...undo);
  expect(failuresOf(undone), undone.stdout + undone.stderr).toEqual(["node1 configure engine.unfit"]);
  expect(undone.code).toBe(3);
  expect(undone.stdout).toMatch(/node1 keeps its present settings.*none-such.json.*then run: belt up/s);
  const node = ["docker", "node", "inspect", "node1", "--format", "{{.Status.State}} {{.Spec.Availability}}"];
  expect((await rig.belt(...node)).stdout.trim()).toBe("ready active");
  await rig.describe(groups);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await machines[0].script("cat /etc/docker/daemon.json")).not.toContain("seccomp");
});

it("an engine that was down is tested with its new settings, and a corrected file repairs it", async () => {
  await machines[0].script("systemctl stop docker.socket docker.service");
  await rig.describe(`engine: { daemon: { log-driver: fluentd } }\n${groups}`);
  expect(failuresOf(await rig.up())).toContain("node1 configure engine.unfit");
  expect(await rig.belt("restart", "--engine", "mg1", "--dry-run")).toMatchObject({
    code: 4,
    stderr: expect.stringContaining("has not been healthy"),
  });
  await rig.describe(groups);
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  expect((await rig.belt("docker", "node", "ls")).stdout).not.toContain("Pause");
});

const labelled = `engine: { daemon: { labels: [zone=a] } }\n${groups}`;

it("undo names an engine that got the settings while it was down", async () => {
  await machines[1].script("systemctl stop docker.socket docker.service");
  await rig.describe(labelled);
  for (const name of ["node2", "node1"])
    expect(endingOf(await rig.belt("bootstrap", name, "--yes", "--json"))).toBe("done");
  const undone = await rig.belt("rollout", "undo", "--yes");
  expect(undone.stdout + undone.stderr).toMatch(/the undone settings are still on node2, .*belt up/s);
  await rig.describe(groups);
  expect(endingOf(await rig.up())).toBe("done");
  expect(await machines[1].script("cat /etc/docker/daemon.json")).not.toContain("zone=a");
});

it("undo names the storage settings that it takes from a stopped engine", async () => {
  await rig.describe(labelled);
  expect(endingOf(await rig.belt("bootstrap", "node1", "--yes", "--json"))).toBe("done");
  await machines[0].script(`systemctl stop docker.socket docker.service
sed -i '1a "storage-driver": "vfs",' /etc/docker/daemon.json`);
  const { code, stdout, stderr } = await rig.belt("rollout", "undo", "--yes");
  expect([code, stdout + stderr]).toEqual([0, expect.stringContaining("changes storage-driver from vfs to unset")]);
  await rig.describe(groups);
  expect((await rig.up()).code).toBe(0);
});

it.each([
  ["leaves a data root that was moved", '"data-root": "/var/lib/docker/moved"', "{{.DockerRootDir}}", []],
  [
    "refuses to take back a storage driver that was set",
    '"storage-driver": "vfs"',
    "{{.Driver}}",
    ["node1 configure engine.unfit"],
  ],
])("undo %s by hand since the rollout", async (_, setting, format, failures) => {
  await rig.describe(labelled);
  expect(endingOf(await rig.belt("bootstrap", "node1", "--yes", "--json"))).toBe("done");
  await machines[0].script(`systemctl stop docker.socket docker.service
cd /var/lib/docker; [ -d moved ] || { all=$(ls); mkdir moved; cp -a $all moved; }
sed -i '1a ${setting},' /etc/docker/daemon.json; systemctl reset-failed; systemctl start docker.service`);
  const storage = () => machines[0].script(`docker info --format '${format}'`);
  expect(setting).toContain(`"${(await storage()).trim()}"`);
  const undone = await rig.belt(...undo);
  expect(failuresOf(undone), undone.stdout + undone.stderr).toEqual(failures);
  expect(setting).toContain(`"${(await storage()).trim()}"`);
  await rig.describe(groups);
  expect((await rig.up()).code).toBe(0);
  expect(await machines[0].script("cat /etc/docker/daemon.json")).not.toContain("zone=a");
});

it("undo restores the only manager, although no manager answers", async () => {
  const manager = "groups:\n  managers: { role: manager, machines: mg1 }\n";
  await using alone = await openRig("un-do-one", manager);
  expect(endingOf(await alone.up())).toBe("done");
  await alone.describe(`engine: { daemon: { seccomp-profile: /none-such.json } }\n${manager}`);
  expect(failuresOf(await alone.up())).toEqual(["mg1 configure engine.unreachable"]);
  const undone = await alone.belt(...undo);
  expect(endingOf(undone), undone.stdout + undone.stderr).toBe("done");
  await alone.describe(manager);
  expect(endingOf(await alone.up())).toBe("unchanged");
});
