import { expect, it } from "vitest";
import { CopiedHosts } from "../../../src/core/hosts/copied-hosts.ts";
import { desiredKeys } from "../../../src/core/hosts/engine/daemon-json.ts";
import { socketDropIn } from "../../../src/core/hosts/engine/engine-unit.ts";
import { previewBootstrap } from "../../../src/core/hosts/preview.ts";
import { type ScriptedCommand, ScriptedConnection } from "../../support/scripted-connection.ts";
import { anyEngine, hastyClock, machine } from "../../support/step-context.ts";

type Said = Readonly<Record<string, string>>;

const base64 = (text: string) => Buffer.from(text).toString("base64");
const ours = base64(JSON.stringify(desiredKeys(anyEngine, "26.1.5")));

const bare: Said = {
  now: String(Date.UTC(2026, 0, 1) / 1000),
  os: "Linux",
  machine: "x86_64",
  system: "debian",
  version: "13",
  systemd: "yes",
  cgroup: "2",
  freeKiB: "9000000",
  end: "yes",
};
const running: Said = { ...bare, dockerd: "Docker version 26.1.5+dfsg1, build a72d7cd", active: "active" };
const packaged: Said = {
  "service.LoadState": "loaded",
  "service.ActiveState": "active",
  "service.UnitFileState": "enabled",
  "socket.LoadState": "loaded",
  "socket.ActiveState": "active",
  "socket.UnitFileState": "enabled",
  activated: "yes",
};
const kept: Said = {
  daemonJson: ours,
  owned: ours,
  dropIn: base64(socketDropIn("10.0.0.5")),
  key: "yes",
  applied: "yes",
};
const issued: Said = { certificate: base64("a certificate"), whole: "yes", keyMode: "600:0" };

const answer = (command: string, said: Said): ScriptedCommand => ({
  command,
  answer: {
    stdout: Object.entries(said)
      .map(([key, value]) => `belt.${key}=${value}\n`)
      .join(""),
  },
});

/** Looks at a host that answers these scripts, each once, and no others: none of them changes anything. */
const look = (host: Said, configuration: Said, certificates: Said = {}) =>
  previewBootstrap(
    {
      machine,
      engineSpec: anyEngine,
      clock: hastyClock(),
      connection: new ScriptedConnection([
        answer("PEEK=-n", host),
        answer("read the certificates", certificates),
        answer("read the engine's configuration", configuration),
      ]),
    },
    AbortSignal.timeout(60_000),
  );

const certificates = "write certificates and their key to /etc/docker/beltkit";
const endpoint = "write /etc/systemd/system/docker.socket.d/10-beltkit.conf: the engine's TLS endpoint";

it.each([
  [
    "a bare host",
    look(bare, {}),
    ["install Docker Engine and hold its packages", certificates, endpoint, "write /etc/docker/daemon.json"],
    false,
  ],
  [
    "a running engine",
    look(running, { ...packaged, daemonJson: base64('{"debug":true}') }),
    [certificates, endpoint, "set beltkit's keys in /etc/docker/daemon.json (your own keys are kept)"],
    true,
  ],
  [
    "an engine that is off",
    look({ ...running, active: "inactive" }, { ...packaged, "service.ActiveState": "inactive" }),
    [certificates, endpoint, "write /etc/docker/daemon.json", "start the engine, and enable it at boot"],
    false,
  ],
  ["a node of the cluster", look(running, { ...packaged, ...kept }, issued), [], false],
])("tells what a bootstrap would do to %s", async (_, ahead, changes, restarts) => {
  expect(await ahead).toMatchObject({ changes, restarts, obstacles: [] });
});

const unit = "/lib/systemd/system/docker.service:13:ExecStart=/usr/sbin/dockerd -H fd:// $DOCKER_OPTS";
const dropIn = "/etc/systemd/system/docker.service.d/override.conf";
const start = "/usr/sbin/dockerd -H fd:// $DOCKER_OPTS";

/** What hosts are like that somebody set up by hand: what is said of each, and the way out. */
it.each<[string, Said & { readonly option?: string }, Said, string, string]>([
  [
    "live-restore by DOCKER_OPTS",
    { ...running, start, option: `${unit}\nbelt.option=/etc/default/docker:7:DOCKER_OPTS="--debug --live-restore"` },
    packaged,
    "with --live-restore (/etc/default/docker:7), which swarm mode does not support",
    "remove each such option on that host, then run: sudo systemctl daemon-reload",
  ],
  [
    "live-restore by a variable of a drop-in",
    { ...running, start, option: `${unit}\nbelt.option=${dropIn}:2:Environment="DOCKER_OPTS=--live-restore=true"` },
    packaged,
    `with --live-restore (${dropIn}:2)`,
    "remove each such option on that host",
  ],
  [
    "TLS by a drop-in",
    {
      ...running,
      start: "/usr/bin/dockerd -H fd:// --tlsverify --tlscacert /etc/ssl/ca.pem",
      option: `${dropIn}:3:ExecStart=/usr/bin/dockerd -H fd:// --tlsverify --tlscacert /etc/ssl/ca.pem`,
    },
    packaged,
    `with --tlsverify (${dropIn}:3), but tlsverify belongs in /etc/docker/daemon.json`,
    "remove each such option on that host",
  ],
  [
    "an endpoint on our port",
    {
      ...running,
      start: "/usr/bin/dockerd -H fd:// -H tcp://0.0.0.0:2376",
      option: `${dropIn}:3:ExecStart=/usr/bin/dockerd -H fd:// -H tcp://0.0.0.0:2376`,
    },
    packaged,
    `with --host (${dropIn}:3), which takes the port of beltkit's TLS endpoint`,
    "remove each such option on that host",
  ],
  [
    "no socket of systemd",
    { ...running, start: "/usr/bin/dockerd -H unix://", option: `${dropIn}:3:ExecStart=/usr/bin/dockerd -H unix://` },
    { ...packaged, activated: "no" },
    `does not get its sockets from systemd (-H fd://), but from the option at ${dropIn}:3`,
    "put -H fd:// back",
  ],
  [
    "a masked unit",
    { ...bare, masked: "docker.service" },
    {},
    "docker.service is masked",
    "sudo systemctl unmask docker.service",
  ],
  [
    "a masked unit of a running engine",
    { ...running, masked: "docker.service" },
    { ...packaged, "service.LoadState": "masked", activated: "no" },
    "docker.service is masked",
    "sudo systemctl unmask docker.service",
  ],
  [
    "podman-docker",
    { ...bare, instead: "podman-docker" },
    {},
    "node1 has podman-docker",
    "sudo apt-get remove podman-docker",
  ],
  ["Docker's snap", { ...bare, instead: "snap" }, {}, "node1 has Docker as a snap", "sudo snap remove docker"],
  [
    "a daemon.json that is no JSON",
    running,
    { ...packaged, daemonJson: base64("{debug: true}") },
    "/etc/docker/daemon.json is not a JSON object",
    "correct the file",
  ],
])("names what is in the way: %s", async (_, host, configuration, what, fix) => {
  const { obstacles } = await look(host, configuration);
  expect(obstacles).toMatchObject([
    {
      severity: "problem",
      subject: "node1",
      message: expect.stringContaining(what),
      fix: expect.stringContaining(fix),
    },
  ]);
});

it.each<[string, Said, Said]>([
  ["a debug flag", { ...running, start: `${start} -D`, option: unit }, packaged],
  [
    "live-restore that is turned off",
    { ...running, start: "dockerd -H fd:// --live-restore=false", option: unit },
    packaged,
  ],
  ["a byte order mark in daemon.json", running, { ...packaged, daemonJson: base64('\uFEFF{"debug":true}') }],
  ["podman-docker beside an engine", { ...running, instead: "podman-docker" }, packaged],
])("does not mind %s", async (_, host, configuration) => {
  expect(await look(host, configuration)).toMatchObject({ obstacles: [] });
});

it("tells every obstacle, each once", async () => {
  const old = { ...running, dockerd: "Docker version 19.03.1, build 1" };
  const { obstacles } = await look(old, { ...packaged, daemonJson: base64('{"live-restore":true}') });
  expect(obstacles.map(({ message }) => message)).toEqual([
    expect.stringContaining("a swarm needs"),
    expect.stringContaining("live-restore is true, which swarm mode does not support"),
  ]);
});

const file = "/etc/docker/daemon.json on that host";

it.each([
  [{ "live-restore": true }, `remove live-restore from ${file}`],
  [{ "firewall-backend": "nftables" }, `remove firewall-backend from ${file}`],
  [{ hosts: ["tcp://0.0.0.0"] }, `remove hosts from ${file}, or set "engine.api: off"`],
  [{ tlscert: "/mine.pem", tlskey: "/mine.key" }, `remove tlscert, tlskey from ${file}, or set "engine.api: off"`],
  [{ "live-restore": true, hosts: ["fd://"] }, `remove live-restore, hosts from ${file}`],
])("gives advice that fits the keys of daemon.json: %j", async (keys, fix) => {
  const { obstacles } = await look(running, { ...packaged, daemonJson: base64(JSON.stringify(keys)) });
  expect(obstacles).toMatchObject([{ fix }]);
});

it("knows a copied host by its machine ID", () => {
  const copies = new CopiedHosts();
  const said = [
    ["box1", "a"],
    ["box2", "b"],
    ["box3", "a"],
    ["box4", ""],
    ["box5", ""],
  ] as const;
  expect(said.flatMap(([name, id]) => copies.note(name, id) ?? [])).toEqual([
    {
      code: "host.same-machine-id",
      severity: "warning",
      subject: "box3",
      message: expect.stringContaining("the same /etc/machine-id as box1, "),
      fix: expect.stringContaining("sudo systemd-machine-id-setup"),
    },
  ]);
});
