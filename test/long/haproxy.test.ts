import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import path from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { keysOf, openGivenHosts } from "../support/given-hosts.ts";
import { makePerlImage } from "../support/requests.ts";
import { openRig, type Rig, startBelt } from "../support/rig.ts";
import { openStranger } from "../support/stranger.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** Answers with its argument. It fails the check, and only the check, while /tmp/ill exists. */
const server = `
use IO::Socket::INET;
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 64) or die $@;
while (1) {
  my $client = $listener->accept or next;
  next if fork;
  my $isIll = <$client> =~ /ping/ && -e "/tmp/ill";
  while (<$client>) { last if /^\\r$/ }
  print $client "HTTP/1.0 ", $isIll ? 503 : 200, " -\\r\\n\\r\\n$ARGV[0]";
  exit;
}`;

const traces =
  "ls /etc/haproxy /var/lib/haproxy /etc/systemd/system/haproxy.service.d 2>/dev/null | grep beltkit || true";

/** Opens a connection; the function that it resolves with sends a request, and says who answered. */
async function open(address: string, port = 80): Promise<() => Promise<string>> {
  const socket = connect(port, address);
  await once(socket, "connect");
  const answer = text(socket).catch(() => "");
  return async () => {
    socket.write("GET / HTTP/1.0\r\n\r\n");
    return (await answer).split("\r\n\r\n")[1] ?? "nobody";
  };
}

/** Who answers a new connection. */
const ask = (address: string, port = 80): Promise<string> =>
  open(address, port).then(
    (send) => send(),
    () => "nobody",
  );

/** Who answers new connections while work goes on, and ten more afterwards. */
async function answering(address: string, work: () => Promise<unknown> = async () => {}): Promise<readonly string[]> {
  const names = new Set<string>();
  let left = Number.POSITIVE_INFINITY;
  const asking = async (): Promise<void> => {
    while (left-- > 0) {
      names.add(await ask(address));
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  await Promise.all([asking(), work().finally(() => (left = 10))]);
  return [...names].sort();
}

// Each test begins where the one before has ended.
describe("HAProxy on two machines, behind their own firewalls", () => {
  const program = [process.execPath, path.join(import.meta.dirname, "../support/walled-belt.ts")] as const;
  let rig: Rig;
  let addresses: ReadonlyMap<string, string>;
  const at = (name: string): string => addresses.get(name) ?? "";
  const on = async (name: string, script: string) => await (await rig.machine(name)).script(script);
  const groups = `groups:
  managers: { role: manager, machines: mg1 }
  workers: { role: worker, machines: node1 }
  edge: { role: none, machines: "lb[1:2]" }
`;
  const describeWith = (ports?: string): Promise<void> => {
    const balancer = `balancer: { on: edge, groups: [managers, workers], ports: [${ports}], check: { port: 80, path: /ping }, drain: 2s }\n`;
    return rig.describe(
      `firewall: { operators: [${at("mg1").replace(/\d+$/, "1")}/32] }\n${ports ? balancer : ""}${groups}`,
    );
  };
  async function belt(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await rig.belt(...words);
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  }
  const untilAnswering = (name: string, names: readonly string[]) =>
    expect.poll(() => answering(at(name)), { timeout: 30_000 }).toEqual(names);

  beforeAll(async () => {
    rig = await openRig("ha-proxy", groups, program);
    await belt("up", "--yes");
    addresses = new Map((await rig.list()).map(({ name, privateAddress }) => [name, privateAddress]));
    for (const name of ["mg1", "node1"]) {
      await on(name, makePerlImage);
      const options = ["--detach", "--publish", "80:80", "--volume", "/tmp:/tmp", "localhost:1/perl:1"];
      await (await rig.machine(name)).run("docker", "run", ...options, "perl", "-e", server, name);
    }
  });
  afterAll(() => rig[Symbol.asyncDispose]());

  it("is refused where another program has its port, before any change", async () => {
    await (await rig.machine("lb2")).serve("other", "perl", "-e", server, "other");
    await describeWith("80");
    const { code, stderr } = await rig.belt("up", "--yes");
    expect(stderr).toMatch(/cluster\.yml:\d+:\d+ balancer\.ports.*perl already listens on port 80 of lb2/);
    expect(code).toBe(2);
    expect(await on("lb1", "command -v haproxy || true")).toBe("");
    await on("lb2", "systemctl stop other");
  });

  it("sends nothing to a target that has never passed its check", async () => {
    await on("node1", "touch /tmp/ill");
    expect(await answering(at("lb1"), () => belt("up", "--yes"))).not.toContain("node1");
    for (const name of ["lb1", "lb2"]) await untilAnswering(name, ["mg1"]);
    expect((await rig.belt("status")).stdout).toMatch(/node1 +unhealthy \(HTTP status 503\)/);
    expect((await belt("ip", "balancer")).split("\n")).toEqual([at("lb1"), at("lb2")]);
    expect(await belt("plan")).toContain("No changes");
  });

  it("alone reaches the port that Docker publishes on a target", async () => {
    await using stranger = await openStranger(await rig.folder());
    expect([await stranger.knock(at("lb1"), 80), await stranger.knock(at("mg1"), 80)]).toEqual(["open", "silent"]);
  });

  it("keeps connections and the targets' health through a reload", async () => {
    const send = await open(at("lb1"));
    await describeWith("80, { port: 8080, to: 80 }");
    expect(await answering(at("lb1"), () => belt("up", "--yes"))).toEqual(["mg1"]);
    await expect.poll(() => ask(at("lb1"), 8080)).toBe("mg1");
    expect(await send()).toBe("mg1");
    await on("node1", "rm /tmp/ill");
    await untilAnswering("lb1", ["mg1", "node1"]);
  });

  it("drains without a reload while one machine is off, and keeps that through a reload and a reboot", async () => {
    const workers = () => on("lb1", "pgrep -nx haproxy");
    await (await rig.machine("lb2")).kill();
    const before = await workers();
    await belt("evacuate", "node1");
    expect([await answering(at("lb1")), await workers()]).toEqual([["mg1"], before]);
    expect(await belt("ip", "balancer")).toBe(at("lb1"));
    expect(await answering(at("lb1"), () => on("lb1", "systemctl reload haproxy; sleep 3"))).toEqual(["mg1"]);
    await belt("restart", "lb1", "--yes");
    await expect.poll(() => ask(at("lb1"))).toBe("mg1");
    expect(await answering(at("lb1"), () => on("lb1", "sleep 3"))).toEqual(["mg1"]);
  });

  it("brings a machine that comes back in step", async () => {
    await belt("start", "lb2");
    await untilAnswering("lb2", ["mg1"]);
    await belt("swarm", "activate", "node1");
    for (const name of ["lb1", "lb2"]) await untilAnswering(name, ["mg1", "node1"]);
  });

  it("is started again by up, which also undoes an edit", async () => {
    await on("lb1", "systemctl disable --now haproxy 2>&1");
    await on("lb2", "echo nonsense >>/etc/haproxy/beltkit.cfg");
    expect(await belt("up", "--yes")).toMatch(/start HAProxy on lb1.*update HAProxy on lb2/s);
    await untilAnswering("lb1", ["mg1", "node1"]);
    expect(await belt("plan")).toContain("No changes");
  });

  it("is named as unknown in the plan while none of its machines answers", async () => {
    const sshd = (verb) => Promise.all(["lb1", "lb2"].map((name) => on(name, `systemctl ${verb} ssh`)));
    await sshd("stop");
    expect(await belt("plan").finally(() => sshd("start"))).toMatch(
      /No changes are planned.*it is unknown whether HAProxy matches the file/s,
    );
  });

  it("loses no new connection to a target whose cable is pulled", async () => {
    await (await rig.machine("node1")).link("down");
    expect(await answering(at("lb1"), () => on("lb1", "sleep 6"))).toEqual(["mg1"]);
    await (await rig.machine("node1")).link("up");
    await untilAnswering("lb1", ["mg1", "node1"]);
  });

  it("goes when its key leaves the file", async () => {
    await describeWith();
    await belt("up", "--yes", "--allow-remove");
    for (const name of ["lb1", "lb2"]) expect(await on(name, `${traces}; pgrep -x haproxy || true`)).toBe("");
  });
});

it("on existing hosts, belt leaves another's HAProxy alone, and takes its own away with a host or the cluster", async () => {
  await using hosts = await openGivenHosts(["mg1", "lb1", "lb2"], "debian-13-docker");
  await using folder = await temporaryFolder();
  const machine = (name: string) => hosts.machines.filter((one) => one.name === name);
  const on = async (name: string, script: string) =>
    (await Promise.all(machine(name).map((one) => hosts.run(one, script)))).join();
  const entry = (name: string): string => `${name}: { ${keysOf(machine(name)[0])} }`;
  const belt = (...words: readonly string[]) =>
    startBelt(folder.path, words, { env: { PATH: hosts.own.env["PATH"] ?? "" } }).ended;
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(
    path.join(folder.path, "cluster.yml"),
    `version: 1\nname: metal\nprovider: ssh\nbalancer: { on: edge, groups: [managers], ports: [80] }\ngroups:
  managers: { role: manager, hosts: { ${entry("mg1")} } }
  edge: { role: none, hosts: { ${entry("lb1")}, ${entry("lb2")} } }\n`,
  );
  for (const { name } of hosts.machines) await on(name, "rm -rf /etc/docker/beltkit; systemctl enable --now docker");
  await on("lb1", "apt-get -q update && apt-get -qy install haproxy");
  await on("lb1", "printf 'listen theirs\\n  bind :81\\n' >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy");
  const theirs = () => on("lb1", "cat /etc/haproxy/haproxy.cfg");
  const before = await theirs();

  const refused = await belt("up", "--yes");
  expect(refused.stdout + refused.stderr).toContain("lb1 already has an HAProxy that belt did not set up");
  expect(await on("lb1", `${traces}; ss -Hltn sport = :81 | wc -l`)).toMatch(/^1\s*$/);

  await on("lb1", "systemctl disable --now haproxy");
  expect((await belt("up", "--yes")).code).toBe(0);
  expect(await on("lb2", traces)).toContain("beltkit.cfg");
  expect((await belt("rm", "lb2", "--yes")).code).toBe(0);
  expect(await on("lb2", `${traces}; pgrep -x haproxy || true`)).toBe("");
  expect(await on("lb1", "ss -Hltn sport = :80")).toContain("LISTEN");
  expect((await belt("down", "metal", "--yes")).code).toBe(0);
  expect([await on("lb1", `${traces}; pgrep -x haproxy || true`), await theirs()]).toEqual(["", before]);
});
