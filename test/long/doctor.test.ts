import { readFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { tryOverlay } from "../../src/ops/apply/overlay-trial.ts";
import { createAuthority, loadAuthority } from "../../src/pki/create-authority.ts";
import { writeClientFiles } from "../../src/state/keys/keys.ts";
import { Secret } from "../../src/util/secret.ts";
import { endingOf, managersAndWorkers, openRig, type Rig, runShell } from "../support/rig.ts";

const names = ["mg1", "node1", "node2"];
const checks = [
  "nodes",
  "engines",
  "disks",
  "clocks",
  "certificates",
  "ports",
  "containers",
  "overlay",
  "names",
  "outside",
];
const healthy = checks.map((check) => `ok ${check}`);
const patiently = { timeout: 120_000, interval: 500 };
let rig: Rig;

beforeAll(async () => {
  rig = await openRig("doctor", managersAndWorkers(2));
  expect(endingOf(await rig.up())).toBe("done");
});
afterAll(() => rig[Symbol.asyncDispose]());

const on = async (name: string, script: string) => (await rig.machine(name)).script(script);
const onAll = async (script: string) => (await Promise.all(names.map((name) => on(name, script)))).join("");

/** The findings about the swarm. */
async function doctor() {
  const { findings } = JSON.parse((await rig.belt("doctor", "--json")).stdout);
  return findings.filter(({ check }) => checks.includes(check));
}
const states = async () =>
  (await doctor()).map(({ state, check, found }) => `${state} ${check}${state === "ok" ? "" : `: ${found}`}`);

/** Expects exactly these problems and warnings, and gives their fixes. */
async function finds(...expected: readonly RegExp[]): Promise<string[]> {
  const found = (await doctor()).filter(({ state }) => state === "problem" || state === "warning");
  expect(found.map(({ state, found }) => `${state}: ${found}`)).toEqual(
    expected.map((one) => expect.stringMatching(one)),
  );
  return found.map(({ next }) => next);
}

/** Runs a fix as it was printed; `answers` stand for the questions of a terminal. */
async function type(fix = "", ...answers: readonly string[]): Promise<string> {
  const { code, output } = await runShell(path.resolve(rig.state, "../.."), fix, [], answers);
  expect(code, `${fix}\n${output}`).toBe(0);
  return output;
}

const leftovers = () =>
  onAll(`docker ps -aq; docker images -aq; docker network ls --format '{{.Name}}' | grep beltkit || true
systemctl list-units --all --no-legend 'beltkit-doctor-*'`);

async function withContainers() {
  const running = rig.start("doctor");
  await expect.poll(() => on("node1", "docker ps -q"), { ...patiently, interval: 20 }).not.toBe("");
  return running;
}

it("finds nothing on a healthy swarm, also twice at once and beside an up, and leaves nothing", async () => {
  const [first, second, up] = await Promise.all([states(), states(), rig.up()]);
  expect([first, second, endingOf(up)]).toEqual([healthy, healthy, "unchanged"]);
  await expect.poll(leftovers, { timeout: 20_000 }).toBe("");
});

it.for([
  [1, []],
  [2, [/^problem: no container joins an overlay network on node1 .*network gone not found/]],
])("blames an engine only if joining a network fails again: %i failures", async ([failures, expected]) => {
  const client = `#!/bin/sh
case $* in *--detach*) echo >>/run/joins; [ $(wc -l </run/joins) -gt ${failures} ] ||
  set -- $(echo "$@" | sed "s/--network [^ ]*/--network gone/") ;; esac
exec /usr/bin/docker "$@"`;
  await on("node1", `echo '${client}' >/usr/local/bin/docker; chmod +x /usr/local/bin/docker`);
  try {
    await finds(...expected);
    expect(await on("node1", "wc -l </run/joins")).toBe("2\n");
  } finally {
    await on("node1", "rm -f /usr/local/bin/docker /run/joins");
  }
});

it("leaves nothing after Ctrl-C", async () => {
  const running = await withContainers();
  running.interrupt();
  expect((await running.ended).code).toBe(130);
  await expect.poll(leftovers, { timeout: 20_000 }).toBe(""); // before the machines would clean up by themselves
});

it("names four closed ports, each in its one direction, and opens them", async () => {
  const address = Object.fromEntries((await rig.list()).map((one) => [one.name, one.privateAddress]));
  await on("mg1", `iptables -A INPUT -s ${address.node2} -p tcp --syn --dport 2377 -j DROP`);
  await on("node1", `iptables -A INPUT -s ${address.node2} -p tcp --dport 7946 -j REJECT`);
  await on("node2", `iptables -A INPUT -s ${address.mg1} -p udp --dport 7946 -j DROP`);
  await on("node1", `iptables -A INPUT -s ${address.mg1} -p udp --dport 4789 -j DROP`);
  const fixes = await finds(
    /^problem: 2377\/tcp does not reach mg1 from node2: iptables on mg1 /,
    /^problem: 4789\/udp does not reach node1 from mg1; 7946\/tcp does not reach node1 from node2: iptables on node1 /,
    /^problem: 7946\/udp does not reach node2 from mg1: iptables on node2 /,
  );
  for (const fix of fixes) await type(fix);
  expect(await states()).toEqual(healthy);
  await onAll("iptables -F INPUT");
});

it("names a wrong clock, a full disk, one without inodes, and a runtime that starts nothing", async () => {
  const volumes = "/var/lib/docker/volumes";
  // All machines have the host's clock, so only this one's date is wrong, and its fix is not run.
  await on(
    "node1",
    `printf '#!/bin/sh\\nexec /bin/date -d "10 minutes" "$@"\\n' >/usr/local/bin/date; chmod +x /usr/local/bin/date`,
  );
  await on(
    "node1",
    `mount -t tmpfs -o size=4m small ${volumes}; mkdir ${volumes}/big; head -c 4m /dev/zero >${volumes}/big/fill`,
  );
  await on(
    "mg1",
    `mount -t tmpfs -o size=4m,nr_inodes=100 few ${volumes}; mkdir ${volumes}/many; cd ${volumes}/many; touch $(seq 93)`,
  );
  await on("node2", 'mount --bind /bin/false "$(command -v runc)"');
  try {
    const [inodes, space, , runtime] = await finds(
      /^warning: \/var\/lib\/docker\/volumes on mg1 is nearly full \(9\d% used, \d inodes free\)/,
      /^problem: \/var\/lib\/docker\/volumes on node1 is full/,
      /^problem: the clock of node1 is (59\d|60\d) s ahead/,
      /^problem: no container starts on node2 .*runc/,
    );
    expect(await type(inodes)).toContain(`${volumes}/many`);
    expect(await type(space)).toContain(`${volumes}/big`);
    // The engine names runc to its client, but not in its log.
    expect(await type(runtime.replace(/^By hand: .* Engine log: /, ""))).toMatch(/node2 dockerd.*level=error/);
  } finally {
    await on("node1", `rm /usr/local/bin/date; umount ${volumes}`);
    await on("mg1", `umount ${volumes}`);
    await on("node2", 'umount "$(command -v runc)"');
  }
});

it("names three certificates that expire, with their date, and renews them", async () => {
  const daysAgo = (days: number) => ({ now: () => Date.now() - days * 86_400_000 });
  const key = (name: string) => readFile(path.join(rig.state, "keys", name), "utf8");
  const authority = loadAuthority(await key("ca.pem"), new Secret(await key("ca-key.pem")), daysAgo(355));
  const client = authority.issueClient("beltkit operator");
  const files = {
    certificate: client.certificatePem,
    key: client.keyPem.reveal(),
    authority: authority.certificatePem,
  };
  await writeClientFiles({ clientCertificates: path.join(rig.state, "keys/client") }, files);
  const server = authority.issueServer(["node1"], []).certificatePem;
  await on("node1", `echo '${server}' >/etc/docker/beltkit/server-cert.pem`);
  // A swarm accepts no root with less than a year left, so only the node's copy is old.
  const root = createAuthority({ commonName: "swarm-ca", clock: daysAgo(3640) }).certificatePem;
  await on("node2", `echo '${root}' >/var/lib/docker/swarm/certificates/swarm-root-ca.crt`);
  const [own, engine, swarm] = await finds(
    /^warning: your client certificate expires on \d{4}-\d\d-\d\d$/,
    /^warning: the engine's certificate on node1 expires on \d{4}/,
    /^warning: the swarm's root certificate expires on \d{4}/,
  );
  await type(own);
  await type(swarm, "--yes");
  await type(engine, "--yes");
  await expect.poll(states, patiently).toEqual(healthy);
});

it("names a stopped engine, and starts it", async () => {
  await on("node2", "systemctl stop docker.socket docker");
  const found = await doctor();
  const stopped = found.filter(({ state }) => state === "problem");
  expect(stopped).toMatchObject([
    { found: "the engine on node2 does not run: docker.service was stopped", machines: ["node2"] },
  ]);
  expect(found.filter(({ check }) => check === "overlay")).toMatchObject([{ state: "unknown", machines: ["node2"] }]);
  await type(stopped[0].next, "--yes");
  await expect.poll(states, patiently).toEqual(healthy);
});

it("warns of a running engine that is not set to start at boot, and enables it", async () => {
  await on("node1", "systemctl -q disable docker.service");
  const [fix] = await finds(/^warning: docker.service is disabled on node1: the engine runs/);
  await type(fix);
  expect(await on("node1", "systemctl is-enabled docker.service")).toMatch(/^enabled/);
  await finds();
});

it("names why an engine has failed, and a log driver that does not exist", async () => {
  const restartWith = (keys: string) =>
    on(
      "node2",
      `sed '/"log-opts"/,/}/d; 1s/{/{${keys}/' /run/daemon.json | tr -d '\\n' | sed 's/, *}$/}/' >/etc/docker/daemon.json
systemctl reset-failed docker docker.socket; systemctl restart docker || systemctl stop docker.socket docker`,
    );
  const problems = async () => (await doctor()).flatMap(({ state, found }) => (state === "problem" ? found : []));
  await on("node2", "cp /etc/docker/daemon.json /run/");
  await restartWith('"log-level":"loud",');
  expect(await problems()).toEqual([expect.stringMatching(/^the engine on node2 does not run.*loud/)]);
  await restartWith('"log-driver":"jsonfile",');
  expect(await problems()).toEqual([
    expect.stringMatching(/^no container starts on node2 .*: the log driver jsonfile does not exist/),
  ]);
  await on("node2", "cp /run/daemon.json /etc/docker/; systemctl restart docker");
  await expect.poll(states, patiently).toEqual(healthy);
});

it("says that a container waits for its network, although the client has printed a warning and its id", async () => {
  await on(
    "node1",
    `cat >/usr/local/bin/docker <<'END'
#!/bin/sh
case $* in *--detach*) echo 'WARNING: Localhost DNS setting' >&2; printf '%064d\\n' 7; exec sleep 30 ;; esac
exec /usr/bin/docker "$@"
END
chmod +x /usr/local/bin/docker`,
  );
  await finds(/^problem: no container joins an overlay network on node1 \(it still waits after 10 s/).finally(() =>
    on("node1", "rm /usr/local/bin/docker"),
  );
});

it("names gossip that is lost behind open ports", async () => {
  // No packet at all: an engine that hears of another one in a network waits for it, and its container does not start.
  await on(
    "node1",
    `for chain in INPUT OUTPUT; do
  iptables -A $chain -p udp --sport 7946 --dport 7946 -j DROP
  iptables -A $chain -p tcp -m multiport --ports 7946 --tcp-flags PSH PSH -j REJECT --reject-with tcp-reset
done`,
  );
  const diagnose = async () => {
    await onAll("touch /var/run/docker.pid");
    expect(await states()).toContainEqual(expect.stringMatching(/^unknown names: .*an engine has just started/));
    await onAll("touch -d '-2 min' /var/run/docker.pid");
    return await finds(/^problem: between node1 and mg1,node2, containers do not find each other by name/);
  };
  const [fix] = await diagnose().finally(() => on("node1", "iptables -F INPUT; iptables -F OUTPUT"));
  await type(fix, "--yes");
  await expect.poll(states, patiently).toEqual(healthy);
});

/** The trial of `up`, which runs only behind a firewall. */
async function trialOfUp() {
  const peers = (await rig.list()).map(async ({ name, privateAddress: address }) => {
    const machine = await rig.machine(name);
    const exec = async (argv, { stdin, beforeInput }) => {
      await beforeInput();
      return { code: 0, stdout: await machine.run("sh", "-c", stdin, "sh", ...argv.slice(3)), stderr: "" };
    };
    return { name, address, connect: async () => ({ name, exec }) };
  });
  const { deaf, narrow, unable } = await tryOverlay(await Promise.all(peers), 4789, new AbortController().signal);
  return { deaf: [...deaf.keys()], narrow: [...narrow.keys()], unable: [...unable.keys()] };
}

it("names links that are too narrow for overlays, as the trial of up does, and sets the MTU", async () => {
  expect(await trialOfUp()).toEqual({ deaf: [], narrow: [], unable: [] });
  await onAll("ip link set eth0 mtu 1400");
  expect(await trialOfUp()).toEqual({ deaf: [], narrow: names, unable: [] });
  const [fix] = await finds(/^problem: between mg1,node\[1:2\], .* 1450 bytes, while packets of 1350 bytes arrive/);
  await type(fix, "--yes");
  await expect.poll(states, patiently).toEqual(healthy);
  expect(await trialOfUp()).toEqual({ deaf: [], narrow: [], unable: [] });
});

it("leaves nothing even if it is killed", async () => {
  await expect.poll(leftovers, patiently).toBe("");
  (await withContainers()).kill();
  expect(await leftovers()).not.toBe("");
  await expect.poll(leftovers, { ...patiently, interval: 5000 }).toBe("");
});
