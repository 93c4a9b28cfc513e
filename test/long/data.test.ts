import { afterAll, beforeAll, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import type { Outside } from "../support/outside.ts";
import { runningReplicas } from "../support/replicas.ts";
import { type Ended, endingOf, managersAndWorkers, openRig, type Rig } from "../support/rig.ts";
import { until } from "../support/sshd.ts";
import { temporaryFolder } from "../support/temporary.ts";

const image = "localhost:1/box:1";
/** The same with `VOLUME /data`. */
const withVolume = "localhost:1/db:1";
const idle = "exec /bin/busybox sleep 7777";
const writes = `echo rows > /data/rows; ${idle}`;
const odd = "/srv/it's a $(dir) *";

let rig: Rig;
let [mg1, node1, node2]: Outside[] = [];
beforeAll(async () => {
  rig = await openRig("da-ta", managersAndWorkers(2));
  const up = await rig.up();
  expect(endingOf(up), up.stdout + up.stderr).toBe("done");
  [mg1, node1, node2] = await Promise.all(["mg1", "node1", "node2"].map((name) => rig.machine(name)));
  await using folder = await temporaryFolder();
  const tar = await busyboxTar(folder.path);
  for (const words of [
    [tar, image],
    ["--change", "VOLUME /data", tar, withVolume],
  ])
    expect((await rig.belt("--host", "mg1,node[1:2]", "docker", "import", ...words)).code).toBe(0);
  for (const machine of [mg1, node1, node2])
    await machine.script("mkdir -p /srv/db /srv/zero /srv/conf /srv/empty/below /srv/late");
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
});

const said = ({ code, stderr }: Ended): string => `${code} ${stderr.replaceAll(/\s+/g, " ")}`;
const bind = (source: string, rest = "target=/data") => ["--mount", `type=bind,source=${source},${rest}`];
const volume = (options: string) => ["--mount", `type=volume,target=/data,${options}`];

/** Starts a service on a node; it may run anywhere afterwards. */
async function start(name: string, on: string, words: string[], script = writes, from = image): Promise<void> {
  const there = `node.hostname==${on}`;
  const create = ["service", "create", "--detach", "--no-resolve-image", "--stop-grace-period", "1s"];
  await mg1.run("docker", ...create, "--name", name, "--constraint", there, ...words, from, "/bin/sh", "-c", script);
  await until(
    async () => (await mg1.run("docker", "service", "ps", name, "--format", "{{.CurrentState}}")).includes("Running"),
    () => `${name} does not run`,
  );
  await mg1.run("docker", "service", "update", "--detach", "--constraint-rm", there, name);
}

async function removeServices(): Promise<void> {
  await mg1.script("docker service rm $(docker service ls -q)");
}

it("names every kind of data on a machine, and nothing else; no command parts a task from it", async () => {
  await node1.run("mkdir", "-p", odd, "/srv/behind");
  await node1.script("echo 1 > /srv/conf/file");
  await start("named", "node1", volume("source=pgdata"));
  await start("bound", "node1", bind("/srv/db"));
  await start("declared", "node1", [], writes, withVolume);
  await start("zero", "node1", bind("/srv/zero"));
  await mg1.run("docker", "service", "scale", "--detach", "zero=0");
  await start("reader", "node1", bind("/srv/conf", "target=/data,readonly"), idle);
  await start("memory", "node1", volume("source=ram,volume-opt=type=tmpfs,volume-opt=device=tmpfs"));
  await node1.script(`
    docker volume create -o type=nfs -o o=addr=127.0.0.1 -o device=:/export remote
    docker volume create -o type=none -o o=bind -o device=/srv/behind disguised
    docker volume create empty
    for one in disguised orphan; do docker run --rm --network none -v $one:/data ${image} /bin/sh -c 'echo 1 > /data/rows'; done
    while [ -n "$(docker ps -aq -f name=zero)" ]; do sleep 0.2; done`);
  const run = ["run", "--name", "once", "--network", "none", "-v", `${odd}:/data`];
  await node1.run("docker", ...run, image, "/bin/sh", "-c", "echo 1 > /data/rows");

  const named = (text: string) =>
    [...text.matchAll(/((?:anonymous volume|volume|bind mount) (?:.(?!, ))*?) \(([^()]*), [\d.]+ KiB\)/g)]
      .map(([, what, who]) => `${what.replace(/[0-9a-f]{12}/, "ID")}: ${who}`)
      .sort();
  const ofTasks = [
    "anonymous volume ID at /data: service declared",
    "bind mount /srv/db: service bound",
    "volume pgdata: service named",
  ];
  const all = [
    ...ofTasks,
    `bind mount ${odd}: container once, not in use`,
    "bind mount /srv/zero: service zero, not in use",
    "volume disguised: not in use",
    "volume orphan: not in use",
  ].sort();
  const places = () => mg1.run("docker", "service", "ps", "-q", "named", "bound", "declared");
  const before = await places();
  for (const [words, expected] of [
    [["rm", "node1", "--yes"], all],
    [["scale", "workers=node2", "--yes"], all],
    [["evacuate", "node1"], ofTasks],
    [["restart", "node1", "--yes"], ofTasks],
  ]) {
    const text = said(await rig.belt(...words));
    expect(text).toMatch(/^4 /);
    expect(named(text), text).toEqual(expected);
    expect(text).not.toContain("size unknown");
  }
  const down = said(await rig.belt("down"));
  expect(named(down), down).toEqual(all);
  const rebalanced = said(await rig.belt("rebalance"));
  expect(rebalanced).toMatch(/^0 .*bound is not rebalanced: it keeps data on node1: bind mount \/srv\/db/);
  expect(await places()).toBe(before);
  await removeServices();
});

it("gives up measuring after a while, and still counts the data", async () => {
  await node1.script(
    "printf '#!/bin/sh\\n[ $3 != -printf ] || exec sleep 7777\\nexec /usr/bin/find \"$@\"' > /usr/local/bin/find; chmod +x /usr/local/bin/find",
  );
  expect(said(await rig.belt("rm", "node1", "--yes"))).toMatch(/^4 .*volume orphan \(not in use, size unknown\)/);
  await node1.run("rm", "/usr/local/bin/find");
});

it("never runs a service twice that says so", async () => {
  const slow = 'trap "/bin/busybox sleep 3; exit" TERM; /bin/busybox sleep 7777 & wait';
  await start("single", "node2", ["--label", "belt.move=stop-first", "--stop-grace-period", "9s"], slow);
  expect(said(await rig.belt("evacuate", "node2"))).toMatch(/^0 .*stop before they start elsewhere/);
  await until(
    async () => (await runningReplicas([mg1, node1], "single")) === 1,
    () => "it does not run elsewhere",
  );
  const time = async (machine: Outside, key: string) =>
    await machine.script(`docker ps -aq -f name=single | xargs -r docker inspect -f '{{.State.${key}}}'`);
  const started = (await time(mg1, "StartedAt")) + (await time(node1, "StartedAt"));
  expect(Date.parse(started.trim())).toBeGreaterThan(Date.parse((await time(node2, "FinishedAt")).trim()));
  await removeServices();
  expect((await rig.belt("swarm", "activate", "node2")).code).toBe(0);
});

it("keeps a machine whose task writes as it stops, and scales down past agents and disposable data", async () => {
  const socket = bind("/var/run/docker.sock", "target=/var/run/docker.sock");
  const volumes = bind("/var/lib/docker/volumes", "target=/var/lib/docker/volumes");
  const system = ["/", "/proc", "/sys"].flatMap((path, index) => bind(path, `target=/host${index}`));
  await start("traefik", "node2", socket, idle);
  await start("agent", "node2", ["--mode", "global", ...socket, ...volumes, ...bind("/", "target=/host")], idle);
  await start("exporter", "node2", ["--mode", "global", ...system], idle);
  await start("cache", "node2", ["--label", "belt.data=disposable", ...volume("source=keys")]);
  await start("unused", "node2", bind("/srv/empty"), idle);
  await start(
    "late",
    "node2",
    bind("/srv/late"),
    'trap "echo 1 > /data/dump; exit" TERM; /bin/busybox sleep 7777 & wait',
  );
  const scale = async () => said(await rig.belt("scale", "workers=node1", "--yes"));
  expect(await scale()).toMatch(
    /^[1-9].*data on node2 would be destroyed: bind mount \/srv\/late \(service late, not in use, [\d.]+ KiB\)(?!,)/,
  );
  await node2.run("rm", "/srv/late/dump");
  expect(await scale()).toMatch(/^0 /);
  expect((await rig.list()).map(({ name }) => name)).toEqual(["mg1", "node1"]);
});

it("removes a machine that is off only with consent", async () => {
  expect((await rig.belt("stop", "node1", "--yes")).code).toBe(0);
  expect(said(await rig.belt("down"))).toContain("These machines could not be checked, and may hold data: node1");
  expect(said(await rig.belt("rm", "node1", "--yes"))).toMatch(
    /^4 .*unknown whether node1 holds data: node1 is stopped/,
  );
  expect(said(await rig.belt("rm", "node1", "--yes", "--allow-data-loss"))).toMatch(/^0 /);
});
