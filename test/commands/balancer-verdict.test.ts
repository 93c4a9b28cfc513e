import { describe, expect, it } from "vitest";
import "../../src/core/health/traffic-damage.ts"; // virtual time does not wait for code that is being loaded
import "../../src/core/resources/haproxy/index.ts";
import "../../src/ops/apply/only-firewalls.ts";
import { BeltError } from "../../src/util/errors.ts";
import { accepting, groupsOf, openInWorld } from "../support/in-world.ts";
import { memoryStore } from "../support/memory-store.ts";
import { openWatched } from "../support/watched-world.ts";
import { convertInRealTime } from "../support/world/convert.ts";
import { stacksIn } from "../support/world/stacks.ts";

convertInRealTime();
const { signal } = new AbortController();
const dns = "dns: { provider: world, zone: shop.test, ttl: 1, records: { www: balancer, db: node1 } }\n";
const fileOf = (settings = "ports: [80]", workers = "node[1:2]") =>
  `balancer: { groups: [workers], ${settings} }\n${dns}${groupsOf("mg1", workers)}`;
const errorOf = (command) =>
  command.then(
    ({ failures }) => failures[0]?.error,
    (error) => error,
  );
const problemsOf = async (one) =>
  (await one.health(await one.observe({ swarm: true }, signal), {}, signal))
    .filter(({ name }) => name === "balancer" || name === "dns")
    .map(({ kind, code, subject, fix }) => `${kind} ${code} ${subject}: ${fix}`);

/** A cloud's balancer before a server that expects no PROXY header. */
async function open(own = {}) {
  const probePort = async () => !world.world().balancer.proxyProtocol;
  const world = await openInWorld(fileOf(), { balances: true, hasPower: true }, memoryStore(), { probePort, ...own });
  const deploy = async (web = {}) => {
    const services = { web: { image: "localhost:1/web:1", ports: ["80:80"], ...web } };
    return await stacksIn(world).deploy(await stacksIn(world).write("shop", JSON.stringify({ services })), {});
  };
  await world.up();
  await deploy();
  await world.wait(60_000);
  return {
    ...world,
    deploy,
    edit: (...parts) => world.describe(fileOf(...parts)).then(() => errorOf(world.up(true))),
    notes: () => world.events.flatMap((event) => (event.event === "note" ? event.message : [])).join("\n"),
  };
}

describe("an edit of the balancer", () => {
  it.for([
    ["ports: [80], proxyProtocol: true", "turn the PROXY protocol on"],
    ["ports: [80], check: { path: /missing }", "check 80/tcp by a request for /missing"],
    ["ports: [{ port: 80, to: 81 }]", "forward 80/tcp to port 81 instead of 80"],
  ])("to %s is taken back before any machine is removed", async ([settings, edit]) => {
    await using world = await open();
    const { ports, proxyProtocol } = world.world().balancer;
    const error = await world.edit(settings, "node1");
    expect(error).toMatchObject({ code: "change.harmful", message: expect.stringContaining(edit) });
    expect(error.message).toContain("has mended it");
    expect(world.world().balancer).toEqual(expect.objectContaining({ ports, proxyProtocol }));
    expect(world.world().machines).toHaveProperty("node2");
  });

  it.for([
    ["proxyProtocol: true", "gives no HTTP or TLS answer"],
    ["check: { path: /missing }", "has no healthy target"],
  ])("to %s that was interrupted before its verdict is reported by the next up", async ([setting, fault]) => {
    await using world = await open();
    await world.describe(fileOf(`ports: [80], ${setting}`));
    const user = new AbortController();
    world.wait(10_000).then(() => user.abort(new BeltError("interrupted", "interrupted")));
    await expect(world.with((one) => one.up(accepting, user.signal))).rejects.toMatchObject({ code: "interrupted" });
    expect(world.notes()).toContain("the edit of the balancer may be in effect without having been checked");
    await world.wait(30_000);
    await world.up();
    expect(world.notes()).toContain(`port 80 of the balancer ${fault}. An interrupted command`);
  });

  it("of its groups is taken back if the new targets pass their checks, and answer no client", async () => {
    let isServing = () => true;
    await using world = await open({ probePort: async () => isServing() });
    isServing = () => Object.values(world.world().balancer.targets).some(({ name, isIn }) => isIn && name === "node1");
    await world.describe(fileOf().replace("[workers]", "[managers]"));
    expect((await errorOf(world.up())).message).toContain("stop sending traffic to the group workers");
    expect(isServing()).toBe(true);
  });

  it.for([
    ["if an outage is allowed", { allowOutage: true }, "now port 80 of the balancer no longer answers"],
    ["if no request passed before", { probePort: async () => false }, "test port 80 of the balancer yourself"],
  ])("is kept %s", async ([, own, note]) => {
    await using world = await open(own);
    expect(await world.edit("ports: [80], proxyProtocol: true")).toBeUndefined();
    expect([world.world().balancer.proxyProtocol, world.notes()]).toEqual([true, expect.stringContaining(note)]);
  });

  it.for(["ports: [80], check: { path: /ping }", "ports: [443]"])("to %s passes, with few calls", async (settings) => {
    await using world = await open();
    const calls = [];
    world.watch((call) => calls.push(call));
    expect(await world.edit(settings)).toBeUndefined();
    expect(calls.filter((call) => call === "balancer targets").length).toBeLessThan(20);
  });
});

describe("a port that dies during a deploy", () => {
  it("fails it, if its service no longer publishes the port", async () => {
    await using world = await open();
    expect((await errorOf(world.deploy({ ports: ["81:80"] }))).message).toContain(
      "port 80 of the balancer has no healthy target",
    );
  });

  it.for([
    [60, undefined],
    [600, "change.harmful"],
  ])("is waited for, if its checks pass and it fails %i requests", async ([failures, code]) => {
    let isServing = () => true;
    await using world = await open({ probePort: async () => isServing() });
    let failed = 0;
    isServing = () => !JSON.stringify(world.world().services).includes("V=2") || failed++ >= failures;
    expect((await errorOf(world.deploy({ environment: ["V=2"] })))?.code).toBe(code);
    expect(world.notes().includes("failed requests after the new tasks had started")).toBe(!code);
  });

  it.for([
    [403, undefined],
    [502, "change.harmful"],
  ])("is named if it now answers with %i", async ([status, code]) => {
    let isNew = () => false;
    await using world = await open({ probePort: async () => (isNew() ? status : 200) });
    isNew = () => JSON.stringify(world.world().services).includes("V=2");
    const error = await errorOf(world.deploy({ environment: ["V=2"] }));
    expect(error?.code).toBe(code);
    expect(error?.message ?? world.notes()).toContain(`answers with status ${status} instead of 200`);
  });

  it("is only mentioned if its service is scaled to 0", async () => {
    await using world = await open();
    expect(await errorOf(world.deploy({ deploy: { replicas: 0 } }))).toBeUndefined();
    expect(world.notes()).toContain("no task is meant to run behind it");
  });
});

describe("DNS records", () => {
  const without =
    (name) =>
    ({ records }) => ({ records: records.filter((set) => set.name !== name) });

  it("are a problem if they are missing or lead nowhere, and unknown if they cannot be listed", async () => {
    await using world = await open();
    world.change(without("www"));
    world.change(({ records }) => ({
      records: records.map((set) => (set.name === "db" ? { ...set, values: ["192.0.2.99"] } : set)),
    }));
    expect(await world.with(problemsOf)).toEqual([
      "problem dns.missing www.shop.test: belt up",
      "problem dns.dead-address db.shop.test: belt up",
    ]);
    await world.up();
    expect(await world.with(problemsOf)).toEqual([]);
    world.change(() => ({ traffic: { broken: "dns" } }));
    expect(await world.with(problemsOf)).toEqual([expect.stringContaining("unknown dns.unknown")]);
  });

  it("fail a command after whose change a name no longer resolves", async () => {
    await using world = await open();
    world.watch((call) => call === "dns change" && world.change(without("www")));
    await world.describe(fileOf().replace("ttl: 1", "ttl: 2"));
    expect((await errorOf(world.up())).message).toContain("www.shop.test has no DNS record");
  });
});

/** HAProxy on lb1 and lb2. On the machines in `squatted`, nginx has its port once they were restarted. */
async function openProxies(more = "") {
  const groups = `${groupsOf("mg1", "node1")}  edge: { role: none, machines: "lb[1:2]" }\n`;
  const world = await openWatched(groups);
  const { ann } = world;
  const [configs, stopped, squatted, notes] = [new Map(), new Set(), new Set(), []];
  const report = (name, script) => {
    const [, sent] = /^stage \S+beltkit\.cfg (\w\S*)/m.exec(script) ?? [];
    if (sent) stopped.delete(name);
    if (sent) configs.set(name, sent);
    if (!configs.has(name)) return [];
    const [text, saved] = [atob(configs.get(name)), ["boot=yes", `config=${configs.get(name)}`]];
    if (squatted.has(name) && world.world().ledger.includes(`restart ${name}`))
      return [...saved, 'listener=*:80 users:(("nginx",pid=7,fd=6))', "unit=80 nginx.service"];
    const servers = [...text.matchAll(/^ {2}server (\S+) \S+ weight (\d)/gm)].map(
      ([, id, weight]) => `server=port-80,${id},UP,${weight},L4OK,`,
    );
    return stopped.has(name) ? saved : [...saved, `running=${/description (\w+)/.exec(text)[1]}`, ...servers];
  };
  const { connect } = ann.deps;
  ann.deps.emit = ({ message }) => notes.push(message);
  ann.deps.connect = async (...args) => {
    const host = await connect(...args);
    const exec = async (argv, options) => {
      if (!/^# beltkit: \w+ HAProxy/.test(options.stdin)) return await host.exec(argv, options);
      return {
        code: 0,
        stderr: "",
        stdout: report(host.name, options.stdin)
          .map((line) => `belt.${line}\n`)
          .join(""),
      };
    };
    return { ...host, exec };
  };
  await ann.describe(
    `watch: { notify: { command: tell } }\nbalancer: { on: edge, groups: [workers], ports: [80] }\n${more}${groups}`,
  );
  await ann.up();
  world.news();
  const restart = (...names) => errorOf(ann.with((one) => one.machines.restart(names, {}, signal)));
  return { ...world, configs, stopped, squatted, restart, notes: () => notes.join("\n") };
}

describe("the balancer's own machines", () => {
  it("are a problem while HAProxy is stopped or they are off, until belt up", async () => {
    await using world = await openProxies();
    world.stopped.add("lb1");
    world.powerOff("lb2");
    expect(await world.ann.with(problemsOf)).toEqual([
      "problem balancer.proxy-stopped lb1: belt up",
      "problem balancer.machine-off lb2: belt up",
    ]);
    await world.ann.up();
    expect(await world.ann.with(problemsOf)).toEqual([]);
  });

  it.for(["", "rollout: { pauseOnFailure: false }\n"])(
    "halt a restart at the first that does not serve again %j",
    async (more) => {
      await using world = await openProxies(more);
      world.squatted.add("lb1").add("lb2");
      for (const _ of ["first", "again"]) {
        expect((await world.restart("lb1", "lb2")).message).toContain("nginx listens on port 80");
        expect(world.news()).toEqual(["restart lb1"]);
      }
      expect(await world.restart("node1")).toBeUndefined();
    },
  );

  it("hold a restart up only once for a target that was away, while none of them can be asked", async () => {
    await using world = await openProxies();
    world.change(() => ({ tasks: [{ on: "node1", service: "web" }] }));
    world.powerOff("lb1");
    world.powerOff("lb2");
    expect(await world.restart("node1")).toBeUndefined();
    expect(world.notes().match(/\(8 s of .* needs time to check node1/g)).toHaveLength(1);
  });

  it("are announced, and then removed, if no other one works", async () => {
    await using world = await openProxies();
    expect(await world.restart("lb1", "lb2")).toBeUndefined();
    expect(world.notes()).not.toContain("requests will fail");
    world.powerOff("lb1");
    expect(await errorOf(world.ann.with((one) => one.machines.remove(["lb2"], accepting, signal)))).toBeUndefined();
    expect(world.notes()).toContain("no HAProxy besides that on lb2 serves port 80: requests will fail");
  });

  it("have HAProxy started by the watcher, which alerts if it cannot", async () => {
    await using world = await openProxies();
    world.squatted.add("lb1");
    await world.restart("lb1");
    await using _ = world.ann.watch();
    for (const _ of ["first", "again"]) {
      world.stopped.add("lb2");
      await world.minutes(2);
      expect(world.stopped.size).toBe(0);
    }
    const alertsOf = (name) => world.alerts.filter((one) => one.includes(name));
    expect(alertsOf("lb1")).toEqual([expect.stringContaining("sudo systemctl disable --now nginx.service && belt up")]);
    expect(alertsOf("lb2").map((one) => one.split(":")[0])).toEqual(["begins", "ends", "begins", "ends"]);
  });
});

it("says that a new balancer in front of a running service was not judged", async () => {
  await using world = await open();
  expect(world.notes()).not.toContain("no earlier result");
  await world.describe(groupsOf("mg1", "node[1:2]"));
  await world.up(true);
  expect(await world.edit()).toBeUndefined();
  expect(world.notes()).toContain("test port 80 of the balancer yourself: belt has no earlier result");
});
