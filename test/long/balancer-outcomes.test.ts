import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { startBind } from "../support/bind.ts";
import { makePerlImage } from "../support/requests.ts";
import { openRig, type Rig } from "../support/rig.ts";

/** Like nginx, it answers a PROXY header with 400. */
const server = `
use IO::Socket::INET;
$SIG{CHLD} = "IGNORE";
my $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 64) or die $@;
while (1) {
  my $client = $listener->accept or next;
  next if fork;
  my $first = <$client>;
  while (<$client>) { last if /^\\r$/ }
  print $client "HTTP/1.0 ", $first !~ /^(GET|HEAD) / ? 400 : $first =~ /missing/ ? 404 : 200, " -\\r\\n\\r\\n";
  exit;
}`;

const squatter = `[Unit]
Before=haproxy.service
[Service]
ExecStart=socat TCP-LISTEN:80,fork,reuseaddr /dev/null
ExecStartPost=sleep 1
[Install]
WantedBy=multi-user.target`;

const groups = `groups:
  managers: { role: manager, machines: mg1 }
  edge: { role: none, machines: "lb[1:2]" }
`;

let rig: Rig;
let addresses: Record<string, string>;

const on = async (name, script) => await (await rig.machine(name)).script(script);
const describeWith = (settings = "ports: [80]", more = "") =>
  rig.describe(`firewall: { operators: [${addresses.mg1.replace(/\d+$/, "1")}/32] }
balancer: { on: edge, groups: [managers], drain: 1s, ${settings} }\n${more}\n${groups}`);
const serves = (name, port = 80) =>
  fetch(`http://${addresses[name]}:${port}`, { signal: AbortSignal.timeout(3000) }).then(
    ({ ok }) => ok,
    () => false,
  );
const bothServe = async () => (await serves("lb1")) && (await serves("lb2"));

async function belt(line: string, exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await rig.belt(...line.split(" "));
  expect(code, `belt ${line}\n${stdout}${stderr}`).toBe(exitCode);
  return stdout + stderr;
}

/** Runs the commands that `status` prints for a problem. */
async function runFixOf(code: string, ...flags: string[]): Promise<void> {
  const { conditions } = JSON.parse((await rig.belt("status", "--json")).stdout);
  for (const [, ...words] of conditions.find((one) => one.code === code).commands)
    await belt([...words, ...flags].join(" "));
  await expect.poll(bothServe).toBe(true);
  await belt("status --check");
}

beforeAll(async () => {
  rig = await openRig("lb-outcomes", groups, [process.execPath, `${import.meta.dirname}/../support/walled-belt.ts`]);
  await belt("up --yes");
  addresses = Object.fromEntries((await rig.list()).map(({ name, privateAddress }) => [name, privateAddress]));
  await on("mg1", makePerlImage);
  await (await rig.machine("mg1")).run(
    ...["docker", "service", "create", "--detach", "--no-resolve-image", "--name", "web"],
    ...["--publish", "mode=host,published=80,target=80", "localhost:1/perl:1", "perl", "-e", server],
  );
  await describeWith();
  await belt("up --yes");
  await vi.waitUntil(bothServe, { timeout: 120_000 });
});
afterAll(() => rig?.[Symbol.asyncDispose]());

it.for([
  ["ports: [80], proxyProtocol: true", /turn the PROXY protocol on.*no longer answers requests/],
  ["ports: [80], check: { path: /missing }", /a request for \/missing.*HTTP status 404/],
  ["ports: [{ port: 80, to: 81 }]", /to port 81 instead of 80.*no healthy target/],
])("takes back the edit %s", async ([settings, message]) => {
  await describeWith(settings);
  expect(await belt("plan")).toContain("cuts-traffic");
  const said = await belt("up --yes", 1);
  expect(said).toMatch(message);
  expect([said, await bothServe()]).toEqual([expect.stringContaining("has mended it"), true]);
  await describeWith();
  await belt("up --yes");
  expect(await belt("plan")).toContain("No changes");
});

it.for([true, false])("reports a rejected PROXY header that passes the checks, if the file says %s", async (isOn) => {
  await describeWith("ports: [80], proxyProtocol: true");
  await belt("up --yes --allow-outage");
  await describeWith(`ports: [80], proxyProtocol: ${isOn}`);
  await belt("status --check", 6);
  await runFixOf("balancer.rejects-clients", "--yes");
});

it("says that a PROXY header is untested if the balancer's port cannot be reached", async () => {
  const rule = (verb) => on("lb1", `iptables ${verb} INPUT ! -i lo -p tcp --dport 80 -j DROP`);
  await describeWith("ports: [80], proxyProtocol: true");
  await belt("up --yes --allow-outage");
  await rule("-I");
  const said = await belt("status --check").finally(() => rule("-D"));
  await runFixOf("balancer.rejects-clients", "--yes");
  expect(said).toContain(`PROXY header: no connection to port 80 of ${addresses.lb1}`);
});

it("announces the undoing of an edit by hand, and undoes it in the running HAProxy too", async () => {
  await on("lb1", "echo '  bind :81' >>/etc/haproxy/beltkit.cfg; systemctl reload haproxy");
  const listeners = () => on("lb1", "ss -Hltn sport = :81");
  await expect.poll(listeners).not.toBe("");
  expect(await belt("plan")).toMatch(/cuts-traffic +update HAProxy on lb1, which undoes an edit by hand/);
  await belt("up --yes");
  expect(await listeners()).toBe("");
});

it("halts a restart after the first machine whose port is taken at boot, also when it is run again", async () => {
  for (const name of ["lb1", "lb2"])
    await on(name, `echo '${squatter}' >/etc/systemd/system/squatter.service; systemctl -q enable squatter`);
  for (const exitCode of [1, 4]) {
    expect(await belt("restart lb[1:2] --yes", exitCode)).toContain(
      "HAProxy does not run on lb1: socat listens on port 80",
    );
    expect(await serves("lb2")).toBe(true);
  }
  await on("lb2", "systemctl stop haproxy");
  expect(await belt("plan")).toContain("HAProxy will fail to start on lb1");
  expect(await belt("up --yes", 1)).toContain("socat already listens on port 80 of lb1");
  await expect.poll(() => serves("lb2")).toBe(true);
  await on("lb2", "systemctl stop haproxy; systemctl start squatter"); // the fix must free both
  await runFixOf("balancer.port-taken");
});

it("reports HAProxy that is stopped on every machine", async () => {
  for (const name of ["lb1", "lb2"]) await on(name, "systemctl stop haproxy");
  expect(await belt("status --check", 6)).toContain("HAProxy does not run on lb2");
  expect(await belt("doctor", 1)).toMatch(/problem .*HAProxy does not run on lb1/);
  await runFixOf("balancer.proxy-stopped");
});

it("refuses a name in a child zone without a delegation, and reports a record that names a stopped HAProxy", async () => {
  await using bind = await startBind("example.test", [], ["child"]);
  vi.stubEnv("BELT_TSIG_SECRET", bind.env.BELT_TSIG_SECRET);
  const dns = (name) =>
    `dns: { provider: rfc2136, zone: ${bind.zone}, options: ${JSON.stringify(bind.options)}, records: { ${name}: balancer } }`;
  await describeWith(undefined, dns("www.child"));
  expect(await belt("up --yes", 2)).toMatch(/also has the zone child\.example\.test.*choose another name/s);
  await describeWith(undefined, dns("www"));
  await belt("up --yes");
  expect(await bind.dig("www")).toHaveLength(2);
  await on("lb1", "systemctl stop haproxy");
  expect(await belt("status --check", 6)).toContain("www.example.test points at lb1, where HAProxy does not run");
  await runFixOf("dns.dead-address");
  vi.stubEnv("BELT_TSIG_SECRET", "");
  expect(await belt("status --check")).toContain("the state of the DNS records is unknown");
  vi.stubEnv("BELT_TSIG_SECRET", bind.env.BELT_TSIG_SECRET);
  await describeWith();
  await belt("up --yes");
});

it("has the watcher start a stopped HAProxy", async () => {
  await describeWith(undefined, "watch: {}");
  await belt("up --yes");
  await on("lb2", "systemctl stop haproxy");
  expect(await belt("watch --once")).toContain("start HAProxy on lb2: done");
  await expect.poll(bothServe).toBe(true);
});
