import { describe, expect, test, vi } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { GroupRole } from "../../src/config/types.ts";
import type { MachineView, Observed } from "../../src/core/observe/observed.ts";
import type { Change } from "../../src/core/plan/planned.ts";
import type { UnfinishedRollout } from "../../src/state/journal/rollouts.ts";
import { BeltError } from "../../src/util/errors.ts";
import { FakeClock } from "../support/clock.ts";
import { aMachine, aMachineSpec, aManagerNode, aNode, aSpec } from "../support/world.ts";
import {
  anOutcome,
  aView,
  belt,
  type ClusterChange,
  fakeCluster,
  libraryOf,
  noChanges,
  observed,
  shopNames,
} from "./fakes.ts";

const swarm: Observed = observed(
  shopNames.map((name) =>
    aView(name, {
      node:
        name === "mg0"
          ? aManagerNode(name, { manager: { leader: true, reachability: "reachable", address: "10.0.0.1:2377" } })
          : aNode(name, name === "node2" ? { status: "down" } : {}),
    }),
  ),
  {
    nodes: [
      aManagerNode("mg0", { manager: { leader: true, reachability: "reachable", address: "10.0.0.1:2377" } }),
      aNode("node1"),
      aNode("node2", { status: "down" }),
    ],
    swarmError: undefined,
  },
);

const swarmLibrary = libraryOf(fakeCluster({ observe: async () => swarm }));

const heldNodes = [
  aManagerNode("mg0", { availability: "drain" }),
  aNode("node1", { availability: "pause" }),
  aNode("node2"),
];
const heldViews = heldNodes.map((node) => aView(node.hostname, { node }));
const heldLibrary = libraryOf(fakeCluster({ observe: async () => observed(heldViews, { nodes: heldNodes }) }));

describe("belt ls", () => {
  test("has the columns of the book", async () => {
    const views = [
      aView("mg0", { machine: aMachine("mg0", { kind: "running" }, { size: "8192MB", region: "sgp1" }) }),
      aView("node1", { machine: aMachine("node1", { kind: "stopped" }, { publicAddress: undefined }) }),
      aView("node2", { machine: undefined }),
    ];
    const library = libraryOf(fakeCluster({ observe: async () => observed(views) }));
    expect((await belt(["ls"], { library })).stdout).toMatchInlineSnapshot(`
      "NAME   IPv4       MEMORY  REGION  IMAGE             STATUS
      mg0    192.0.2.1  8192MB  sgp1    debian-13-docker  active
      node1  192.0.2.1  -       local   debian-13-docker  stopped
      node2  -          -       -       -                 missing
      "
    `);
    expect((await belt(["ls", "--names"], { library })).stdout).toBe("mg0\nnode1\nnode2\n");
    expect((await belt(["ls", "node[1:2]", "--names"], { library })).stdout).toBe("node1\nnode2\n");
    const mistyped = await belt(["ls", "nodee1"], { library });
    expect(mistyped).toMatchObject({ code: 2, stdout: "", stderr: expect.stringContaining("Did you mean node1?") });
  });

  test("--json has every field of the documented shape, with null for what is not known", async () => {
    const document = JSON.parse((await belt(["ls", "--json"], { library: swarmLibrary })).stdout);
    expect(document).toMatchObject({ version: 1, cluster: "shop" });
    expect(document.machines[0]).toEqual({
      name: "mg0",
      group: "managers",
      role: "manager",
      provider: "local",
      id: "m-mg0",
      state: "running",
      publicAddress: "192.0.2.1",
      privateAddress: "10.0.0.1",
      size: "",
      region: "local",
      zone: null,
      image: "debian-13-docker",
      hostKey: null,
      createdAt: "2026-01-01T00:00:00.000Z",
      node: {
        id: "n-mg0",
        status: "ready",
        availability: "active",
        managerStatus: "leader",
        engineVersion: "26.1.5",
      },
    });
  });

  test("asks the swarm only for JSON", async () => {
    const asked: boolean[] = [];
    const observe = async ({ swarm: isAsked }: { readonly swarm: boolean }) => {
      asked.push(isAsked);
      return observed([]);
    };
    const library = libraryOf(fakeCluster({ observe }));
    await belt(["ls"], { library });
    await belt(["ls", "--json"], { library });
    expect(asked).toEqual([false, true]);
  });
});

describe("belt ip and inspect", () => {
  test.each([
    [["ip", "node2"], "192.0.2.3\n"],
    [["ip", "node2", "--private"], "10.0.0.3\n"],
    [["ip", "node[1:2]", "mg0"], "192.0.2.2\n192.0.2.3\n192.0.2.1\n"],
  ])("belt %j prints %j", async (argv, stdout) => {
    expect(await belt(argv, { library: libraryOf(fakeCluster()) })).toEqual({ code: 0, stdout, stderr: "" });
  });

  test("a machine that is not there is refused with code 2 and the nearest name", async () => {
    const run = await belt(["ip", "noed2"], { library: libraryOf(fakeCluster()) });
    expect(run).toMatchObject({ code: 2 });
    expect(run.stderr).toContain("cluster shop has no machine noed2\nnext: Did you mean node2?");
  });

  test.each(["rm node9 --yes", "stop node9", "rm nodee9 --yes"])(
    "no other machine is suggested for one whose number does not exist: belt %s",
    async (line) => {
      const run = await belt(line.split(" "), { library: libraryOf(fakeCluster()) });
      expect(run).toMatchObject({ code: 2, stderr: expect.stringContaining("next: It has mg0,node[1:2].\n") });
    },
  );

  test("a machine that only the file names is told from one that nobody knows", async () => {
    const views = [aView("mg0"), aView("node1", { machine: undefined })];
    const run = await belt(["ip", "node1"], {
      library: libraryOf(fakeCluster({ observe: async () => observed(views) })),
    });
    expect(run.stderr).toContain("has no machine node1 yet\nnext: It is in the cluster file. Create it with: belt up");
  });

  test("inspect prints JSON, also without --json", async () => {
    const document = JSON.parse((await belt(["inspect", "node2"], { library: swarmLibrary })).stdout);
    expect(document).toMatchObject({
      version: 1,
      cluster: "shop",
      machines: [{ name: "node2", user: "root", port: 22, node: { status: "down" }, limits: null }],
    });
  });

  test("inspect says what works less well on a host that can be asked", async () => {
    const limits = async ({ name }: MachineView) => [`${name} has no ip_vs`];
    const run = await belt(["inspect", "node1"], { library: libraryOf(fakeCluster({ machines: { limits } })) });
    expect(JSON.parse(run.stdout).machines[0].limits).toEqual(["node1 has no ip_vs"]);
  });
});

test("a host that did not answer in time is silent in tables and documents alike", async () => {
  const state = { kind: "failed", reason: "no answer within 4 s", waitedMs: 4000 } as const;
  const views = [aView("node1", { machine: aMachine("node1", state) })];
  const cluster = fakeCluster({ observe: async () => observed(views), machines: { limits: async () => undefined } });
  const run = async (...words: readonly string[]) => (await belt(words, { library: libraryOf(cluster) })).stdout;
  expect(await run("ls")).toMatch(/ silent$/m);
  expect(JSON.parse(await run("ls", "--json")).machines[0].state).toBe("silent");
  expect(JSON.parse(await run("inspect", "node1")).machines[0]).toMatchObject({
    state: "silent",
    reason: state.reason,
  });
});

describe("belt status", () => {
  test("counts machines and nodes by status, names compressed", async () => {
    expect((await belt(["status"], { library: swarmLibrary })).stdout).toMatchInlineSnapshot(`
      "swarm: 1 of 1 managers answer, 0 may fail · 2 of 3 nodes ready (not node2)
      STATUS  #NODES  NAMES
      active  3       mg0,node[1:2]
      ready   2       mg0,node1
      down    1       node2
      "
    `);
  });

  test("counts drained and paused nodes as ready, and tells them again", async () => {
    expect((await belt(["status"], { library: heldLibrary })).stdout).toMatch(
      /^ready +3 +mg0,node\[1:2\]\ndrained +1 +mg0\npaused +1 +node1\n/m,
    );
  });

  test.each([
    ["belt up", "To resume it: belt up"],
    [undefined, "Run the same command again"],
  ])("tells what was interrupted, and that %s goes on, with the exit code of the swarm", async (next, how) => {
    const interrupted = async () => ({ command: "belt up", user: "anna", host: "laptop", next });
    const healthy = await belt(["status"], { library: libraryOf(fakeCluster({ state: { interrupted } })) });
    expect([healthy.code, healthy.stderr]).toEqual([0, `\`belt up\` run by anna on laptop was interrupted. ${how}\n`]);
  });

  test("tells of a rollout that is not finished, unless it was already told as interrupted", async () => {
    const by = { command: "belt up", user: "anna", host: "laptop" };
    const rollout = { ...by, machines: ["mg0", "node1", "node2"], failed: ["node1"], next: "belt rollout resume" };
    const setting = (state: UnfinishedRollout["state"], more: ClusterChange["state"] = {}) => ({
      library: libraryOf(fakeCluster({ state: { unfinishedRollout: async () => ({ ...rollout, state }), ...more } })),
    });
    const told = async (...given: Parameters<typeof setting>) => {
      const { stdout } = await belt(["status", "--json"], setting(...given));
      expect(JSON.parse(stdout).rollout).toEqual({ ...rollout, state: given[0] });
      return (await belt(["status"], setting(...given))).stderr;
    };
    const rest = "still to do: mg0,node[1:2]. To resume it: belt rollout resume\n";
    expect(await told("paused")).toBe(`\`belt up\` run by anna on laptop is paused; ${rest}`);
    expect(await told("failed")).toBe(
      `\`belt up\` run by anna on laptop has failed on node1; ${rest.replace("To resume it", "To see why, and how to undo it: belt rollout status. To try again")}`,
    );
    const elsewhere = await belt(["status", "--cluster", "shop"], setting("paused"));
    expect(elsewhere.stderr).toMatch(/^`belt up` .*: belt --cluster shop rollout resume\n$/);
    const interrupted = async () => ({ ...by, next: "belt up" });
    expect(await told("interrupted", { interrupted })).toBe(
      "`belt up` run by anna on laptop was interrupted. To resume it: belt up\n",
    );
  });

  test("tells what an interrupted command left in the swarm, and what ends it", async () => {
    const leftovers = { nodes: ["node1", "node2"], services: ["web"], next: "belt up" };
    const setting = { library: libraryOf(fakeCluster({ state: { leftovers: async () => leftovers } })) };
    expect((await belt(["status"], setting)).stderr).toBe(
      "An interrupted command left node[1:2] closed to new tasks and restricted where web may run. To revert that: belt up\n",
    );
    expect(JSON.parse((await belt(["status", "--json"], setting)).stdout)).toMatchObject({ leftovers });
  });

  test("gives one piece of advice where going on with a rollout also ends what it left in the swarm", async () => {
    const by = { command: "belt upgrade engine", user: "anna", host: "laptop", next: "belt rollout resume" };
    const rollout = { ...by, state: "paused", machines: ["node1", "node2"], failed: [] } as const;
    const leftovers = async () => ({ nodes: ["node1"], services: [], next: "belt up" });
    const paused = { unfinishedRollout: async () => rollout, leftovers };
    const cut = { ...paused, interrupted: async () => by };
    for (const state of [paused, cut])
      expect((await belt(["status"], { library: libraryOf(fakeCluster({ state })) })).stderr).toMatch(
        /^`belt upgrade engine` .* To resume it: belt rollout resume\nIt has left node1 closed to new tasks; resuming reverts that\.\n$/,
      );
    const other = { ...paused, leftovers: async () => ({ nodes: ["node3"], services: [], next: "belt up" }) };
    expect((await belt(["status"], { library: libraryOf(fakeCluster({ state: other })) })).stderr).toMatch(
      /: belt rollout resume\nAn interrupted command left node3 closed to new tasks\. To revert that: belt up\n$/,
    );
  });

  test("looks again before it calls a quorum lost: on a busy host, managers may be late for a moment", async () => {
    const clock = new FakeClock();
    const trouble = { kind: "no-quorum", machines: ["mg0"], managers: 3 } as const;
    const lost: Observed = { ...swarm, nodes: undefined, swarmError: "no leader", trouble };
    const looks = [lost, swarm, lost, lost];
    const library = libraryOf(fakeCluster({ observe: async () => looks.shift() ?? swarm }));
    const status = () => clock.runUntil(belt(["status"], { library, clock }));
    expect((await status()).stdout).toMatch(/^swarm: 1 of 1 managers answer/);
    expect((await status()).stdout).toMatch(/^swarm: quorum lost/);
    expect(clock.slept).toEqual([3000, 3000]);
  });

  test("--wait asks once a second until the count is reached, and no longer", async () => {
    const clock = new FakeClock();
    let looks = 0;
    const observe = async () => {
      looks += 1;
      return observed(shopNames.slice(0, looks).map((name) => aView(name)));
    };
    const run = await clock.runUntil(
      belt(["status", "--wait", "active=3"], { library: libraryOf(fakeCluster({ observe })), clock }),
    );
    expect(run).toMatchObject({ code: 0 });
    expect(looks).toBe(3);
    expect(clock.slept).toEqual([1000, 1000]);
  });

  test("--wait gives up after --timeout with what is missing", async () => {
    const clock = new FakeClock();
    const run = await clock.runUntil(
      belt(["status", "--wait", "ready=3", "--timeout", "3s"], { library: swarmLibrary, clock }),
    );
    expect(run.code).toBe(1);
    expect(run.stderr).toContain("timed out after 3 s: 2 of 3 nodes are ready");
    expect(clock.elapsed()).toBe(3000);
  });
});

describe("work on named machines", () => {
  test("create takes the size first, makes up to 100 without a question, and shows a quoted range", async () => {
    const made: unknown[] = [];
    const create = async (names: readonly string[], options: object) => {
      made.push([names, options]);
      return anOutcome();
    };
    const library = libraryOf(fakeCluster({ machines: { create } }));
    const run = await belt(["create", "8192MB", "mg[0:2]"], { library });
    expect(run.code).toBe(0);
    expect(run.stderr).toBe("Cluster shop on local: 3 machines of 8192MB ('mg[0:2]')\n");
    expect(made).toEqual([
      [["mg0", "mg1", "mg2"], { size: "8192MB", bare: false, noWait: false, file: expect.anything() }],
    ]);
    expect((await belt(["create", "512mb", "node[1:101]"], { library })).stderr).toContain("--yes");
    expect((await belt(["create", "512mb", "node[1:101]", "--yes", "--bare"], { library })).code).toBe(0);
    expect(made).toHaveLength(2);
    const unable = await belt(["create", "512mb", "node1", "--no-wait"], { library });
    expect([unable.code, unable.stderr]).toEqual([2, expect.stringContaining("--no-wait needs --bare")]);
  });

  test("swarm label takes labels before or after the machines, with dashes between them or not", async () => {
    const change = vi.fn(async () => anOutcome());
    const library = libraryOf(fakeCluster({ nodes: { change, allowDataLoss: false } }));
    for (const words of ["node1 disk=ssd old-", "disk=ssd old- node1", "node1 -- disk=ssd old-"])
      expect((await belt(["swarm", "label", ...words.split(" ")], { library })).code).toBe(0);
    const labels = { change: { kind: "label", set: { disk: "ssd" }, drop: ["old"] }, allowDataLoss: false };
    expect(change.mock.calls).toEqual([1, 2, 3].map(() => [["node1"], labels, expect.anything()]));
  });

  test.each<[readonly string[], readonly string[] | undefined, number, number]>([
    [["rm", "node[1:2]"], ["y"], 0, 1],
    [["rm", "node[1:2]"], ["n"], 1, 0],
    [["rm", "node[1:2]"], undefined, 2, 0],
    [["rm", "node[1:2]", "--yes"], undefined, 0, 1],
  ])("belt %j with the answers %j ends with %i", async (argv, answers, code, removals) => {
    const removed: unknown[] = [];
    const remove = async (names: readonly string[]) => {
      removed.push(names);
      return anOutcome();
    };
    const run = await belt(argv, {
      library: libraryOf(fakeCluster({ machines: { remove } })),
      ...(answers ? { answers } : {}),
    });
    expect(run.code).toBe(code);
    expect(run.stderr).toContain("Removing 2 machines of cluster shop: node1 node2\n");
    expect(removed).toEqual(removals > 0 ? [["node1", "node2"]] : []);
  });

  test("belt rm of the only manager tells of the quorum, not of the file that would be left", async () => {
    const cluster = fakeCluster({
      file: { edit: () => Promise.reject(new BeltError("spec.invalid", "the groups of managers are empty")) },
      nodes: { judge: async () => ({ verdict: "refused", reasons: ["mg0 is the only manager"], offer: undefined }) },
    });
    const run = await belt(["rm", "mg0", "--yes"], { library: libraryOf(cluster) });
    expect(run).toMatchObject({ code: 4, stderr: expect.stringContaining("mg0 is the only manager") });
  });

  test.each([
    ["start", "Started 2 machines"],
    ["stop", "Stopped 2 machines"],
    ["restart", "Restarted 2 machines"],
  ])("belt %s acts without a question and says what it did", async (action, text) => {
    const calls: unknown[] = [];
    const power: Cluster["machines"]["power"] = async (names, options) => {
      calls.push([options.action, names]);
      return anOutcome();
    };
    const restart: Cluster["machines"]["restart"] = async (names) => {
      calls.push(["restart", names]);
      return anOutcome();
    };
    const cluster = fakeCluster({ machines: { power, restart } });
    const run = await belt([action, "node[1:2]"], { library: libraryOf(cluster) });
    expect(run.stdout).toContain(text);
    expect(calls).toEqual([[action, ["node1", "node2"]]]);
  });

  test.each([
    [undefined, 2, "stopping all services needs confirmation", 0],
    [["n"], 1, "Nothing was done.", 0],
    [["y"], 0, "Restarting 3 machines", 1],
  ] as const)(
    "belt restart asks before all services stop: with %j it ends with %i",
    async (answers, code, text, calls) => {
      const restart = vi.fn(async () => anOutcome());
      const report = {
        verdict: "ask",
        reasons: ["this restarts the whole cluster"],
        offer: undefined,
        isOutage: true,
      } as const;
      const library = libraryOf(fakeCluster({ machines: { restart }, nodes: { judge: async () => report } }));
      const run = await belt(["restart", "mg0", "node[1:2]"], { library, ...(answers && { answers }) });
      expect(run).toMatchObject({ code, stderr: expect.stringContaining(text) });
      expect(run.stderr).toContain("this restarts the whole cluster\n");
      expect(restart).toHaveBeenCalledTimes(calls);
      await belt(["restart", "mg0", "node[1:2]", "--yes"], { library });
      expect(restart).toHaveBeenLastCalledWith(
        shopNames,
        expect.objectContaining({ acceptNoSpare: true }),
        expect.anything(),
      );
    },
  );

  test("belt bootstrap shows which of their engines restart, and asks", async () => {
    const restart = (machine: string): Change => ({
      action: "restart-engine",
      machine,
      group: "workers",
      role: "worker",
      reason: "its daemon.json changes",
      risk: "none",
    });
    const calls: unknown[] = [];
    const cluster = fakeCluster({
      plan: async () => ({ ...noChanges, changes: [restart("node1"), restart("node2")] }),
      machines: {
        bootstrap: async (names, options) => {
          calls.push([names, options]);
          return anOutcome();
        },
      },
    });
    const given = { library: libraryOf(cluster) };
    const declined = await belt(["bootstrap", "node1"], { ...given, answers: ["n"] });
    expect([declined.code, calls]).toEqual([1, []]);
    expect(declined.stderr).toContain("Restart the engine of node1?");
    expect((await belt(["bootstrap", "node1", "--yes"], given)).code).toBe(0);
    expect((await belt(["bootstrap", "mg0"], given)).code).toBe(0); // none of its engine's
    expect(calls).toEqual([
      [["node1"], { acceptPause: true }],
      [["mg0"], { acceptPause: true }],
    ]);
  });

  test("swarm join takes the leader out of the range, and --manager makes managers", async () => {
    const joins: unknown[] = [];
    const join: Cluster["nodes"]["join"] = async (names, { leader, role }) => {
      joins.push([leader, names, role]);
      return anOutcome();
    };
    const library = libraryOf(fakeCluster({ nodes: { join } }));
    expect((await belt(["swarm", "join", "node1", "node[1:2]"], { library })).code).toBe(0);
    expect((await belt(["swarm", "join", "mg0", "node2", "--manager"], { library })).code).toBe(0);
    expect(joins).toEqual([
      ["node1", ["node2"], "worker"],
      ["mg0", ["node2"], "manager"],
    ]);
    expect((await belt(["swarm", "join", "node1", "node1"], { library })).code).toBe(2);
  });

  test("swarm init and active take one machine", async () => {
    const library = libraryOf(fakeCluster());
    expect((await belt(["swarm", "init", "node[1:2]"], { library })).stderr).toContain("takes one machine, not 2");
    expect((await belt(["active", "node[1:2]"], { library })).code).toBe(2);
    expect((await belt(["active"], { library })).stdout).toBe("mg0\n");
  });
});

describe("belt cluster and swarm status", () => {
  test("cluster ls says where it found none", async () => {
    const run = await belt(["cluster", "ls"], { library: { clusterNames: async () => [] } });
    expect(run.stderr).toBe("There are no clusters in /home/me/.belt; other folders have their own.\n");
  });

  test("cluster ls has the columns of the book, and goes on when one cluster cannot be asked", async () => {
    const library = {
      clusterNames: async () => ["broken", "shop"],
      open: async (name: string) => {
        if (name === "broken") throw new Error("its journal cannot be read");
        return fakeCluster({ observe: async () => swarm });
      },
    };
    const run = await belt(["cluster", "ls"], { library });
    expect(run.stdout).toMatchInlineSnapshot(`
      "CLUSTER  ACTIVE  LEADER  MASTERS  #NODES
      broken           -       -        -
      shop     *       mg0     1        3
      "
    `);
    expect(run.stderr).toBe("broken: its journal cannot be read\n");
  });

  test.each<[string, Partial<Observed>, GroupRole, string, object]>([
    [
      "may be there and does not answer: its masters are unknown",
      { trouble: { kind: "silent" }, swarmError: "mg0 did not answer within 4 s" },
      "none",
      "shop: no answer from the swarm: mg0 did not answer within 4 s\n",
      { masters: null, nodes: 2, error: "no answer from the swarm: mg0 did not answer within 4 s" },
    ],
    ["is not there", { trouble: { kind: "absent" } }, "none", "", { masters: 0, nodes: 2, error: null }],
    ["cannot be there", { trouble: { kind: "silent" } }, "bare", "", { masters: 0, nodes: 2, error: null }],
  ])("cluster ls, if a swarm %s", async (_, change, role, stderr, row) => {
    const names = ["mg0", "node1"];
    const views = names.map((name) => aView(name, { role: undefined }));
    const spec = aSpec(names.map((name) => aMachineSpec(name, { role })));
    const library = libraryOf(fakeCluster({ spec, observe: async () => observed(views, change) }));
    expect((await belt(["cluster", "ls"], { library })).stderr).toBe(stderr);
    const { stdout } = await belt(["cluster", "ls", "--json"], { library });
    expect(JSON.parse(stdout)).toMatchObject({ clusters: [{ name: "shop", leader: null, ...row }] });
  });

  test("cluster new names a provider by --provider, and knows which there are", async () => {
    const made: unknown[] = [];
    const newCluster = async (wish: unknown) => {
      made.push(wish);
      return { file: ".belt/swarm2k/cluster.yml", notes: ["Something is left out."] };
    };
    const run = await belt(["cluster", "new", "--provider", "local", "swarm2k"], { library: { newCluster } });
    expect(run).toMatchObject({ code: 0, stdout: expect.stringContaining("Cluster swarm2k on local is in use") });
    expect(run.stderr).toBe("Something is left out.\n");
    expect(made).toEqual([{ name: "swarm2k", provider: "local", settings: [] }]);
    const wrong = await belt(["cluster", "new", "--provider", "loacl", "x"], { library: { newCluster } });
    expect(wrong).toMatchObject({ code: 2, stderr: expect.stringContaining("Did you mean local?") });
  });

  test("cluster new takes local machines by default, also for a user who is better served by Docker", async () => {
    const newCluster = async () => ({ file: "cluster.yml", notes: [] });
    const run = await belt(["cluster", "new", "x"], { library: { newCluster, firstTemplate: async () => "laptop" } });
    expect(run).toMatchObject({ code: 0, stdout: expect.stringContaining("Cluster x on local is in use") });
    expect(run.stderr).toContain("local machines need root");
  });

  const edited = { path: "c.yml", before: "a: 1\nb: 2 # why\n", after: "a: 1\nb: 3 # why\n" };

  test("cluster update shows the lines that changed, and asks nothing where there is no machine", async () => {
    const written: unknown[] = [];
    const cluster = fakeCluster({
      file: {
        edit: async () => ({ change: edited, spec: aSpec([]) }),
        write: async (file) => void written.push(file.change.after),
      },
      observe: async () => observed([]),
    });
    const run = await belt(["cluster", "update", "b=3"], { library: libraryOf(cluster) });
    expect(run).toMatchObject({ code: 0, stderr: "c.yml:\n- b: 2 # why\n+ b: 3 # why\n" });
    expect(written).toEqual([edited.after]);
  });

  test("cluster update shows what follows for the machines, and does it once that is agreed to", async () => {
    const ups: unknown[] = [];
    const cluster = fakeCluster({
      file: { edit: async () => ({ change: edited, spec: aSpec([]) }) },
      up: async (options) => {
        ups.push(options.file?.change.after);
        return anOutcome();
      },
    });
    const refused = await belt(["cluster", "update", "b=3"], { library: libraryOf(cluster), answers: ["n"] });
    expect([refused.code, ups]).toEqual([1, []]);
    const run = await belt(["cluster", "update", "b=3", "--yes"], { library: libraryOf(cluster) });
    expect([run.code, ups]).toEqual([0, [edited.after]]);
  });

  test("swarm status calls drained and paused nodes what status calls them", async () => {
    const { stdout } = await belt(["swarm", "status"], { library: heldLibrary });
    expect(stdout.match(/drained|paused|active/g)).toEqual(["drained", "paused", "active"]);
  });

  test("swarm status lists managers first", async () => {
    const run = await belt(["swarm", "status"], { library: swarmLibrary });
    expect(run.stdout).toMatchInlineSnapshot(`
      "NAME   ROLE     STATUS  AVAILABILITY  MANAGER  ENGINE  ID
      mg0    manager  ready   active        leader   26.1.5  n-mg0
      node1  worker   ready   active                 26.1.5  n-node1
      node2  worker   down    active                 26.1.5  n-node2
      "
    `);
    const kept = swarm.nodes?.map((node) => ({ ...node, hostname: `srv-${node.id}` }));
    const own = libraryOf(fakeCluster({ observe: async () => ({ ...swarm, nodes: kept }) }));
    expect((await belt(["swarm", "status"], { library: own })).stdout).toMatch(/^NAME +HOSTNAME .*\nmg0 +srv-n-mg0 /);
    const none = await belt(["swarm", "status"], { library: libraryOf(fakeCluster()) });
    expect(none).toMatchObject({ code: 1, stderr: expect.stringContaining("no manager of cluster shop answers") });
  });
});
