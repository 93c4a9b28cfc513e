import { afterAll, beforeAll, expect, it } from "vitest";
import { givenScene, type Scene } from "../support/faults.ts";
import { runShell } from "../support/rig.ts";
import { hostnameOf } from "../support/unlike.ts";

let scene: Scene;
beforeAll(async () => {
  scene = await givenScene();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const stopEngine = "systemctl stop docker.socket docker";
const startEngine = "systemctl reset-failed; systemctl start docker.socket docker";
const listener = (options: string) =>
  `perl -MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(${options}) or die; sleep'`;
const tcp = (port: number) => `Listen => 9, ReuseAddr => 1, LocalPort => ${port}`;
const squat = (options: string) =>
  `systemd-run -u squatter ${listener(options)}; timeout 20 sh -c 'until ss -lntup | grep -q perl; do sleep 0.1; done'`;

async function run(line: string, succeeds?: boolean): Promise<string> {
  const { code, output } = await runShell(scene.folder, line, ["--yes"]);
  if (succeeds !== undefined) expect(code === 0, `${line}\n${output}`).toBe(succeeds);
  return output;
}

const runFixIn = (output: string) => run(/then run (belt .*)/.exec(output)?.[1] ?? "false", true);
const untilReady = () =>
  expect
    .poll(() => scene.mg1.run("docker", "node", "ls", "--format", "{{.Status}}"), { timeout: 60_000 })
    .toBe("Ready\nReady\n");

async function leave(): Promise<void> {
  await scene.node1.run("docker", "swarm", "leave");
  await scene.mg1.run("docker", "node", "rm", "--force", hostnameOf("node1"));
}

it("names the program that holds 7946 on a node, and verifies only after the engine's restart", async () => {
  await scene.node1.script(`${stopEngine}; ${squat(tcp(7946))}; ${startEngine}`);
  await untilReady();
  const named = /perl \(pid \d+, unit squatter.service\) holds 7946\/tcp/;
  for (const line of ["belt adopt node1", "belt up --dry-run"]) expect(await run(line)).toMatch(named);
  const [doctor, up] = [await run("belt doctor", false), await run("belt up", false)];
  for (const output of [doctor, up, await run("belt plan")]) expect(output).toMatch(named);
  expect(doctor).not.toMatch(/cgroups|packages|module/);
  await scene.node1.script("systemctl stop squatter");
  const early = await run("belt up", false);
  expect(early).toContain("belt restart --engine node1");
  expect(up + early).not.toContain("verified");
  expect(await runFixIn(doctor)).toContain("verified");
});

it("names a VXLAN device that does not share the data path's port", async () => {
  await scene.node1.script(
    `${stopEngine}; for space in /run/docker/netns/1-*; do nsenter --net=$space ip link del vxlan0 || true; done
    ip link add theirs type vxlan external dstport 4789; ip link set theirs up; ${startEngine}`,
  );
  await untilReady();
  const up = await run("belt up", false);
  expect(up).toContain("the VXLAN device theirs (external) holds 4789/udp");
  await scene.node1.script("ip link del theirs; ip link add plain up type vxlan id 7 dstport 4789");
  await runFixIn(up);
  await run("belt doctor", true);
});

it("names the program that holds the port of the engine's API", async () => {
  await scene.node1.script(`${stopEngine}; ${squat(tcp(2376))}`);
  const [doctor, up] = [await run("belt doctor", false), await run("belt up", false)];
  for (const output of [doctor, up]) expect(output).toContain("squatter.service) holds 2376/tcp");
  await scene.node1.script("systemctl stop squatter");
  await runFixIn(up);
});

/**
 * The engine runs only in short bursts, so its farewell to the peers times out. It says none if the pauses have made it give up on
 * them, and then has to join and leave again.
 */
async function leaveSlowly(triesLeft = 6): Promise<void> {
  await scene.node1.script(
    `engine=$(pidof dockerd); docker swarm leave & leaving=$!
    while sleep 0.15; kill -0 $leaving 2>/dev/null; do kill -STOP $engine; sleep 1.1; kill -CONT $engine; done; wait $leaving`,
  );
  await scene.mg1.run("docker", "node", "rm", "--force", hostnameOf("node1"));
  if (/:7946 .*"dockerd"/.test(await scene.node1.run("ss", "-Hltnp"))) return;
  expect(triesLeft, "the engine frees the port every time").toBeGreaterThan(0);
  await run("belt up", true);
  await leaveSlowly(triesLeft - 1);
}

it("restarts an engine that kept the gossip port when it left", async () => {
  await leaveSlowly();
  expect(await run("belt up", true)).toContain("restarting its engine, which still holds 7946/tcp");
  expect(await run("belt doctor", true)).toContain("containers find each other by name");
});

async function joinByHand(address: string): Promise<void> {
  await leaveSlowly();
  const token = (await scene.mg1.run("docker", "swarm", "join-token", "-q", "worker")).trim();
  await scene.node1.script(`docker swarm join --advertise-addr ${address} --token ${token} ${scene.address.mg1}:2377`);
  await untilReady();
}

/** Returns what `doctor` and `up` then say. */
async function joinWithKeptPort(address: string): Promise<string[]> {
  await joinByHand(address);
  const outputs = [await run("belt doctor", false), await run("belt up", false)];
  for (const output of outputs) {
    expect(output).toContain("still holds 7946/tcp for a swarm that it has left");
    expect(output).not.toMatch(/verified|filter/);
  }
  return outputs;
}

it("does not verify an engine that kept the port and was joined by hand", async () => {
  const [, up] = await joinWithKeptPort(scene.address.node1);
  expect(await run(/frees the port: (belt .*)/.exec(up)?.[1] ?? "false", true)).toContain("verified");
  expect(await run("belt doctor", true)).toContain("containers find each other by name");
});

it.for([
  ["its log is gone", "journalctl --rotate; sleep 2; journalctl --vacuum-time=1s"],
  ["its host has no ss", "chmod -x /usr/bin/ss"],
])("asks such an engine itself if %s", async ([, hide], { onTestFinished }) => {
  const onBoth = (script: string) => Promise.all([scene.mg1, scene.node1].map((host) => host.script(script)));
  onTestFinished(async () => {
    await onBoth("chmod +x /usr/bin/ss");
    await scene.mg1.script("docker service rm web");
  });
  await joinByHand(scene.address.node1);
  await onBoth(hide);
  // Whether the engine still has the ingress network of its last swarm depends on timing.
  expect(await run("belt up")).toMatch(/node1: failed at verify|cannot tell whether overlay networks work on node1/);
  await scene.mg1.script(
    "docker service create -d --no-resolve-image --replicas 0 -p 80:80 --name web localhost:1/web",
  );
  const up = await run("belt up", false);
  expect(up).toMatch(/failed at verify: the (engine on node1 lists no peers|ingress network is missing on node1)/);
  expect(up).not.toMatch(/verified|mg1: failed|cannot tell/);
  const fixed = await run(/when it starts: (belt .*)/.exec(up)?.[1] ?? "false", true);
  expect(fixed).toContain("verified");
  expect(fixed).not.toContain("cannot tell");
  expect(await run("belt doctor", true)).toContain("containers find each other by name");
});

it("names the kept port, then the address, if the join by hand advertised another one", async () => {
  const other = scene.address.node1.replace(/\d+$/, "250");
  await scene.node1.script(`ip address add ${other}/32 dev lo`);
  const [doctor] = await joinWithKeptPort(other);
  await run(/belt restart --engine .*/.exec(doctor)?.[0] ?? "false", true);
  const second = await run("belt doctor", false);
  expect(second).toContain(`node1 advertises ${other}`);
  await run(/belt swarm leave .*/.exec(second)?.[0] ?? "false", true);
  await scene.node1.script(`ip address del ${other}/32 dev lo`);
  expect(await run("belt doctor", true)).toContain("containers find each other by name");
});

it("leaves that restart to the owner while a container runs", async () => {
  await leaveSlowly();
  await scene.node1.script(
    `cd /; tar -c bin lib* | docker import - localhost:1/bare
    docker run -d -v /usr:/usr:ro --stop-timeout 1 --name theirs localhost:1/bare sleep 600`,
  );
  const up = await run("belt up", false);
  expect(up).toContain("it stops these containers: theirs.");
  expect(await scene.node1.run("docker", "ps", "--format", "{{.Names}}")).toBe("theirs\n");
  await run(/may stop, run: (belt .*)/.exec(up)?.[1] ?? "false", true);
  expect(await run("belt doctor", true)).toContain("containers find each other by name");
});

it("names containers before a join, and accepts the same port at another address", async () => {
  await leave();
  const start = "docker run -d -v /usr:/usr:ro";
  await scene.node1.script(
    `cd /; tar -c bin lib* | docker import - localhost:1/empty
    ${start} --name direct --network host localhost:1/empty ${listener('Proto => "udp", LocalPort => 7946')}
    ${start} --name published -p 7946:80 localhost:1/empty sleep 600`,
  );
  const outputs = [await run("belt up", false), await run("belt adopt node1", false), await run("belt plan")];
  for (const output of outputs)
    expect(output).toMatch(/container published\) holds 7946\/tcp.*container direct\) holds 7946\/udp/);
  await scene.node1.script(`docker rm -f direct published; ${squat(`${tcp(7946)}, LocalAddr => "127.0.0.1"`)}`);
  await runFixIn(outputs[0]);
});

it("says which address and port a join waits for", async () => {
  await leave();
  await scene.mg1.script("iptables -A INPUT ! -i lo -p tcp --dport 2377 -j DROP");
  const up = await run("belt up", false);
  expect(up).toContain(`join the swarm yet: its TCP connection to mg1 at ${scene.address.mg1}:2377 gets no reply`);
  expect(up).toContain("iptables on mg1 drops the packets");
  expect(up).not.toMatch(/7946\/tcp does not reach|verified/);
  await run(`${/belt ssh mg1 .*/.exec(up)?.[0]} && belt up`, true);
});
