import { describe, expect, it } from "vitest";
import { judgeSilence } from "../../../src/ops/doctor/ladder/access.ts";
import { lastResort } from "../../../src/ops/doctor/ladder/last-resort.ts";
import { judgeOutside } from "../../../src/ops/doctor/ladder/outside.ts";
import { judgePaths } from "../../../src/ops/doctor/ladder/paths.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { reportOf } from "../../../src/util/finding.ts";

describe("a closed path", () => {
  const path = {
    from: "a",
    to: "b",
    source: "10.0.0.1",
    address: "10.0.0.2",
    use: "gossip",
    protocol: "tcp",
    port: 7946,
  };
  const traceOf = ({ saw = [], filters = [], way }) => ({
    saw: (_, sighting) => saw.includes(sighting),
    filters,
    ways: new Map(way ? ["10.0.0.1", "10.0.0.2"].map((address) => [address, way]) : []),
  });
  const judged = (a, b, hasFirewall = false) =>
    judgePaths([path], (name) => traceOf(name === "a" ? a : b), hasFirewall)
      .map(reportOf)
      .map(({ cause, fix }) => `${cause} | ${fix}`);
  const sent = { saw: ["sent"], filters: ["iptables filter"] };
  const arrived = (...filters) => ({ saw: ["arrived"], filters });

  it.each([
    [
      sent,
      arrived("ufw", "iptables filter"),
      "ufw on b drops the packets | belt ssh b --sudo -- 'ufw prepend allow from 10.0.0.1 to any port 7946 proto tcp'",
    ],
    [sent, arrived("firewalld work"), "firewall-cmd --permanent --zone=work"],
    [
      sent,
      arrived("nft input inet filter input", "nft output inet filter output"),
      "-- 'nft insert rule inet filter input ip saddr",
    ],
    [
      sent,
      arrived("iptables-legacy raw"),
      "iptables-legacy -t raw -I PREROUTING -s 10.0.0.1 -p tcp --dport 7946 -j ACCEPT",
    ],
    [
      { filters: ["iptables filter"] },
      {},
      "ssh a --sudo -- 'iptables -I OUTPUT -d 10.0.0.2 -p tcp --dport 7946 -j ACCEPT'",
    ],
    [
      sent,
      { saw: ["arrived", "passed"], filters: ["iptables filter"] },
      "ssh b --sudo -- 'iptables -I OUTPUT -d 10.0.0.1 -p tcp --sport 7946",
    ],
    [
      { ...sent, saw: ["sent", "returned"] },
      { saw: ["arrived", "answered"] },
      "ssh a --sudo -- 'iptables -I INPUT -s 10.0.0.2 -p tcp --sport 7946",
    ],
    [{ way: { discardedBy: "prohibit 10.0.0.0/25 metric 5" } }, {}, "ip route del prohibit 10.0.0.0/25"],
    [
      sent,
      { ...arrived("iptables filter"), way: { discardedBy: "blackhole 10.0.0.1" } },
      "belt ssh b --sudo -- ip route del blackhole 10.0.0.1",
    ],
    [{ way: { route: "10.0.0.2 dev br-0123456789ab src 10.0.0.1" } }, {}, "into Docker's bridge br-0123456789ab"],
  ])("is mended where its packets are lost: %j, %j", (a, b, expected) => {
    expect(judged(a, b)).toEqual([expect.stringContaining(expected)]);
  });

  it("blames no firewall that the packets never met, or that dropped nothing", () => {
    expect(judged(sent, { filters: ["iptables filter"] })).toEqual([
      expect.stringMatching(/^undefined \| By hand: allow these ports/),
    ]);
    expect(judged(sent, arrived("ufw"))).toEqual([expect.stringMatching(/^undefined \| By hand: look for what drops/)]);
    expect(judged(sent, {}, true)).toEqual(["undefined | belt up"]);
  });

  it("is no fault if it opens at the second look", () => {
    expect(judged({ saw: ["sent", "open"] }, arrived())).toEqual([]);
  });
});

it.each([
  ["ETIMEDOUT", "ready", "open", "unknown port belt status --check --answer-timeout 60s"],
  ["ETIMEDOUT", undefined, undefined, "unknown address belt status --check --answer-timeout 60s"],
  ["ETIMEDOUT", "ready", "silent", "problem port By hand: at the console", 60_000],
  ["ETIMEDOUT", "ready", "open", "unknown port", 60_000],
  ["ETIMEDOUT", "down", "silent", "problem address belt restart n1"],
  ["ENOTFOUND", "ready", undefined, "problem address By hand"],
  ["ECONNREFUSED", "ready", "open", "problem port By hand: check the way from here"],
  ["ECONNREFUSED", "down", "refused", "problem port By hand: at the console"],
])("judges %s from a node that is %s, whose port is %s to a manager", (code, status, port, expected, waitedMs = 0) => {
  const error = new BeltError("ssh.unreachable", "no way in", { cause: Object.assign(new Error(code), { code }) });
  const evidence = {
    error,
    node: status && { status },
    neighbor: port && { name: "mg1", port },
    hasPower: true,
    waitedMs,
  };
  const { kind, rung, fix } = reportOf(judgeSilence({ name: "n1", machine: { port: 22 }, ...evidence }));
  expect(`${kind} ${rung} ${fix}`).toContain(expected);
});

it("finds no way out for the containers of a single node only if its settings rule one out", () => {
  const judged = (fields) =>
    judgeOutside("n1", undefined, new Map(Object.entries(fields).map(([key, value]) => [key, [value]])));
  expect(judged({ forward: "1", masquerades: "yes", off: "iptables" })).toBeUndefined();
  expect(judged({ forward: "1", off: "iptables" })?.fix?.toString()).toBe(
    "belt cluster update engine.daemon.iptables=true",
  );
  expect(judged({ forward: "0", masquerades: "yes" })).toMatchObject({ cause: "net.ipv4.ip_forward is 0", byUp: true });
});

it.each([
  [true, "unknown belt status"],
  [false, "problem belt restart mg1"],
])("blames no manager for an election after another has started (%s)", (hasJustStarted, expected) => {
  const node = {
    name: "mg1",
    isManager: true,
    disks: [],
    clock: { leastMs: 0, mostMs: 1 },
    restart: { fix: "belt restart mg1" },
  };
  const nodes = [node, { ...node, name: "mg2", hasJustStarted }];
  const around = { nodes, paths: [], narrow: new Map(), observed: { machines: [] } };
  const [{ kind, fix }] = lastResort([{ node, symptom: "mg1 does not answer swarm requests" }], around).map(reportOf);
  expect(`${kind} ${fix}`).toBe(expected);
});
