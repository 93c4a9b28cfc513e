import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import {
  deployDatabase,
  describeFiles,
  folderOf,
  leftovers,
  must,
  oddFiles,
  on,
  patiently,
  postgres,
  pushPostgres,
  startClient,
} from "../support/database.ts";
import { endingOf, openRig, type Rig, whileHeld } from "../support/rig.ts";

const file = (workers: string) => `host: { packages: [acl, attr] }
rollout: { hold: 1s }
groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, ${workers} }
`;
let rig: Rig;
let client: Awaited<ReturnType<typeof startClient>>;
let files: string;
/** The most tasks of the database that ran at one time. */
let mostWriters = 0;
let counting: NodeJS.Timeout;

beforeAll(async () => {
  rig = await openRig("vol-move", file('machines: "node[1:2]"'));
  expect(endingOf(await rig.up())).toBe("done");
  await pushPostgres(rig);
  await deployDatabase(rig);
  client = await startClient(rig);
  files = await on(rig, "node1", `cd ${folderOf("shop_files")}; ${oddFiles}\n${describeFiles}`);
  await client.expectAllRows();
  const nodes = await Promise.all(["node1", "node2"].map(rig.machine));
  counting = setInterval(async () => {
    const all = (await Promise.all(nodes.map((node) => node.containers().catch(() => [])))).flat();
    mostWriters = Math.max(
      mostWriters,
      all.filter(({ labels }) => labels["com.docker.swarm.service.name"] === "shop_db").length,
    );
  }, 200);
});
afterEach(async () => {
  await client.expectAllRows();
  expect(mostWriters).toBe(1);
});
afterAll(async () => {
  clearInterval(counting);
  await rig[Symbol.asyncDispose]();
});

const volumes = async () => JSON.parse((await rig.belt("volume", "ls", "--json")).stdout).volumes;
const homes = async (volume = "shop_pg") =>
  (await volumes()).flatMap(({ name, role, node }) => (name === volume && role === "volume" ? node : []));
const other = async () => ((await homes())[0] === "node1" ? "node2" : "node1");
const filesOn = (node: string) => on(rig, node, `cd ${folderOf("shop_files")}; ${describeFiles}`);
const stopping = (event) => event.event === "note" && event.message.startsWith("stopping");
const copying = (event) => event.event === "work-started";
const expectClean = async () => {
  for (const node of ["node1", "node2"])
    await expect.poll(() => on(rig, node, leftovers), { timeout: 30_000 }).toBe("");
};
const service = (name: string, flags: string, script = "exec sleep 9999") =>
  on(
    rig,
    "mg1",
    `docker service create -q --no-resolve-image --name ${name} --user 0 --stop-grace-period 1s --restart-delay 1s --update-monitor 1s \\
    --hostname '{{.Node.Hostname}}' --constraint node.hostname==node1 ${flags} ${postgres} sh -c '${script}'`,
  );

it("moves a database with all its volumes and their attributes, and no deploy sends it back", async () => {
  const said = await must(rig, "volume move shop_pg node2");
  expect(said).not.toContain("through this host");
  expect(await filesOn("node2")).toBe(files);
  await expectClean();
  expect(await must(rig, "volume move shop_pg node2")).toContain("Nothing changed");
  expect(await deployDatabase(rig)).toContain("Nothing changed");
  await deployDatabase(rig, { release: "2" });
  await must(rig, "stack rollback shop");
  expect(await on(rig, "node2", "docker ps")).toContain("shop_db");
  expect(await on(rig, "node1", `docker run --rm -v shop_pg:/data ${postgres} true 2>&1 || :`)).toContain(
    "moved-this-volume-to-node2",
  );
  await must(rig, `${/Next: (.*)/.exec(said)[1]} --yes`);
  expect((await volumes()).map(({ node, role }) => `${node} ${role}`)).toEqual([
    "node1 marker",
    "node2 volume",
    "node1 marker",
    "node2 volume",
  ]);
  expect(await must(rig, "volume rm shop_pg --node node2 --yes", 4)).toContain("shop_db uses the volume");
});

it("goes through this host if the machines cannot log in on each other, and sees a change that keeps size and time", async () => {
  const [[from], to] = [await homes(), await other()];
  await on(rig, from, "iptables -I OUTPUT -p tcp --dport 22 -j REJECT");
  const moving = rig.start("volume", "move", "shop_pg", to, "--json");
  await moving.event(stopping);
  const edit = `cd ${folderOf("shop_files")}; touch -r linked /tmp/time; echo 9 >linked; touch -r /tmp/time linked`;
  files = await whileHeld(moving, () => on(rig, from, `${edit}; ${describeFiles}`));
  const ended = await moving.ended;
  await on(rig, from, "iptables -D OUTPUT -p tcp --dport 22 -j REJECT");
  expect(endingOf(ended)).toBe("done");
  expect(ended.stdout).toContain("through this host");
  expect(await filesOn(to)).toBe(files);
  await expectClean();
});

it("refuses what cannot move before it changes anything", async () => {
  await on(
    rig,
    "node1",
    `mkdir -p /srv/bound /srv/conf; echo 1 >/srv/bound/file
docker volume create -o type=nfs -o o=addr=127.0.0.1 -o device=:/export remote; docker create --name plain -v held:/data ${postgres}`,
  );
  for (const node of ["node1", "node2"])
    await on(rig, node, `docker volume create twin; echo ${node} >${folderOf("twin")}/file`);
  await Promise.all([
    service("bound", "--mount source=one,target=/one --mount type=bind,source=/srv/bound,target=/bound"),
    service("reader", "--mount source=two,target=/two --mount type=bind,source=/srv/conf,target=/conf,readonly"),
    service("picky", "--mount source=three,target=/three --constraint node.hostname!=node2"),
  ]);
  const names = async () => (await volumes()).map(({ name, node }) => name + node);
  const before = await names();
  for (const [words, why, code = 4] of [
    ["remote node2", "is a mount of :/export (nfs)"],
    ["held node2", "the container plain"],
    ["twin node2", "node[1:2] each have a volume twin", 2],
    ["twin node2 --from node1", "node2 has a volume twin with data"],
    ["one node2", "bind mount /srv/bound, which cannot move"],
    ["two node2", "/srv/conf is missing on node2"],
    ["three node2", "does not meet the constraint"],
    ["pg node2", "Did you mean shop_pg?", 2],
  ])
    expect(await must(rig, `volume move ${words}`, code)).toContain(why);
  expect(await must(rig, "rm node1 --yes --copy-volumes", 4)).toContain("only named volumes move");
  await rig.describe(`engine: { install: never }\n${file('machines: "node[1:2]"')}`);
  expect(await must(rig, "volume move twin mg1 --from node1", 2)).toContain("mg1 lacks rsync");
  await rig.describe(file('machines: "node[1:2]"'));
  expect(await names()).toEqual(before);
  expect(await must(rig, "volume ls")).toMatch(/twin +node1 .*unused; twin on node2/);
  await must(rig, "volume rm twin --node node2 --yes");
  await on(rig, "mg1", "docker service rm bound reader picky");
  await on(rig, "node1", "docker rm plain; rm -r /srv/bound");
});

it.for([
  ["quiet", ":", "first\n"],
  ["writing", "echo second >/data/more", "first\nsecond\n"],
])("takes a %s service back that does not come up, with all that it wrote", async ([name, work, content]) => {
  await service(
    name,
    `--mount source=${name},target=/data`,
    `[ $(hostname) = node1 ] || { ${work}; exit 3; }; exec sleep 9999`,
  );
  await on(rig, "node1", `echo first >${folderOf(name)}/file`);
  expect(await must(rig, `volume move ${name} node2`, 1)).toMatch(/non-zero exit \(3\).* is on node1, as before/);
  expect(await homes(name)).toEqual(["node1"]);
  expect(await on(rig, "node1", `docker exec $(docker ps -qf name=${name}) sh -c 'cat /data/*'`)).toBe(content);
  await on(rig, "mg1", `docker service rm ${name}`);
});

it("leaves the database where it is if the target's disk is too small, or fills up", async () => {
  const before = await homes();
  const folder = "/var/lib/docker/volumes";
  await on(rig, "mg1", `mount -t tmpfs -o size=20m none ${folder}`);
  expect(await must(rig, "volume move shop_pg mg1", 4)).toMatch(/mg1 has 20 MiB free, and needs/);
  await on(rig, "mg1", `mount -o remount,size=200m ${folder}`);
  const moving = rig.start("volume", "move", "shop_pg", "mg1", "--json");
  await moving.event(stopping);
  await whileHeld(moving, async () => {
    await on(rig, "mg1", `cat /dev/zero >${folder}/filler 2>/dev/null || :`);
    await on(rig, before[0], `head -c 5M /dev/urandom >${folderOf("shop_pg")}/late`);
  });
  const { stdout, stderr } = await moving.ended;
  expect(stdout + stderr).toMatch(/No space left.*as before/);
  expect(await on(rig, "mg1", `docker volume ls -q; umount ${folder}`)).toBe("");
  expect(await homes()).toEqual(before);
});

it("starts the database again if the target loses power, and the same command finishes", async () => {
  const to = await other();
  const moving = rig.start("volume", "move", "shop_pg", to, "--json");
  await moving.event(stopping);
  await whileHeld(moving, async () => (await rig.machine(to)).kill());
  expect((await moving.ended).code).toBe(1);
  await client.expectAllRows();
  await must(rig, `start ${to}`);
  await expect.poll(async () => (await rig.belt("status")).code, patiently).toBe(0);
  await must(rig, `volume move shop_pg ${to}`);
  await expectClean();
});

/** Kills a move as soon as something is so. Resolves with whether it ran that far. */
async function killWhen(to: string, isSo: () => boolean): Promise<boolean> {
  const moving = rig.start("volume", "move", "shop_pg", to, "--json");
  while (!isSo()) if (await Promise.race([moving.ended, delay(2)])) return false;
  moving.kill();
  return (await moving.ended).code === null;
}

it("is finished by the same command after a kill at each point of the journal", async () => {
  const steps = () => readFileSync(path.join(rig.state, "journal"), "utf8").match(/"kind":"(intent|outcome)"/g).length;
  let point = 0;
  for (let isKilled = true; isKilled;) {
    const [to, last] = [await other(), steps() + ++point];
    isKilled = await killWhen(to, () => steps() >= last);
    await must(rig, `volume move shop_pg ${to}`);
    expect(await homes(), `point ${point}`).toEqual([to]);
    expect(await filesOn(to)).toBe(files);
    await client.expectAllRows();
  }
  expect(point).toBeGreaterThan(10);
  await expectClean();
  // Each removal of a machine below would move these dozens of old copies, one at a time.
  const old = (await volumes()).filter(({ name }) => name.includes(".old-"));
  for (const [node, copies] of Map.groupBy(old, (one) => one.node))
    await must(rig, `volume rm ${copies.map(({ name }) => name).join(" ")} --node ${node} --yes`);
}, 2_700_000); // two moves for each point

it("is finished or called off after kills in the copy, and between the renames", async () => {
  const [[from], to] = [await homes(), await other()];
  const moving = rig.start("volume", "move", "shop_pg", to, "--json");
  await moving.event(copying);
  await expect.poll(() => on(rig, to, leftovers), { interval: 10 }).toContain("volume-copy");
  moving.kill();
  await expectClean();
  const [source, target] = await Promise.all(
    [from, to].map(async (name) => (await rig.machine(name)).pathOf(`${folderOf("shop_pg")}/PG_VERSION`)),
  );
  expect(await killWhen(to, () => !existsSync(source))).toBe(true);
  expect(await must(rig, "status --check", 6)).toContain(`belt volume move shop_pg ${to}`);
  expect(await deployDatabase(rig, {}, 4)).toContain(`belt volume move shop_pg ${to}`);
  expect(await killWhen(to, () => existsSync(target))).toBe(true);
  await must(rig, `volume move shop_pg ${from}`);
  expect(await homes()).toEqual([from]);
  await client.expectAllRows();
  expect(await killWhen(to, () => existsSync(target))).toBe(true);
  await must(rig, `volume move shop_pg ${to}`);
  expect(await filesOn(to)).toBe(files);
  expect(await must(rig, "status")).not.toContain("interrupted");
});

it("takes the volumes along when their machine is evacuated, removed, scaled away and replaced", async () => {
  const [[from], to] = [await homes(), await other()];
  expect(await must(rig, `rm ${from} --yes`, 4)).toContain(
    "next: To move the volumes to other nodes with their services, give --copy-volumes",
  );
  await must(rig, `evacuate ${from} --copy-volumes`);
  expect(await homes()).toEqual([to]);
  await must(rig, `swarm activate ${from}`);
  await must(rig, `rm ${to} --yes --copy-volumes`);
  expect(await homes()).toEqual([from]);
  await client.expectAllRows();
  await must(rig, "scale workers=node3 --yes --replace-all --copy-volumes");
  await rig.describe(file("machines: node3, size: 2gb"));
  await must(rig, "up --yes --allow-remove --copy-volumes");
  expect(await homes()).toEqual(["node3"]);
  expect(await filesOn("node3")).toBe(files);
  expect(await deployDatabase(rig)).toContain("Nothing changed");
});
