import { describe, expect, it } from "vitest";
import type { Cluster } from "../../src/api/types.ts";
import type { GuardReport } from "../../src/core/plan/planned.ts";
import type { ScalePlan } from "../../src/ops/apply/scale-plan.ts";
import type { EvacuationPlan } from "../../src/ops/drain/evacuate.ts";
import { BeltError } from "../../src/util/errors.ts";
import { guardChange } from "../../src/util/read-only.ts";
import { aMachineSpec, aSpec } from "../support/world.ts";
import { anOutcome, belt, fakeCluster, libraryOf, type Setting } from "./fakes.ts";

const file = {
  change: { path: "cluster.yml", before: "machines: node[1:2]\n", after: "machines: node1\n" },
  spec: aSpec([]),
};
const allowed: GuardReport = { verdict: "allowed", reasons: [], offer: undefined };

interface Scene extends Setting {
  readonly acted: unknown[];
}

function scene(change: Partial<ScalePlan> = {}, setting: Setting = {}): Scene {
  const acted: unknown[] = [];
  const plan: ScalePlan = {
    targets: [],
    coming: [],
    unfinished: [],
    going: [{ name: "node2", why: "runs 0 tasks" }],
    file,
    guard: allowed,
    bound: [],
    shown: new Map(),
    shortages: [],
    replaced: [],
    ...change,
  };
  const scale: Cluster["scale"] = async (_plan, options) => {
    guardChange("scale");
    acted.push(options);
    return anOutcome();
  };
  return {
    ...setting,
    acted,
    library: libraryOf(fakeCluster({ planScale: async (targets) => ({ ...plan, targets }), scale })),
  };
}

describe("belt scale", () => {
  it("shows the change of the file, and who goes and why, before it asks", async () => {
    const asked = scene({}, { answers: ["n"] });
    const run = await belt(["scale", "workers=1"], asked);
    expect(run.stderr).toContain(
      "cluster.yml:\n- machines: node[1:2]\n+ machines: node1\nRemove: node2 (runs 0 tasks)",
    );
    expect([run.code, asked.acted]).toEqual([1, []]);
  });

  it("acts with --yes, and writes the file unless told not to", async () => {
    const first = scene();
    expect((await belt(["scale", "workers=1", "--yes"], first)).code).toBe(0);
    expect(first.acted).toMatchObject([{ writesFile: true, force: false, allowDataLoss: false }]);
    const second = scene();
    const run = await belt(["scale", "workers=1", "--yes", "--no-file", "--force"], second);
    expect(second.acted).toMatchObject([{ writesFile: false, force: true }]);
    expect(run.stderr).not.toContain("+ machines");
  });

  it("asks again where the guard says that no manager may fail any more", async () => {
    const guard: GuardReport = {
      verdict: "ask",
      reasons: ["manager failures that the swarm can tolerate: 1 now, 0 with mg2 removed"],
      offer: undefined,
    };
    const asked = scene({ guard }, { answers: ["y", "n"] });
    const run = await belt(["scale", "managers=2"], asked);
    expect(run.stderr).toContain("manager failures that the swarm can tolerate: 1 now, 0 with mg2 removed");
    expect([run.code, asked.acted]).toEqual([1, []]);
  });

  it("stops after the preview with --dry-run", async () => {
    const dry = scene();
    const run = await belt(["scale", "workers=1", "--dry-run"], dry);
    expect([run.code, dry.acted]).toEqual([0, []]);
    expect(run.stderr).toContain("Remove: node2");
  });

  it("shows the preview as one document with --dry-run --json", async () => {
    const run = await belt(["scale", "workers=1", "--dry-run", "--json"], scene({ coming: ["node3"] }));
    expect(JSON.parse(run.stdout)).toMatchObject({
      version: 1,
      cluster: "shop",
      coming: ["node3"],
      going: [{ name: "node2", why: "runs 0 tasks" }],
      bound: [],
      file: { path: "cluster.yml" },
      guard: { verdict: "allowed", reasons: [], offer: null },
    });
  });

  it("tells machines to create from those that exist and are yet to be set up", async () => {
    const change = { coming: ["node2", "node4", "node5"], unfinished: ["node2"], going: [] };
    const run = await belt(["scale", "workers=5", "--dry-run"], scene(change));
    expect(run.stderr).toContain("New: 2 machines (node[4:5])\nSet up: 1 existing machine (node2)\n");
  });

  it("says so where nothing would change", async () => {
    const run = await belt(["scale", "workers=2", "--dry-run"], scene({ going: [] }));
    expect(run.stderr).toContain("No machines to add or remove.");
  });

  it.for<[string, Partial<ScalePlan>, number, RegExp]>([
    ["data that would stay behind", { bound: ["tasks on node2 keep data there: db uses pgdata"] }, 4, /db uses pgdata/],
    ["a quorum that would be lost", { guard: { verdict: "refused", reasons: ["no"], offer: "Wait." } }, 4, /Wait\./],
  ])("does not ask about %s, and ends as refused, with --dry-run too", async ([, change, code, why]) => {
    for (const words of [["--yes"], ["--dry-run"]]) {
      const refused = scene(change);
      const run = await belt(["scale", "workers=1", ...words], refused);
      expect([run.code, refused.acted]).toEqual([code, []]);
      expect(run.stderr).toMatch(why);
    }
  });

  it("lets tasks start elsewhere on empty volumes where that was agreed to", async () => {
    const moved = scene({ bound: ["tasks on node2 keep data there: db uses pgdata"] });
    const run = await belt(["scale", "workers=1", "--yes", "--allow-data-loss"], moved);
    expect([run.code, moved.acted]).toMatchObject([0, [{ allowDataLoss: true }]]);
  });

  describe("where no machine of a group would stay", () => {
    const change = {
      coming: ["x3"],
      going: [{ name: "node1", why: "is not in the new range" }],
      replaced: ["workers"],
    };

    it.for<[string, readonly string[]]>([
      ["without a terminal, whatever --yes says", ["--yes"]],
      ["without a terminal", []],
    ])("stops with code 2 and names the flag %s", async ([, words]) => {
      const asked = scene(change);
      const run = await belt(["scale", "workers=x3", ...words], asked);
      expect([run.code, asked.acted]).toEqual([2, []]);
      expect(run.stderr).toContain("--replace-all");
    });

    it("asks at a terminal although --yes is given", async () => {
      const asked = scene(change, { answers: ["n"] });
      const run = await belt(["scale", "workers=x3", "--yes"], asked);
      expect([run.code, asked.acted]).toEqual([1, []]);
      expect(run.stderr).toContain("Replace every machine of workers?");
    });

    it("goes on with the flag, and tells the library so", async () => {
      const agreed = scene(change);
      const run = await belt(["scale", "workers=x3", "--yes", "--replace-all"], agreed);
      expect([run.code, agreed.acted]).toMatchObject([0, [{ replaceAll: true }]]);
    });

    it("is shown by --dry-run, as JSON too", async () => {
      const run = await belt(["scale", "workers=x3", "--dry-run"], scene(change));
      expect(run).toMatchObject({
        code: 0,
        stderr: expect.stringContaining("All machines of workers would be replaced"),
      });
      const json = await belt(["scale", "workers=x3", "--dry-run", "--json"], scene(change));
      expect(JSON.parse(json.stdout)).toMatchObject({ replaced: ["workers"] });
    });
  });

  it("says which services will be short before it asks, and in the document", async () => {
    const shortages = [{ service: "db", nodes: ["node2"], kind: "away" as const, says: "is away: it runs on node2" }];
    const asked = await belt(["scale", "workers=1"], scene({ shortages }, { answers: ["n"] }));
    expect(asked.stderr).toMatch(/Service db is away: it runs on node2\n(.*\n)*Remove node2\?/);
    const dry = await belt(["scale", "workers=1", "--dry-run", "--json"], scene({ shortages }));
    expect(JSON.parse(dry.stdout)).toMatchObject({ shortages });
  });

  it("refuses two sizes for one group", async () => {
    const run = await belt(["scale", "workers=1", "workers=2"], scene());
    expect(run).toMatchObject({ code: 2, stderr: expect.stringContaining("workers is given twice") });
  });

  it.for([
    ["workers", "is not of the form GROUP=SIZE"],
    ["=3", "is not of the form GROUP=SIZE"],
    ["workers=node[3:1]", "backwards"],
    ["workers=2x", '"2x" is neither a number of machines nor a range of names'],
    ["workers=-1", '"-1" is neither a number of machines'],
    ["workers=1e3", '"1e3" is neither a number'],
    ["workers=3-5", '"3-5" is neither a number'],
    ["workers=       3", '"       3" is neither a number'],
    ["workers=3 ", '"3 " is neither a number'],
    ["workers= node[1:2]", '" node[1:2]" is neither a number'],
    ["workers=many", '"many" is neither a number of machines nor a range of names'],
    ["workers=1..3", '"1" is only a number, not a name'],
    ["workers=node 1", '"1" is only a number, not a name'],
    ["workers=node1,3", '"3" is only a number, not a name'],
  ] as const)("refuses %s, with a way out", async ([word, why]) => {
    const run = await belt(["scale", word], scene());
    expect(run).toMatchObject({ code: 2, stderr: expect.stringContaining(why) });
  });
});

it("takes the name of a machine without a number for what it is", async () => {
  const planned: unknown[] = [];
  const planScale: Cluster["planScale"] = async (targets) => {
    planned.push(targets);
    throw new Error("that is all");
  };
  const spec = aSpec([aMachineSpec("db")]);
  await belt(["scale", "workers=db"], { library: libraryOf(fakeCluster({ spec, planScale })) });
  expect(planned).toEqual([[{ group: "workers", to: { names: ["db"] } }]]);
});

describe("belt evacuate", () => {
  const moves: EvacuationPlan["moves"] = [
    {
      id: "s1",
      service: "db",
      nodes: ["node1"],
      tasks: 1,
      of: 1,
      how: "stops-first",
      why: "it keeps data there: pgdata",
    },
    { id: "s2", service: "web", nodes: ["node1"], tasks: 2, of: 6, how: "starts-first", why: "" },
  ];
  const planEvacuation = async () => ({ moves, bound: [], isOutage: false });
  const shown = [
    "  SERVICE  TASKS   WHAT HAPPENS",
    "  db       1 of 1  stop before they start elsewhere: it keeps data there: pgdata",
    "  web      2 of 6  start elsewhere before they stop",
  ].join("\n");

  it("says what happens to each service, then does it", async () => {
    const asked: unknown[] = [];
    const evacuate: Cluster["nodes"]["evacuate"] = async (names, options) => {
      asked.push(names, options);
      return anOutcome();
    };
    const library = libraryOf(fakeCluster({ nodes: { planEvacuation, evacuate } }));
    const run = await belt(["evacuate", "node1", "--force", "--timeout", "90s"], { library });
    expect(run).toMatchObject({ code: 0, stderr: expect.stringContaining(shown) });
    expect(asked).toEqual([["node1"], { allowDataLoss: false, force: true, deadlineMs: 90_000 }]);
  });

  it.each([["evacuate"], ["swarm", "drain"]])(
    "asks first if no other node takes tasks: belt %s %s",
    async (...verb) => {
      let evacuated = 0;
      const evacuate = async () => {
        evacuated += 1;
        return anOutcome();
      };
      const all = async () => ({ ...(await planEvacuation()), isOutage: true });
      const library = libraryOf(fakeCluster({ nodes: { planEvacuation: all, evacuate, change: evacuate } }));
      const run = await belt([...verb, "node1"], { library });
      expect([run.code, run.stderr, evacuated]).toEqual([2, expect.stringContaining("stopping all services"), 0]);
      expect((await belt([...verb, "node1", "--yes"], { library })).code).toBe(0);
      expect(evacuated).toBe(1);
    },
  );

  it("only says it with --dry-run, also as a document", async () => {
    const library = libraryOf(
      fakeCluster({ nodes: { planEvacuation, evacuate: async () => guardChange("evacuate") } }),
    );
    expect((await belt(["evacuate", "node1", "--dry-run"], { library })).stderr).toContain(shown);
    const { stdout } = await belt(["evacuate", "node1", "--dry-run", "--json"], { library });
    expect(JSON.parse(stdout)).toMatchObject({ machines: ["node1"], moves: [{ service: "db" }, { service: "web" }] });
  });

  it("refuses with --dry-run what it would refuse without, unless the data may stay behind", async () => {
    const evacuate = async (_names, { allowDataLoss }) => {
      if (!allowDataLoss) throw new BeltError("guard.data", "tasks on node1 keep data there: db uses pgdata");
      guardChange("evacuate");
    };
    const library = libraryOf(fakeCluster({ nodes: { planEvacuation, evacuate } }));
    const run = await belt(["evacuate", "node1", "--dry-run"], { library });
    expect(run).toMatchObject({ code: 4, stderr: expect.stringContaining("db uses pgdata") });
    expect(run.stderr).toContain(shown);
    expect((await belt(["evacuate", "node1", "--dry-run", "--allow-data-loss"], { library })).code).toBe(0);
  });
});

describe("belt rebalance", () => {
  const shift = { id: "s1", service: "web", from: "node1", to: "node3", fromId: "n1" };

  it("says which tasks move, and moves them", async () => {
    const asked: unknown[] = [];
    const rebalance: Cluster["nodes"]["rebalance"] = async (options) => {
      asked.push(options);
      return anOutcome();
    };
    const library = libraryOf(fakeCluster({ nodes: { rebalance, shifts: async () => [shift, shift] } }));
    const run = await belt(["rebalance", "web", "--parallelism", "2"], { library });
    expect(run).toMatchObject({ code: 0, stderr: expect.stringContaining("web: node1 → node3 (2 tasks)") });
    expect(asked).toEqual([{ services: ["web"], atOnce: 2 }]);
    const { stdout } = await belt(["rebalance", "--dry-run", "--json"], { library });
    expect(JSON.parse(stdout)).toMatchObject({ shifts: [shift, shift] });
    expect((await belt(["rebalance", "--parallelism", "none"], { library })).code).toBe(2);
  });

  it("says so if no task would move", async () => {
    const library = libraryOf(fakeCluster({ nodes: { shifts: async () => [] } }));
    const run = await belt(["rebalance", "--dry-run"], { library });
    expect(run).toMatchObject({ code: 0, stderr: "Nothing to move: the tasks that can move are spread evenly\n" });
  });
});

describe("belt resize", () => {
  it("takes the machines first, and says so to who wrote the size first", async () => {
    const run = await belt(["resize", "2gb", "node[1:2]"], { library: libraryOf(fakeCluster()) });
    expect(run).toMatchObject({ code: 2, stderr: expect.stringContaining("belt resize 'node[1:2]' 2gb") });
  });

  it("hands the new size and the edited file on", async () => {
    const seen: unknown[] = [];
    const resize: Cluster["machines"]["resize"] = async (names, { size, file }) => {
      seen.push([names, size, file !== undefined]);
      return anOutcome();
    };
    const library = libraryOf(fakeCluster({ machines: { resize } }));
    expect((await belt(["resize", "node[1:2]", "2gb"], { library })).code).toBe(0);
    expect((await belt(["resize", "node1", "2gb", "--no-file"], { library })).code).toBe(0);
    expect(seen).toEqual([
      [["node1", "node2"], "2gb", true],
      [["node1"], "2gb", false],
    ]);
  });
});
