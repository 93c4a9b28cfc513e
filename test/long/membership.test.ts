import { readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { leastWhile, runningReplicas } from "../support/replicas.ts";
import { type Ended, endingOf, failuresOf, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const rows = "/var/lib/docker/volumes/pgdata/_data/rows";

let rig: Rig;
beforeAll(async () => {
  const groups = `groups:
  managers: { role: manager, machines: "mg[1:3]" } # an odd number
  workers: { role: worker, machines: "node[1:3]" }
`;
  rig = await openRig("membership", groups);
  expect(endingOf(await rig.up())).toBe("done");
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  expect((await rig.belt("--host", "node[1:3]", "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ code, stderr }: Ended): string => `${code} ${stderr}`;

async function startService(name: string, ...words: readonly string[]): Promise<void> {
  const create = ["docker", "service", "create", "--detach", "--no-resolve-image", "--name", name, ...words];
  expect((await rig.belt(...create, "localhost:1/box:1", "/bin/busybox", "sleep", "7777")).code).toBe(0);
}

async function managers(): Promise<readonly string[]> {
  const format = "{{.Hostname}} {{.ManagerStatus}}";
  const { stdout } = await rig.belt("docker", "node", "ls", "--format", format);
  return stdout
    .split("\n")
    .flatMap((line) => (/^(\S+) (Leader|Reachable)$/.exec(line)?.[1] ? [line.split(" ")[0] ?? ""] : []));
}

/** Each node as `name role availability`, as a manager sees it. */
async function nodes(): Promise<readonly string[]> {
  const format = "{{.Hostname}} {{if .ManagerStatus}}manager{{else}}worker{{end}} {{.Availability}}";
  return (await rig.belt("docker", "node", "ls", "--format", format)).stdout.trim().split("\n").sort();
}

it("demotes and promotes one manager at a time, says what may still fail, and asks when nothing may", async () => {
  const unasked = await rig.belt("swarm", "demote", "mg3");
  expect(said(unasked)).toMatch(/manager failures that the swarm can tolerate: 1 now, 0 with mg3 demoted/);
  expect(unasked.code).toBe(2);
  expect((await rig.belt("swarm", "demote", "mg3", "--yes")).code).toBe(0);
  expect(await nodes()).toContain("mg3 worker Active");
  // With the certificate of a manager, which it keeps for some seconds, it would come back as a voter.
  expect((await rig.belt("restart", "mg3", "--yes")).code).toBe(0);
  expect(await nodes()).toContain("mg3 worker Active");
  expect((await rig.belt("swarm", "promote", "mg3")).code).toBe(0);
  expect(await nodes()).toContain("mg3 manager Active");
});

it("demotes the leader too, by another manager's word", async () => {
  const { stdout } = await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  const leader = /^(\S+) Leader$/m.exec(stdout)?.[1] ?? "";
  const demoted = await rig.belt("swarm", "demote", leader, "--yes");
  expect(said(demoted)).toMatch(/^0 /);
  expect(await nodes()).toContain(`${leader} worker Active`);
  expect((await rig.belt("swarm", "promote", leader)).code).toBe(0);
});

it("keeps a node with data: neither drain nor removal moves a task away from its volume unasked", async () => {
  const mount = ["--mount", "type=volume,source=pgdata,target=/data", "--constraint", "node.hostname==node1"];
  await startService("db", ...mount);
  await until(
    async () =>
      (await rig.belt("docker", "service", "ps", "db", "--format", "{{.CurrentState}}")).stdout.includes("Running"),
    () => "the service does not run",
  );
  const node1 = await rig.machine("node1");
  await node1.script(`echo 1 > ${rows}`);
  const drained = await rig.belt("swarm", "drain", "node1");
  expect(said(drained)).toMatch(/^4 [\s\S]*volume pgdata \(service db[\s\S]*--allow-outage/);
  expect(drained.stderr).not.toContain("then:");
  expect((await rig.belt("rm", "node1", "--yes")).code).not.toBe(0);
  expect(await nodes()).toContain("node1 worker Active");
  expect(endingOf(await rig.up())).toBe("unchanged"); // what was refused has not touched the file either
  expect((await rig.belt("docker", "service", "rm", "db")).code).toBe(0);
  await node1.run("rm", rows);
  expect((await rig.belt("swarm", "drain", "node1")).code).toBe(0);
  expect(endingOf(await rig.up())).toBe("unchanged"); // who was drained by hand stays drained
  expect(await nodes()).toContain("node1 worker Drain");
  expect((await rig.belt("swarm", "activate", "node1")).code).toBe(0);
  expect((await rig.belt("swarm", "label", "node1", "--", "disk=ssd")).code).toBe(0);
});

it("removes a manager in order, and up makes it anew where the file still names it", async () => {
  const removed = await rig.belt("rm", "mg3", "--yes", "--no-file");
  expect(said(removed)).toMatch(/^0 /);
  expect((await nodes()).map((line) => line.split(" ")[0])).toEqual(["mg1", "mg2", "node1", "node2", "node3"]);
  const up = await rig.up();
  expect(failuresOf(up)).toEqual([]);
  expect((await rig.belt("status", "--wait", "ready=6", "--timeout", "60s")).code).toBe(0);
});

it("refuses to remove or stop a manager while another one is dead", async () => {
  await (await rig.machine("mg3")).kill();
  await until(
    async () =>
      (await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}")).stdout.includes(
        "mg3 Unreachable",
      ),
    () => "the others do not miss mg3",
  );
  for (const words of [
    ["rm", "mg2", "--yes"],
    ["stop", "mg2", "--yes"],
    ["swarm", "demote", "mg2", "--yes"],
  ]) {
    const refused = await rig.belt(...words);
    expect(said(refused)).toMatch(/^4 [\s\S]*loses its quorum[\s\S]*mg3/);
  }
  expect(endingOf(await rig.up())).toBe("done"); // starts mg3 again
});

it("scales the managers 5, 3, 1 and 3 while a service runs, whose replicas are never fewer than was asked", async () => {
  await startService("web", "--replicas", "6", "--constraint", "node.role==worker");
  const workers = await Promise.all(["node1", "node2", "node3"].map((name) => rig.machine(name)));
  await until(
    async () => (await runningReplicas(workers, "web")) === 6,
    () => "the service does not run",
  );
  const { least, samples } = await leastWhile(workers, "web", async () => {
    for (const count of [5, 3, 1, 3]) {
      const scaled = await rig.belt("scale", `managers=${count}`, "--yes", "--json");
      expect(endingOf(scaled), said(scaled)).toBe("done");
      expect((await managers()).length).toBe(count);
    }
  });
  expect(least).toBe(6);
  expect(samples).toBeGreaterThan(20);
  const file = await readFile(path.join(path.dirname(path.dirname(rig.state)), "cluster.yml"), "utf8");
  expect(file).toContain("# an odd number");
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect((await rig.belt("docker", "service", "rm", "web")).code).toBe(0);
});

it("refuses no managers at all, and says why", async () => {
  const refused = await rig.belt("scale", "managers=0", "--yes");
  expect(said(refused)).toMatch(/^[24] [\s\S]*at least one manager/);
});

it("removes a worker that hosts one of two replicas: one always runs, and the machine goes only after its tasks", async () => {
  await startService("pair", "--replicas", "2", "--replicas-max-per-node", "1", "--constraint", "node.role==worker");
  const all = ["node1", "node2", "node3"];
  const machines = await Promise.all(all.map((name) => rig.machine(name)));
  await until(
    async () => (await runningReplicas(machines, "pair")) === 2,
    () => "the service does not run",
  );
  const counts = await Promise.all(machines.map((machine) => runningReplicas([machine], "pair")));
  const host = all[counts.indexOf(1)] ?? "";
  const others = await Promise.all(all.filter((name) => name !== host).map((name) => rig.machine(name)));
  const going = await rig.machine(host);
  let left = Number.NaN;
  const { least } = await leastWhile(machines, "pair", async () => {
    const removing = rig.start("rm", host, "--yes", "--json");
    await removing.event((event) => event.event === "phase-started" && event.phase === "remove");
    left = await runningReplicas([going], "pair");
    expect(endingOf(await removing.ended)).toBe("done");
  });
  expect(least).toBeGreaterThanOrEqual(1);
  expect(left).toBe(0);
  await until(
    async () => (await runningReplicas(others, "pair")) === 2,
    () => "the second replica does not run elsewhere",
  );
  expect((await rig.belt("docker", "service", "rm", "pair")).code).toBe(0);
  expect(endingOf(await rig.belt("scale", "workers=3", "--yes", "--json"))).toBe("done");
});

it("removes no worker with a task on a local volume, names service and volume, and leaves the file alone", async () => {
  const name = (await rig.list()).map((machine) => machine.name).find((one) => one.startsWith("node")) ?? "";
  const mount = ["--mount", "type=volume,source=pgdata,target=/data", "--constraint", `node.hostname==${name}`];
  await startService("db", ...mount);
  const machine = await rig.machine(name);
  await until(
    async () => (await runningReplicas([machine], "db")) === 1,
    () => "the service does not run",
  );
  await machine.script(`echo 1 > ${rows}`);
  for (const words of [
    ["rm", name, "--yes"],
    ["scale", "workers=0", "--yes"],
  ]) {
    const refused = await rig.belt(...words);
    expect(said(refused)).toMatch(/^4 [\s\S]*volume pgdata \(service db[\s\S]*--allow-data-loss/);
  }
  expect(endingOf(await rig.up())).toBe("unchanged");
  expect(endingOf(await rig.belt("rm", name, "--yes", "--json", "--allow-data-loss"))).toBe("done");
});
