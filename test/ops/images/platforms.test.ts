import path from "node:path";
import { describe, expect, it } from "vitest";
import { pushImages } from "../../../src/ops/images/push.ts";
import { openRelay } from "../../../src/ops/images/relay.ts";
import { desiredStack } from "../../../src/ops/stacks/desired.ts";
import { openCalls } from "../../../src/swarm/api/client.ts";
import { imageOf } from "../../../src/swarm/stacks/spec.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { testDependencies } from "../../support/dependencies.ts";
import { FakeDaemon } from "../../support/fake-daemon.ts";
import { sha256 } from "../../support/layered-image.ts";
import { indexDigest, type LocalStore, layerFor, localStore } from "../../support/local-store.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const signal = new AbortController().signal;
const name = "localhost:1/web:1";
const both = ["amd64", "arm64"];

/** An arm64 laptop, and a swarm with a node of each of these processors. Its registry has the digest if the image was pulled. */
async function open(local: Omit<LocalStore, "name">, processors = ["amd64"]) {
  const stack = new AsyncDisposableStack();
  const folder = stack.use(await temporaryFolder());
  const socket = path.join(folder.path, "own.sock");
  const laptop = localStore({ ...local, name });
  stack.use(await laptop.listen(socket));
  const loaded: Record<string, string> = {};
  const sessions = processors.map((Arch) => {
    const daemon = new FakeDaemon();
    daemon.handler = ({ path: full, text }) => {
      const call = full.replace("/v1.45", "");
      if (call === "/images/load") loaded[Arch] = /code for \w{5}/.exec(text)?.[0];
      const Platforms = local.listed.map((architecture) => ({ os: "linux", architecture }));
      const body = {
        "/version": { Version: "29", ApiVersion: "1.45", Os: "linux", Arch },
        "/info": { Swarm: { LocalNodeState: "active" } },
        "/images/json": [],
        "/images/load": {},
        [`/distribution/${name}@${indexDigest}/json`]: local.isPulled && {
          Descriptor: { digest: indexDigest },
          Platforms,
        },
        [`/distribution/${name}/json`]: {
          Descriptor: { digest: "sha256:newer" },
          Platforms: [{ os: "linux", architecture: "amd64" }],
        },
      }[call];
      if (body) return { body };
      if (!loaded[Arch] || !call.startsWith("/images/sha256:")) return { status: 404 };
      return { body: { Id: "sha256:1", RootFS: { Layers: [`sha256:${sha256(loaded[Arch])}`] } } };
    };
    const session = {
      machine: { name: Arch, state: { kind: "running" } },
      ...openCalls({ name: Arch, dial: daemon.dial, clock: systemClock }),
    };
    stack.use(session.calls);
    return session;
  });
  const context = {
    deps: testDependencies(folder.path, { env: { DOCKER_HOST: `unix://${socket}` } }),
    spec: { engine: {} },
    sessions: { open: async (machine) => sessions.find((one) => one.machine === machine) },
  };
  const machines = sessions.map(({ machine }) => {
    const platform = { os: "linux", architecture: machine.name === "amd64" ? "x86_64" : "aarch64" };
    const node = {
      hostname: machine.name,
      status: "ready",
      availability: "active",
      labels: { "belt.pushed": "web" },
      platform,
    };
    return { name: machine.name, machine, node };
  });
  const spec = { Name: "shop_web", TaskTemplate: { ContainerSpec: { Image: name } } };
  const sources = {
    stack: { push: true },
    converted: { objects: [{ kind: "service", spec }], credentials: [] },
    live: { services: new Map() },
    managers: { observed: { machines }, calls: sessions[0].calls, withoutWaiting: sessions[0] },
  };
  return {
    laptop,
    loaded,
    context,
    sessions,
    push: () => pushImages(context, { images: [name], observed: { machines, leader: {} }, to: processors }, signal),
    plan: async () => {
      const { services, pushes } = await desiredStack(context, sources, signal);
      return { image: imageOf(services[0]), pushes, placement: services[0].TaskTemplate.Placement };
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

describe.each(["1.45", "1.48", "1.49", "1.53"])("the containerd store with API %s", (apiVersion) => {
  const store = { store: "containerd", apiVersion, listed: both } as const;

  it.each([
    ["a build for two platforms", both],
    ["an image that was pulled only for the nodes' platform", ["amd64"]],
  ])("gives the nodes their platform of %s, under the planned reference", async (_, present) => {
    await using rig = await open({ ...store, present });
    const { image, pushes } = await rig.plan();
    expect(pushes).toEqual([name]);
    expect(await rig.push()).toMatchObject([{ error: undefined, images: [{ reference: image }] }]);
    expect(rig.loaded).toEqual({ amd64: layerFor("amd64") });
  });

  it("keeps a service on the nodes that its image is built for", async () => {
    await using rig = await open({ ...store, present: ["arm64"] }, both);
    expect(await rig.plan()).toMatchObject({ pushes: [name], placement: { Platforms: [{ Architecture: "aarch64" }] } });
  });

  it("serves nodes of two platforms under one reference", async () => {
    await using rig = await open({ ...store, present: both }, both);
    const { image, placement } = await rig.plan();
    expect(placement).toBeUndefined();
    expect(await rig.push()).toMatchObject(both.map(() => ({ error: undefined, images: [{ reference: image }] })));
    expect(rig.loaded).toEqual({ amd64: layerFor("amd64"), arm64: layerFor("arm64") });
  });

  it("is asked once if the nodes have its own platform", async () => {
    await using rig = await open({ ...store, present: both }, ["arm64"]);
    await rig.plan();
    expect(rig.laptop.requests).toHaveLength(1);
  });
});

describe.each([
  ["classic", "1.41"],
  ["classic", "1.53"],
  ["containerd", "1.45"],
  ["containerd", "1.53"],
] as const)("an image for the laptop only, in the %s store with API %s", (store, apiVersion) => {
  it("comes from its registry, by the same digest, if it was pulled", async () => {
    await using rig = await open({ store, apiVersion, listed: both, present: ["arm64"], isPulled: true });
    expect(await rig.plan()).toEqual({ image: `${name}@${indexDigest}`, pushes: [] });
  });

  it("is refused if it was built there, although the registry has an image of that name", async () => {
    await using rig = await open({ store, apiVersion, listed: ["arm64"], present: ["arm64"] });
    const refusal = { code: "engine.unfit", hint: expect.stringContaining("--platform linux/amd64") };
    await expect(rig.plan()).rejects.toMatchObject(refusal);
    expect(await rig.push()).toMatchObject([{ error: refusal }]);
    expect(rig.loaded).toEqual({});
  });
});

it("relays each platform of a shared reference, also if the first eight holders have the same", async () => {
  await using rig = await open({ store: "containerd", apiVersion: "1.53", listed: both, present: both }, both);
  await using stack = new AsyncDisposableStack();
  const { image } = await rig.plan();
  const machines = [...Array(8).fill("amd64"), "arm64"].map((architecture, index) => {
    const [id, present] = [`node${index}`, [architecture]];
    const { dial } = localStore({ store: "classic", apiVersion: "1.45", name: image, listed: present, present });
    const calls = stack.use(openCalls({ name: id, dial, clock: systemClock }).calls);
    const node = { labels: { "belt.machine": id, "belt.pushed": "web" }, platform: { architecture } };
    return { id, name: id, state: { kind: "running" }, calls, node };
  });
  const context = {
    ...rig.context,
    spec: { machines: [], providers: {} },
    journal: { state: { emptyStops: new Set() } },
    fleet: { list: async () => machines },
    sessions: { open: async (machine) => machine },
  };
  const leader = { managers: { calls: { list: async () => [{ image, previous: "" }] } } };
  await using relay = await openRelay(context, { leader, holders: machines.map(({ node }) => node) }, signal);
  for (const session of rig.sessions) await relay.bringTo(session);
  expect(rig.loaded).toEqual({ amd64: layerFor("amd64"), arm64: layerFor("arm64") });
});
