import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { parseSetup, renderConfig, type Setup, serverName } from "../../../src/core/resources/haproxy/config.ts";
import type { HaproxyContext } from "../../../src/core/resources/haproxy/driver.ts";
import { stateScriptText } from "../../../src/core/resources/haproxy/files.ts";
import { haproxyKind } from "../../../src/core/resources/haproxy/index.ts";
import { parseReading } from "../../../src/core/resources/haproxy/reading.ts";
import { proxiesIn } from "../../../src/core/resources/haproxy/survey.ts";
import type { Machine } from "../../../src/providers/provider.ts";
import type { BalancerSpec } from "../../../src/providers/resources/balancer.ts";
import type { ResourceScope } from "../../../src/providers/resources/resource.ts";
import type { ExecOptions, ExecResult } from "../../../src/ssh/connection.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { aProviderSpec } from "../../support/provider-spec.ts";
import { ScriptedConnection } from "../../support/scripted-connection.ts";
import { anyEngine, machine } from "../../support/step-context.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const { signal } = new AbortController();
const web = { port: 80, to: 8080, check: { port: 8080 } };
const one = { id: "m-1", name: "node1", address: "10.0.0.1", isDrained: false };
const two = { id: "m-2", name: "node2", address: "fd00::2", isDrained: true };
const setup: Setup = { revision: 1, proxyProtocol: false, ports: [web], servers: [one, two] };
const render = (change: Partial<Setup> = {}, hasIpv6 = false) => renderConfig({ ...setup, ...change }, { hasIpv6 });

describe("HAProxy's configuration", () => {
  it("has a section for each port, with the PROXY header in checks too", () => {
    const ports = [{ port: 443, to: 8443, check: { port: 80, path: "/ping" } }];
    expect(render({ ports, proxyProtocol: true }, true).text.split("\n\n").at(-1)).toBe(`listen port-443
  bind 0.0.0.0:443
  bind [::]:443 v6only
  option httpchk
  http-check send meth GET uri '/ping' ver HTTP/1.1 hdr Host localhost
  server ${serverName(one)} 10.0.0.1:8443 weight 1 check port 80 send-proxy-v2 check-send-proxy
  server ${serverName(two)} [fd00::2]:8443 weight 0 check port 80 send-proxy-v2 check-send-proxy
`);
    expect(render().text).not.toMatch(/\[::]|httpchk|send-proxy/);
  });

  it("keeps any path one word, and reads its setup back", () => {
    const ports = [{ ...web, check: { port: 80, path: "/a b'#$HOME\nlisten ü" } }];
    const { text } = render({ ports });
    expect(text).toContain(" uri '/a%20b'\\''#$HOME%0Alisten%20%C3%BC' ver ");
    expect(text.match(/^listen/gm)).toHaveLength(1);
    expect(parseSetup(text)).toEqual({ ...setup, ports });
  });

  it("is not read back if its record is damaged", () => {
    expect(parseSetup(render().text.replace('"revision"', "revision"))).toBeUndefined();
    expect(parseSetup(render().text.replace('"10.0.0.1"', '"10.0.0.1 backup"'))).toBeUndefined();
  });

  it("needs a reload for a new address, and none for a drain", () => {
    const { digest } = render();
    expect(render({ revision: 2, servers: [{ ...one, isDrained: true }, two] }).digest).toBe(digest);
    expect(render({ servers: [{ ...one, address: "10.0.0.9" }, two] }).digest).not.toBe(digest);
  });

  it("starts with the health that a server had, or down, and with the ports and weights of the file", async () => {
    await using folder = await temporaryFolder();
    const file = (name: string): string => path.join(folder.path, name);
    const running = `1\n# be_id be_name\n2 port-80 1 ${serverName(two)} fd00::2 2 0 1 1 44 6 3 4 6 0 0 0 - 81 - 0 81 - - 0`;
    await mkdir(file("bin"));
    await writeFile(file("bin/socat"), `#!/bin/sh\necho '${running}'`, { mode: 0o755 });
    await writeFile(file("beltkit.cfg"), render().text);
    const stdin = `PATH=${file("bin")}:$PATH\n${stateScriptText.replaceAll(/\/(etc|var\/lib)\/haproxy/g, folder.path)}`;
    expect(await runProcess(["sh", "-s"], { stdin, signal })).toMatchObject({ code: 0, stderr: "" });
    expect(await readFile(file("beltkit.state"), "utf8")).toBe(`1
0 port-80 0 ${serverName(one)} - 0 0 1 1 0 1 0 0 6 0 0 0 - 8080 -
0 port-80 0 ${serverName(two)} - 2 0 0 0 44 6 3 4 6 0 0 0 - 8080 -
`);
  });
});

describe("HAProxy's statistics", () => {
  it.each([
    ["UP,1,L7OK,200", { isIn: true, status: "healthy" }],
    ["UP 2/3,1,* L4TOUT,", { isIn: true, status: "healthy" }],
    ["DRAIN,0,L4OK,", { isIn: false, status: "healthy" }],
    ["DRAIN,1,L4OK,", { isIn: false, status: "healthy" }],
    ["MAINT,1,,", { isIn: false, status: "unknown" }],
    ["DOWN,1,INI,", { isIn: true, status: "unknown" }],
    ["DOWN 1/2,1,L4OK,", { isIn: true, status: "unknown" }],
    ["DOWN,0,* L4CON,", { isIn: false, status: "unhealthy", detail: "no connection" }],
    ["DOWN,1,L7STS,503", { isIn: true, status: "unhealthy", detail: "HTTP status 503" }],
    ["DOWN,1,SOCKERR,", { isIn: true, status: "unhealthy", detail: "SOCKERR" }],
  ])("%s", (columns, status) => {
    const { servers } = parseReading(new Map([["server", [`port-80,node1.ab,${columns}`]]]));
    expect([...servers]).toEqual([["port-80/node1.ab", status]]);
  });
});

/** A machine that runs whatever configuration it is sent, and tells that as the real one does. */
class PlayedHost extends ScriptedConnection {
  config: string | undefined;
  /** Further lines of its report, without their prefix. */
  says: readonly string[] = ["apt=yes"];
  /** The columns from the status on, for every server. */
  check = (weight: string): string => `UP,${weight},L4OK,`;
  refusal: string | undefined;
  isSilent = false;
  readonly titles: string[] = [];

  get setup(): Setup | undefined {
    return parseSetup(this.config ?? "");
  }

  override async exec(_: readonly string[], { stdin }: ExecOptions): Promise<ExecResult> {
    const script = String(stdin);
    expect(await runProcess(["sh", "-n"], { stdin: script, signal })).toMatchObject({ code: 0 });
    const title = /^# beltkit: (.*)/.exec(script)?.[1] ?? "";
    this.titles.push(title);
    const [, sent] = /^stage \S+beltkit\.cfg (\w\S*)/m.exec(script) ?? [];
    if (sent && this.refusal) return { code: 3, stdout: this.refusal, stderr: "" };
    if (sent) this.config = Buffer.from(sent, "base64").toString();
    if (title === "install HAProxy") this.says = ["apt=yes"];
    const lines = [...this.says, ...this.#report()];
    if (title === "remove HAProxy") this.config = undefined;
    return { code: 0, stdout: lines.map((line) => `belt.${line}\n`).join(""), stderr: "" };
  }

  #report(): readonly string[] {
    if (this.config === undefined) return [];
    const servers = [...this.config.matchAll(/^ {2}server (\S+) \S+ weight (\d)/gm)];
    return [
      ...["found=yes", "boot=yes", `config=${Buffer.from(this.config).toString("base64")}`],
      `running=${/description (\w+)/.exec(this.config)?.[1]}`,
      ...servers.map(([, name, weight = ""]) => `server=port-80,${name},${this.check(weight)}`),
    ];
  }
}

const balancer: BalancerSpec = { on: "edge", groups: ["workers"], ports: [web], proxyProtocol: false, drainMs: 0 };
const aMachine = (name: string, group: string, host: number): Machine => ({
  ...{ ...machine, id: `id-${name}`, name, group },
  ...{ publicAddress: `203.0.113.${host}`, privateAddress: `10.0.0.${host}` },
});
const [node1, node2] = [aMachine("node1", "workers", 1), aMachine("node2", "workers", 2)];

function openBalancer({ advertise = "private", install = anyEngine.install } = {}) {
  const hosts = { lb1: new PlayedHost([], { name: "lb1" }), lb2: new PlayedHost([], { name: "lb2" }) };
  const machines = new Map(
    [node1, node2, aMachine("lb1", "edge", 8), aMachine("lb2", "edge", 9)].map((m) => [m.name, m]),
  );
  const [deps, places] = [testDependencies("."), new Map<string, unknown>()];
  const connect = async ({ name }: Machine) => {
    const host = name === "lb1" ? hosts.lb1 : hosts.lb2;
    if (host.isSilent) throw new BeltError("ssh.unreachable", `${name} does not answer`);
    return host;
  };
  const context = {
    deps,
    journal: { state: { places } },
    fleet: { list: async () => [...machines.values()] },
    sessions: { connect, lastSilence: () => undefined },
    spec: { provider: "local", machines: [], engine: { ...anyEngine, install }, swarm: { advertise } },
  } as unknown as HaproxyContext;
  const kind = haproxyKind(context, "edge");
  const scope = (more: Partial<ResourceScope> = {}): ResourceScope => {
    const all = [...machines.values()];
    const service = new Map(all.map(({ id, state }) => [id, state.kind === "running" ? "in" : "out"] as const));
    return { ...aProviderSpec([], { balancer }), planned: [], machines: all, service, ...more };
  };
  const at = async () => {
    const found = await kind.driver.find(scope(), signal);
    if (!found) throw new Error("there is no balancer");
    return { scope: scope(), balancer: found };
  };
  const change = (name: string, more: Partial<Machine>) =>
    machines.set(name, { ...node1, ...machines.get(name), ...more });
  const notes = () => deps.events.flatMap((event) => (event.event === "note" ? event.message : []));
  const ensure = (more: Partial<ResourceScope> = {}) => kind.ensure(scope(more), signal);
  const inspect = () => kind.inspect(scope(), signal);
  return { ...hosts, kind, places, at, change, notes, ensure, inspect };
}

const drained = (host: PlayedHost) => host.setup?.servers.flatMap(({ name, isDrained }) => (isDrained ? name : []));
const addresses = (host: PlayedHost) => host.setup?.servers.map(({ address }) => address);

describe("HAProxy on a group", () => {
  it("is installed where it is missing; after that, a plan or an up takes one round trip to each machine", async () => {
    const { lb1, lb2, ensure, inspect } = openBalancer();
    lb2.says = ["apt=yes", "missing=haproxy"];
    await ensure();
    expect([lb1, lb2].map(({ titles }) => titles.includes("install HAProxy"))).toEqual([false, true]);
    expect(addresses(lb2)).toEqual(["10.0.0.1", "10.0.0.2"]);
    lb1.titles.length = 0;
    expect([await inspect(), await ensure()]).toEqual([{ changes: [], problems: [] }, []]);
    expect(lb1.titles).toEqual(["read HAProxy", "read HAProxy"]);
  });

  it.each([
    [["foreign=yes"], "auto", "lb2 already has an HAProxy that belt did not set up"],
    [['listener=[::]:80 users:(("nginx",pid=7,fd=6))'], "auto", "nginx already listens on port 80 of lb2"],
    [["listener=127.0.0.1:80"], "auto", "another program already listens on port 80 of lb2"],
    [["missing=socat"], "auto", "lb2 lacks socat, and has no apt"],
    [["apt=yes", "missing=haproxy"], "never", "lb2 lacks haproxy, and engine.install is never"],
  ] as const)("is refused on a machine that tells %j", async (says, install, message) => {
    const { lb2, ensure, inspect } = openBalancer({ install });
    lb2.says = says;
    expect((await inspect()).problems).toMatchObject([{ message }]);
    await expect(ensure()).rejects.toMatchObject({ code: "host.unfit", message });
    expect(new Set(lb2.titles)).toEqual(new Set(["read HAProxy"]));
  });

  it("says why HAProxy refuses a configuration, and still changes the other machine", async () => {
    const { lb1, lb2, kind, at, ensure } = openBalancer();
    await ensure();
    lb1.refusal =
      "[NOTICE]   (7) : haproxy version is 1.8\n[ALERT]    (7) : unknown keyword 'x'\n[ALERT]    (7) : Fatal errors";
    const message = "HAProxy on lb1 refuses the configuration: unknown keyword 'x'";
    await expect(kind.driver.drain(await at(), [node1], signal)).rejects.toMatchObject({ message });
    expect([drained(lb1), drained(lb2)]).toEqual([[], ["node1"]]);
  });

  it("changes no machine while one has records in a newer format", async () => {
    const { lb1, lb2, kind, at, ensure, inspect } = openBalancer();
    await ensure();
    const found = await at();
    lb2.config = lb2.config?.replace('"format":1,"revision"', '"format":2,"generation"');
    const before = [lb1.config, lb2.config];
    for (const work of [ensure, inspect, () => kind.driver.drain(found, [node1], signal)])
      await expect(work()).rejects.toMatchObject({ code: "state.newer", message: expect.stringContaining("lb2") });
    expect([lb1.config, lb2.config]).toEqual(before);
  });

  it("loses neither of two drains at once", async () => {
    const { lb1, kind, at, ensure } = openBalancer();
    await ensure();
    const found = await at();
    await Promise.all([node1, node2].map((node) => kind.driver.drain(found, [node], signal)));
    expect(drained(lb1)).toEqual(["node1", "node2"]);
  });

  it("counts the connections of all machines, and finds a target unhealthy if one of them does", async () => {
    const { lb1, lb2, kind, at, ensure } = openBalancer();
    await ensure();
    await kind.driver.drain(await at(), [node1, node2], signal);
    [lb1.says, lb2.says] = [["open=10.0.0.1:8080 2"], ["open=10.0.0.1:8080 3"]];
    lb2.check = (weight) => `DOWN,${weight},L4TOUT,`;
    const health = [{ port: 80, status: "unhealthy", detail: "the connection timed out" }];
    expect(await kind.driver.targets(await at(), signal)).toEqual([
      { id: node1.id, state: "draining", connections: 5, health },
      { id: node2.id, state: "out", connections: 0, health },
    ]);
  });

  it("goes on without a silent machine, which later gets what it has missed", async () => {
    const { lb1, lb2, kind, at, ensure, notes } = openBalancer();
    await ensure();
    lb1.isSilent = true;
    await kind.driver.drain(await at(), [node1], signal);
    expect(notes().join()).toMatch(/not updated.*lb1 does not answer/);
    lb1.isSilent = false;
    expect(await kind.driver.targets(await at(), signal)).toMatchObject([{ state: "in" }, { state: "in" }]);
    expect(await ensure({ onlyFollows: true, service: new Map() })).toEqual(["update HAProxy on lb1"]);
    expect([drained(lb1), drained(lb2)]).toEqual([["node1"], ["node1"]]);
  });

  it("is not taken for absent while no machine answers, and lets up go on", async () => {
    const { lb2, kind, at, change, ensure, inspect } = openBalancer();
    await ensure();
    change("lb1", { state: { kind: "stopped" } });
    lb2.isSilent = true;
    expect((await at()).balancer.addresses).toEqual(["203.0.113.9"]);
    expect([await inspect(), await ensure()]).toEqual([
      { changes: [], warnings: [expect.stringContaining("it is unknown whether HAProxy")] },
      [],
    ]);
    await expect(kind.driver.drain(await at(), [node1], signal)).rejects.toMatchObject({ code: "ssh.unreachable" });
    change("lb2", { state: { kind: "stopped" } });
    expect((await at()).balancer.addresses).toEqual(["203.0.113.8", "203.0.113.9"]);
  });

  it("gives a new machine the others' settings, not those of a file that was not applied, and only then its address", async () => {
    const { lb2, at, ensure } = openBalancer();
    await ensure();
    lb2.config = undefined;
    expect((await at()).balancer.addresses).toEqual(["203.0.113.8"]);
    const edited = { ...balancer, proxyProtocol: true };
    expect(await ensure({ onlyFollows: true, balancer: edited })).toEqual(["set up HAProxy on lb2"]);
    expect(lb2.setup).toMatchObject({ proxyProtocol: false, servers: [{ name: "node1" }, { name: "node2" }] });
    expect((await at()).balancer.addresses).toEqual(["203.0.113.8", "203.0.113.9"]);
  });

  it("is set up by other commands than up only if all its machines were replaced", async () => {
    const { lb1, places, ensure } = openBalancer();
    expect(await ensure({ onlyFollows: true })).toEqual([]);
    places.set("HAProxy on edge", { at: "haproxy", group: "edge" });
    await ensure({ onlyFollows: true });
    expect(addresses(lb1)).toEqual(["10.0.0.1", "10.0.0.2"]);
  });

  it("follows a target's address, and keeps that of one that is off", async () => {
    const { lb1, change, ensure } = openBalancer();
    await ensure();
    change("node1", { privateAddress: "10.0.0.7" });
    change("node2", { state: { kind: "stopped" }, privateAddress: undefined });
    await ensure({ onlyFollows: true });
    expect(addresses(lb1)).toEqual(["10.0.0.7", "10.0.0.2"]);
  });

  it("uses public addresses if the swarm does, and for a target at another provider", async () => {
    const [open, mixed] = [openBalancer({ advertise: "public" }), openBalancer()];
    mixed.change("node2", { provider: "ssh" });
    await Promise.all([open.ensure(), mixed.ensure()]);
    expect(addresses(open.lb1)).toEqual(["203.0.113.1", "203.0.113.2"]);
    expect(addresses(mixed.lb1)).toEqual(["10.0.0.1", "203.0.113.2"]);
  });

  it("is removed where it can be, with a note for a machine that is silent", async () => {
    const { lb1, lb2, kind, ensure, notes } = openBalancer();
    await ensure();
    lb1.isSilent = true;
    expect(await kind.remove("c1", signal)).toEqual(["HAProxy on lb2"]);
    expect([lb2.config, notes().at(-1)]).toEqual([undefined, expect.stringContaining("HAProxy was not removed")]);
  });
});

it("does not take a host that cannot be reached for one that is off", () => {
  const states = [{ kind: "stopped" }, { kind: "failed", reason: "refused", error: new Error("refused") }];
  const silent = states.map((state) => ({ machine: { name: "lb1", state } }));
  expect(proxiesIn({ hosts: [], silent }).map(({ state }) => state)).toEqual(["off", "silent"]);
});
