import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { busyboxTar } from "../support/busybox-image.ts";
import { type GivenHosts, keysOf, loginAt, openGivenHosts } from "../support/given-hosts.ts";
import { type Ended, endingOf, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { hostnameOf } from "../support/unlike.ts";
import { callsIn, commandsIn, engineLog, unwatchCommands, watchCommands } from "../support/watch-host.ts";

let hosts: GivenHosts;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
const { PATH: before } = process.env;

beforeAll(async () => {
  hosts = await openGivenHosts(["alpha", "beta", "gamma"], "debian-13-docker");
  process.env["PATH"] = hosts.own.env["PATH"];
  // The image was made by beltkit; these hosts shall look as if it had never been there.
  for (const { name } of hosts.machines) {
    await on(name, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
    await on(name, `echo '${loaded}' >/usr/local/sbin/modprobe; chmod 755 /usr/local/sbin/modprobe`);
  }
  await on("beta", `sed -i '1i echo Welcome to beta; printf "%s" "3 updates"' ~deploy/.bashrc || exit 1`);
});
afterAll(async () => {
  process.env["PATH"] = before;
  await hosts[Symbol.asyncDispose]();
});
beforeEach(async () => {
  folder = await temporaryFolder(); // a cluster file of another name does not make another cluster beside the first
  await mkdir(path.join(folder.path, ".belt"));
});
afterEach(() => folder[Symbol.asyncDispose]());

/** A modprobe that writes down what is loaded, but not by the engine. The kernel's own list would tell what all hosts here load. */
const loaded = `#!/bin/sh
case "$(cat /proc/$PPID/comm) $* " in dockerd*|*" -n "*) ;; *) echo "$*" >>/root/loaded ;; esac
exec /usr/sbin/modprobe "$@"`;

const called = async (name: string): Promise<readonly string[]> => callsIn(await on(name, engineLog));
const belt = (...words: readonly string[]): Promise<Ended> => startBelt(folder.path, words).ended;
const host = (name: string) => hosts.machines.find((one) => one.name === name) ?? expect.fail(`no host ${name}`);
const address = (name: string): string => host(name).publicAddress ?? "";
const [alpha, beta, gamma] = ["alpha", "beta", "gamma"].map(hostnameOf);
const on = async (name: string, ...argv: readonly string[]): Promise<string> => {
  const machine = hosts.machines.find((one) => one.name === name);
  if (!machine) throw new Error(`no host ${name}`);
  return await hosts.run(machine, ...argv);
};
const describeCluster = (text: string): Promise<void> => writeFile(path.join(folder.path, "cluster.yml"), text);
/** All that could tell a host that was given back from one that never was ours; what the engine itself keeps is its own. */
const state = (name: string): Promise<string> =>
  on(
    name,
    "cat /etc/hostname ~deploy/.ssh/authorized_keys; ls -R /etc/beltkit /etc/docker /etc/systemd/system/docker.socket.d 2>&1; cat /etc/docker/daemon.json 2>&1; docker info --format '{{.Swarm.LocalNodeState}}'; ss -ltn | grep :2376; true",
  );

describe("hosts that exist already", () => {
  it("become a swarm, a second up changes nothing, and they are given back without a trace", async () => {
    const earlier = [await state("alpha"), await state("beta")];
    const watched = await changes("alpha");
    const looked = await belt("adopt", loginAt(host("alpha")), "--json");
    expect(looked.code, looked.stderr).toBe(0);
    expect(JSON.parse(looked.stdout)).toMatchObject({
      hosts: [{ hostname: alpha, user: "deploy", swarm: "inactive", restart: { stops: 0 }, obstacles: [] }],
    });
    expect(await changes("alpha")).toBe(watched);
    expect((await belt("adopt", loginAt(host("beta")))).stdout).toContain(
      'the login shell of deploy prints "Welcome to beta" before every command',
    );
    await describeCluster(
      `version: 1\nname: metal\nprovider: ssh\ngroups:\n  managers: { role: manager, hosts: { mg1: { ${keysOf(host("alpha"))} } } }\n  workers: { role: worker, hosts: { node1: { ${keysOf(host("beta"))}, labels: { disk: ssd } } } }\n`,
    );
    expect(await belt("up", "--dry-run")).toMatchObject({ code: 0 });
    expect(await changes("alpha")).toBe(watched);
    await on("alpha", "ip address add 10.0.0.5/24 dev $(ip -4 route show default | sed 's/.* dev //; s/ .*//')");
    const first = await belt("up", "--yes", "--json");
    expect(endingOf(first), first.stderr).toBe("done");
    const pools = "docker info --format '{{.Swarm.Cluster.DefaultAddrPool}} {{.Swarm.Cluster.SubnetSize}}'";
    expect(await on("alpha", pools)).toBe("[10.240.0.0/12] 24\n");
    expect(first.stdout).toContain("Docker's default 10.0.0.0/8 overlaps the machines' networks");
    expect(await answersOver("chosen", { beta: "node1", alpha: "mg1" })).toMatch(/^10\.24\d\./);
    expect(await on("alpha", "docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'")).toContain(
      `${alpha} Ready Leader`,
    );
    for (const line of ["up", "release node1", "restart node1 --engine", "down"]) {
      const dry = await belt(...line.split(" "), "--dry-run");
      expect(dry.code, dry.stderr).toBe(0);
    }
    const second = await belt("up", "--yes", "--json");
    expect(endingOf(second), second.stderr).toBe("unchanged");
    expect((await belt("plan", "--detailed-exit-code")).code).toBe(0);
    await on("beta", "systemctl mask docker.service");
    const unmask = ["ssh", "node1", "--", "sudo", "systemctl", "unmask", "docker.service"];
    const refused = (await belt("plan")).stdout;
    expect(refused).toContain("docker.service is masked: systemd cannot start its engine");
    expect(refused).toContain(`belt ${unmask.join(" ")}`);
    expect(refused).not.toContain("No changes");
    expect((await belt(...unmask)).code).toBe(0);
    expect((await belt("plan")).stdout).toContain("No changes");
    const env = { BELT_PASSPHRASE: "correct horse battery" };
    expect((await startBelt(folder.path, ["access", "add", "anna"], { env }).ended).code).toBe(0);
    expect(await on("beta", "tail -n 1 ~deploy/.ssh/authorized_keys")).toContain("belt-access:anna");
    await on("alpha", "echo docker-cli >/etc/docker/beltkit/held"); // as if belt had installed that one
    const ended = await belt("down", "metal", "--yes", "--json");
    expect(endingOf(ended), ended.stderr).toBe("done");
    expect([await state("alpha"), await state("beta")]).toEqual(earlier);
    expect(await on("alpha", "apt-mark showhold; apt-mark hold docker-cli >/dev/null")).toBe("docker.io\n");
  });

  it("that are a swarm already are taken up as they are, and a worker is added", async () => {
    for (const name of ["alpha", "beta"])
      await on(name, `mkdir -p /etc/docker; echo '{"debug":true}' >/etc/docker/daemon.json; systemctl restart docker`);
    await on(
      "alpha",
      "systemctl start docker; docker swarm init --data-path-port 7789 --advertise-addr",
      address("alpha"),
    );
    const token = (await on("alpha", "docker swarm join-token -q worker")).trim();
    await on("beta", `systemctl start docker; docker swarm join --token ${token} ${address("alpha")}:2377`);
    // The swarm may change the node at the same time.
    const update = `docker node update --label-add disk=ssd --availability drain ${beta}`;
    await on("alpha", `for i in 1 2 3 4 5; do ${update} && exit; done; exit 1`);
    const printed = await belt("adopt", "--swarm", loginAt(host("alpha")), "--name", "found");
    expect(printed.code, printed.stderr).toBe(0);
    const found = printed.stdout.replace(`${alpha}:`, "alpha:").replace(`${beta}:`, "beta:");
    await describeCluster(found);
    const watched = [await changes("alpha"), await changes("beta")];
    const before = [await called("alpha"), await called("beta")];
    for (const name of ["alpha", "beta"]) await on(name, watchCommands({ typed: false }));
    const planned = await belt("plan", "--detailed-exit-code");
    const logs = [await on("alpha", "cat /var/log/commands"), await on("beta", "cat /var/log/commands")];
    for (const name of ["alpha", "beta"]) await on(name, unwatchCommands);
    expect([planned.code, planned.stdout], planned.stderr).toEqual([
      0,
      expect.stringMatching(/^No changes: everything that was checked matches the file\.\n/),
    ]);
    expect([await changes("alpha"), await changes("beta")]).toEqual(watched);
    const asked = logs.flatMap(commandsIn).filter((command) => !command.includes("cat /var/log/commands"));
    expect(asked.length).toBeGreaterThan(0);
    const onlyReads =
      /^(?:sudo -n -- )?(true|docker .* system dial-stdio|sh -s --|sh -c .*SSH_CONNECTION.*|sh -c 'if \[ -r (\S+) \]; then cat \2; elif \[ -e \2 \] \|\| \{ \[ -d (\S+) \] && \[ ! -x \3 \]; \}; then sudo -n -- cat \2; fi')$/;
    expect(asked.filter((command) => !onlyReads.test(command))).toEqual([]);
    const after = [await called("alpha"), await called("beta")];
    const calls = after.flatMap((made, index) => made.slice(before[index]?.length ?? 0));
    expect(calls).toContainEqual(expect.stringMatching(/^GET \S+\/nodes/)); // the count counts
    expect(calls.filter((call) => !/^(GET|HEAD) /.test(call))).toEqual([]);
    const left = "/etc/systemd/system/docker.socket.d";
    await on("beta", `mkdir ${left} && printf '[Socket]\\nListenStream=2376\\n' >${left}/10-beltkit.conf`); // by an earlier cluster
    expect((await belt("plan")).stdout).toMatch(/^restart-engine +beta +1 +\S+ +moves-work /m);
    expect(await belt("up")).toMatchObject({ code: 2, stderr: expect.stringContaining("needs confirmation") });
    await on("beta", `rm -r ${left}`);
    await describeCluster(
      `${found.trimEnd()}\n      box9: { ${keysOf({ ...host("gamma"), privateAddress: address("gamma") })} }\n`.replace(
        "protect: true\n",
        "",
      ),
    );
    const grown = await belt("up", "--yes", "--json");
    expect(endingOf(grown), grown.stderr).toBe("done");
    expect(await on("alpha", "docker node ls --format '{{.Hostname}} {{.Status}} {{.Availability}}' | sort")).toBe(
      [`${alpha} Ready Active\n`, `${beta} Ready Drain\n`, `${gamma} Ready Active\n`].sort().join(""),
    );
    expect(await on("alpha", "ls /etc/beltkit /etc/docker/beltkit 2>&1 | grep -c 'No such'")).toBe("2\n");
    const again = await belt("up", "--yes", "--json");
    expect(endingOf(again), again.stderr).toBe("unchanged");
    await behindFirewall();
    const released = await belt("release", "box9", "--cluster", "found", "--yes", "--json");
    expect(endingOf(released), released.stderr).toBe("done");
    expect(
      await on("gamma", "docker info --format '{{.Swarm.LocalNodeState}}'; ls -d /etc/beltkit 2>&1; true"),
    ).toContain("inactive");
    await describeCluster(
      `${found.trimEnd()}\n  more: { role: manager, hosts: { box9: { ${keysOf({ ...host("gamma"), privateAddress: address("gamma") })} } } }\n`.replace(
        "protect: true\n",
        "",
      ),
    );
    const second = await belt("up", "--yes", "--json");
    expect(endingOf(second), second.stderr).toBe("done");
    const ended = await belt("down", "found", "--yes", "--json");
    expect(endingOf(ended), ended.stderr).toBe("done");
    expect(await on("alpha", "docker node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}' | sort")).toBe(
      [`${alpha} Ready Leader\n`, `${beta} Ready \n`].sort().join(""),
    );
    const labels = await on("alpha", "docker node ls -q | xargs docker node inspect --format '{{json .Spec}}'");
    expect(labels).toContain('"disk":"ssd"');
    expect(labels).not.toContain("belt.");
  });
});

/** The overlay networks of a swarm that others started, on a port of its own, work behind the firewall of the file. */
async function behindFirewall(): Promise<void> {
  const file = await readFile(path.join(folder.path, "cluster.yml"), "utf8");
  expect(file).toContain("swarm: { dataPathPort: 7789 }\n");
  const wall = `firewall: { operators: [${address("alpha").replace(/\.\d+$/, ".1")}/32] }\n`;
  await describeCluster(file.replace("swarm: { dataPathPort: 7789 }\n", `${wall}swarm: { taskHistory: 2 }\n`));
  await on("gamma", "iptables -I INPUT -p udp --dport 7789 -j DROP");
  const cut = await belt("up", "--yes", "--json");
  expect(endingOf(cut), cut.stderr).toBe("partial alpha");
  expect(cut.stdout).toContain("packets of overlay networks do not reach box9 from alpha,beta");
  expect(cut.stdout).toContain("7789/udp");
  await on("gamma", "iptables -D INPUT -p udp --dport 7789 -j DROP");
  const healed = await belt("up", "--yes", "--json");
  expect(endingOf(healed), healed.stderr).toBe("unchanged");
  expect(
    await on("alpha", "docker info --format '{{.Swarm.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit}}'"),
  ).toBe("2\n");
  await answersOver("between", { alpha: "alpha", gamma: "box9" });
  const tables = "nft list tables 2>/dev/null | grep -c beltkit; true";
  expect([await on("alpha", tables), await on("gamma", tables)]).toEqual(["0\n", "2\n"]);
  const { stderr } = await belt("status");
  expect(stderr).toMatch(/alpha.* open to .*7789.*\/udp.*beltkit manages no firewall on a host that was adopted/);
  expect(stderr).not.toContain("box9");
}

/** Asks a container on the second host from one on the first, over a new overlay network; resolves with its address. */
async function answersOver(network: string, machines: Readonly<Record<string, string>>): Promise<string> {
  const [client = "", server = ""] = Object.keys(machines);
  const tar = await busyboxTar(folder.path);
  for (const name of Object.values(machines))
    expect((await belt("--host", name, "docker", "import", tar, "localhost:1/box:1")).code).toBe(0);
  await on("alpha", `docker network create -d overlay --attachable ${network}`);
  await on(server, `docker run -d --name web --network ${network} localhost:1/box:1 /bin/busybox httpd -f -p 80`);
  const format = `{{.NetworkSettings.Networks.${network}.IPAddress}}`;
  const web = (await on(server, `docker inspect web --format '${format}'`)).trim();
  const ask = `docker run --rm --network ${network} localhost:1/box:1 /bin/sh -c 'for i in $(/bin/busybox seq 60); do echo GET / | /bin/busybox nc -w 2 ${web} 80 && break; /bin/busybox sleep 0.5; done'`;
  expect(await on(client, ask)).toContain("HTTP/1");
  await on(server, "docker rm -f web; docker rmi localhost:1/box:1");
  await on(client, "docker rmi localhost:1/box:1");
  return web;
}

it("keeps the containers of a host that is given back", async () => {
  const earlier = await state("gamma");
  const describeAs = (role: string) =>
    describeCluster(
      `version: 1\nname: kept\nprovider: ssh\ngroups:\n  all: { role: ${role}, hosts: { box1: { ${keysOf(host("gamma"))} } } }\n`,
    );
  await describeAs("manager");
  const own = "/etc/systemd/system/docker.service.d";
  const start = "[Service]\nExecStart=\nExecStart=/usr/sbin/dockerd -H fd:// --live-restore";
  await on(
    "gamma",
    `mkdir -p ${own}; printf '%s\n' '${start}' >${own}/own.conf; systemctl daemon-reload; systemctl restart docker`,
  );
  expect((await belt("plan")).stdout).toContain(
    `--live-restore (${own}/own.conf:3), which swarm mode does not support`,
  );
  await on("gamma", `rm -r ${own}; systemctl daemon-reload; systemctl mask docker.service`);
  expect((await belt("adopt", "box1")).stdout).toMatch(/docker.service is masked.*\n.*runs with live-restore/);
  await describeAs("none");
  await on("gamma", "systemctl unmask docker.service; systemctl restart docker");
  await on(
    "gamma",
    "tar -ch /bin/sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | docker import - keep && docker run -d --restart always --name keep keep /bin/sleep 9999",
  );
  const looked = await belt("adopt", "box1");
  expect(looked.stdout).toContain("would restart Docker Engine, which stops 1 container\n");
  const made = await belt("up", "--yes", "--json");
  expect(endingOf(made), made.stderr).toBe("done");
  const started = await on("gamma", "docker inspect keep --format '{{.State.Running}} {{.State.StartedAt}}'");
  const ended = await belt("release", "box1", "--cluster", "kept", "--yes", "--no-file", "--json");
  expect(endingOf(ended), ended.stderr).toBe("done");
  expect(ended.events.some((event) => event.event === "note" && event.message.includes("not restarted"))).toBe(true);
  expect(await on("gamma", "docker inspect keep --format '{{.State.Running}} {{.State.StartedAt}}'")).toBe(started);
  await on("gamma", "docker rm -f keep; docker rmi keep; systemctl restart docker.socket docker.service; true");
  expect(await state("gamma")).toBe(earlier);
});

describe("hosts behind a jump host", () => {
  it("are taken over it, worked on over it, and given back", async () => {
    const earlier = await state("gamma");
    await describeCluster(
      `version: 1\nname: behind\nprovider: ssh\nssh: { jump: ${loginAt(host("alpha"))} }\ngroups:\n  all: { role: bare, hosts: { box1: { ${keysOf(host("gamma"))} } } }\n`,
    );
    const made = await belt("up", "--yes", "--json");
    expect(endingOf(made), made.stderr).toBe("done");
    const ran = await belt("ssh", "box1", "--cluster", "behind", "--", "sh", "-c", 'uname -n; echo "$SSH_CONNECTION"');
    expect(ran.stdout.split("\n")).toEqual([gamma, expect.stringMatching(new RegExp(`^${address("alpha")} `))]);
    const config = await belt("ssh-config", "--cluster", "behind");
    expect(config.stdout).toContain(`HostName ${address("gamma")}\n`);
    expect(config.stdout).toContain(`ProxyJump ${loginAt(host("alpha"))}`);
    expect((await belt("ls", "--cluster", "behind")).stdout).toMatch(/box1.*active/);
    const ended = await belt("down", "behind", "--yes", "--json");
    expect(endingOf(ended), ended.stderr).toBe("done");
    expect(await state("gamma")).toBe(earlier);
  });
});

/** Everything by which a host would tell that it was changed: files (also {@link loaded}), keys, engine, its place in the swarm. */
const changes = (name: string): Promise<string> =>
  on(
    name,
    "find /etc /root /home /var/lib/docker/swarm/certificates -newer /etc/hostname -type f -printf '%p %T@\\n' | grep -v -e /raft/ | sort; systemctl show -p ActiveEnterTimestamp docker; docker node inspect self --format '{{.Spec}}' 2>&1 | grep -v worker",
  );
