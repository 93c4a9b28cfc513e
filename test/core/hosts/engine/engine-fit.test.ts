import { describe, expect, it } from "vitest";
import type { EngineSpec } from "../../../../src/config/types.ts";
import { configureEngine } from "../../../../src/core/hosts/engine/configure-engine.ts";
import { fitnessByLabel, misfitsOf } from "../../../../src/core/hosts/engine/misfits.ts";
import type { HostFacts } from "../../../../src/core/hosts/inspect/facts.ts";
import { hostNetworkIn } from "../../../../src/core/hosts/inspect/host-network.ts";
import { daemonJsonFile, fitFile, ownedFile } from "../../../../src/core/hosts/steps/paths.ts";
import type { StepContext } from "../../../../src/core/hosts/steps/step.ts";
import { surroundingsOf } from "../../../../src/core/plan/bridge-pools.ts";
import { reportOf } from "../../../../src/util/finding.ts";
import { Secret } from "../../../../src/util/secret.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { anyEngine, bareHost, contextOver, engineThat, machine } from "../../../support/step-context.ts";
import { aSpec } from "../../../support/world.ts";

interface Host {
  readonly network?: Readonly<Record<string, readonly string[]>>;
  readonly files?: Readonly<Record<string, object | undefined>>;
  readonly facts?: Partial<HostFacts>;
  readonly engine?: Partial<EngineSpec>;
  readonly context?: Partial<StepContext>;
}

/** Configures an engine; resolves with the files that were written, and with the facts afterwards. */
async function configure({ network, files = {}, facts, engine, context }: Host) {
  const said = {
    "service.LoadState": "loaded",
    "service.ActiveState": facts?.engineActive ? "active" : "inactive",
    ...Object.fromEntries(Object.entries(files).map(([key, value]) => [key, btoa(JSON.stringify(value ?? {}))])),
  };
  const stdout = Object.entries(said).map(([key, value]) => `belt.${key}=${value}\n`);
  const connection = new ScriptedConnection([
    { command: "read the engine's configuration", answer: { stdout: stdout.join("") } },
    { command: "# beltkit: configure the engine", answer: {} },
  ]);
  const reported = new Map(Object.entries({ link: ["eth0 1500"], ...network }));
  const acting = contextOver(connection, {
    facts: { ...bareHost, engineVersion: "26.1.5", network: hostNetworkIn(reported), ...facts },
    engineSpec: { ...anyEngine, api: "off", ...engine },
    engine: engineThat({
      version: () => ({ version: "26.1.5", apiVersion: "1.45", os: "linux", architecture: "amd64" }),
    }),
    isNode: true,
    ...context,
  });
  const { act, restarts = false } = await configureEngine.look(acting, AbortSignal.timeout(60_000));
  if (!restarts) await act?.(acting, AbortSignal.timeout(60_000));
  const written = (file: string) => {
    const text = new RegExp(`^stage ${file} (\\S+)`, "m").exec(connection.commands[1]?.stdin ?? "")?.[1];
    return text && JSON.parse(atob(text));
  };
  const [daemonJson, owned, fit] = [daemonJsonFile, ownedFile, fitFile].map(written);
  return { files: { daemonJson, owned, fit }, keys: daemonJson ?? {}, restarts, facts: acting.facts };
}

const poolsOn = async (host: Host): Promise<string | undefined> =>
  (await configure(host)).keys["default-address-pools"]?.map(({ base }: { base: string }) => base).join(" ");
const spec = aSpec([]);
const operators = (...networks: readonly string[]) => {
  const firewall = { operators: networks, engineForMembers: true, engineForOperators: false, publish: [] };
  return { surroundings: surroundingsOf({ ...spec, firewall }) };
};
const proxy = { http: new Secret("http://me:pw@172.18.0.9:3128"), https: new Secret("http://tls.example"), no: [] };
const running = { engineActive: true };
const narrow = { link: ["eth0 1400"] };
const mtu = (bytes: number) => ({ "com.docker.network.driver.mtu": String(bytes) });
const rotation = { "max-size": "20m", "max-file": "5" };

describe("the bridges of a new engine", () => {
  it.each<[string, Host]>([
    ["the operator", { network: { client: ["172.18.200.1"] } }],
    ["a DNS server", { network: { dns: ["172.18.0.53"] } }],
    ["a route in another table", { network: { route: ["172.18.4.0/24 dev wg0 table 52"] } }],
    ["firewall.operators", { context: operators("172.18.200.0/24") }],
    ["the proxy", { context: { surroundings: surroundingsOf({ ...spec, engine: { ...spec.engine, proxy } }) } }],
  ])("avoid %s", async (_, host) => {
    expect(await poolsOn(host)).toBe(
      "172.17.0.0/16 172.19.0.0/16 172.20.0.0/14 172.24.0.0/14 172.28.0.0/14 192.168.0.0/16",
    );
  });

  it("stay where they are if only default routes and the engine's own bridges are there", async () => {
    const route = ["default via 10.0.0.1 dev eth0", "128.0.0.0/1 dev tun0", "172.17.0.0/16 dev docker0 scope link"];
    const network = { route: [...route, "local 172.17.0.1 dev docker0 table local"], dns: ["172.17.0.1"] };
    expect(await poolsOn({ network, context: operators("0.0.0.0/0") })).toBeUndefined();
  });

  it("leave the private networks if the host reaches all of them, and overlay pools learn of that", async () => {
    const route = ["172.16.0.0/12 via 10.0.0.1 dev eth0", "192.168.0.0/16 via 10.0.0.1 dev eth0"];
    expect(await poolsOn({ network: { route } })).toBe("198.19.0.0/16");
    expect((await configure({ network: { route } })).facts.networks).toEqual(["198.19.0.0/16"]);
  });

  it("are the user's, unless these cut the host off", async () => {
    const own = { "default-address-pools": [{ base: "172.18.0.0/16", size: 24 }] };
    expect(await poolsOn({ engine: { daemon: own }, context: operators("172.16.0.0/12") })).toBe("172.18.0.0/16");
    expect(await poolsOn({ files: { daemonJson: own }, network: { dns: ["172.19.0.1"] } })).toBe("172.18.0.0/16");
    const network = { client: ["172.18.200.1"] };
    for (const host of [{ engine: { daemon: own } }, { files: { daemonJson: own } }])
      await expect(configure({ ...host, network })).rejects.toThrow("172.18.0.0/16 overlaps 172.18.200.1");
  });
});

describe("the MTU of a new engine", () => {
  it("is that of the link with overlay traffic, and for bridges also that of the way out", async () => {
    const { keys, facts } = await configure({
      network: { link: ["eth0 1460", "wg0 1420", "eth1 1400"], route: ["default via 192.0.2.1 dev eth1"] },
      context: { surroundings: { destinations: [], dataPath: "wg0" } },
    });
    expect(keys).toMatchObject({ mtu: 1400, "default-network-opts": { overlay: mtu(1420), bridge: mtu(1400) } });
    expect(facts.gateway).toEqual({ mtu: 1400, subnet: undefined });
  });

  it("is set only for bridges before 24, and not at all on wide links", async () => {
    const old = await configure({ network: narrow, facts: { engineVersion: "20.10.24" } });
    expect(old.keys).toEqual({ mtu: 1400, "log-opts": rotation });
    expect((await configure({ network: { link: ["eth0 9001"] } })).keys).toEqual({ "log-opts": rotation });
  });

  it("is reported if other nodes have a larger one, or cannot be told", () => {
    const node = (name: string, link: number, engineVersion = "26.1.5") =>
      fitnessByLabel({ name, link, engineVersion }, anyEngine);
    expect(misfitsOf([node("mg1", 1400), node("node1", 1400)]).map(reportOf)).toEqual([]);
    expect(
      misfitsOf([node("mg1", 1500), node("node1", 1400), node("node2", 1400, "20.10.24")]).map(reportOf),
    ).toMatchObject([
      { what: expect.stringContaining("MTU of 1400, but overlay networks on mg1 use a larger MTU") },
      {
        what: expect.stringContaining(
          "node2 cannot set a default MTU for overlay networks (that needs Docker Engine 24)",
        ),
      },
    ]);
  });
});

it.each<[string, Host, object | undefined]>([
  ["another driver in the file", { engine: { daemon: { "log-driver": "journald" } } }, undefined],
  ["another driver on the host", { files: { daemonJson: { "log-driver": "syslog" } }, network: narrow }, undefined],
  ["a driver in the unit", { facts: { engineFlags: [{ name: "log-driver", value: "syslog", place: "" }] } }, undefined],
  ["options on the host", { files: { daemonJson: { "log-opts": { tag: "a" } } }, network: narrow }, { tag: "a" }],
  ["an earlier cluster", { context: { rotatesLogs: async () => false } }, undefined],
])("log rotation gives way to %s", async (_, host, options) => {
  expect((await configure(host)).keys["log-opts"]).toEqual(options);
});

describe("an engine that runs", () => {
  const network = { ...narrow, client: ["172.18.200.1"] };

  it("keeps its fit, from wherever the next operator connects", async () => {
    const { files } = await configure({ network });
    const later = await configure({ files, network: { client: ["172.19.0.7"] }, facts: running });
    expect(later).toMatchObject({ restarts: false, files: { daemonJson: undefined }, facts: { fittedMtu: 1400 } });
  });

  it.each<[string, Host]>([
    ["in a swarm", { facts: { ...running, swarmState: true } }],
    ["as an earlier release configured it", { facts: running, files: { configured: {} } }],
  ])("%s is left alone", async (_, host) => {
    expect(await configure({ ...host, network })).toMatchObject({ restarts: false, files: { daemonJson: undefined } });
  });

  it("on an adopted host gets a free gateway bridge without a restart, and is restarted only for its overlays", async () => {
    const context = { machine: { ...machine, given: { taken: true } as never } };
    const route = ["172.17.0.0/16 dev docker0"];
    const wide = await configure({ context, facts: running, network: { client: network.client, route } });
    expect(wide).toMatchObject({ restarts: false, facts: { gateway: { subnet: "172.19.0.0/20" } } });
    expect(await configure({ context, facts: running, network })).toMatchObject({ restarts: true });
  });
});
