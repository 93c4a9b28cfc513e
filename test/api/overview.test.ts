import { expect, test, vi } from "vitest";
import { Secret } from "../../src/util/secret.ts";
import { cheapPassphrases } from "../support/cheap-passphrases.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";

cheapPassphrases();

const { signal } = new AbortController();

test("an overview changes nothing, and only its list asks the provider", async () => {
  await using world = await openInWorld(`watch: {}\n${groupsOf("mg1", "node[1:2]")}`);
  await world.up();
  const tasks = [
    { on: "node1", service: "db", volumes: ["data"], labels: { auth: "hunter2" } },
    { on: "", service: "web", constraints: ["node.labels.disk==ssd"] },
  ];
  world.change(() => ({ tasks }));
  await world.wait(5000);
  world.news();
  await world.with(async (cluster) => {
    const { overview, state } = cluster;
    const records = state.journal().length;
    const list = vi.spyOn(await cluster.provider(), "list");
    const { listed } = await overview.list(signal);
    const { observed, map } = await overview.map(listed, signal);
    expect(map.tasks).toMatchObject([
      { name: "db.1", machine: "node1", state: "running" },
      { name: "web.1", machine: undefined, state: "pending", reason: expect.stringContaining("disk==ssd") },
    ]);
    expect(map.services).toMatchObject([
      { name: "db", state: "good", mounts: [{ source: "data", target: "/data" }] },
      { name: "web", state: "short", ready: 0, desired: 1 },
    ]);
    expect(JSON.stringify(map)).not.toMatch(/hunter2|"belt\./);
    expect(await overview.activity(observed, signal)).toEqual({
      isComplete: true,
      unfinished: [],
      watch: { watchers: [], decisions: [], alerts: [] },
    });
    expect(await overview.revisions(observed, signal)).toEqual({});
    expect(await overview.backups(observed, signal)).toMatchObject({ count: 0 });
    expect([list.mock.calls.length, state.journal().length, world.news()]).toEqual([1, records, []]);
  });
});

test("a cluster that is opened again does not ask for its passphrase again", async () => {
  const passphrase = new Secret("a long passphrase");
  const askPassphrase = vi.fn(async () => passphrase);
  await using world = await openInWorld(groupsOf("mg1", "node1"), {}, undefined, { askPassphrase });
  await world.up();
  await world.with((cluster) => cluster.keys.encrypt(passphrase));
  askPassphrase.mockClear();
  await world.with(async (cluster) => {
    await using again = await cluster.reopen();
    for (const one of [cluster, again]) await one.overview.list(signal);
  });
  expect(askPassphrase).toHaveBeenCalledTimes(1);
});

test("the time that typing a passphrase takes does not count against the managers", async () => {
  const passphrase = new Secret("a long passphrase");
  const askPassphrase = () => world.wait(120_000).then(() => passphrase);
  await using world = await openInWorld(groupsOf("mg1", "node1"), {}, undefined, { askPassphrase });
  await world.up();
  await world.with((cluster) => cluster.keys.encrypt(passphrase));
  expect(await world.with((cluster) => cluster.stacks.list(signal))).toEqual([]);
});
