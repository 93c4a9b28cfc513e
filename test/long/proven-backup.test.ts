import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, truncate, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { seal, unseal } from "../../src/state/seal.ts";
import { Secret } from "../../src/util/secret.ts";
import { expectEngine } from "../support/expect-engine.ts";
import { endingOf, managersAndWorkers, openRig, type Rig, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const passphrase = new Secret("correct horse battery");
const snapshots = "swarm/raft/snap-v3-encrypted";
let rig: Rig;
let space: Awaited<ReturnType<typeof temporaryFolder>>;
let backups: string;

/** Creates configs of 1 KiB through one connection. */
const makeConfigs = (name: string, count: number) => `
data=$(head -c 1024 /dev/urandom | base64 -w0)
for i in $(seq ${count}); do
  [ $i -eq 1 ] || echo next
  printf 'url = "http://engine/configs/create"\\nunix-socket = /run/docker.sock\\nheader = "Content-Type: application/json"\\n'
  printf 'data = {"Name":"${name}%s","Data":"%s"}\\n' $i $data
done | curl -sf -K - >/dev/null`;

beforeAll(async () => {
  process.env["BELT_PASSPHRASE"] = passphrase.reveal();
  space = await temporaryFolder();
  backups = path.join(space.path, "backups");
  rig = await openRig("proven", `swarm: { autolock: true, snapshotInterval: 520 }\n${managersAndWorkers(1)}`);
  expect(endingOf(await rig.up())).toBe("done");
  await expectEngine(rig);
  // The log is cut 500 entries before a snapshot, so a new manager gets the snapshot. What follows is more than one batch of entries.
  const mg1 = await rig.machine("mg1");
  await mg1.script(makeConfigs("early", 520));
  expect((await rig.belt("swarm", "promote", "node1", "--yes")).code).toBe(0);
  await mg1.script(makeConfigs("late", 100));
  await mg1.script(
    "docker network create -d overlay back && docker service create -d --name web --no-resolve-image localhost:1/web",
  );
});
afterAll(async () => {
  await rig[Symbol.asyncDispose]();
  await space[Symbol.asyncDispose]();
});

const backup = (...more: readonly string[]) => rig.belt("backup", "--to", backups, "--yes", ...more);

/** Everything on a machine that a throwaway engine could leave or change. */
async function traces(name: string): Promise<string> {
  return await (await rig.machine(name)).script(
    "ls /run /var/lib/docker; ip -brief address; iptables -S; iptables -t nat -S; ctr namespace ls; grep -lx -e dockerd -e containerd /proc/[0-9]*/comm || true",
  );
}

it("has the very last change, as an engine finds that leaves nothing behind", async () => {
  await (await rig.machine("mg1")).script(
    "docker service scale -d web=0; sleep 2; echo x | docker secret create last -",
  );
  const before = await traces("node1");
  const made = JSON.parse((await backup("--json")).stdout);
  const counts = { services: 1, secrets: 1, configs: 620, networks: 2, nodes: 2 };
  expect(made).toMatchObject({ machine: "node1", proof: { counts }, skipped: [] });
  expect(await traces("node1")).toBe(before);
  const verified = await rig.belt("backup", "verify", backups, "--json");
  expect(JSON.parse(verified.stdout)).toMatchObject({ checked: "engine", proof: { machine: "mg1", counts } });
  await mkdir(path.join(space.path, ".belt"));
  const elsewhere = await startBelt(space.path, ["backup", "verify", backups]).ended;
  expect([elsewhere.code, elsewhere.stdout]).toEqual([0, expect.stringContaining("Only the file was checked")]);
});

it("raises no alarm while secrets come and go", async () => {
  const mg1 = await rig.machine("mg1");
  const churn = "while :; do i=$((i + 1)); echo x | docker secret create s$i -; docker secret rm s$((i - 3)); done";
  await writeFile(path.join(space.path, "churn"), churn);
  await rig.belt("scp", path.join(space.path, "churn"), "mg1:/root/churn");
  await mg1.serve("churn", "sh", "/root/churn");
  const made = await backup("--json");
  await mg1.run("systemctl", "stop", "churn");
  expect(JSON.parse(made.stdout)).toMatchObject({ machine: "node1", skipped: [] });
});

it("removes the throwaway engine when belt is killed", async () => {
  const before = await traces("mg1");
  const running = rig.start("backup", "verify", backups);
  const key = "/run/beltkit-proof-*/data/swarm/certificates/swarm-node.key";
  await (await rig.machine("mg1")).script(`timeout 120 sh -c 'until ls ${key} 2>/dev/null; do sleep 0.05; done'`);
  running.kill();
  await running.ended;
  await expect.poll(() => traces("mg1")).toBe(before);
});

it("is rejected if the snapshot inside a valid file is damaged", async () => {
  const [file = ""] = await readdir(backups);
  const bundle = JSON.parse(await unseal(await readFile(path.join(backups, file), "utf8"), passphrase));
  const tar = (...words: readonly string[]) => promisify(execFile)("tar", words, { cwd: space.path });
  const archive = path.join(space.path, "state.tgz");
  await writeFile(archive, Buffer.from(bundle.swarm.archive, "base64"));
  await tar("-xzf", archive);
  for (const name of await readdir(path.join(space.path, snapshots)))
    await truncate(path.join(space.path, snapshots, name), 100_000);
  await tar("-czSf", archive, "swarm");
  bundle.swarm.archive = await readFile(archive, "base64");
  const damaged = path.join(space.path, "damaged.age");
  await writeFile(damaged, await seal(JSON.stringify(bundle), passphrase));
  const { code, stdout, stderr } = await rig.belt("backup", "verify", damaged);
  expect([code, stdout, stderr]).toEqual([1, "", expect.stringContaining("state in this backup does not load")]);
});

it("names a damaged manager, copies another, and never lets it lead until the fix that doctor names", async () => {
  const findings = async () =>
    JSON.parse((await rig.belt("doctor", "--json")).stdout).findings.filter(({ found }) =>
      found.includes("swarm's state"),
    );
  expect(await findings()).toEqual([]);
  await (await rig.machine("node1")).script(`truncate -s 100000 /var/lib/docker/${snapshots}/*.snap`);
  const made = await backup();
  expect([made.stdout, made.stderr]).toEqual([
    expect.stringContaining("from mg1"),
    expect.stringContaining("state on node1 does not load"),
  ]);
  const refused = await rig.belt("swarm", "demote", "mg1", "--yes");
  expect(refused.stdout + refused.stderr).toContain("damaged or unchecked state could win: the swarm's state on node1");
  expect((await rig.belt("docker", "node", "ls")).stdout).toMatch(/mg1 .* Leader/);
  const [found] = await findings();
  expect(found).toMatchObject({ state: "problem", found: expect.stringContaining("node1") });
  for (const [, words] of found.next.matchAll(/belt ([^&]+)/g))
    expect((await rig.belt(...words.trim().split(" "), "--yes")).code).toBe(0);
  expect(await findings()).toEqual([]);
  expect((await rig.belt("swarm", "demote", "mg1", "--yes")).code).toBe(0);
  expect((await (await rig.machine("node1")).script("docker config ls -q | wc -l")).trim()).toBe("620");
});
