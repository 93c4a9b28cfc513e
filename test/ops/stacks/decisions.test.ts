import { describe, expect, it } from "vitest";
import { registryAuthFor } from "../../../src/ops/images/login.ts";
import { differences, fieldChanges, replacesTasks } from "../../../src/ops/stacks/differences.ts";
import { diffOf, planStack } from "../../../src/ops/stacks/plan.ts";
import { targetOf } from "../../../src/ops/stacks/rollback.ts";
import { packed, surplus } from "../../../src/swarm/stacks/revisions.ts";
import { stackLabel } from "../../../src/swarm/stacks/spec.ts";
import { Secret } from "../../../src/util/secret.ts";

const aSpec = (Name: string, ContainerSpec = {}, rest = {}) => ({
  Name,
  Labels: { [stackLabel]: "shop" },
  TaskTemplate: { ContainerSpec: { Image: "web:1", ...ContainerSpec } },
  Mode: { Replicated: { Replicas: 1 } },
  ...rest,
});
const aService = (spec, rest = {}) => ({
  id: spec.Name,
  name: spec.Name,
  spec,
  asDeployed: spec,
  update: "",
  jobIteration: 0,
  ...rest,
});
const aStack = (specs, rest = {}) => ({
  name: "shop",
  services: new Map(specs.map((spec) => [spec.Name, aService(spec)])),
  otherServices: [],
  objects: [],
  revisions: [],
  ...rest,
});

describe("the differences of two specs", () => {
  it("leave out what the engine fills in", () => {
    const stored = aSpec("web", { Isolation: "default", Env: [], TTY: false }, { EndpointSpec: { Mode: "vip" } });
    expect(differences(stored, aSpec("web", {}, { Mode: { Replicated: {} } }))).toEqual([]);
  });

  it("leave out the counts that the engine gives a job without replicas", () => {
    const job = (ReplicatedJob: object) => aSpec("job", {}, { Mode: { ReplicatedJob } });
    expect(differences(job({ MaxConcurrent: 1, TotalCompletions: 1 }), job({}))).toEqual([]);
    expect(differences(job({ MaxConcurrent: 2, TotalCompletions: 2 }), job({}))).toHaveLength(2);
  });

  it.each([
    [{ StopGracePeriod: 0 }, {}, { field: "stop_grace_period", from: undefined, to: "0s" }, true],
    [{}, { Mode: { Replicated: { Replicas: 0 } } }, { field: "deploy.replicas", from: "1", to: "0" }, false],
    [{}, { UpdateConfig: { Parallelism: 0 } }, { field: "deploy.update_config.parallelism", to: "0" }, false],
    [{ Labels: { camelCase: "" } }, {}, { field: "labels.camelCase", to: "" }, true],
    [{ Env: ["DB_URL=plain"] }, {}, { field: "environment.DB_URL", to: "(hidden)" }, true],
    [
      { Mounts: [{ Type: "volume", Source: "v", Target: "/a.b" }] },
      {},
      { field: "volumes[/a.b]", to: "source=v type=volume" },
      true,
    ],
  ])("show %j %j", (inner, outer, change, restarts) => {
    const changed = differences(aSpec("web"), aSpec("web", inner, outer));
    expect([fieldChanges(changed), replacesTasks(changed)]).toEqual([[change], restarts]);
  });
});

describe("a plan", () => {
  const desired = (services, rest = {}) => ({
    salt: "s",
    services,
    networks: [],
    stored: [],
    logins: new Map(),
    credentials: [],
    ...rest,
  });
  const data = { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] };
  const port = { EndpointSpec: { Ports: [{ PublishedPort: 80, TargetPort: 80 }] } };

  it.each([
    [aStack([aSpec("web")]), aSpec("web", {}, { Mode: { Global: {} } }), "cannot change the mode"],
    [aStack([], { otherServices: [aService(aSpec("web"))] }), aSpec("web"), "does not belong to this stack"],
    [aStack([]), aSpec("web", { Secrets: [{ SecretName: "key" }] }), "needs the secret key"],
    [aStack([aSpec("old", {}, port)]), aSpec("web", {}, port), "port 80/tcp: old already publishes that port"],
    [aStack([aSpec("db", data)]), aSpec("pg", data), "volume data: db still mounts it"],
  ])("refuses what would fail halfway (%#)", (live, spec, message) => {
    expect(() => planStack(live, desired([spec]), () => false)).toThrow(message);
  });

  it("lets a new service share Docker's socket with one that is left over", () => {
    const socket = { Mounts: [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/s" }] };
    expect(planStack(aStack([aSpec("a", socket)]), desired([aSpec("b", socket)]), () => false).keeps).toEqual(["a"]);
  });

  it("refuses an empty secret by its own name", () => {
    const stored = [{ kind: "secret", name: "key_12", spec: { Labels: { "belt.content": "12" } } }];
    expect(() => planStack(aStack([]), desired([], { stored }), () => false)).toThrow("secret key has 0 bytes");
  });

  it("passes a port on from a pruned service", () => {
    const plan = planStack(aStack([aSpec("old", {}, port)]), desired([aSpec("web", {}, port)]), () => true);
    expect(diffOf(plan).services.map(({ action }) => action)).toEqual(["create", "remove"]);
  });

  it("sends a new login without a restart, and does not show it", () => {
    const logins = new Map([["web", new Secret("hush")]]);
    const diff = diffOf(planStack(aStack([aSpec("web")]), desired([aSpec("web")], { logins }), () => false));
    expect(diff.services).toMatchObject([{ action: "update", restarts: false }]);
    expect(JSON.stringify(diff)).not.toContain("hush");
  });
});

it.each([
  ["nginx", "hub"],
  ["index.docker.io/me/web:1", "hub"],
  ["localhost:1/web", "own"],
  ["localhost:2/web", undefined],
  ["docker.io.example.com/web", undefined],
])("finds the login for %s", (image, user) => {
  const password = new Secret("???>>>");
  const registries = [
    { server: "docker.io", username: "hub", password },
    { server: "localhost:1", username: "own", password },
  ];
  const header = registryAuthFor({ engine: { registries } }, image)?.reveal();
  expect(header && JSON.parse(Buffer.from(header, "base64url").toString()).username).toBe(user);
  expect(header ?? "").not.toMatch(/[+/]/);
});

describe("revisions", () => {
  const services = (version: number) => [aSpec("web", { Image: `web:${version}` })];
  const contentOf = (version: number) => ({ salt: "s", services: services(version), networks: [] });
  const history = (states: string[], stack = "shop", bytes = 0) =>
    states
      .map((state, index) => {
        const data = bytes > 0 ? Buffer.alloc(bytes) : packed(contentOf(index + 1));
        return { stack, state, number: index + 1, config: { data, version: index, labels: {} } };
      })
      .reverse();

  it.each([
    [["good", "good"], 2, 1],
    [["good", "good"], 9, 2], // changed with plain docker
    [["good"], 9, 1],
    [["good", "good", "failed"], 2, 2], // Docker has rolled back already
    [["good", "failed", "good"], 3, 1],
    [["good", "good", "unfinished"], 3, 2],
  ])("%j with version %i running go back to %i", (states, running, number) => {
    const live = aStack(services(running), { revisions: history(states), content: contentOf(states.length) });
    expect(targetOf(live, undefined).number).toBe(number);
  });

  it("keep the last good one through any number of failures", () => {
    expect(
      surplus(history(["good", "failed", "failed", "failed", "failed"]), "shop", 1).map(({ number }) => number),
    ).toEqual([2]);
  });

  it("stay under 1 MiB for all stacks together", () => {
    const all = ["shop", "blog"].flatMap((stack) => history(["good", "good"], stack, 250_000));
    expect(surplus(all, "shop", 400_000).map(({ stack, number }) => `${stack} ${number}`)).toEqual([
      "shop 1",
      "blog 1",
    ]);
  });
});
