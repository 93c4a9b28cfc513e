import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Machine } from "../../src/providers/provider.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { type GivenHosts, keysOf, knownHostLine, loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { type Ended, endingOf, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** A host as somebody set it up by hand, and a computer that is no better. */
const habits = `
useradd --badname --create-home --shell /bin/bash Jane.Doe 2>/dev/null
install -d -o Jane.Doe -g Jane.Doe -m 700 /home/Jane.Doe/.ssh
install -o Jane.Doe -g Jane.Doe -m 600 /root/.ssh/authorized_keys /home/Jane.Doe/.ssh/
sed -i '1i echo Welcome; printf "%s" "3 updates"' /home/Jane.Doe/.bashrc
printf '%s\\n' 'Defaults:Jane.Doe requiretty' 'Jane.Doe ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/jane
echo 'MaxSessions 1' >/etc/ssh/sshd_config.d/one.conf
mkdir -p /etc/docker /srv/docker
printf '\\357\\273\\277{"debug":true}' >/etc/docker/daemon.json
echo 'DOCKER_OPTS="--data-root /srv/docker --live-restore"' >/etc/default/docker
ip link add storage type bridge; ip address add 10.9.0.5/24 dev storage; ip link set storage up
systemctl enable docker; systemctl restart ssh docker`;

let hosts: GivenHosts;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let odd: Machine;
let twin: Machine;
beforeAll(async () => {
  hosts = await openGivenHosts(["odd", "twin"], "debian-13-docker");
  [odd, twin] = [named("odd"), named("twin")];
  folder = await temporaryFolder();
});
afterAll(async () => {
  await folder?.[Symbol.asyncDispose]();
  await hosts?.[Symbol.asyncDispose]();
});

function named(name: string): Machine {
  const machine = hosts.machines.find((one) => one.name === name);
  if (!machine) throw new Error(`no host ${name}`);
  return machine;
}

/** Makes a host what a copy of the first one is: its machine ID and its host key are the same. */
async function copyTo(host: Machine): Promise<void> {
  const files = "/etc/machine-id /etc/ssh/ssh_host_ed25519_key /etc/ssh/ssh_host_ed25519_key.pub";
  const packed = await hosts.run(odd, `tar -cz ${files} 2>/dev/null | base64 -w 0`);
  await hosts.run(host, `echo ${packed.trim()} | base64 -d | tar -xz -C / && systemctl restart ssh`);
  twin = { ...host, hostKey: odd.hostKey };
  await hosts.own.writeKnownHosts([odd, twin].map(knownHostLine));
}

const describeCluster = (text: string): Promise<void> => writeFile(path.join(folder.path, "cluster.yml"), text);
const belt = (...words: readonly string[]): Promise<Ended> =>
  startBelt(folder.path, words, { env: { PATH: hosts.own.env["PATH"] ?? "" } }).ended;

const usual = [
  "-i lo -j ACCEPT",
  "-m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
  "-p tcp --dport 2202 -j ACCEPT",
];
const byHand = (iptables: string): string =>
  [...usual.map((rule) => `${iptables} -A INPUT ${rule}`), `${iptables} -P INPUT DROP`].join("; ");
const without = (iptables: string): string => `${iptables} -P INPUT ACCEPT; ${iptables} -F INPUT`;

it.each([
  ["iptables", byHand("iptables"), without("iptables")],
  ["old iptables", byHand("iptables-legacy"), without("iptables-legacy")],
  [
    "nftables",
    `{ apt-get -q update; apt-get -q -y install nftables; } >/dev/null 2>&1
      printf '%s\\n' 'table inet own {' 'chain in {' 'type filter hook input priority 0' 'iif lo accept' \\
        'ct state established,related accept' 'tcp dport 2202 accept' 'counter reject' '}' '}' | nft -f -`,
    "nft delete table inet own",
  ],
])("rules of %s by hand that drop what they do not name are told, with what to type", async (_, wall, undo) => {
  await describeCluster(
    `version: 1\nname: wall\nprovider: ssh\ngroups: { all: { role: manager, hosts: { box1: { ${keysOf(odd)} } } } }\n`,
  );
  await hosts.run(odd, wall);
  const adopted = await belt("adopt", "box1");
  const told = /note: its .* incoming traffic by default, .*run on the host: (?<commands>.*); then add/.exec(
    adopted.stdout,
  );
  expect(told, adopted.stdout).not.toBeNull();
  const { findings } = JSON.parse((await belt("plan", "--json")).stdout);
  expect(findings).toContainEqual(
    expect.objectContaining({ name: "box1", fix: expect.stringContaining(told?.groups?.["commands"] ?? "-") }),
  );
  await hosts.run(odd, (told?.groups?.["commands"] ?? "").replaceAll("sudo ", ""));
  expect((await belt("adopt", "box1")).stdout).not.toContain("incoming traffic by default");
  await hosts.run(odd, undo);
});

it("users of a directory get in, also from a computer whose TMPDIR is too long for sockets", async () => {
  const names = ["CORP\\jane", "jane@corp.example"];
  for (const [index, name] of names.entries())
    await hosts.run(
      odd,
      `home=/home/d${index}; install -d -m 700 $home/.ssh; cp /root/.ssh/authorized_keys $home/.ssh/
      printf '%s\\n' '${name}:x:200${index}:200${index}::/home/d${index}:/bin/bash' >>/etc/passwd
      printf '%s\\n' '${name}:*:19000::::::' >>/etc/shadow
      echo '#200${index} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/d${index}; chown -R 200${index} $home`,
    );
  const long = path.join(folder.path, "long".repeat(30));
  await mkdir(long);
  const words = names.map((name) => loginAt({ ...odd, user: name }));
  const env = { PATH: hosts.own.env["PATH"] ?? "", TMPDIR: long };
  const looked = await startBelt(folder.path, ["adopt", ...words, "--json"], { env }).ended;
  expect(JSON.parse(looked.stdout).hosts, looked.stderr).toMatchObject(names.map((user) => ({ user, obstacles: [] })));
});

it("an engine that listens with TLS by a drop-in is told, with the file and line", async () => {
  const dropIn = "/etc/systemd/system/docker.service.d/tls.conf";
  const start = "ExecStart=/usr/sbin/dockerd -H fd:// -H tcp://0.0.0.0:2376 --tlsverify --tlscert=/etc/docker/own.pem";
  await hosts.run(
    odd,
    `mkdir -p ${path.dirname(dropIn)}; printf '%s\\n' [Service] ExecStart= '${start}' >${dropIn}; systemctl daemon-reload`,
  );
  expect((await belt("adopt", loginAt(odd))).stdout).toContain(
    `--host (${dropIn}:3), which takes the port of beltkit's TLS endpoint`,
  );
  await hosts.run(odd, `rm ${dropIn}; systemctl daemon-reload`);
});

it("a host and a computer with habits of their own: each one in the way is told with a fix that works", async () => {
  const on = (script: string): Promise<string> => hosts.run(odd, script);
  await on(habits);
  await copyTo(twin);
  const cwd = path.join(folder.path, "our shop");
  await mkdir(path.join(cwd, ".belt"), { recursive: true });
  await hosts.own.configure(
    `Host odd\n  HostName ${odd.publicAddress}\n  ProxyCommand bash -c '[ %n/%r = odd/Jane.Doe ] && exec 3<>/dev/tcp/%h/%p && { cat <&3 & cat >&3; }'`,
  );
  const env = { PATH: hosts.own.env["PATH"] ?? "", TMPDIR: path.join(folder.path, "none") };
  const belt = (...words: readonly string[]) => startBelt(cwd, words, { env }).ended;

  const printed = await belt("init", "box1=ssh://Jane.Doe@odd:2202", "--name", "odd");
  const copy = `  others: { role: none, hosts: { box2: { ${keysOf(twin)} } } }`;
  const text = `${printed.stdout.trimEnd()}\n${copy}\n`;
  const file = path.join(cwd, "cluster.yml");
  await writeFile(file, text);
  expect((await belt("adopt", "box1")).stderr).toMatch(/works only at a terminal.*\n.*Defaults:Jane\.Doe !requiretty/);
  await on("echo 'Defaults:Jane.Doe !requiretty' >/etc/sudoers.d/later");
  const adopted = (await belt("adopt", "box1", "box2")).stdout;
  expect(adopted).toContain("the same /etc/machine-id as box1, as cloned VMs do");
  expect(adopted).toContain("--live-restore (/etc/default/docker:1), which swarm mode");
  await on("sed -i 's/ --live-restore//' /etc/default/docker; systemctl daemon-reload; systemctl restart docker");

  const network = odd.privateAddress?.replace(/\d+$/, "0/24") ?? "";
  await writeFile(file, `${text}swarm: { addressPools: [{ base: ${network}, size: 26 }] }\n`);
  const planned = await belt("plan");
  expect(planned.stdout, planned.stderr).toMatch(
    /addressPools: (\S+) overlaps \1, a network of box1 +This pool is free/,
  );
  expect(planned.stdout).toMatch(/box2 +this host has the same \/etc\/machine-id as box1/);
  await writeFile(file, `${text}swarm: { dataPathAddr: storage, dataPathPort: 7790 }\n`);

  const made = await belt("up", "--yes", "--json");
  expect(endingOf(made), made.stderr).toBe("done");
  expect(made.stdout).toMatch(/the same \/etc\/machine-id as box[12], as cloned VMs do/);
  expect(endingOf(await belt("up", "--yes", "--json"))).toBe("unchanged");
  expect(await on("docker info --format '{{.DockerRootDir}} {{.Swarm.LocalNodeState}}'")).toBe("/srv/docker active\n");
  expect(await on("cat /srv/docker/swarm/docker-state.json")).toContain('"DataPathAddr":"10.9.0.5"');
  const inventory = JSON.parse((await belt("inventory")).stdout);
  const { ansible_host, ansible_port, ansible_ssh_common_args, ansible_ssh_private_key_file } =
    inventory.all.children.managers.hosts.box1;
  const line = `ssh -p ${ansible_port} ${ansible_ssh_common_args} -i '${ansible_ssh_private_key_file}' Jane.Doe@${ansible_host} id -un`;
  expect(
    await runProcess(["sh", "-c", line], { signal: AbortSignal.timeout(60_000), env: { ...process.env, ...env } }),
  ).toMatchObject({ stdout: expect.stringMatching(/Jane\.Doe\n$/) });
  expect(endingOf(await belt("down", "odd", "--yes", "--json"))).toBe("done");
  expect(
    await on("grep -c belt /home/Jane.Doe/.ssh/authorized_keys; ls /etc/beltkit 2>&1; cat /etc/docker/daemon.json"),
  ).toMatch(/^0\n.*No such file.*\n\{\s*"debug": true\s*\}\s*$/);
});

it("the settings of a swarm by others are written into its file, and there is nothing to change", async () => {
  const ca = "protocol=cfssl,url=https://ca.example/sign";
  await hosts.run(
    odd,
    `docker swarm init --advertise-addr ${odd.privateAddress} --autolock --cert-expiry 720h --task-history-limit 2 --external-ca ${ca}`,
  );
  const { stdout } = await belt("adopt", "--swarm", loginAt(odd), "--name", "theirs");
  expect(stdout).toContain('signed by "https://ca.example/sign"');
  expect(stdout).toContain("swarm: { autolock: true, certExpiry: 720h, taskHistory: 2 }");
  await describeCluster(stdout);
  const planned = await belt("plan", "--detailed-exit-code");
  expect([planned.code, planned.stdout]).toEqual([0, expect.stringContaining("No changes")]);
});

it("Docker as a snap is told, with how to remove it", async () => {
  const common = "/var/snap/docker/common";
  const start = `/snap/docker/current/bin/dockerd --data-root=${common}/var-lib-docker --exec-root=/run/snap.docker --pidfile=/run/snap.docker/docker.pid`;
  await hosts.run(
    twin,
    `mkdir -p /snap/docker/3265/bin ${common} /run/snap.docker; ln -s 3265 /snap/docker/current
    cp /usr/sbin/dockerd /snap/docker/3265/bin/; dpkg --remove --force-depends docker.io >/dev/null 2>&1
    printf '%s\\n' [Service] 'ExecStart=${start}' >/etc/systemd/system/snap.docker.dockerd.service
    systemctl daemon-reload; systemctl start snap.docker.dockerd.service`,
  );
  const looked = await belt("adopt", loginAt(twin));
  expect([looked.code, looked.stdout]).toEqual([
    1,
    expect.stringMatching(/Docker as a snap, whose engine beltkit cannot configure.*sudo snap remove docker/),
  ]);
});
