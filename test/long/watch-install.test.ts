import { once } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { identityToRecipient } from "age-encryption";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { newIdentity } from "../../src/state/seal.ts";
import { goodToken } from "../support/clouds/hetzner/fake-hetzner.ts";
import { openServerRig, type ServerRig } from "../support/clouds/hetzner/server-rig.ts";
import { said } from "../support/clouds/real-swarm.ts";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { endingOf, startBelt } from "../support/rig.ts";
import { image, importImage } from "../support/sleep-image.ts";
import { temporaryFolder } from "../support/temporary.ts";

const text = `watch: { restartAfter: 10s }
host: { hooks: { afterReach: "true" } }
groups:
  managers: { role: manager, machines: "mg[1:3]", availability: drain }
`;
const unit = "belt-watch-installed.service";
const state = "/var/lib/belt-watch-installed";

describe("watchers on two of three managers, behind a cloud", () => {
  let rig: ServerRig;
  const relay = createServer((socket) => {
    const onward = connect(Number(new URL(rig.cloud.url).port), "127.0.0.1");
    for (const one of [socket, onward]) one.on("error", () => [socket.destroy(), onward.destroy()]).unref();
    socket.pipe(onward).pipe(socket);
  });
  const server = (name) => [...rig.cloud.project.servers.values()].find((one) => one.name.startsWith(`${name}-`));
  const sshSources = () =>
    [...rig.cloud.project.parts.firewalls.values()].flatMap(({ rules }) =>
      rules.flatMap(({ port, source_ips }) => (port === "22" ? source_ips : [])),
    );
  const watchers = async () => JSON.parse((await rig.belt("watch", "status", "--json")).stdout).watchers;
  const log = (name) => rig.machine(name).run("journalctl", "--unit", unit, "--output", "cat", "--no-pager");
  const expectNoPlan = async () => {
    const plan = await rig.belt("plan");
    expect(plan.stdout, said(plan)).toContain("No changes");
  };
  const until = async (what, check) => {
    for (let tries = 0; tries < 90; tries += 1) {
      if (await check().catch(() => false)) return;
      await delay(2000);
    }
    throw new Error(`never: ${what}\n${await log("mg2")}`);
  };
  let original = "";
  let relaying = "";

  beforeAll(async () => {
    rig = await openServerRig({ name: "installed", text });
    original = await readFile(path.join(rig.folder, "cluster.yml"), "utf8");
    const run = await rig.up();
    expect(endingOf(run), said(run)).toBe("done");
    // The machines find the cloud at the same loopback address as belt does here: over the bridge, also after a reboot.
    const [, bridge] = /via (\S+)/.exec(await rig.machine("mg1").run("ip", "route", "show", "default"));
    await once(relay.listen(0, bridge), "listening");
    relaying = `cd /etc/systemd/system
printf '[Socket]\\nListenStream=${new URL(rig.cloud.url).host}\\n[Install]\\nWantedBy=sockets.target\\n' >relay.socket
printf '[Service]\\nExecStart=/usr/lib/systemd/systemd-socket-proxyd ${bridge}:${relay.address().port}\\n' >relay.service
systemctl daemon-reload && systemctl enable --now relay.socket`;
    for (const name of ["mg1", "mg2"]) await rig.machine(name).script(relaying);
  }, 600_000);
  afterAll(async () => {
    relay.close();
    await rig?.[Symbol.asyncDispose]();
  }, 300_000);

  it("are not installed without a yes, or with a program that does not run", async () => {
    const asked = await rig.belt("watch", "install", "mg[1:2]");
    expect(asked.code, said(asked)).toBe(2);
    expect(asked.stderr).toContain("HCLOUD_TOKEN, for Hetzner");
    const broken = await rig.belt("watch", "install", "mg1", "--program", "/usr/bin/false", "--yes");
    expect(broken.stderr, said(broken)).toContain("belt does not run on mg1");
    expect(await rig.machine("mg1").script("ls /opt /var/lib")).not.toContain("belt-watch");
    expect(await readFile(path.join(rig.folder, "cluster.yml"), "utf8")).toBe(original);
  });

  it("are installed on machines without Node.js or its libatomic, with secrets that only root can read", async () => {
    await rig.machine("mg2").script("dpkg --purge libatomic1");
    const run = await rig.belt("watch", "install", "mg[1:2]", "--yes");
    expect(run.code, said(run)).toBe(0);
    expect(said(run)).toContain("installing libatomic1");
    expect((await watchers()).map(({ who, isAlive }) => `${who} ${isAlive}`).sort()).toEqual([
      "root on mg1 true",
      "root on mg2 true",
    ]);
    const addresses = (await rig.list()).slice(0, 2).map(({ privateAddress }) => `${privateAddress}/32`);
    expect(sshSources().sort()).toEqual([...addresses, "203.0.113.7/32"].sort());
    await expectNoPlan();
    expect(endingOf(await rig.up())).toBe("unchanged");
    const mg1 = rig.machine("mg1");
    expect(await mg1.script(`stat -c '%a %U' ${state} ${state}/environment`)).toMatch(/^700 root\n600 root/);
    const open = await mg1.script(
      `journalctl --no-pager; systemctl show ${unit}; systemctl cat ${unit}; cat /proc/[0-9]*/cmdline; true`,
    );
    for (const seen of [open, said(run), JSON.stringify(await rig.journal())]) expect(seen).not.toContain(goodToken);
  }, 600_000);

  it("bring back a manager that lost its power: the other one does, and the first watches again", async () => {
    const { id } = server("mg1");
    await rig.hosts.stop(String(id), "plug");
    server("mg1").status = "off";
    const offAt = Date.now();
    await until("mg1 is restarted", async () =>
      (await log("mg2")).includes("mg1 was started, and a test container ran on it"),
    );
    await until("mg1 is a manager again", async () => {
      const nodes = await rig.machine("mg2").run("docker", "node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}");
      return nodes.match(/Ready (Leader|Reachable)/g).length === 3;
    });
    await until("its watcher is back", async () =>
      (await watchers()).some(({ who, ageMs }) => who === "root on mg1" && ageMs < Date.now() - offAt - 5000),
    );
    expect(server("mg1").id).toBe(id);
    expect(await log("mg1")).not.toMatch(/repairs +\w+ mg1/);
    expect(await log("mg2")).not.toMatch(/repairs +\w+ mg2/);
  }, 600_000);

  it("never repair their own machine, and are updated by a second install", async () => {
    const before = await rig.machine("mg2").run("systemctl", "show", "--property", "MainPID", unit);
    const run = await rig.belt("watch", "install", "mg2", "--metrics", "127.0.0.1:9650", "--yes");
    expect(run.code, said(run)).toBe(0);
    expect(await rig.machine("mg2").run("systemctl", "show", "--property", "MainPID", unit)).not.toBe(before);
    expect(await rig.machine("mg2").run("ss", "-ltn")).toContain("127.0.0.1:9650");
    const gone = await rig.belt("watch", "uninstall", "mg1");
    expect(gone.code, said(gone)).toBe(0);
    await rig.machine("mg2").run("systemctl", "stop", "docker.socket", "docker.service");
    await until("mg2 tells of itself", async () => /alert +mg2/.test(await log("mg2")));
    await delay(25_000);
    expect(await log("mg2")).not.toMatch(/repairs +\w+ mg2/);
    await rig.machine("mg2").run("systemctl", "start", "docker.service");
  }, 600_000);

  it("are removed with all that was opened for them", async () => {
    const run = await rig.belt("watch", "uninstall");
    expect(run.code, said(run)).toBe(0);
    for (const name of ["mg1", "mg2"]) {
      const left = await rig
        .machine(name)
        .script("ls -R /etc/systemd/system; ls /opt /var/lib; cat /proc/[0-9]*/cmdline; true");
      expect(left).not.toContain("belt-watch");
    }
    expect(await watchers()).toEqual([]);
    expect(sshSources()).toEqual(["203.0.113.7/32"]);
    expect(await readFile(path.join(rig.folder, "cluster.yml"), "utf8")).toBe(original);
  }, 300_000);

  it("make a backup, and recreate a machine with its watcher", async () => {
    const recipient = await identityToRecipient((await newIdentity()).reveal());
    const backup = `backup: { to: /var/tmp/backups, every: 10m, recipients: [${recipient}] }\n`;
    const text = `${original.replace('"true"', JSON.stringify(relaying))}${backup}`;
    await writeFile(path.join(rig.folder, "cluster.yml"), text);
    expect(endingOf(await rig.up())).toBe("done");
    const run = await rig.belt("watch", "install", "mg[1:2]", "--yes");
    expect(run.code, said(run)).toBe(0);
    const { id } = server("mg1");
    const headers = { authorization: `Bearer ${goodToken}` };
    expect((await fetch(`${rig.cloud.url}/v1/servers/${id}`, { method: "DELETE", headers })).ok).toBe(true);
    await until("mg1 is recreated", async () =>
      (await log("mg2")).includes("mg1 was recreated, and a test container ran"),
    );
    expect(server("mg1").id).not.toBe(id);
    await until("it has its watcher", async () =>
      (await log("mg2")).includes("install the watcher on mg1 again: done"),
    );
    expect(await rig.machine("mg1").run("systemctl", "is-active", unit)).toBe("active\n");
    expect(await rig.machine("mg2").run("ls", "/var/tmp/backups")).toMatch(/^installed/);
  }, 900_000);
});

it("on existing hosts, opens SSH to the watcher's host alone, hands over odd passwords, and goes with a release", async () => {
  await using hosts = await openGivenHosts(["alpha", "beta", "gamma"], "debian-13-docker");
  await using folder = await temporaryFolder();
  vi.stubEnv("PATH", hosts.own.env.PATH);
  onTestFinished(() => void vi.unstubAllEnvs());
  const [mg1, node1, box1] = hosts.machines;
  for (const machine of hosts.machines)
    await hosts.run(machine, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "motd"), "hello\n");
  await writeFile(
    path.join(folder.path, "cluster.yml"),
    `version: 1
name: metal
provider: ssh
firewall: { operators: [${mg1.privateAddress.replace(/\d+$/, "1")}/32] }
watch: {}
host:
  files: [{ path: /etc/motd, from: motd }, { path: /etc/odd, content: "\${ODD_PASSWORD}" }]
groups:
  managers: { role: manager, hosts: { mg1: { ${keysOf(mg1)} } } }
  workers: { role: worker, hosts: { node1: { ${keysOf(node1)} } } }
  boxes: { role: bare, hosts: { box1: { ${keysOf(box1)} } } }
`,
  );
  const env = {
    ODD_PASSWORD: `a "b" 'c' $d \\e %f \`g\`\nh `,
    BELT_PASSPHRASE: "correct horse",
    BELT_KEYS: "correct horse",
  };
  const belt = async (...words) => {
    const run = await startBelt(folder.path, words, { env }).ended;
    expect(run.code, said(run)).toBe(0);
    return run;
  };
  const reaches = async (from, to) =>
    (
      await hosts.run(from, `timeout 2 bash -c '</dev/tcp/${to.privateAddress}/${to.port}' && echo yes; true`)
    ).trim() === "yes";
  await belt("up", "--yes", "--set", `host.files.1.content=\${ODD_PASSWORD}`);
  await belt("keys", "encrypt");
  expect(await reaches(box1, mg1)).toBe(false);

  const { stderr } = await belt("watch", "install", "box1", "--yes");
  expect(stderr).toContain("ODD_PASSWORD, for the cluster file");
  expect(stderr).toContain("encrypted on this host, but will be unencrypted");
  expect([await reaches(box1, mg1), await reaches(box1, node1), await reaches(node1, mg1)]).toEqual([
    true,
    true,
    false,
  ]);
  const environment = await hosts.run(
    box1,
    "cat /proc/$(systemctl show --property MainPID --value belt-watch-metal)/environ",
  );
  expect(environment.split("\0")).toContain(`ODD_PASSWORD=${env.ODD_PASSWORD}`);
  expect(environment).not.toContain("correct horse");
  expect((await belt("plan")).stdout).toContain("No changes");

  // From now on the host has a Node.js of its own, unless belt is a single executable.
  await hosts.run(box1, "cp /opt/belt-watch-metal/*/node /usr/local/bin || true");
  await belt("watch", "uninstall");
  expect(await reaches(box1, mg1)).toBe(false);
  expect((await belt("plan")).stdout).toContain("No changes");

  await belt("watch", "install", "box1", "--yes");
  expect(await hosts.run(box1, "find /opt -name node")).toBe("");
  await belt("down", "metal", "--yes");
  expect(await hosts.run(box1, "ls -R /etc/systemd/system; ls /opt /var/lib")).not.toContain("belt-watch");
}, 900_000);

it("on an active manager with its own host name and user, backs up a volume of that very host", async () => {
  await using hosts = await openGivenHosts(["alpha"], "debian-13-docker");
  await using folder = await temporaryFolder();
  const [mg1] = hosts.machines;
  const on = (script) => hosts.run(mg1, script);
  await on(`rm -rf /etc/docker/beltkit; systemctl enable --now docker; ${importImage}
useradd -m -p '*' store; mkdir ~store/.ssh; ssh-keygen -qt ed25519 -N '' -f store; cp store.pub ~store/.ssh/authorized_keys`);
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(
    path.join(folder.path, "cluster.yml"),
    `version: 1
name: metal
provider: ssh
firewall: { operators: [${mg1.privateAddress.replace(/\d+$/, "1")}/32] }
watch: { onActiveManagers: true }
backup:
  to: ./backups
  volumes: { every: 1h, to: "sftp://store@127.0.0.1:${mg1.port}/~/backups", hostKey: ${mg1.hostKey} }
groups:
  managers: { role: manager, hosts: { mg1: { ${keysOf(mg1)} } } }
`,
  );
  const env = { PATH: hosts.own.env.PATH, BELT_SFTP_KEY: await on("cat store") };
  const belt = async (...words) => {
    const run = await startBelt(folder.path, words, { env }).ended;
    expect(run.code, said(run)).toBe(0);
    return run.stdout + run.stderr;
  };
  await belt("up", "--yes");
  await on(`docker service create -q --name db --label belt.backup=stop --stop-signal KILL --no-resolve-image \\
  --mount source=rows,target=/data ${image} /bin/sleep 3600; echo row >/var/lib/docker/volumes/rows/_data/one`);
  expect(await belt("watch", "install", "mg1", "--yes")).toContain("can read these credentials");
  const log = () => on("journalctl --unit belt-watch-metal --output cat");
  await expect.poll(log, { interval: 2000 }).toMatch(/back up (the|all) volumes/);
  expect(await log()).toMatch(/back up the volumes to .*: done/);
  expect(await on("docker service ls --format {{.Replicas}}")).toBe("1/1\n");
  await belt("volume", "verify", "rows");
  await belt("status", "--check");
}, 900_000);
