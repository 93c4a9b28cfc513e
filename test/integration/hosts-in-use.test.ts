import { readFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { keysOf, loginAt } from "../support/given-hosts.ts";
import { endingOf } from "../support/rig.ts";
import {
  address,
  alpha,
  answersOver,
  belt,
  beta,
  called,
  changes,
  describeCluster,
  folder,
  gamma,
  host,
  on,
  state,
  useThreeHosts,
} from "../support/three-hosts.ts";
import { commandsIn, unwatchCommands, watchCommands } from "../support/watch-host.ts";

useThreeHosts();

describe("hosts that exist already", () => {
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
