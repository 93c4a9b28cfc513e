import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { localScene, type Scene } from "../support/faults.ts";
import { runShell, startBelt } from "../support/rig.ts";
import { image, importImage } from "../support/watched-rig.ts";

const patiently = { timeout: 70_000, interval: 2000 };
const stop = "systemctl stop docker.socket docker; systemctl reset-failed; cd /var/lib/docker";
const start = "systemctl start docker.socket docker || true";
const freeze = "systemctl kill --kill-who=main -s STOP containerd";

let scene: Scene;
beforeAll(async () => {
  scene = await localScene();
  await scene.node1.script(
    `${importImage}; docker volume create kept; echo data >/var/lib/docker/volumes/kept/_data/file`,
  );
  await scene.mg1.script(`docker network create -d overlay net
docker service create -d --name web --network net --endpoint-mode dnsrr --no-resolve-image --stop-grace-period 1s --constraint node.role==worker ${image} /bin/sleep 1d`);
  await scene.node1.script("until docker ps -q | grep -q .; do sleep 0.5; done");
});
afterAll(async () => {
  await scene?.node1.script("rm -rf /var/lib/docker/volumes/kept/_data/file");
  await scene?.[Symbol.asyncDispose]();
});

const sh = (line: string) => runShell(scene.folder, line, ["--yes"]);
const json = async (...words: string[]) =>
  JSON.parse((await startBelt(scene.folder, [...words, "--json"]).ended).stdout);
const containers = async () => (await scene.node1.containers()).map(({ id }) => id);

async function untilWell(): Promise<void> {
  const left = async () => (await json("status", "--check")).conditions.filter(({ rung }) => rung);
  await expect.poll(containers, patiently).not.toEqual([]);
  await expect.poll(left, patiently).toEqual([]);
}

/** Waits until `status` names this cause. */
async function found(cause: RegExp, ...flags: string[]) {
  let faults = [];
  const read = async () => {
    faults = (await json("status", ...flags)).conditions.filter(({ rung }) => rung);
    return faults.map(({ what }) => what).join("\n");
  };
  await expect.poll(read, patiently).toMatch(cause);
  return faults[0];
}

async function mend(fix: string): Promise<void> {
  const { code, output } = await sh(fix);
  expect(code, `${fix}\n${output}`).toBe(0);
  await untilWell();
}

it.each([
  ["paused", freeze, /containerd was paused by a signal$/],
  [
    "deaf",
    `rm /run/containerd/containerd.sock; systemd-run -q perl -MIO::Socket::UNIX -e 'my @s = IO::Socket::UNIX->new(Listen => 9, Local => "/run/containerd/containerd.sock"); sleep'`,
    /containerd does not answer$/,
  ],
  ["stopped", "systemctl stop containerd", /containerd does not run$/],
])("a %s containerd is named, and its fix keeps the containers", async (_, put, cause) => {
  const before = await containers();
  await scene.node1.script(put);
  await mend((await found(cause, "--check")).fix);
  expect(await containers()).toEqual(before);
});

it("a masked containerd is named, and its fix brings the containers back", async () => {
  await scene.node1.script("systemctl mask --now containerd");
  await mend((await found(/containerd.service is masked$/, "--check")).fix);
});

it("a task that a frozen containerd holds up leads status to it, and restart --engine repairs it", async () => {
  await scene.node1.script(freeze);
  await scene.mg1.script("docker service scale -d web=2");
  await found(/containerd was paused/);
  expect((await sh("belt doctor")).output).toContain("containerd was paused");
  await mend("belt restart --engine node1");
});

it("an engine that dies of SIGSEGV is not explained with the log of an earlier start", async () => {
  await scene.node1.script(`${stop}; cp /usr/sbin/dockerd /root/dockerd
printf '#!/bin/sh\\ncase $1 in --v*) exec /root/dockerd "$@" ;; esac\\nkill -SEGV $$\\n' >/root/broken
chmod +x /root/broken; mount --bind /root/broken /usr/sbin/dockerd; ${start}`);
  try {
    const { fix } = await found(/^the engine on node1 does not run: docker.service was killed by SIGSEGV$/);
    expect(fix).toMatch(/^By hand: reinstall/);
    for (const command of ["belt up", "belt restart --engine node1"])
      expect((await sh(command)).output).toContain("the engine does not start: docker.service was killed by SIGSEGV");
  } finally {
    // Stopped first, or systemd's next try may start the engine between the plan and its execution.
    await scene.node1.script(`${stop}; umount -l /usr/sbin/dockerd`);
    await mend("belt up");
  }
});

const zeroPages = "dd if=/dev/zero bs=4096 seek=2 count=64 conv=notrunc of=";
const overwrite = "head -c 32768 /dev/urandom >";

it.each([
  ["swarm/worker/tasks.db", zeroPages, "swarm/worker/tasks.db"],
  ["swarm/worker/tasks.db", overwrite, "swarm/worker/tasks.db"],
  ["network/files/local-kv.db", "truncate -s 8192 ", "network/files/local-kv.db"],
  ["buildkit/history.db", overwrite, "buildkit"],
  ["swarm/docker-state.json", ": >", "swarm"],
])("a damaged %s (%s) is named and set aside", async (file, damage, aside) => {
  await scene.node1.script(`${stop}; ${damage}${file}; ${start}`);
  await mend((await found(new RegExp(`/var/lib/docker/(${file}|${aside}) is damaged`))).fix);
  expect(await scene.node1.script(`cd /var/lib/docker; test -e ${aside}.damaged; cat volumes/kept/_data/file`)).toBe(
    "data\n",
  );
});

it("a damaged file is also found below a data-root that is given as a flag", async () => {
  await scene.node1.script(`${stop}; ln -s /var/lib/docker /srv/engine; ${overwrite}swarm/worker/tasks.db
echo 'DOCKER_OPTS="--data-root /srv/engine"' >>/etc/default/docker; ${start}`);
  const { fix } = await found(/\/srv\/engine\/swarm\/worker\/tasks.db is damaged/);
  await scene.node1.script("sed -i /data-root/d /etc/default/docker");
  await mend(fix);
});

it("a damaged list of images is set aside, and the service returns with its image", async () => {
  await scene.node1.script(`${stop}; truncate -s 9 image/*/repositories.json; ${start}`);
  const { output } = await sh((await found(/repositories.json is damaged \(without it, images must be pulled/)).fix);
  expect(await scene.node1.script("systemctl is-active docker"), output).toBe("active\n");
  await scene.node1.script(importImage);
  await untilWell();
});

it("the watcher repairs a frozen containerd, and stops no container", async () => {
  const file = path.join(scene.folder, "cluster.yml");
  await writeFile(file, (await readFile(file, "utf8")).replace("watch: {}", "watch: { restartAfter: 30s }"));
  await mend("belt up");
  const before = await containers();
  await scene.node1.script(freeze);
  const watcher = startBelt(scene.folder, ["watch", "--json"]);
  const late = setTimeout(watcher.interrupt, 120_000);
  await watcher.event((event) => JSON.stringify(event).includes("a test container ran")).catch(() => {});
  clearTimeout(late);
  watcher.interrupt();
  expect((await watcher.ended).stdout).toMatch(/containerd was paused.*a test container ran/s);
  expect(await containers()).toEqual(expect.arrayContaining(before));
});
