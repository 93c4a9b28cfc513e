import { connect } from "node:net";
import path from "node:path";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { openEngine } from "../../../src/swarm/api/client.ts";
import { infoSchema } from "../../../src/swarm/api/info.ts";
import type { Engine, InitRequest, JoinRequest } from "../../../src/swarm/engine.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { BeltError } from "../../../src/util/errors.ts";
import { Secret } from "../../../src/util/secret.ts";
import { FakeClock } from "../../support/clock.ts";
import { FakeDaemon } from "../../support/fake-daemon.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const signal = new AbortController().signal;
const inactive = {
  NodeID: "",
  NodeAddr: "",
  LocalNodeState: "inactive",
  ControlAvailable: false,
  Error: "",
  RemoteManagers: null,
};
const info = { ID: "e1", Name: "node1", ServerVersion: "26.1.5", ContainersRunning: 2, Swarm: inactive };

const init: InitRequest = {
  advertiseAddress: "10.0.0.1",
  dataPathAddress: "10.0.0.1",
  listenAddress: "10.0.0.1:2377",
  addressPools: [{ base: "10.20.0.0/16", size: 24 }],
  autolock: false,
  certExpiryHours: 2160,
  labels: { "belt.cluster-id": "c1" },
};

const join: JoinRequest = {
  advertiseAddress: "10.0.0.2",
  dataPathAddress: "10.0.0.2",
  listenAddress: "10.0.0.2:2377",
  managers: ["10.0.0.1:2377"],
  token: new Secret("SWMTKN-1-abc-def"),
};

const rawNode = {
  ID: "n1",
  Version: { Index: 9 },
  Spec: { Name: "kept", Labels: { disk: "ssd" }, Role: "manager", Availability: "drain" },
  Description: { Hostname: "node1", Engine: { EngineVersion: "26.1.5" } },
  Status: { State: "ready", Addr: "10.0.0.1" },
  ManagerStatus: { Leader: true, Reachability: "reachable", Addr: "10.0.0.1:2377" },
};

let daemon: FakeDaemon;
let engine: Engine;

beforeEach(() => {
  daemon = new FakeDaemon();
  daemon.handler = () => ({ body: info });
  engine = openEngine({ name: "node1", dial: daemon.dial, clock: systemClock });
});

afterEach(async () => {
  await engine[Symbol.asyncDispose]();
});

describe("the version of the API", () => {
  it.each([
    ["20.10.24", "1.41", ["/info", "/v1.41/info"]],
    ["26.1.5", "1.45", ["/info", "/v1.45/info"]],
    ["29.1.0", "1.52", ["/info", "/v1.52/info"]],
    ["31.0.0", "1.99", ["/info", "/v1.57/info", "/v1.57/info"]],
  ])("spoken with engine %s, which offers %s, is the newest that both know", async (_engine, offered, paths) => {
    daemon.apiVersion = offered;
    await engine.info(signal);
    await engine.info(signal);
    expect([daemon.requests.map(({ path }) => path), daemon.pings]).toEqual([paths, 0]);
  });

  it("of a newer engine decides nothing, also if its list cannot be read or it wants a version", async () => {
    daemon.apiVersion = "1.99";
    for (const unknown of [{ body: [{ ID: 7 }] }, { status: 400, body: { message: "name a version" } }]) {
      daemon.handler = ({ path }) => (path === "/v1.57/nodes" ? { body: [rawNode] } : unknown);
      await using newer = openEngine({ name: "node1", dial: daemon.dial, clock: systemClock });
      expect(await newer.nodes.list(signal)).toMatchObject([{ id: "n1" }]);
    }
  });

  it("is negotiated once before changes, while their streams open, but no more streams than may be used", async () => {
    daemon.beforePing = () => vi.waitUntil(() => daemon.dials === 4);
    await Promise.all(Array.from({ length: 10 }, () => engine.swarm.leave(false, signal)));
    expect([daemon.dials, daemon.pings]).toEqual([4, 1]);
    expect(new Set(daemon.requests.map(({ path }) => path))).toEqual(new Set(["/v1.45/swarm/leave"]));
  });

  it("below 1.41 is refused by name, before anything is changed", async () => {
    daemon.apiVersion = "1.40";
    daemon.engineVersion = "19.03.15";
    const refusal = {
      code: "engine.unfit",
      message: "node1 runs Docker Engine 19.03.15 with API 1.40, which is too old",
    };
    await expect(engine.swarm.leave(false, signal)).rejects.toMatchObject(refusal);
    expect(daemon.requests).toEqual([]);
    await expect(engine.info(signal)).rejects.toMatchObject(refusal);
  });

  it("is asked for again after a failure", async () => {
    daemon.apiVersion = undefined;
    await expect(engine.info(signal)).rejects.toMatchObject({ code: "engine.unfit" });
    daemon.apiVersion = "1.45";
    expect((await engine.info(signal)).hostname).toBe("node1");
  });
});

describe("what the engine says of itself", () => {
  it("includes live-restore, which no swarm bears", () => {
    const info = { Swarm: { LocalNodeState: "inactive" }, LiveRestoreEnabled: true };
    expect(infoSchema.parse(info)).toMatchObject({ liveRestore: true, swarm: { state: "inactive" } });
  });

  it("is read when it is in no swarm", async () => {
    const { swarm, ...rest } = await engine.info(signal);
    expect(rest).toEqual({ id: "e1", hostname: "node1", version: "26.1.5", containersRunning: 2 });
    expect(swarm).toEqual({
      state: "inactive",
      nodeId: "",
      nodeAddress: "",
      isManager: false,
      error: "",
      swarmId: undefined,
      managers: [],
    });
  });

  it("is read when it is a manager, with the swarm's id and the managers' addresses", async () => {
    const peers = [{ NodeID: "n1", Addr: "10.0.0.1:2377" }];
    const local = {
      NodeID: "n1",
      LocalNodeState: "active",
      ControlAvailable: true,
      RemoteManagers: peers,
      Cluster: { ID: "s1" },
    };
    daemon.handler = () => ({ body: { ...info, Swarm: local } });
    expect((await engine.info(signal)).swarm).toMatchObject({
      isManager: true,
      swarmId: "s1",
      managers: ["10.0.0.1:2377"],
    });
  });

  it("has no swarm id when the managers have no leader", async () => {
    daemon.handler = () => ({
      body: { ...info, Swarm: { ...inactive, LocalNodeState: "active", Cluster: { ID: "" } } },
    });
    expect((await engine.info(signal)).swarm.swarmId).toBeUndefined();
  });

  it.each([
    ["a node that the engine restarted works, although it still says error", { NodeID: "n1" }, "active"],
    ["without an id, that node is still looking for its managers", {}, "pending"],
    ["with a reason, it is an error", { NodeID: "n1", Error: "no certificate" }, "error"],
  ])("%s", async (_, said, state) => {
    daemon.handler = () => ({ body: { ...info, Swarm: { ...inactive, LocalNodeState: "error", ...said } } });
    expect((await engine.info(signal)).swarm.state).toBe(state);
  });

  it("is refused when it is not what an engine says", async () => {
    daemon.handler = () => ({ body: { Swarm: { LocalNodeState: "sideways" } } });
    await expect(engine.info(signal)).rejects.toMatchObject({
      code: "engine.unfit",
      message: expect.stringContaining("node1: cannot read the engine's reply to GET /info"),
    });
  });
});

describe("the calls that change a swarm", () => {
  it("make one with every address explicit, its pools, and its cluster's label", async () => {
    daemon.handler = () => ({ body: '"n1"' });
    expect(await engine.swarm.init(init, signal)).toBe("n1");
    expect(daemon.requests[0]?.body).toEqual({
      ListenAddr: "10.0.0.1:2377",
      AdvertiseAddr: "10.0.0.1",
      DataPathAddr: "10.0.0.1",
      DefaultAddrPool: ["10.20.0.0/16"],
      SubnetSize: 24,
      AutoLockManagers: false,
      Spec: {
        Labels: { "belt.cluster-id": "c1" },
        EncryptionConfig: { AutoLockManagers: false },
        CAConfig: { NodeCertExpiry: 7_776_000_000_000_000 },
      },
    });
  });

  it("refuse pools of different sizes before anything is sent", async () => {
    const addressPools = [
      { base: "10.20.0.0/16", size: 24 },
      { base: "10.21.0.0/16", size: 25 },
    ];
    await expect(engine.swarm.init({ ...init, addressPools }, signal)).rejects.toMatchObject({ code: "spec.invalid" });
    expect(daemon.requests).toEqual([]);
  });

  it("join with the token in the body and nowhere else", async () => {
    await engine.swarm.join(join, signal);
    const [request] = daemon.requests;
    expect(request?.body).toMatchObject({ JoinToken: "SWMTKN-1-abc-def", RemoteAddrs: ["10.0.0.1:2377"] });
    expect(`${request?.path}?${request?.query}`).not.toContain("SWMTKN");
    expect(inspect(join)).not.toContain("SWMTKN-1");
  });

  it("tell a join that goes on in the background from one that failed", async () => {
    daemon.handler = () => ({
      status: 503,
      body: {
        message:
          "Timeout was reached before node joined. The attempt to join the swarm will continue in the background.",
      },
    });
    await expect(engine.swarm.join(join, signal)).rejects.toMatchObject({ code: "swarm.join", retryable: true });
  });

  it("send back a node's whole spec, with only the change in it, for the version that was read", async () => {
    daemon.handler = ({ method }) => ({ body: method === "GET" ? [rawNode] : "" });
    const [node] = await engine.nodes.list(signal);
    expect(node).toMatchObject({
      id: "n1",
      availability: "drain",
      manager: { leader: true, reachability: "reachable" },
    });
    if (node) await engine.nodes.update(node, { availability: "active" }, signal);
    const update = daemon.requests[1];
    expect([update?.path, update?.query.get("version")]).toEqual(["/v1.45/nodes/n1/update", "9"]);
    expect(update?.body).toEqual({ Name: "kept", Labels: { disk: "ssd" }, Role: "manager", Availability: "active" });
  });

  it("list no node that no engine has become yet, unless that is over", async () => {
    const never = { ...rawNode, Description: {}, ManagerStatus: null };
    const body = ["unknown", "down"].map((State) => ({ ...never, ID: `n-${State}`, Status: { State } }));
    daemon.handler = () => ({ body: [rawNode, ...body] });
    expect((await engine.nodes.list(signal)).map(({ id }) => id)).toEqual([rawNode.ID, "n-down"]);
    expect(await engine.nodes.unclaimed(signal)).toEqual(["n-unknown"]);
  });

  it("take no list of nodes from a restarted leader that replays its log", async () => {
    const { Leader: _, ...ManagerStatus } = rawNode.ManagerStatus;
    for (const body of [[], [{ ...rawNode, ManagerStatus }]]) {
      daemon.handler = () => ({ body });
      await expect(engine.nodes.list(signal)).rejects.toMatchObject({ code: "swarm.no-leader", retryable: true });
    }
  });

  it("rotate both tokens without touching the rest of the swarm's spec", async () => {
    const spec = { Name: "default", Labels: {}, Raft: { SnapshotInterval: 10000 } };
    daemon.handler = ({ method }) => ({ body: method === "GET" ? { Version: { Index: 7 }, Spec: spec } : "" });
    await engine.swarm.rotateTokens(signal);
    const update = daemon.requests[1];
    expect(update?.query.toString()).toBe("version=7&rotateWorkerToken=true&rotateManagerToken=true");
    expect(update?.body).toEqual(spec);
  });

  it("set the swarm's labels on the spec that was inspected, and read it again only for another version", async () => {
    const Spec = { Name: "default", Labels: { a: "1" }, Raft: { SnapshotInterval: 10000 } };
    const swarm = { ID: "s", Version: { Index: 7 }, Spec, JoinTokens: { Worker: "w", Manager: "m" } };
    daemon.handler = ({ method }) => ({ body: method === "GET" ? swarm : "" });
    await engine.swarm.setLabels({ b: "2" }, (await engine.swarm.inspect(signal)).version, signal);
    expect(daemon.requests.map(({ body }) => body)).toEqual([undefined, { ...Spec, Labels: { b: "2" } }]);
    await expect(engine.swarm.setLabels({}, 6, signal)).rejects.toMatchObject({ code: "engine.conflict" });
    expect(daemon.requests.map(({ method }) => method)).toEqual(["GET", "POST", "GET"]);
  });

  it("change the swarm's settings even if the lock in it is renewed at that moment", async () => {
    let version = 7;
    daemon.handler = ({ method, query }) => {
      if (method === "GET") return { body: { Version: { Index: version }, Spec: { Labels: { beat: `${version}` } } } };
      if (version === 7) version = 8;
      return query.get("version") === `${version}`
        ? { body: "" }
        : { status: 500, body: { message: "rpc error: code = Unknown desc = update out of sequence" } };
    };
    await engine.swarm.configure({ taskHistory: 2 }, signal);
    expect(daemon.requests.map(({ method, query }) => `${method} ${query.get("version") ?? ""}`.trim())).toEqual([
      ...["GET", "POST 7", "GET", "POST 8"],
    ]);
    expect(daemon.requests.at(-1)?.body).toMatchObject({ Labels: { beat: "8" } });
    daemon.handler = ({ method }) =>
      method === "GET"
        ? { body: { Version: { Index: 1 }, Spec: {} } }
        : { status: 500, body: { message: "update out of sequence" } };
    await expect(engine.swarm.rotateTokens(signal)).rejects.toMatchObject({ code: "engine.conflict" });
  });

  it("read the settings of a swarm made by others, and change only what is asked", async () => {
    const spec = {
      Name: "default",
      Labels: { team: "ops" },
      Raft: { SnapshotInterval: 500, KeepOldSnapshots: 3 },
      Orchestration: { TaskHistoryRetentionLimit: 9 },
      EncryptionConfig: { AutoLockManagers: true },
      CAConfig: { NodeCertExpiry: 3_600_000_000_000, ExternalCAs: [{ Protocol: "cfssl", URL: "https://ca.example" }] },
    };
    const swarm = { ID: "s1", Version: { Index: 7 }, Spec: spec, JoinTokens: { Worker: "w", Manager: "m" } };
    const pools = { DataPathPort: 7789, DefaultAddrPool: ["10.77.0.0/16"], SubnetSize: 26 };
    daemon.handler = ({ method }) => ({ body: method === "GET" ? { ...swarm, ...pools } : "" });
    expect((await engine.swarm.inspect(signal)).settings).toEqual({
      dataPathPort: 7789,
      addressPools: ["10.77.0.0/16"],
      subnetSize: 26,
      autolock: true,
      externalCas: ["https://ca.example"],
      certExpiryHours: 1,
      taskHistory: 9,
      snapshotInterval: 500,
    });
    await engine.swarm.configure({ taskHistory: 0, snapshotInterval: 1000 }, signal);
    const update = daemon.requests.at(-1);
    expect([update?.path, update?.query.toString()]).toEqual(["/v1.45/swarm/update", "version=7"]);
    expect(update?.body).toEqual({
      ...spec,
      Raft: { SnapshotInterval: 1000, KeepOldSnapshots: 3 },
      Orchestration: { TaskHistoryRetentionLimit: 0 },
    });
    daemon.handler = () => ({ body: swarm });
    expect((await engine.swarm.inspect(signal)).settings.dataPathPort).toBe(4789);
  });

  it("take a node that is gone for removed", async () => {
    daemon.handler = () => ({ status: 404, body: { message: "node n9 not found" } });
    await expect(engine.nodes.remove("n9", true, signal)).resolves.toBeUndefined();
    expect(daemon.requests[0]).toMatchObject({ method: "DELETE", path: "/v1.45/nodes/n9" });
  });
});

describe("what a node has to do", () => {
  it("counts tasks that run or are about to, and none that have ended", async () => {
    const states = [
      "running",
      "preparing",
      "assigned",
      "shutdown",
      "failed",
      "complete",
      "rejected",
      "orphaned",
      "remove",
    ];
    daemon.handler = () => ({ body: states.map((State) => ({ Status: { State } })) });
    expect(await engine.tasks.list("n1", signal)).toHaveLength(3);
    expect(JSON.parse(daemon.requests[0]?.query.get("filters") ?? "")).toEqual({ node: ["n1"] });
  });

  it("tells the volumes that live on the node only", async () => {
    const Mounts = [
      { Type: "volume", Source: "data" },
      { Type: "volume", Source: "shared", VolumeOptions: { DriverConfig: { Name: "nfs" } } },
      { Type: "bind", Source: "/srv" },
    ];
    const Spec = { ContainerSpec: { Mounts } };
    daemon.handler = () => ({ body: [{ ServiceID: "s1", Status: { State: "running" }, Spec }] });
    expect(await engine.tasks.list("n1", signal)).toEqual([
      {
        nodeId: "",
        serviceId: "s1",
        slot: 0,
        state: "running",
        isEnding: false,
        isHeld: false,
        localVolumes: ["data"],
        error: "",
        stopGraceMs: undefined,
      },
    ]);
  });

  it("tells what went wrong with a task, and how long its service gives it to stop", async () => {
    const Spec = { ContainerSpec: { StopGracePeriod: 90_000_000_000 } };
    const Status = { State: "preparing", Err: "No such image: web:9" };
    daemon.handler = () => ({ body: [{ ServiceID: "s1", Status, DesiredState: "shutdown", Spec }] });
    expect(await engine.tasks.list("n1", signal)).toMatchObject([
      { isEnding: true, error: "No such image: web:9", stopGraceMs: 90_000 },
    ]);
  });

  it("belongs to services, with where they may run and how many", async () => {
    const Preferences = [{ Spread: { SpreadDescriptor: "node.labels.zone" } }];
    const Placement = { Constraints: ["node.labels.disk==ssd"], MaxReplicas: 2, Preferences };
    const Resources = { Reservations: { NanoCPUs: 500_000_000 } };
    const Ports = [
      { Protocol: "tcp", PublishedPort: 80, PublishMode: "host" },
      { Protocol: "tcp", PublishedPort: 81, PublishMode: "ingress" },
    ];
    daemon.handler = () => ({
      body: [
        {
          ID: "s1",
          ServiceStatus: { RunningTasks: 2, DesiredTasks: 3 },
          Spec: {
            Name: "web",
            Mode: { Replicated: { Replicas: 3 } },
            TaskTemplate: { Placement, Resources, ContainerSpec: { Labels: { "belt.data": "disposable" } } },
            EndpointSpec: { Ports },
          },
          UpdateStatus: { State: "rollback_paused" },
        },
        { ID: "s2", Spec: { Name: "agent", Mode: { Global: {} }, TaskTemplate: {} } },
      ],
    });
    expect(await engine.services.list(signal)).toEqual([
      {
        goal: expect.objectContaining({ kind: "server", replicas: 3, update: "rollback_paused" }),
        isRollback: true,
        id: "s1",
        name: "web",
        isReplicated: true,
        isGlobal: false,
        running: 2,
        desired: 3,
        constraints: ["node.labels.disk==ssd"],
        maxPerNode: 2,
        spreadOver: ["zone"],
        hostPorts: ["80/tcp"],
        meshPorts: ["81/tcp"],
        reserves: { nanoCpus: 500_000_000, memoryBytes: 0 },
        update: "paused",
        note: "none",
        mounts: [],
        dataLabel: "disposable",
      },
      {
        goal: expect.objectContaining({ isGlobal: true, isJob: false }),
        id: "s2",
        name: "agent",
        isReplicated: false,
        isGlobal: true,
        running: 0,
        desired: 0,
        constraints: [],
        maxPerNode: 0,
        spreadOver: [],
        hostPorts: [],
        update: "none",
        note: "none",
        mounts: [],
        reserves: { nanoCpus: 0, memoryBytes: 0 },
      },
    ]);
    daemon.handler = () => ({ body: null });
    expect(await engine.services.list(signal)).toEqual([]);
  });

  it("has a spec that is sent back with all its keys and digits", async () => {
    const text = '{"Name":"web","Labels":{},"New":{"Limit":9223372036854775807,"Share":0.1,"None":null}}';
    daemon.handler = ({ method }) => ({
      body: method === "GET" ? `{"ID":"s1","Version":{"Index":7},"Spec":${text},"More":1}` : {},
    });
    const service = await engine.services.specs("s1", signal);
    expect(service).toMatchObject({ id: "s1", name: "web", version: 7, previous: undefined });
    if (service) await engine.services.replaceSpec(service, service.spec, signal);
    const sent = daemon.requests.at(-1);
    expect([sent?.path, sent?.query.get("version"), sent?.text]).toEqual(["/v1.45/services/s1/update", "7", text]);
    daemon.handler = () => ({ status: 404, body: { message: "service s1 not found" } });
    expect(await engine.services.specs("s1", signal)).toBeUndefined();
  });

  it("tells the latest error of a service, also of tasks that have ended", async () => {
    const status = (Timestamp: string, Err?: string) => ({ Status: { State: "rejected", Timestamp, Err } });
    const [old, last, none] = [
      status("2026-01-01T01", "old"),
      status("2026-01-01T02", "last"),
      status("2026-01-01T03"),
    ];
    daemon.handler = () => ({ body: [last, none, old] });
    expect(await engine.tasks.lastError("s1", signal)).toBe("last");
    daemon.handler = () => ({ body: [none] });
    expect(await engine.tasks.lastError("s1", signal)).toBe("");
  });

  it("is nothing when the engine has no tasks at all", async () => {
    daemon.handler = () => ({ body: null });
    expect(await engine.tasks.list("n1", signal)).toEqual([]);
  });
});

describe("an engine on this host", () => {
  it("is reached through its unix socket, like one behind SSH, and missed by its path", async () => {
    await using folder = await temporaryFolder();
    const socket = path.join(folder.path, "docker.sock");
    await using local = openEngine({ name: "here", dial: async () => connect(socket), clock: systemClock });
    await expect(local.info(signal)).rejects.toMatchObject({
      code: "engine.unreachable",
      message: `here: no answer to GET /info: connect ENOENT ${socket}`,
    });
    await using _listening = await daemon.listen(socket);
    const answers = await Promise.all(Array.from({ length: 10 }, () => local.info(signal)));
    expect(new Set(answers.map(({ hostname }) => hostname))).toEqual(new Set(["node1"]));
    expect(daemon.dials).toBe(0);
  });
});

describe("an engine that does not answer", () => {
  it("fails within the deadline, naming the machine and the call, and keeps no stream", async () => {
    const clock = new FakeClock();
    const slow = openEngine({ name: "node7", dial: daemon.dial, clock, deadlineMs: 5_000 });
    daemon.handler = () => new Promise(() => {});
    const asked = slow.info(signal);
    const seen = asked.catch((error: unknown) => error);
    await expect.poll(() => daemon.requests.length).toBe(1);
    await clock.advance(5_000);
    expect(await seen).toMatchObject({
      code: "engine.unreachable",
      message: "node7: the engine did not answer GET /info within 5 s (to wait longer, use --answer-timeout)",
      retryable: true,
    });
    await expect.poll(() => daemon.open.size).toBe(0);
    await slow[Symbol.asyncDispose]();
  });

  it("is unreachable when the socket cannot be opened, with the reason", async () => {
    const dead = openEngine({
      name: "node7",
      dial: () => Promise.reject(new Error("connect ENOENT /var/run/docker.sock")),
      clock: systemClock,
    });
    await expect(dead.info(signal)).rejects.toMatchObject({
      code: "engine.unreachable",
      message: "node7: no answer to GET /info: connect ENOENT /var/run/docker.sock",
      hint: expect.stringContaining("belt ssh node7"),
    });
  });

  it("leaves an error of the connection as it is", async () => {
    const closed = new BeltError("ssh.closed", "node7 closed the connection");
    const dead = openEngine({ name: "node7", dial: () => Promise.reject(closed), clock: systemClock });
    await expect(dead.info(signal)).rejects.toBe(closed);
  });

  it("is given up with the caller's own reason when the caller aborts", async () => {
    daemon.handler = () => new Promise(() => {});
    const controller = new AbortController();
    const asked = engine.info(controller.signal);
    const seen = asked.catch((error: unknown) => error);
    await expect.poll(() => daemon.requests.length).toBe(1);
    const reason = new BeltError("interrupted", "interrupted");
    controller.abort(reason);
    expect(await seen).toBe(reason);
  });
});
