import { expect, it } from "vitest";
import { portsIn } from "../../../../src/core/hosts/inspect/port-holders.ts";
import { portFindings } from "../../../../src/core/hosts/inspect/taken-ports.ts";

function judge({ socket, vxlan, role = "worker", api = "members", joined = "", ...more }) {
  const fields = Object.entries({ ports: joined, socket, vxlan }).filter(([, value]) => value !== undefined);
  const ports = portsIn(new Map(fields.map(([key, value]) => [key, [value]])));
  const facts = { ports, swarmState: joined !== "", addresses: [{ interface: "eth0", address: "10.0.0.2" }] };
  const machine = { name: "node1", privateAddress: "10.0.0.2" };
  return portFindings({ machine, facts, engineSpec: { api }, ...more }, role);
}

const serf = (at: string) => ({ socket: `${at} serf.service  users:(("serf",pid=8,fd=3))` });
const systemd = (unit: string) => ({
  socket: `tcp 10.0.0.2:2376 init.scope  users:(("systemd",pid=1,fd=3)) cgroup:/system.slice/${unit} <->`,
});
const device = (options: string) => ({ vxlan: `vx0: <UP> mtu 1450 \\    vxlan ${options} ttl auto` });
const joined = '{"ListenAddr":"0.0.0.0:2400"}';

it.each([
  [serf("tcp *:7946"), "problem", "serf (pid 8, unit serf.service) holds 7946/tcp"],
  [serf("udp 10.0.0.2%eth0:7946"), "problem", "7946/udp"],
  [serf("udp 127.0.0.1:4789"), "problem", "4789/udp"],
  [{ ...serf("udp *:5000"), dataPathPort: 5000 }, "problem", "5000/udp"],
  [{ ...serf("tcp *:2377"), role: "manager" }, "problem", "a manager needs"],
  [{ ...serf("tcp *:2377"), role: "undecided" }, "warning", "a manager needs"],
  [{ ...serf("tcp 127.0.0.1:7946"), joined }, "warning", "7946/tcp"],
  [{ ...serf("tcp *:7946"), hostSpec: { hooks: { beforeJoin: "stop it" } } }, "warning", "7946/tcp"],
  [systemd("other.socket"), "problem", "unit other.socket) holds 2376/tcp"],
  [device("id 7 dstport 4789 gbp"), "problem", "the VXLAN device vx0 (gbp)"],
  [device("id 4096 dstport 4789"), "warning", "the ingress network"],
])("%j is a %s", (host, severity, text) => {
  expect(judge(host)).toMatchObject([{ severity, message: expect.stringContaining(text) }]);
});

it.each([
  serf("tcp 127.0.0.1:7946"),
  serf("tcp [::]:7946"),
  serf("tcp *:2377"),
  { ...serf("tcp *:2377"), role: "manager", joined },
  { ...serf("tcp *:2376"), api: "off" },
  { ...serf("udp *:4789"), dataPathPort: 5000 },
  systemd("docker.socket"),
  { socket: 'tcp 10.0.0.2:7946   users:(("dockerd",pid=8,fd=3))' },
  { socket: "udp 0.0.0.0:4789   ino:5", ...device("id 7 dstport 4789") },
  device("external id 0 dstport 8472"),
])("%j is harmless", (host) => {
  expect(judge(host)).toEqual([]);
});
