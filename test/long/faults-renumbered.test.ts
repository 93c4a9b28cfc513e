import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const patiently = { timeout: 120_000, interval: 1000 };
const recover = ["recover", "--yes", "--steady", "0"];

/**
 * A swarm with autolock, in a private network without a gateway. `db` serves a secret from its volume on the last host,
 * and may run anywhere; `client` is pinned to the id of mg1.
 */
async function openSwarm(names: readonly string[], moreKeys = "") {
  const hosts = await openGivenHosts(names, "debian-13-docker");
  const folder = await temporaryFolder();
  onTestFinished(async () => {
    await folder[Symbol.asyncDispose]();
    await hosts[Symbol.asyncDispose]();
  }, 120_000);
  await mkdir(path.join(folder.path, ".belt"));
  const machines = new Map(hosts.machines.map((one) => [one.name, one]));
  const on = (name: string, line: string) => hosts.run(machines.get(name), line);
  const start = (...words: readonly string[]) =>
    startBelt(folder.path, words, {
      env: { PATH: hosts.own.env["PATH"], BELT_PASSPHRASE: "a passphrase for this test only" },
    });
  const belt = async (...words: readonly string[]) => {
    const { code, stdout, stderr } = await start(...words).ended;
    return { code, text: `${stdout}\n${stderr}` };
  };
  const succeeds = async (...words: readonly string[]) => {
    const { code, text } = await belt(...words);
    expect(code, text).toBe(0);
    return text;
  };
  const group = (role: string, prefix: string) => {
    const entries = names
      .filter((name) => name.startsWith(prefix))
      .map((name) => `${name}: { ${keysOf(machines.get(name))} }`);
    return entries.length > 0 ? `  ${role}s: { role: ${role}, hosts: { ${entries.join(", ")} } }\n` : "";
  };
  const renumber = async (some: readonly string[], prefix: string) => {
    for (const name of some) {
      const privateAddress = `${prefix}${names.indexOf(name) + 1}`;
      await on(name, `ip address flush label eth0:p; ip address add ${privateAddress}/24 dev eth0 label eth0:p`);
      machines.set(name, { ...machines.get(name), privateAddress });
    }
    const head = `version: 1\nname: moving\nprovider: ssh\nswarm: { autolock: true }\n${moreKeys}`;
    await writeFile(
      path.join(folder.path, "cluster.yml"),
      `${head}\ngroups:\n${group("manager", "mg")}${group("worker", "node")}`,
    );
  };
  await renumber(names, "192.168.71.1");
  await succeeds("up", "--yes");
  for (const name of names) await on(name, "ip route del default");
  const tar = await busyboxTar(folder.path);
  await Promise.all(names.map((name) => succeeds("--host", name, "docker", "import", tar, "localhost:1/box:1")));
  const home = names.at(-1);
  const idOf = async (name: string) => (await on(name, "docker info --format '{{.Swarm.NodeID}}'")).trim();
  const create =
    "docker service create -d --no-resolve-image --network inner --endpoint-mode dnsrr --stop-grace-period 1s";
  const program = "localhost:1/box:1 /bin/busybox httpd -f -h /";
  await on(
    "mg1",
    `set -e; docker network create -d overlay inner; echo hush | docker secret create word -
    docker node update --label-add disk=ssd ${await idOf(home)}
    ${create} --name db --secret word --mount src=data,dst=/data --constraint node.labels.disk==ssd ${program}
    ${create} --name client --constraint node.id==${await idOf("mg1")} ${program}`,
  );
  await vi.waitFor(
    () => on(home, "docker exec $(docker ps -qf name=db) /bin/sh -c 'echo rows >/data/table'"),
    patiently,
  );
  await on("mg1", "docker service update -d --constraint-rm node.labels.disk==ssd db");
  const identity = () =>
    on(
      "mg1",
      `docker node inspect $(docker node ls -q) -f '{{.ID}} {{.Spec.Role}} {{.Status.State}} {{index .Spec.Labels "disk"}}'
      docker swarm unlock-key -q; docker service inspect db client -f '{{.ID}} {{.Spec.TaskTemplate.Placement.Constraints}}'`,
    );
  const before = await identity();
  const expectWhole = async () => {
    expect(await identity()).toBe(before);
    const ask =
      "timeout 5 docker exec $(docker ps -qf name=client) /bin/busybox wget -qO- http://db/data/table http://db/run/secrets/word";
    await vi.waitFor(async () => expect(await on("mg1", ask)).toBe("rows\nhush\n"), { ...patiently, timeout: 30_000 });
    expect(await on("mg1", "ls /var/lib/docker/swarm.aside-*; ip route show proto 237")).toMatch(
      /raft\nstate.json\nworker\n$/,
    );
    await succeeds("plan", "--detailed-exit-code");
    await succeeds("status");
  };
  return { file: path.join(folder.path, "cluster.yml"), on, start, belt, succeeds, renumber, expectWhole };
}

it("one manager and its worker move to another network, and a service returns to its volume", async () => {
  const { on, belt, succeeds, renumber, expectWhole } = await openSwarm(
    ["mg1", "node1"],
    "firewall: { operators: [0.0.0.0/0] }",
  );
  await renumber(["mg1", "node1"], "192.168.72.1");
  await vi.waitFor(async () => expect(await on("mg1", "docker node ls")).toContain("Down"), patiently);
  for (const words of [["status"], ["plan"], ["up", "--yes"], ["doctor"]])
    expect.soft((await belt(...words)).text).toContain("belt recover");
  expect(await succeeds(...recover)).toContain("works at its new addresses");
  await expectWhole();
}, 900_000);

it("a locked manager moves without its worker, although a run is killed and the worker comes late", async () => {
  const { file, on, start, belt, succeeds, renumber, expectWhole } = await openSwarm(["mg1", "node1"]);
  const backups = path.join(path.dirname(file), "backups");
  await mkdir(backups);
  await succeeds("backup", "--to", backups, "--skip-proof", "--yes");
  await renumber(["mg1"], "192.168.71.2");
  await on("mg1", "systemctl restart docker");
  expect((await belt("status")).text).toContain("mg1 has a new address: belt recover");
  expect
    .soft((await belt("restore", path.join(backups, (await readdir(backups))[0]), "--yes")).text)
    .toContain("new addresses: belt recover");
  const whole = await readFile(file, "utf8");
  await writeFile(file, whole.replace(/(node1: .*port: )\d+/, "$1 9"));
  const killed = start(...recover);
  await vi
    .waitFor(() => on("mg1", "test -d /var/lib/docker/beltkit-second/data/swarm/raft"), patiently)
    .finally(killed.kill);
  await killed.ended;
  expect
    .soft(await belt(...recover))
    .toMatchObject({ code: 0, text: expect.stringContaining("node1: does not answer") });
  await writeFile(file, whole);
  await vi.waitFor(async () => expect(await on("mg1", "docker node ls")).toContain("Down"), patiently);
  expect.soft((await belt("status")).text).toContain("where none is now. Next: belt recover");
  await succeeds(...recover);
  await expectWhole();
  expect(await on("mg1", "docker volume ls -q")).toBe("");
}, 900_000);

it("all of three managers move, but not before the leader has room on its disk", async () => {
  const names = ["mg1", "mg2", "mg3"];
  const { on, belt, succeeds, renumber, expectWhole } = await openSwarm(names);
  await renumber(names, "192.168.72.1");
  expect.soft((await belt("status")).text).toContain("belt recover");
  // The test write goes to this file, and removes it.
  const fill = (name) => on(name, "ln -sf /dev/full /var/lib/docker/beltkit-probe");
  await Promise.all(names.map(fill));
  const refused = await belt(...recover);
  expect(refused).toMatchObject({ code: 1, text: expect.stringContaining("Free some space") });
  for (const name of names) await on(name, "systemctl is-active docker");
  const warned = await succeeds(...recover);
  for (const name of names) expect(refused.text + warned).toContain(`on ${name} is full`);
  await expectWhole();
  for (const name of ["mg1", "mg2"]) expect(await on(name, "docker volume ls -q")).toBe("");
}, 900_000);
