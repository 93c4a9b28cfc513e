import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { outside } from "../support/outside.ts";
import { leastWhile, runningReplicas } from "../support/replicas.ts";
import { startBelt } from "../support/rig.ts";
import { holderOf, passphrase, printed, queryEngine, refused } from "../support/rotation.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** Hosts, and a folder for their cluster. */
async function hostsFor(names) {
  const hosts = await openGivenHosts(names, "debian-13-docker");
  onTestFinished(() => hosts[Symbol.asyncDispose]());
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  vi.stubEnv("PATH", hosts.own.env.PATH);
  onTestFinished(() => void vi.unstubAllEnvs());
  await mkdir(path.join(folder.path, ".belt"));
  const machines = hosts.machines.map(outside);
  await Promise.all(
    machines.map((machine) => machine.script("rm -rf /etc/docker/beltkit; systemctl enable --now docker")),
  );
  return {
    own: hosts.own,
    machines,
    addresses: hosts.machines.map(({ privateAddress }) => privateAddress),
    publicAddresses: hosts.machines.map(({ publicAddress }) => publicAddress),
    entries: hosts.machines.map(keysOf),
    at: (name) => path.join(folder.path, name),
    belt: (...words) => startBelt(folder.path, words, { env: passphrase }).ended,
  };
}

it("after all keys are replaced under a running service, no old one works, and everyone else does", async () => {
  const { machines, addresses, entries, at, belt } = await hostsFor(["a", "b", "c", "d"]);
  const [mg1, node1, node2, node3] = machines;
  const describe = (workers) =>
    writeFile(
      at("cluster.yml"),
      `version: 1
name: metal
provider: ssh
swarm: { autolock: true }
rollout: { hold: 1s }
watch: {}
backup: { to: ${at("backups")} }
groups:
  managers: { role: manager, availability: drain, hosts: { mg1: { ${entries[0]} } } }
  workers:
    role: worker
    hosts:
${workers.map((number) => `      node${number}: { ${entries[number]} }\n`).join("")}`,
    );
  await describe([1, 2]);
  const theirs = await node1.script("cat ~deploy/.ssh/authorized_keys");
  await printed(belt("up", "--yes"));
  await printed(belt("watch", "install", "mg1", "--yes"));
  const tar = await busyboxTar(at(""));
  for (const node of [node1, node2]) {
    await cp(tar, await node.pathOf("/root/image.tar"));
    await node.run("docker", "import", "/root/image.tar", "localhost:1/idle");
  }
  await mg1.script(
    "docker service create -d --no-resolve-image --stop-grace-period 1s --name web --replicas 2 localhost:1/idle /bin/busybox sleep 9999",
  );
  await expect.poll(() => runningReplicas([node1, node2], "web"), { timeout: 60_000 }).toBe(2);

  await printed(belt("export", "--with-ca", "leak.age"));
  const thief = await holderOf(at("leak.age"), "metal");
  await printed(thief.belt("env", "mg1"));
  await printed(belt("access", "add", "ben", "ben.age"));
  const ben = await holderOf(at("ben.age"), "metal");
  await printed(belt("env", "mg1"));
  const secrets = ["join-token -q worker", "join-token -q manager", "unlock-key -q"];
  const [worker, manager, unlockKey] = await Promise.all(
    secrets.map(async (one) => (await mg1.script(`docker swarm ${one}`)).trim()),
  );
  const volumeKey = await printed(belt("volume", "key"));
  expect(await queryEngine(addresses[0], thief.client)).toBe(200);

  let told = "";
  const { least } = await leastWhile([node1, node2], "web", async () => {
    told = await printed(belt("rotate", "--all", "--now", "--yes"));
  });
  expect(least).toBe(2);
  expect(told).toContain("belt access add ben");
  expect(told).toContain("Backed up metal with the new keys");

  expect(await printed(thief.belt("ssh", "node1", "--", "true"), 255)).toContain("ask for a new file");
  // With a login of their own on the hosts, they would adopt them again.
  expect((await thief.belt("up", "--yes")).code).not.toBe(0);
  const key = await readFile(at(".belt/metal/keys/ssh.pub"), "utf8");
  expect(await node1.script("grep -v belt-access: ~deploy/.ssh/authorized_keys")).toBe(`${theirs}${key}`);
  for (const address of addresses.slice(0, 3)) expect(await queryEngine(address, thief.client, false)).toMatch(refused);
  for (const token of [worker, manager])
    await expect(node3.run("docker", "swarm", "join", "--token", token, addresses[0])).rejects.toThrow(
      /fingerprint|token/,
    );
  await mg1.script("systemctl stop belt-watch-metal; systemctl restart docker");
  await expect(mg1.script(`echo ${unlockKey} | docker swarm unlock`)).rejects.toThrow("invalid key");
  await printed(belt("swarm", "unlock"));
  await mg1.script("systemctl start belt-watch-metal");

  expect(await queryEngine(addresses[0], at(".belt/metal/keys/client"))).toBe(200);
  expect(await printed(belt("volume", "key"))).toBe(volumeKey);
  await expect
    .poll(async () => (await belt("plan")).stdout, { timeout: 60_000, interval: 1000 })
    .toContain("No changes");
  await printed(ben.belt("ssh", "node1", "--", "true"));
  expect(await printed(ben.belt("env", "mg1"), 1)).toContain("belt access add ben");
  await printed(belt("access", "add", "ben", "ben.age", "--overwrite"));
  await printed(ben.belt("import", at("ben.age")));
  await printed(ben.belt("env", "mg1"));
  expect(await queryEngine(addresses[0], ben.client)).toBe(200);

  // The watcher reads the published file and logs in everywhere.
  await node2.run("systemctl", "stop", "docker.socket", "docker.service");
  const log = () => mg1.script("journalctl --unit belt-watch-metal --output cat --no-pager");
  await expect.poll(log, { timeout: 120_000, interval: 2000 }).toMatch(/node2.*(engine|Docker)/);
  expect(await log()).not.toMatch(/refused the key|missing or damaged/);
  await node2.run("systemctl", "start", "docker.service");

  await writeFile(at("cluster.yml"), `${await readFile(at("cluster.yml"), "utf8")}      node3: { ${entries[3]} }\n`);
  await printed(belt("up", "--yes", "--wait-for-lock", "2m"));
  expect(await node3.run("docker", "info", "-f", "{{.Swarm.LocalNodeState}}")).toBe("active\n");
  await printed(belt("down", "metal", "--yes", "--wait-for-lock", "2m"));
  expect(await node1.script("cat ~deploy/.ssh/authorized_keys")).toBe(theirs);
}, 900_000);

it("replaces the key on a jump host that is no machine of the cluster, and refuses a copy of the key", async () => {
  const { machines, publicAddresses, entries, at, belt, own } = await hostsFor(["bastion", "a"]);
  const [bastion, box] = machines;
  await own.configure(`Host gate\n  HostName ${publicAddresses[0]}\n  User deploy\n  Port 2202\n`);
  const groups = `groups:\n  boxes: { role: bare, hosts: { box1: { ${entries[1]} } } }\n`;
  await writeFile(at("cluster.yml"), `version: 1\nname: behind\nprovider: ssh\nssh: { jump: gate }\n${groups}`);
  await printed(belt("up", "--yes"));
  const keyFile = at(".belt/behind/keys/ssh");
  const publicKey = () => readFile(`${keyFile}.pub`, "utf8");
  await bastion.script(`printf 'no-pty %s' '${await publicKey()}' >~deploy/.ssh/authorized_keys`);
  const logInWith = (file) =>
    own.configure(`Host gate\n  HostName ${publicAddresses[0]}\n  User deploy\n  Port 2202\n  IdentityFile ${file}\n`);

  await cp(keyFile, at("copy"));
  await logInWith(at("copy"));
  expect(await printed(belt("rotate", "ssh", "--yes"), 1)).toContain(`IdentityFile ${keyFile}`);
  expect(await readFile(keyFile, "utf8")).toBe(await readFile(at("copy"), "utf8"));

  await logInWith(keyFile);
  expect(await printed(belt("rotate", "ssh", "--now", "--yes"))).toContain("the jump host gate");
  expect(await bastion.script("cat ~deploy/.ssh/authorized_keys")).toBe(`no-pty ${await publicKey()}`);
  await printed(belt("ssh", "box1", "--", "true"));

  // sshd has the old key in a second place.
  await box.script(`printf %s '${await publicKey()}' >/etc/ssh/keys
echo 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/keys' >/etc/ssh/sshd_config.d/keys.conf; systemctl restart ssh`);
  expect(await printed(belt("rotate", "ssh", "--yes"), 1)).toContain("box1 still accepts the old SSH key");
  expect(await printed(belt("ssh", "box1", "--", "sudo sshd -T | grep authorizedkeys"))).toContain("/etc/ssh/keys");
  expect(await printed(belt("keys"))).toContain("a rotation is pending on box1");
  await box.script(": >/etc/ssh/keys");
  await printed(belt("up", "--yes"));
  expect(await printed(belt("keys"))).not.toContain("pending");
}, 300_000);
