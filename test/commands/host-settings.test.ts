import { expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { Outcome } from "../../src/state/result.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { mustHave } from "../support/world/host.ts";

const signal = new AbortController().signal;
const groups = groupsOf("mg[1:2]", "node[1:3]");
const names = ["mg1", "mg2", "node1", "node2", "node3"];
const withHost = (sysctl: string): string => `${groups}host: { sysctl: ${sysctl} }\n`;

const planned = (world: InWorld): Promise<readonly string[]> =>
  world.with(async (cluster) =>
    (await cluster.plan({}, signal)).changes.map(({ action, machine, risk }) => `${action} ${machine} ${risk}`),
  );
const tuned = (world: InWorld): readonly string[] =>
  world.news().flatMap((entry) => (entry.startsWith("tune ") ? entry.slice("tune ".length) : []));

it("a change of host in the file is planned, applied without a restart, and undone once it is removed", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  world.news();
  for (const text of [withHost("large-swarm"), withHost("{ vm.max_map_count: 262144 }"), groups]) {
    await world.describe(text);
    expect(await planned(world)).toEqual(names.map((name) => `tune ${name} none`));
    expect((await world.up()).kind).toBe("done");
    const news = world.news();
    expect(news.filter((entry) => entry.startsWith("tune ")).toSorted()).toEqual(names.map((name) => `tune ${name}`));
    expect(news.filter((entry) => /^(restart|drain|pause)/.test(entry))).toEqual([]);
    expect([await planned(world), (await world.up()).kind, world.news()]).toEqual([[], "unchanged", []]);
  }
});

it("is tried on one worker first: if that fails, all others stay as they are", async () => {
  await using world = await openInWorld(groups);
  await world.up();
  world.news();
  const setStubborn = (isStubborn: boolean): void =>
    world.change(({ machines }) => ({
      machines: {
        ...machines,
        ...Object.fromEntries(names.map((name) => [name, { ...mustHave(machines, name), isStubborn }])),
      },
    }));
  setStubborn(true);
  await world.describe(withHost("{ vm.max_map_count: 1 }"));
  const { failures, next } = await world.up();
  const [first, ...others] = failures;
  expect(first).toMatchObject({ machine: expect.stringMatching(/^node/), error: { code: "host.unfit" } });
  expect(others.map(({ error }) => error.message).toSorted()).toEqual(
    names
      .filter((name) => name !== first?.machine)
      .map((name) => `${name}: skipped, because the same change failed on ${first?.machine}`),
  );
  expect([tuned(world), next]).toEqual([[], expect.stringMatching(/^belt up/)]);
  setStubborn(false);
  expect((await world.up()).kind).toBe("done");
  expect(tuned(world).toSorted()).toEqual(names);
});

it("tries all changes on one worker first, and changes no other until that is healthy, also with the next command", async () => {
  const described = (more: string): string =>
    `${groups}host: { files: [{ path: /etc/motd, content: hello }], hooks: { healthy: "true"${more} } }\n`;
  await using world = await openInWorld(groups);
  await world.up();
  const setStubborn = (isStubborn: boolean): void =>
    world.change(({ machines }) => ({
      machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, isStubborn }])),
    }));
  const touched = (): readonly string[] => [
    ...new Set(world.news().filter((entry) => /^(write|beforeJoin|healthy) /.test(entry))),
  ];
  setStubborn(true); // every hook fails
  await world.describe(described(', beforeJoin: "false"'));
  world.news();
  await world.up();
  const [wrote, ...others] = touched();
  expect(wrote).toMatch(/^write node/);
  const first = wrote?.replace("write ", "");
  expect(others).toEqual([`beforeJoin ${first}`]);

  await world.describe(described(""));
  const blocked = await world.up();
  expect(touched()).toEqual([`healthy ${first}`]);
  expect(blocked.failures.map(({ error }) => error.code)).toEqual(Array(4).fill("guard.unhealthy"));
  setStubborn(false);
  expect((await world.up()).kind).toBe("done");
  setStubborn(true);
  await world.describe(described("").replace("hello", "hello again"));
  world.news();
  const { failures } = await world.up();
  const unhealthy = failures[0]?.machine;
  expect(touched()).toEqual([`write ${unhealthy}`, `healthy ${unhealthy}`]);
  expect(failures.slice(1).map(({ error }) => error.code)).toEqual(Array(4).fill("engine.unreachable"));
  const readySince = (index: number): readonly string[] =>
    world.events.slice(index).flatMap((event) => (event.event === "machine-ready" ? event.machine : []));
  const told = world.events.length;
  const again = await world.up();
  expect(readySince(told)).not.toContain(unhealthy);
  expect(touched()).toEqual([`healthy ${unhealthy}`]);
  expect(again.failures.map(({ error }) => error.message)).toEqual(
    Array(4).fill(
      expect.stringMatching(`^${unhealthy} has not been healthy since it was changed: .* does not answer$`),
    ),
  );
  setStubborn(false);
  const since = world.events.length;
  expect((await world.up()).kind).toBe("done");
  expect(readySince(since).toSorted()).toEqual(names);
  expect(touched().filter((entry) => entry.startsWith("write "))).toHaveLength(4);
});

it.each([
  ["up", (cluster: Cluster, until: AbortSignal) => cluster.up(accepting, until)],
  [
    "upgrade engine",
    (cluster: Cluster, until: AbortSignal) => cluster.machines.upgrade(names, { ...accepting, what: "engine" }, until),
  ],
])("changes no other machine after %s was interrupted before the first one was healthy", async (_, change) => {
  await using world = await openInWorld(groups);
  await world.up();
  await world.describe(`${groups}host: { hooks: { healthy: "true" } }\n`, ", daemon: { debug: true }");
  const setStubborn = (isStubborn: boolean): void =>
    world.change(({ machines }) => ({
      machines: Object.fromEntries(Object.entries(machines).map(([name, one]) => [name, { ...one, isStubborn }])),
    }));
  const changed = () => world.world().ledger.filter((entry) => /^(restart|install) /.test(entry));
  setStubborn(true);
  const interrupt = new AbortController();
  world.watch(() => {
    if (world.world().ledger.some((entry) => entry.startsWith("healthy "))) interrupt.abort();
  });
  await expect(world.with((cluster) => change(cluster, interrupt.signal))).rejects.toThrow();
  const first = changed();
  expect(first).toHaveLength(1);
  const again = await world.with((cluster) => change(cluster, signal)).catch((error: unknown) => error);
  expect([again, new Set(changed())]).toMatchObject([{}, new Set(first)]);
  setStubborn(false);
  expect((await world.with((cluster) => change(cluster, signal))).kind).toBe("done");
  expect(new Set(changed()).size).toBe(names.length);
});

it("writes files where they differ, of the cluster and of a group, and tells nobody what is in them", async () => {
  const fileOf = (name: string, content: string) => `{ files: [{ path: /etc/${name}, content: "${content}" }] }`;
  const described = (motd: string) =>
    `${groups.replace('"node[1:3]"', `"node[1:3]", host: ${fileOf("token", "s3cret-of-workers")}`)}host: ${fileOf("motd", motd)}\n`;
  await using world = await openInWorld(groups);
  await world.up();
  world.news();
  await world.describe(described("hello"));
  expect(await planned(world)).toEqual(names.map((name) => `tune ${name} none`));
  expect((await world.up()).kind).toBe("done");
  const written = () =>
    world
      .news()
      .toSorted()
      .filter((entry) => entry.startsWith("write "));
  expect(written()).toEqual(names.map((name) => `write ${name}`));
  const contents = Object.entries(world.world().machines).map(([name, { files = {} }]) => [
    name,
    ...["/etc/motd", "/etc/token"].map((file) => Buffer.from(files[file] ?? "", "base64").toString()),
  ]);
  expect(contents).toEqual(names.map((name) => [name, "hello", name.startsWith("node") ? "s3cret-of-workers" : ""]));
  expect([await planned(world), (await world.up()).kind, world.news()]).toEqual([[], "unchanged", []]);
  world.change(({ machines }) => ({ machines: { ...machines, node2: { ...mustHave(machines, "node2"), files: {} } } }));
  expect((await world.up()).kind).toBe("done");
  expect(written()).toEqual(["write node2"]);
  const told = await world.with(async (cluster) =>
    JSON.stringify([cluster.state.journal(), cluster.spec, world.events]),
  );
  expect(told).not.toContain("s3cret");
});

it("runs hooks in their places, again only once their text changes, and asks after each change whether a host is healthy", async () => {
  const withHooks = (text: string): string =>
    `${groups}host: { hooks: { afterReach: "${text}", beforeJoin: "true", healthy: "curl localhost" } }\n`;
  await using world = await openInWorld(withHooks("mount /data"));
  await world.up();
  const first = world.news().filter((entry) => entry.endsWith("node1"));
  expect(first.slice(0, 5)).toEqual(
    ["create", "afterReach", "bootstrap", "beforeJoin", "join"].map((one) => `${one} node1`),
  );
  expect([(await world.up()).kind, world.news()]).toEqual(["unchanged", []]);
  await world.describe(withHooks("mount /srv"));
  expect(await planned(world)).toEqual(names.map((name) => `tune ${name} none`));
  expect((await world.up()).kind).toBe("done");
  const again = world.news().filter((entry) => !entry.startsWith("update "));
  expect(again.filter((entry) => !entry.startsWith("healthy ")).toSorted()).toEqual(
    names.map((name) => `afterReach ${name}`),
  );
  expect(again.slice(0, 2)).toEqual([
    expect.stringMatching(/^afterReach node/),
    expect.stringMatching(/^healthy node/),
  ]);
  const upgrade = (): Promise<Outcome> =>
    world.with((cluster) =>
      cluster.machines.upgrade(["node1", "node2"], { ...accepting, what: "engine", holdMs: 0 }, signal),
    );
  world.change(({ machines }) => ({
    machines: { ...machines, node1: { ...mustHave(machines, "node1"), isStubborn: true } },
  }));
  expect(await upgrade()).toMatchObject({
    failures: [
      {
        machine: "node1",
        error: { message: "node1: the hook healthy exited with code 1: it does not answer" },
      },
    ],
  });
  const news = world.news();
  expect(news.filter((entry) => entry.endsWith("node2"))).toEqual([]);
  expect(news.filter((entry) => entry === "healthy node1").length).toBeGreaterThan(10);
});
