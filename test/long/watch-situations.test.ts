import { cp, mkdir, readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { identityToRecipient } from "age-encryption";
import { afterAll, beforeAll, expect, it } from "vitest";
import { newIdentity } from "../../src/state/seal.ts";
import { digest } from "../../src/util/digest.ts";
import { removeAtProvider } from "../support/remove-at-provider.ts";
import { runShell, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { image, importImage, openWatchedRig } from "../support/watched-rig.ts";

const markOfFree = digest(["service", "free"]).slice(0, 8);
const patiently = { timeout: 240_000, interval: 1000 };

let cluster: Awaited<ReturnType<typeof openWatchedRig>>;
beforeAll(async () => {
  cluster = await openWatchedRig(
    "situations",
    "restartAfter: 30s, growAfter: 10s, shrinkAfter: 20s",
    `  managers: { role: manager, machines: mg1, availability: drain }
  data: { role: worker, machines: node1, extra: node3, labels: { tier: data }, host: { hooks: { beforeJoin: "${importImage}" } } }
  others: { role: worker, machines: node2 }`,
  );
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** A watcher for one test; the result has what it printed. */
function watching(folder = cluster.cwd) {
  cluster.alerts.length = 0;
  const watcher = startBelt(folder, ["watch", "--json", "--trust-folder"]);
  const end = async () => {
    watcher.interrupt();
    return (await watcher.ended).stdout;
  };
  return { end, [Symbol.asyncDispose]: async () => void (await end()) };
}

const alerted = (pattern: RegExp) =>
  expect.poll(() => cluster.alerts, patiently).toContainEqual(expect.stringMatching(pattern));
const sh = async (line: string) => (await runShell(cluster.cwd, line)).output.trim();

it("a database waits for its node, also while another service gets an extra", async () => {
  const { rig } = cluster;
  const create = `belt docker service create -d --no-resolve-image --stop-grace-period 0s --constraint node.labels.tier==data`;
  await sh(`${create} --name db --mount src=rows,dst=/rows ${image} /bin/sleep 1d`);
  await sh(`${create} --name web ${image} /bin/sleep 1d`);
  // So node1 stays down, and the extra comes first.
  await rig.describe(cluster.text.replace("extra: node3", "extra: node3, heal: off"));
  expect((await rig.up()).code).toBe(0);
  await using _ = watching();
  await expect.poll(() => sh("belt docker node inspect node1"), patiently).toMatch(/"belt.data-of": "\w/);
  await (await rig.machine("node1")).kill();
  await alerted(/^no machine is added for db: its data is on node1, which is down/);
  await alerted(/^node3 was added/);
  expect(await sh("belt ls node3")).toContain("active (extra)");
  expect(await (await rig.machine("node3")).run("docker", "volume", "ls", "-q")).toBe("");
  await sh("belt start node1 --yes");
  await expect
    .poll(() => sh("belt docker service ps db -f desired-state=running --format '{{.Node}}'"), patiently)
    .toBe("node1");
  await expect
    .poll(() => sh("belt docker service inspect db -f '{{.Spec.TaskTemplate.Placement.Constraints}}'"), patiently)
    .toBe("[node.labels.tier==data]");
  await alerted(/^node3 was removed/);
  await sh("belt docker service rm db web");
});

it("a database that Docker has moved returns as the alert says, and a node that starts nothing is named", async () => {
  const { rig } = cluster;
  const node2 = await rig.machine("node2");
  await node2.script(importImage);
  const create = "belt docker service create -d --no-resolve-image --stop-grace-period 0s";
  const place = () => sh("belt docker service ps free -f desired-state=running --format '{{.Node}}'");
  await using _ = watching();
  await sh(`${create} --name free --mount src=loose,dst=/rows ${image} /bin/sleep 1d`);
  await expect.poll(place, patiently).toMatch(/^node\d$/);
  const home = await place();
  const rows = "/var/lib/docker/volumes/loose/_data";
  await (await rig.machine(home)).script(`until [ -d ${rows} ]; do sleep 1; done; echo one >${rows}/one`);
  const inspect = `belt docker node inspect ${home} -f '{{index .Spec.Labels "belt.data-of"}}'`;
  await expect.poll(() => sh(inspect), patiently).toContain(markOfFree);
  await sh(`belt docker node update --availability drain ${home}`);
  await alerted(/^free has moved to node\d without its data/);
  await sh(`belt docker node update --availability active ${home}`);
  await sh(/keep both copies: (.*)/.exec(cluster.alerts.join("\n"))[1]);
  await expect.poll(place, patiently).toBe(home);
  await alerted(/^resolved: free has moved/);
  await sh("belt docker service rm free");

  await node2.script("mount -t tmpfs -o ro none /var/lib/docker/overlay2");
  await sh(`${create} --name stuck --constraint node.hostname==node2 ${image} /bin/sleep 1d`);
  await alerted(/^node2 is ready, but no container runs on node2: .*read-only/);
  await node2.script("umount /var/lib/docker/overlay2");
  await sh("belt docker service rm stuck");
  await alerted(/^resolved: node2 is ready, but/);
});

it("a log driver that failed at the canary is not given to a recreated machine", async () => {
  const { rig } = cluster;
  await rig.describe(
    `engine: { daemon: { log-driver: fluentd, log-opts: { fluentd-address: "127.0.0.1:1" } } }\n${cluster.text}`,
  );
  expect((await rig.belt("up", "--yes")).stderr).toContain("no container runs on");
  expect((await rig.belt("rollout", "undo", "--yes")).code).toBe(0);
  await rig.describe(cluster.text);
  expect((await rig.belt("plan")).stdout).toContain("has not yet completed a full belt up");
  await using _ = watching();
  await expect.poll(() => sh("belt docker node inspect node2"), patiently).toContain("belt.data-seen");
  await removeAtProvider(cluster.cwd, rig.name, "node2");
  await alerted(/^resolved: node2 was recreated, and a test container ran on it$/);
  expect(await (await rig.machine("node2")).run("docker", "info", "-f", "{{.LoggingDriver}}")).not.toContain("fluentd");
});

it("a worker that has left holds up neither another repair nor the backups", async () => {
  const { rig } = cluster;
  const recipient = await identityToRecipient((await newIdentity()).reveal());
  await rig.describe(`backup: { to: kept, every: 10m, recipients: [${recipient}] }\n${cluster.text}`);
  expect((await rig.up()).code).toBe(0);
  await (await rig.machine("node1")).run("docker", "swarm", "leave");
  await (await rig.machine("node2")).kill();
  await using watcher = watching();
  await alerted(/^node1 has left the swarm; to bring it back: belt up/);
  await alerted(/^resolved: node2 was started, and a test container ran on it$/);
  expect(await readdir(path.join(cluster.cwd, "kept"))).toHaveLength(1);
  expect(await sh("belt up --yes")).toContain("3 of 3 nodes ready");
  await alerted(/^resolved: node1 has left/);
  const reports = (await watcher.end()).split("\n").flatMap((line) => (line ? JSON.parse(line) : []));
  expect(reports.filter(({ kind }) => kind === "repairs")).toMatchObject([{ message: "start node2: node2 is down" }]);
});

it("a watcher with a full disk counts its try, and says why it failed", async () => {
  await using small = await temporaryFolder();
  const folder = path.join(small.path, "disk");
  await mkdir(folder);
  await sh(`mount -t tmpfs -o size=8m,mode=700 small ${folder}`);
  try {
    await cp(cluster.cwd, folder, { recursive: true });
    await using _ = watching(folder);
    await expect.poll(() => sh("belt watch status"), patiently).toMatch(/(watcher: .*){2}/s);
    await expect(writeFile(path.join(folder, "fill"), Buffer.alloc(2 ** 23))).rejects.toThrow("ENOSPC");
    await (await cluster.rig.machine("node1")).kill();
    await alerted(/^the attempt to start node1 failed: .*(space|full)/);
    expect(await sh("belt watch status")).toContain("tried on node1: 1 restarts");
  } finally {
    await sh(`umount ${folder}`);
  }
});
