import { describe, expect, it } from "vitest";
import { newClaims, sharedClaims } from "../../src/ops/stacks/claims.ts";
import { accepting, groupsOf, type InWorld, openInWorld } from "../support/in-world.ts";
import type { WorldMachine } from "../support/world/state.ts";

const signal = new AbortController().signal;
const done = { kind: "done" };
const bind = (Source: string, Target: string) => ({ Type: "bind", Source, Target });
const positions = bind("/var/lib/agent", "/positions");

async function open(more = ""): Promise<InWorld> {
  const all = await openInWorld(groupsOf("mg1", "node[1:2]") + more, { hasPower: true });
  await all.up();
  return all;
}

function changeMachine(all: InWorld, name: string, change: Partial<WorldMachine>): void {
  all.change(({ machines }) => ({ machines: { ...machines, [name]: { ...machines[name], ...change } } }));
}

/** Runs the service `agent` on node2, with files in each of its bind mounts. */
function deploy(
  all: InWorld,
  Mounts: readonly ReturnType<typeof bind>[],
  Labels = {},
  Mode: object = { Global: {} },
): void {
  const spec = { Name: "agent", Labels, Mode, TaskTemplate: { ContainerSpec: { Mounts } } };
  all.change(() => ({ tasks: [{ on: "node2", service: "agent" }], services: { "id-agent": { version: 1, spec } } }));
  const container = {
    Id: "c1",
    State: "running",
    Labels: { "com.docker.swarm.service.id": "id-agent", "com.docker.swarm.service.name": "agent" },
    Mounts: Mounts.map(({ Type, Source, Target }) => ({ Type, Source, Destination: Target, RW: true })),
  };
  const paths = Object.fromEntries(Mounts.map(({ Source }) => [Source, { kiB: 4 }]));
  changeMachine(all, "node2", { containers: [container], paths });
}

const remove = (all: InWorld, more = {}) =>
  all.with((cluster) => cluster.machines.remove(["node2"], { ...accepting, ...more }, signal));
const evacuate = (all: InWorld, more = {}) =>
  all.with((cluster) => cluster.nodes.evacuate(["node2"], { ...accepting, deadlineMs: 60_000, ...more }, signal));

describe("the label belt.data.disposable", () => {
  it("is named by the refusal, and lets the machine go", async () => {
    await using all = await open();
    deploy(all, [positions]);
    const { hint } = await remove(all).catch((error) => error);
    const [, key, value] = /: belt docker service update --detach --label-add (\S+)=(\S+) agent$/.exec(hint) ?? [];
    expect([key, value]).toEqual(["belt.data.disposable", "/positions"]);
    deploy(all, [positions], { [key]: value });
    expect(await remove(all)).toMatchObject(done);
  });

  it.for(["/positions", " /other, /positions/ ", "/var/lib/agent"])(
    "frees only the mount that %j names",
    async (value) => {
      await using all = await open();
      deploy(all, [positions, bind("/srv/spool", "/positions2")], { "belt.data.disposable": value });
      await expect(remove(all)).rejects.toMatchObject({
        message: "data on node2 would be destroyed: bind mount /srv/spool (service agent, 4.0 KiB)",
        hint: expect.stringContaining(`disposable=${value.replaceAll(" ", "")},/positions2 agent`),
      });
    },
  );
});

describe("permission to leave data behind", () => {
  const single = { Replicated: { Replicas: 1 } };
  const move = "drain: { localVolumes: move }\n";

  it.for([
    ["the flag", "", { allowDataLoss: true }, {}, false],
    ["the flag, on a machine that cannot be asked", "", { allowDataLoss: true }, {}, true],
    ["the cluster file", move, {}, {}, false],
    ["a mount's label", "", {}, { "belt.data.disposable": "/positions" }, false],
  ] as const)("by %s starts no second task before the first has stopped", async ([, file, flags, labels, isSilent]) => {
    await using all = await open(file);
    deploy(all, [positions], labels, single);
    changeMachine(all, "node2", { isSilent });
    all.news();
    expect(await evacuate(all, flags)).toMatchObject(done);
    expect(all.news()).toEqual(["drain node2"]);
  });

  it("destroys no machine under its tasks while no manager answers, unless it is forced", async () => {
    await using all = await open(move);
    deploy(all, [positions], {}, single);
    changeMachine(all, "mg1", { isSilent: true });
    await expect(remove(all)).rejects.toMatchObject({
      code: "guard.quorum",
      hint: expect.stringMatching(/belt rm node2 --allow-data-loss --force$/),
    });
    await remove(all, { allowDataLoss: true, force: true });
    expect(all.world().machines).not.toHaveProperty("node2");
  });

  it("does not stop a manager that the quorum needs", async () => {
    await using all = await open(move);
    const stopping = { ...accepting, action: "stop", allowDataLoss: true } as const;
    await expect(all.with((cluster) => cluster.machines.power(["mg1"], stopping, signal))).rejects.toMatchObject({
      code: "guard.quorum",
    });
  });

  it.for([{ "belt.data": "disposable" }, { "belt.data.disposable": "/positions" }])(
    "by %j does not let a deploy hand a mount to a second writer",
    (Labels) => {
      const spec = (Name: string) => ({ Name, Labels, TaskTemplate: { ContainerSpec: { Mounts: [positions] } } });
      expect(sharedClaims(newClaims({ services: new Map() }, spec("new")), spec("old"))).toEqual([
        { kind: "data", key: "/var/lib/agent", title: "bind mount /var/lib/agent" },
      ]);
    },
  );
});

describe("no permission is needed", () => {
  it("to take tasks without mounts off a machine that does not answer", async () => {
    await using all = await open();
    all.change(() => ({ tasks: [{ on: "node2", service: "web" }] }));
    changeMachine(all, "node2", { isSilent: true });
    await expect(remove(all)).rejects.toMatchObject({ code: "guard.data" });
    expect(await all.with((cluster) => cluster.machines.restart(["node2"], accepting, signal))).toMatchObject(done);
  });

  it("to drain a machine that has just been stopped", async () => {
    await using all = await open();
    deploy(all, [positions], {}, { Replicated: { Replicas: 1 } });
    const stopping = { ...accepting, action: "stop", allowDataLoss: true } as const;
    await all.with((cluster) => cluster.machines.power(["node2"], stopping, signal));
    expect(await evacuate(all)).toMatchObject(done);
  });
});
