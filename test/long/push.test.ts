import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import path from "node:path";
import { pipeline } from "node:stream";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { appImages } from "../support/app-images.ts";
import { ociFiles, savedFiles, tarOf } from "../support/layered-image.ts";
import { type Ended, endingOf, failuresOf, managersAndWorkers, openRig, type Rig, startBelt } from "../support/rig.ts";
import { docker, untilRunning } from "../support/swarm-content.ts";
import { temporaryFolder } from "../support/temporary.ts";

// mg1 has the classic store and node1 that of containerd. Two more engines on mg1 stand for the operator's.
const stores = ["classic", "containerd"];
const nodes = ["mg1", "node1"];
const mebibyte = 1024 ** 2;
const shell = tarOf({ "bin/busybox": readFileSync("/bin/busybox") });
const settings = { Cmd: ["/bin/busybox", "sleep", "9999"], Env: ["A=1"], ExposedPorts: { "80/tcp": {} } };

let rig: Rig;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;

const features = (store) => `{"features":{"containerd-snapshotter":${store === "containerd"}}}`;
const on = async (name, ...words) => (await (await rig.machine(name)).run("docker", ...words)).trim();
const version = (name, image) => on(name, "run", "--rm", "--network=none", image, "/bin/busybox", "cat", "/version");
const noise = (mebibytes) => tarOf({ noise: randomBytes(mebibytes * mebibyte) });
const imageOf = (name, text, ...below) => ({
  names: [name],
  layers: [shell, ...below, tarOf({ version: text })],
  settings,
});

beforeAll(async () => {
  folder = await temporaryFolder();
  rig = await openRig("push", managersAndWorkers(1));
  expect(endingOf(await rig.up())).toBe("done");
  await Promise.all(
    stores.map(async (store, index) => {
      const node = await rig.machine(nodes[index]);
      const file = await node.pathOf("/etc/docker/daemon.json");
      const before = await node.script("cat /etc/docker/daemon.json 2>/dev/null || echo {}");
      await writeFile(file, JSON.stringify({ ...JSON.parse(before), ...JSON.parse(features(store)) }));
      await node.run("systemctl", "restart", "docker");
      expect(/snapshotter/.test(await on(nodes[index], "info", "-f", "{{.DriverStatus}}"))).toBe(index === 1);
    }),
  );
  const mg1 = await rig.machine("mg1");
  for (const store of stores) {
    await mg1.script(`echo '${features(store)}' > /root/${store}.json`);
    const own = `--config-file /root/${store}.json -H unix:///run/${store}.sock --pidfile /run/${store}.pid
      --data-root /var/lib/docker/${store}-builder --exec-root /run/${store}-builder --containerd-namespace ${store}-builder`;
    await mg1.serve(
      `${store}-builder`,
      "unshare",
      "--net",
      "dockerd",
      "--bridge=none",
      "--iptables=false",
      ...own.split(/\s+/),
    );
  }
  const wait = { timeout: 60_000, interval: 300 };
  for (const store of stores) await vi.waitFor(() => builder(store, "version"), wait);
  await vi.waitFor(async () => expect(await docker(rig, "node", "ls")).toMatch(/Ready.*\n.*Ready/), wait);
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
  await folder[Symbol.asyncDispose]();
});

function builder(store, ...words) {
  return on("mg1", "-H", `unix:///run/${store}.sock`, ...words);
}

/** The containerd store has layers in gzip, as after a pull or a build. */
async function build(store, image) {
  const files = store === "classic" ? savedFiles(image) : ociFiles([image], gzipSync);
  await writeFile(await (await rig.machine("mg1")).pathOf("/root/built.tar"), tarOf(files));
  await builder(store, "load", "-i", "/root/built.tar");
}

async function pushFrom(store, ...words): Promise<Ended> {
  const env = { DOCKER_HOST: `unix://${await (await rig.machine("mg1")).pathOf(`/run/${store}.sock`)}` };
  return await startBelt(path.join(rig.state, "../.."), ["push", ...words, "--json"], { env }).ended;
}

async function saved(...images) {
  const file = path.join(folder.path, "images.tar");
  await writeFile(file, tarOf(savedFiles(...images)));
  return file;
}

/** The bytes of layers that each machine got. */
function sent({ events }: Ended) {
  const whole = events.filter(({ event, sentBytes, totalBytes }) => event === "sending" && sentBytes === totalBytes);
  return Object.fromEntries(whole.map(({ machine, totalBytes }) => [machine, totalBytes]));
}

async function referenceOn(name, image) {
  const tags = await on(name, "image", "inspect", "-f", '{{join .RepoTags "\\n"}}', image);
  return tags.split("\n").find((tag) => /:[0-9a-f]{16}$/.test(tag));
}

describe.each(stores)("from an engine with the %s store", (store) => {
  const name = `localhost:1/from-${store}:1`;
  const base = noise(8);

  it("sends everything, then nothing, then only a new top layer", async () => {
    await build(store, imageOf(name, "one", base));
    const first = await pushFrom(store, name);
    expect(endingOf(first)).toBe("done");
    const old = await referenceOn("mg1", name);
    for (const node of nodes) {
      expect(sent(first)[node]).toBeGreaterThan(8 * mebibyte);
      expect(await version(node, name)).toBe("one");
      expect(await referenceOn(node, name)).toBe(old);
    }
    expect(endingOf(await pushFrom(store, name))).toBe("unchanged");

    await build(store, imageOf(name, "two", base));
    const second = await pushFrom(store, name);
    for (const node of nodes) {
      expect(sent(second)[node]).toBeLessThan(20_000);
      expect([await version(node, name), await version(node, old)]).toEqual(["two", "one"]);
    }
  });

  it("finds the same image in a tar that this engine saved", async () => {
    await builder(store, "save", "-o", "/root/saved.tar", name);
    const file = await (await rig.machine("mg1")).pathOf("/root/saved.tar");
    expect(endingOf(await rig.belt("push", "--input", file, "--json"))).toBe("unchanged");
  });
});

it("reaches the engine of a docker context, and one that only the docker client can dial", async () => {
  const name = "localhost:1/by-context:1";
  await build("classic", imageOf(name, "context"));
  const socket = await (await rig.machine("mg1")).pathOf("/run/classic.sock");
  await using relay = await loopbackTo(socket);
  const env = { DOCKER_HOST: "", DOCKER_CONFIG: path.join(folder.path, "docker") };
  for (const [node, host] of [
    ["mg1", `unix://${socket}`],
    ["node1", `tcp://127.0.0.1:${relay.port}`],
  ]) {
    execFileSync("docker", ["context", "create", node, "--docker", `host=${host}`], {
      env: { ...process.env, ...env },
      stdio: "pipe",
    });
    const given = { env: { ...env, DOCKER_CONTEXT: node } };
    const ended = await startBelt(path.join(rig.state, "../.."), ["push", name, "--nodes", node], given).ended;
    expect(ended.stdout).toMatch(/^Pushed localhost:1\/by-context:\w{16} to 1 node: \d+ KiB sent/);
    expect(await version(node, name)).toBe("context");
  }
});

async function loopbackTo(socket) {
  const server = createServer({ allowHalfOpen: true }, (near) => pipeline(near, connect(socket), near, () => {}));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: server.address().port, [Symbol.asyncDispose]: async () => void server.close() };
}

it("runs Debian's Redis from a tar", async () => {
  expect((await rig.belt("push", "--input", (await appImages()).redis)).code).toBe(0);
  for (const node of nodes)
    expect(await on(node, "run", "--rm", "--network=none", "localhost:1/redis:1", "redis-server", "-v")).toMatch(
      /^Redis/,
    );
});

it("gives each node its platform, and names an image that has none for it", async () => {
  const foreign = { ...imageOf("localhost:1/both:1", "foreign"), architecture: "s390x" };
  const file = path.join(folder.path, "both.tar");
  await writeFile(file, tarOf(ociFiles([foreign, imageOf("localhost:1/both:1", "own")], gzipSync)));
  expect((await rig.belt("push", "--input", file)).code).toBe(0);
  expect(await version("node1", "localhost:1/both:1")).toBe("own");
  const refused = await rig.belt("push", "--input", await saved(foreign));
  expect(refused.stderr).toContain("localhost:1/both:1 is for linux/s390x, and this machine is linux/");
  expect(await version("mg1", "localhost:1/both:1")).toBe("own");
});

it.each([
  ["mg1", "node1", "/var/lib/docker/tmp"],
  ["node1", "mg1", "$(find /var/lib/containerd /var/lib/docker/containerd -maxdepth 3 -name ingest | head -n 1)/.."],
])("names %s if its disk is full, and serves %s", async (full, other, place) => {
  const name = `localhost:1/large-${full}:1`;
  const file = await saved(imageOf(name, "large", noise(40)));
  const machine = await rig.machine(full);
  const at = (await machine.script(`realpath ${place}`)).trim();
  await machine.script(`mount -t tmpfs -o size=4m none ${at}; mkdir ${at}/ingest`);
  const ended = await rig.belt("push", "--input", file, "--json");
  await machine.run("umount", "-l", at);
  expect([ended.code, ...failuresOf(ended)]).toEqual([3, `${full} images disk.full`]);
  expect(await version(other, name)).toBe("large");
  expect(await on(full, "image", "ls", "-q", name)).toBe("");
  expect(ended.events.at(-1).next).toBe(`belt push --input ${file} --nodes ${full}`);
  expect((await rig.belt("push", "--input", file, "--nodes", full)).code).toBe(0);
  expect(await version(full, name)).toBe("large");
});

it("relays the images of services to machines that join, before their tasks start", async () => {
  const [plain, pinned, unused] = ["plain", "pinned", "unused"].map((name) => `localhost:1/${name}:1`);
  const base = noise(2);
  await rig.belt("push", "--input", await saved(imageOf(plain, "plain"), imageOf(unused, "unused")));
  // Only in the containerd store, where the second version has come without its lower layers.
  await rig.belt("push", "--input", await saved(imageOf(pinned, "old", base)), "--nodes", "node1");
  const old = await referenceOn("node1", pinned);
  await rig.belt("push", "--input", await saved(imageOf(pinned, "new", base)), "--nodes", "node1");
  const current = await referenceOn("node1", pinned);
  const fixed = ["--detach", "--no-resolve-image", "--mode=global", "--stop-grace-period=1s"];
  await docker(rig, "service", "create", ...fixed, "--name=plain", plain);
  await docker(rig, "service", "create", ...fixed, "--name=pinned", "--constraint=node.role==worker", old);
  await docker(rig, "service", "update", "--detach", "--no-resolve-image", "--image", current, "pinned");
  await untilRunning(rig, "pinned");

  await rig.describe(managersAndWorkers(2));
  const ended = await rig.up();
  expect(endingOf(ended)).toBe("done");
  const tasks = () => docker(rig, "service", "ps", "-f", "node=node2", "--format={{.CurrentState}}", "plain", "pinned");
  await expect.poll(tasks, { timeout: 60_000 }).toMatch(/^Running.*\nRunning.*$/); // none was rejected before
  expect([await version("node2", old), await version("node2", pinned)]).toEqual(["old", "new"]);
  expect(await on("node2", "image", "ls", "-q", unused)).toBe("");
  expect(endingOf(await rig.up())).toBe("unchanged");

  // Now only node2 has it, and passes it on.
  expect((await rig.belt("swarm", "leave", "node1", "--yes")).code).toBe(0);
  await (await rig.machine("node1")).script("docker ps -aq | xargs -r docker rm -f; docker image prune -af");
  expect(endingOf(await rig.up())).toBe("done");
  expect(await version("node1", current)).toBe("new");
});

it("names a node that does not answer, and serves the others meanwhile", async () => {
  await (await rig.machine("node2")).link("down");
  const ended = await rig.belt("push", "--input", await saved(imageOf("localhost:1/late:1", "late")), "--json");
  await (await rig.machine("node2")).link("up");
  expect(endingOf(ended)).toBe("partial node2");
  const endings = ended.events.filter(({ event }) => event === "phase-finished" || event === "phase-failed");
  expect(endings.at(-1).machine).toBe("node2");
  expect(await version("node1", "localhost:1/late:1")).toBe("late");
});

it("lets a machine join if no node has an image any more, or has another one under its reference, and says so", async () => {
  const forged = `localhost:1/plain:${"0".repeat(16)}`;
  await docker(rig, "tag", "localhost:1/plain:1", forged);
  // On all nodes at once: an update that pauses could leave node1 the last task, which belt would not give up.
  const everywhere = ["service", "update", "--detach", "--no-resolve-image", "--update-parallelism=0", "--image"];
  await docker(rig, ...everywhere, forged, "pinned");
  await docker(rig, ...everywhere, "localhost:1/plain:2", "plain");
  const states = () =>
    docker(rig, "service", "ps", "-f", "node=node1", "--format={{.CurrentState}}", "plain", "pinned");
  await expect.poll(states, { timeout: 60_000 }).not.toContain("Running");
  expect((await rig.belt("swarm", "leave", "node1", "--yes")).code).toBe(0);
  const ended = await rig.up();
  expect(endingOf(ended)).toBe("done");
  expect(ended.events.map(({ message }) => message)).toContain(
    "joins without the image localhost:1/plain:2: no reachable node has the image. To send the image: belt push localhost:1/plain:2 --nodes node1",
  );
  expect(ended.stdout).toContain(`on mg1, ${forged} is not the image that was pushed`);
  expect(await on("node1", "image", "ls", "-q", forged)).toBe("");
});
