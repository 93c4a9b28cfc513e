import { expect, it } from "vitest";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { hostnameOf, login } from "../support/unlike.ts";
import { worldConnect } from "../support/world/host.ts";

const { signal } = new AbortController();
const failingOnNode1 = { behaviors: [{ nodeId: "node1-id", error: "too many open files" }] };

/** Its nodes lack the label with their machines' names, as those of the releases do. */
async function openUp(): Promise<InWorld> {
  const world = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true });
  await world.up();
  const nodes = world
    .world()
    .swarms["swarm-of-mg1"].nodes.map(({ labels: { "belt.name": _, ...labels }, ...node }) => ({ ...node, labels }));
  world.change((before) => withSwarm(before, "swarm-of-mg1", { nodes }));
  world.change(() => ({ tasks: [{ on: "node2", service: "web", constraints: ["node.role==worker"] }] }));
  world.news();
  return world;
}

it("a simulated host takes one user at one port and address, and runs scripts only with sudo", async () => {
  await using world = await openUp();
  const { publicAddress, privateAddress, hostKey } = world.world().machines["node1"].machine;
  const connect = (change = {}) =>
    worldConnect(world.folder)(
      { name: "node1", address: publicAddress, hostKeys: [hostKey], ...login, ...change },
      signal,
    );
  await expect(connect({ user: "root" })).rejects.toMatchObject({ code: "ssh.auth-refused" });
  for (const change of [{ port: 22 }, { address: privateAddress }])
    await expect(connect(change)).rejects.toMatchObject({ code: "ssh.unreachable" });
  await using connection = await connect();
  const reboot = async (sudo) => (await connection.exec(["sh"], { stdin: "# beltkit: reboot", sudo, signal })).code;
  expect([await reboot(false), await reboot(true)]).toEqual([1, 0]);
});

it("nodes without the label are up to date, and have both names", async () => {
  await using world = await openUp();
  expect((await world.up()).kind).toBe("unchanged");
  const { nodes } = await world.with((cluster) => cluster.observe({ swarm: true }, signal));
  expect(nodes).toContainEqual(expect.objectContaining({ hostname: hostnameOf("node1"), machineName: "node1" }));
});

it("a rollout stops when the next machine's tasks fail on the canary", async () => {
  await using world = await openUp();
  world.change((before) => withSwarm(before, "swarm-of-mg1", failingOnNode1));
  await world.describe(groupsOf("mg1", "node[1:2]"), ", daemon: { debug: true }");
  const { failures } = await world.up();
  expect(world.news()).not.toContain("restart node2");
  expect(failures.map(({ error }) => error.message).join()).toContain("tasks of web fail on node1");
});

it("the command that a failed evacuation prints works", async () => {
  await using world = await openUp();
  world.change((before) => withSwarm(before, "swarm-of-mg1", failingOnNode1));
  const evacuate = (name, force) => world.with(({ nodes }) => nodes.evacuate([name], { ...accepting, force }, signal));
  const { hint } = await evacuate("node2", false).then(
    ({ failures }) => failures[0].error,
    (error) => error,
  );
  expect((await evacuate(/belt evacuate (\S+) --force/.exec(hint)[1], true)).kind).toBe("done");
});

it("the moves of a rebalancing have host names, and the machines beside them", async () => {
  await using world = await openUp();
  world.change(({ tasks }) => ({ tasks: [...tasks, ...tasks] }));
  expect(await world.with(({ nodes }) => nodes.shifts([], signal))).toMatchObject([
    { from: hostnameOf("node2"), to: hostnameOf("node1"), fromMachine: "node2", toMachine: "node1" },
  ]);
});
