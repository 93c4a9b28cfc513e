import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { expectEngine } from "../support/expect-engine.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { makePerlImage } from "../support/requests.ts";
import { type Ended, endingOf, managersAndWorkers, openRig, type Rig, starts } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { briefly, typed } from "../support/typed.ts";

let rig: Rig;
let space: Awaited<ReturnType<typeof temporaryFolder>>;

beforeAll(async () => {
  rig = await openRig("living", `swarm: { autolock: true }\n${managersAndWorkers(1)}`);
  space = await temporaryFolder();
  await writeFile(path.join(space.path, "passphrase"), "correct horse battery\n");
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
});
afterAll(async () => {
  await rig.belt("down", "drill", "--yes"); // a test that failed may have left it
  await rig[Symbol.asyncDispose]();
  await space[Symbol.asyncDispose]();
});

/** Runs belt on one of the two clusters. */
async function belt(cluster: string, ...words: readonly string[]): Promise<Ended> {
  const ended = await rig.belt("--cluster", cluster, ...words);
  expect([ended.code, ended.stderr]).toEqual([0, ended.stderr]);
  return ended;
}

/** The nodes of a cluster's swarm, and the managers that its worker knows. */
async function swarmOf(cluster: string): Promise<object> {
  const { machines } = JSON.parse((await belt(cluster, "ls", "--json")).stdout);
  const { nodes } = JSON.parse((await belt(cluster, "swarm", "status", "--json")).stdout);
  const known = await belt(
    cluster,
    "ssh",
    "node1",
    "sudo docker info -f '{{range .Swarm.RemoteManagers}}{{.Addr}} {{end}}'",
  );
  return {
    managers: known.stdout.trim(),
    expected: `${machines.find(({ name }: { name: string }) => name === "mg1").privateAddress}:2377`,
    nodes: nodes.map(({ name, id, status }: Record<string, string>) => `${name} ${id} ${status}`),
  };
}

it("is tried beside the living cluster, also after a kill, and neither knows of the other", async () => {
  const service = [
    "service",
    "create",
    "--detach",
    "--replicas",
    "0",
    "--name",
    "web",
    "--no-resolve-image",
    "localhost:1/web:1",
  ];
  expect((await rig.belt("docker", ...service)).code).toBe(0);
  const passphrase = ["--passphrase-file", path.join(space.path, "passphrase"), "--yes"];
  expect((await rig.belt("backup", "--to", space.path, ...passphrase)).code).toBe(0);
  const before = await swarmOf("living");

  const restore = ["restore", space.path, "--as", "drill", ...passphrase];
  const killed = rig.start(...restore, "--json");
  await killed.event(starts("join", "mg1"));
  const state = path.join(await rig.folder("drill"), "machines/mg1/docker/swarm/docker-state.json");
  await until(
    () => existsSync(state),
    () => "the manager does not get the state of its swarm",
  );
  killed.kill();
  await killed.ended;
  process.env["BELT_PASSPHRASE"] = "correct horse battery";
  await typed(rig, "belt restore /srv/backups --as drill", { "/srv/backups": space.path }, briefly);

  expect(await typed(rig, "belt --cluster drill docker service ls")).toMatch(/ web +replicated /);
  expect((await belt("drill", "swarm", "unlock-key")).stdout).toMatch(/^SWMKEY-1-/);
  // The copy has another address, for which a second engine ran beside the manager's own.
  const onManager = async (script: string) => await belt("drill", "ssh", "mg1", script);
  const plain = await onManager(
    `${makePerlImage} && docker run --rm --pull never localhost:1/perl:1 perl -e 'print "started"'`,
  );
  expect(plain.stdout, plain.stderr).toMatch(/started$/);
  expect((await onManager("ip -brief link")).stdout).not.toContain("beltkit");
  const drill = await swarmOf("drill");
  for (const swarm of [before, drill])
    expect(swarm).toMatchObject({
      nodes: [/^mg1 \w+ ready$/, /^node1 \w+ ready$/].map((line) => expect.stringMatching(line)),
    });
  expect(drill).toHaveProperty("managers", Reflect.get(drill, "expected"));
  await expect.poll(() => swarmOf("living")).toEqual(before);

  await typed(rig, "belt down drill");
  await expect.poll(() => swarmOf("living")).toEqual(before);
});

it("is restored onto hosts of one's own, which another cluster file names", async () => {
  await using hosts = await openGivenHosts(["alpha", "beta"], "debian-13-docker");
  const { PATH } = process.env;
  process.env["PATH"] = hosts.own.env["PATH"];
  const [alpha, beta] = hosts.machines.map((machine) => `{ ${keysOf(machine)} }`);
  const groups = `managers: { role: manager, hosts: { mg1: ${alpha} } }\n  workers: { role: worker, hosts: { node1: ${beta} } }`;
  const file = `version: 1\nname: moved\nprovider: ssh\nswarm: { autolock: true }\ngroups:\n  ${groups}\n`;
  await writeFile(path.join(path.dirname(path.dirname(rig.state)), "moved.yml"), file);
  const before = await swarmOf("living");
  try {
    await typed(rig, "belt restore /srv/backups --onto moved.yml", { "/srv/backups": space.path }, briefly);
    expect((await belt("moved", "docker", "service", "ls")).stdout).toMatch(/ web +replicated /);
    const moved = await swarmOf("moved");
    expect(moved).toMatchObject({
      managers: Reflect.get(moved, "expected"),
      nodes: [expect.stringMatching(/^mg1 \w+ ready$/), expect.stringMatching(/^node1 \w+ ready$/)],
    });
    expect((await belt("moved", "plan", "--detailed-exit-code")).code).toBe(0);
    await expect.poll(() => swarmOf("living")).toEqual(before);
  } finally {
    await rig.belt("down", "moved", "--yes");
    process.env["PATH"] = PATH;
  }
});
