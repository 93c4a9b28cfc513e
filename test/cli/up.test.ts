import { describe, expect, test } from "vitest";
import type { Description } from "../../src/api/workspace.ts";
import type { MachineView } from "../../src/core/observe/observed.ts";
import type { Blocker, Change, Finding } from "../../src/core/plan/planned.ts";
import type { BeltEvent, Emit } from "../../src/state/events.ts";
import { BeltError } from "../../src/util/errors.ts";
import { aGivenHost, aMachine } from "../support/world.ts";
import {
  anOutcome,
  aView,
  belt,
  fakeCluster,
  libraryOf,
  noChanges,
  observed,
  type Setting,
  shopNames,
  undisturbed,
} from "./fakes.ts";

const changes: readonly Change[] = shopNames.map((name) => ({
  action: "create",
  machine: name,
  group: name === "mg0" ? "managers" : "workers",
  role: name === "mg0" ? "manager" : "worker",
  reason: "it is not there",
  risk: "none",
}));

function upSetting(
  change: Parameters<typeof fakeCluster>[0] = {},
  emits: readonly BeltEvent[] = [],
): Setting & { ups: number } {
  let emit: Emit = () => {};
  const setting = {
    ups: 0,
    library: libraryOf(
      fakeCluster({
        plan: async () => ({ ...noChanges, changes }),
        up: async () => {
          setting.ups += 1;
          for (const event of emits) emit(event);
          const machines = shopNames.map((name) => aMachine(name));
          return anOutcome({ machines, phasesMs: { join: 400, create: 1500 } });
        },
        ...change,
      }),
      (given) => {
        emit = given;
      },
    ),
  };
  return setting;
}

describe("belt up", () => {
  test("says first which cluster, which provider, how many machines and from what file", async () => {
    const run = await belt(["up", "--yes"], upSetting());
    expect(run.stderr.split("\n")[0]).toBe(
      "Cluster shop on local: 3 machines (mg0,node[1:2]), from /home/me/cluster.yml",
    );
  });

  test("says what stays different from the file", async () => {
    const fix = "belt swarm activate node2";
    const held: Finding = {
      kind: "held",
      name: "node2",
      what: "availability was set to drain by hand, should be active",
      fix,
    };
    const replaced: Finding = {
      kind: "drifted",
      name: "node1",
      what: "size is 1gb, should be 2gb",
      fix: "belt up --allow-remove",
    };
    const [create] = changes;
    const plan = async () => ({
      ...noChanges,
      changes: create ? [{ ...create, action: "replace", machine: "node1" } as const] : [],
      findings: [held, replaced],
    });
    const up = async () => anOutcome({ kind: "unchanged" });
    const run = await belt(["up", "--yes", "--allow-remove"], upSetting({ plan, up }));
    expect(run.stderr).toContain(`HELD   node2  ${held.what}  ${fix}\n`);
    expect(run.stderr).not.toContain("DRIFTED");
    expect(run.stdout).toContain("Nothing changed: cluster shop matches its file, except for node2 (");
  });

  test("prints addresses and the next command on standard output", async () => {
    const run = await belt(["up", "--yes"], upSetting());
    expect(run.code).toBe(0);
    expect(run.stdout).toBe(
      [
        "Cluster shop is up (4.2 s).",
        "NAME   PUBLIC     PRIVATE",
        "mg0    192.0.2.1  192.0.2.1",
        "node1  192.0.2.1  192.0.2.1",
        "node2  192.0.2.1  192.0.2.1",
        "Next: belt docker node ls",
        "",
      ].join("\n"),
    );
  });

  test.each([
    ["without a terminal and without --yes it stops with 2 and names the flag", { answers: undefined }, 2, 0, "--yes"],
    ["at a terminal it asks, and y goes on", { answers: ["y"] }, 0, 1, "Create 3 machines? [y/N]"],
    ["at a terminal it asks, and anything else stops", { answers: [""] }, 1, 0, "Nothing was done."],
    ["the end of input is a no", { answers: [] }, 1, 0, "Nothing was done."],
  ])("%s", async (_sentence, { answers }, code, ups, text) => {
    const setting = upSetting();
    const run = await belt(["up"], { ...setting, ...(answers ? { answers } : {}) });
    expect(run.code).toBe(code);
    expect(run.stderr).toContain(text);
    expect(setting.ups).toBe(ups);
  });

  test("a second time asks nothing and says that nothing changed", async () => {
    const again = upSetting({
      plan: async () => noChanges,
      up: async () => anOutcome({ kind: "unchanged", durationMs: 900 }),
    });
    const run = await belt(["up"], again);
    expect(run).toMatchObject({ code: 0 });
    expect(run.stdout).toContain("Nothing changed: cluster shop matches its file (4.2 s).");
  });

  test("shows all that is missing at once, and --yes puts it right before anything is made", async () => {
    const order: string[] = [];
    const fix = (title: string) => ({ title, apply: async () => void order.push(title) });
    const setting = upSetting({
      check: async () => [
        { message: "mmdebstrap is missing", hint: "install it", fix: fix("install mmdebstrap") },
        { message: "iptables is missing", hint: "install it", fix: fix("install iptables") },
      ],
      plan: async () => {
        order.push("plan");
        return noChanges;
      },
    });
    const refused = await belt(["up"], setting);
    expect(refused.code).toBe(2);
    expect(refused.stderr).toMatch(/mmdebstrap is missing[\s\S]*iptables is missing[\s\S]*--yes/);
    expect(order).toEqual([]);
    expect((await belt(["up", "--yes"], setting)).code).toBe(0);
    expect(order).toEqual(["install mmdebstrap", "install iptables", "plan"]);
  });

  test("what cannot be put right here is refused with code 5, even with --yes", async () => {
    const check = async () => [{ message: "local machines need root", hint: "sudo belt up" }];
    const setting = upSetting({ check });
    const run = await belt(["up", "--yes"], setting);
    expect(run.code).toBe(5);
    expect(run.stderr).toContain("next: sudo belt up");
    expect(setting.ups).toBe(0);
  });

  test("--dry-run prints the plan and stops; --json makes a document of it", async () => {
    const setting = upSetting();
    const run = await belt(["up", "--dry-run"], setting);
    expect(run.stdout).toContain("create  node[1:2]  2  workers   none  it is not there");
    expect(run.stdout).toContain("3 to create.");
    const hosts = changes.map((change) => ({ ...change, adopts: true }) as const);
    const adopting = await belt(
      ["up", "--dry-run"],
      upSetting({ plan: async () => ({ ...noChanges, changes: hosts }) }),
    );
    expect(adopting.stdout).toContain("3 to adopt.");
    const mixed = [...changes.slice(0, 1), ...hosts.slice(1)];
    for (const [planned, question] of [
      [hosts, "Adopt 3 hosts?"],
      [mixed, "Create 1 machine and adopt 2 hosts?"],
    ] as const) {
      const asked = upSetting({ plan: async () => ({ ...noChanges, changes: planned }) });
      expect((await belt(["up"], { ...asked, answers: ["n"] })).stderr).toContain(question);
    }
    const document = JSON.parse((await belt(["up", "--dry-run", "--json"], setting)).stdout);
    expect(document).toMatchObject({ version: 1, cluster: "shop", changes, summary: { create: 3 } });
    expect(setting.ups).toBe(0);
  });

  test("--json prints one line for each event, the last one finished", async () => {
    const events: readonly BeltEvent[] = [
      { event: "phase-started", at: 1, machine: "mg0", phase: "create" },
      { event: "finished", at: 2, outcome: "done", failed: [] },
      { event: "machine-ready", at: 3, machine: "mg0" },
    ];
    const run = await belt(["up", "--yes", "--json"], upSetting({}, events));
    const lines = run.stdout
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines.map((line) => line.event)).toEqual(["phase-started", "machine-ready", "finished"]);
    expect(lines.every((line) => line.version === 1)).toBe(true);
  });

  test("--json ends with finished also when something was thrown, with the error in it", async () => {
    const up = async () => {
      throw new BeltError("guard.lock", "somebody else is at work", { hint: "Wait." });
    };
    const run = await belt(["up", "--yes", "--json"], upSetting({ up }));
    expect(run.code).toBe(4);
    expect(JSON.parse(run.stdout)).toMatchObject({
      event: "finished",
      outcome: "failed",
      error: { code: "guard.lock", message: "somebody else is at work", hint: "Wait." },
    });
  });

  test("machines that failed alike are named once, with the command that goes on, and the code is 3", async () => {
    const error = (name: string) =>
      new BeltError("ssh.unreachable", `${name} does not answer`, { hint: "belt console" });
    const failures = ["node1", "node2"].map((machine) => ({ machine, phase: "reach" as const, error: error(machine) }));
    const up = async () => anOutcome({ kind: "partial", failures, next: "belt up", back: "belt rollout undo" });
    const run = await belt(["up", "--yes"], upSetting({ up }));
    expect(run.code).toBe(3);
    expect(run.stdout).toContain("Partly done (4.2 s). Still to do: node[1:2]");
    expect(run.stderr).toMatch(/^belt: node\[1:2\]: does not answer\nnext: belt console\nthen: belt up\nor: /m);
    expect(run.stderr).toMatch(
      /\nor: belt rollout undo, which restores the former engine versions and settings\nmore: belt report\n$/,
    );
  });

  test.each<[readonly string[], boolean, Description["target"]]>([
    [["up"], true, { kind: "file", path: "/home/me/cluster.yml", found: true }],
    [["up"], false, { kind: "cluster", name: "shop" }],
    [["up", "ha"], true, { kind: "template", name: "ha" }],
    [["up", "shop.yml"], true, { kind: "file", path: "/home/me/shop.yml" }],
    [["up", "./ha"], true, { kind: "file", path: "/home/me/ha" }],
    [["up", "--cluster", "b"], true, { kind: "cluster", name: "b" }],
  ])("belt %j with a cluster.yml: %s means %j", async (argv, exists, target) => {
    const seen: Description[] = [];
    const cluster = fakeCluster({
      plan: async () => noChanges,
      up: async () => anOutcome({ kind: "unchanged" }),
    });
    const openDescribed = async (description: Description) => {
      seen.push(description);
      return cluster;
    };
    await belt([...argv, "--set", "a=1", "--set", "b=2"], {
      library: { openDescribed },
      host: { exists: async (file) => exists && !file.endsWith(".yaml") },
    });
    expect(seen).toEqual([{ target, sets: ["a=1", "b=2"], unset: [] }]);
  });

  test("--trace writes the events as a trace, also when it fails", async () => {
    const files: Record<string, string> = {};
    const writeFile = async (path: string, text: string) => {
      files[path] = text;
    };
    const events: readonly BeltEvent[] = [{ event: "phase-started", at: 1, machine: "mg0", phase: "create" }];
    await belt(["up", "--yes", "--trace", "t.json"], { ...upSetting({}, events), host: { writeFile } });
    expect(JSON.parse(files["t.json"] ?? "").traceEvents).toContainEqual(expect.objectContaining({ name: "create" }));
  });
});

describe("belt up, where engines are to be restarted", () => {
  const restart: Change = {
    action: "restart-engine",
    machine: "mg0",
    group: "managers",
    role: "manager",
    reason: "its daemon.json changes",
    risk: "quorum",
  };
  const setting = (verdict: "ask" | "refused", others: readonly Change[] = [], blockers: readonly Blocker[] = []) =>
    upSetting({
      plan: async () => ({
        changes: [...others, restart],
        findings: [],
        prices: [],
        swarmError: undefined,
        swarm: { kind: "none" },
        disturbs: undisturbed,
        blockers,
      }),
      nodes: {
        judge: async (names, kind) => ({ verdict, reasons: [`${kind} ${names.join()}: no quorum`], offer: undefined }),
      },
    });

  test("shows them with the guard's word, asks, and does nothing without a yes", async () => {
    const given = setting("ask");
    const run = await belt(["up"], { ...given, answers: ["n"] });
    expect([run.code, given.ups]).toEqual([1, 0]);
    expect(run.stderr).toMatch(/restart-engine +mg0 +1 +managers +quorum +its daemon.json changes/);
    expect(run.stderr).toContain("restart-engine mg0: no quorum");
    expect(run.stderr).toContain("Restart the engine of mg0?");
  });

  test("goes on with --yes", async () => {
    const given = setting("ask");
    expect((await belt(["up", "--yes"], given)).code).toBe(0);
    expect(given.ups).toBe(1);
  });

  test("refuses what the quorum cannot bear, also with --yes", async () => {
    const given = setting("refused", [], [{ code: "guard.quorum", message: "no quorum" }]);
    const run = await belt(["up", "--yes"], given);
    expect([run.code, given.ups]).toEqual([4, 0]);
    expect(run.stderr).toContain("no quorum");
  });

  test("says so and goes on where a manager is to be started first", async () => {
    const start: Change = { ...restart, action: "start", machine: "mg1", reason: "it is stopped", risk: "none" };
    const given = setting("refused", [start]);
    const run = await belt(["up", "--yes"], given);
    expect([run.code, given.ups]).toEqual([0, 1]);
    expect(run.stderr).toContain("restart-engine mg0: no quorum");
  });
});

describe("belt plan", () => {
  test("--detailed-exit-code counts what up would bring about on the host first, and neither advice nor what only you can mend", async () => {
    const finding = { kind: "requirement", name: "local", what: "this host lacks kmod", fix: "x" } as const;
    const codes = [{ byUp: true }, { byUp: false }, { kind: "advice", byUp: true }].map(async (more) => {
      const plan = { changes: [], findings: [{ ...finding, ...more }], prices: [], swarmError: undefined };
      const cluster = fakeCluster({
        plan: async () => ({ ...plan, swarm: { kind: "none" }, disturbs: undisturbed }),
      });
      return (await belt(["plan", "--detailed-exit-code"], { library: libraryOf(cluster) })).code;
    });
    expect(await Promise.all(codes)).toEqual([10, 0, 0]);
  });

  test.each([[["plan"]], [["plan", "--json"]], [["plan", "--detailed-exit-code"]]])(
    "%j ends with 6 where no manager could say what is there",
    async (words) => {
      const swarm = { kind: "silent", why: "mg0 does not answer", stopped: [], moved: [] } as const;
      const cluster = fakeCluster({ plan: async () => ({ ...noChanges, swarm }) });
      expect((await belt(words, { library: libraryOf(cluster) })).code).toBe(6);
    },
  );

  test.each([
    [changes, [], 0],
    [changes, ["--detailed-exit-code"], 10],
    [[], ["--detailed-exit-code"], 0],
  ])("with %j and %j ends with %s", async (planned, flags, code) => {
    const run = await belt(["plan", ...flags], {
      library: libraryOf(
        fakeCluster({
          plan: async () => ({
            changes: planned,
            findings: [],
            prices: [],
            swarmError: undefined,
            swarm: { kind: "none" },
            disturbs: undisturbed,
          }),
        }),
      ),
    });
    expect(run.code).toBe(code);
    expect(run.stdout).toContain(planned.length > 0 ? "3 to create." : "No changes");
  });
});

describe("belt down", () => {
  const setting = (change: Parameters<typeof fakeCluster>[0] = {}) => {
    const downs: string[] = [];
    const down = async () => {
      downs.push("shop");
      return anOutcome();
    };
    return { downs, library: libraryOf(fakeCluster({ down, ...change })) };
  };

  test.each<[readonly string[], readonly string[] | undefined, number, number]>([
    [["down"], ["shop"], 0, 1],
    [["down"], ["y"], 1, 0],
    [["down"], undefined, 2, 0],
    [["down", "--yes"], undefined, 2, 0],
    [["down", "--yes"], ["shop"], 0, 1],
    [["down", "shop", "--yes"], undefined, 0, 1],
    [["down", "--cluster", "shop", "--yes"], undefined, 0, 1],
    [["down", "shop"], undefined, 2, 0],
  ])("belt %j with the answers %j ends with %i and goes down %i times", async (argv, answers, code, downs) => {
    const given = setting();
    const run = await belt(argv, { ...given, ...(answers ? { answers } : {}) });
    expect(run.code).toBe(code);
    expect(run.stderr).toContain("All 3 machines of cluster shop (local) will be destroyed:\n  mg0 node1 node2");
    expect(given.downs).toHaveLength(downs);
    if (code === 2) expect(run.stderr).toContain("belt down shop --yes");
  });

  test("the data that is lost is shown before the question, and hosts that keep running are not called destroyed", async () => {
    const volumes = [
      { name: "pgdata", service: "db", node: "node1", description: "volume pgdata (service db, 1.0 MiB)" },
      { name: "logs", service: "log", node: "box" },
    ];
    const views = [aView("node1"), aView("box", { provider: "ssh" })];
    const given = setting({
      observe: async () => observed(views),
      nodes: { localVolumes: async () => ({ kind: "known", volumes, unreachable: ["box"] }) },
    });
    const run = await belt(["down"], { ...given, answers: ["shop"] });
    expect((await belt(["down", "shop", "--yes"], given)).stderr).toContain(
      "  node1: volume pgdata (service db, 1.0 MiB)\n",
    );
    expect(run.stderr).toContain(`1 machine of cluster shop (local) will be destroyed:
  node1
1 host of cluster shop (local) will be released, not stopped:
  box
With this data:
  node1: volume pgdata (service db, 1.0 MiB)
`);
    expect(run.stdout).toContain("its machines were removed, and its hosts were released and keep running");
  });

  test("the end of a swarm is told where its hosts stay, unless some of them stay in it", async () => {
    const machine = (name: string, node?: string) =>
      aMachine(name, { kind: "running" }, { given: aGivenHost({ taken: node === undefined, node }) });
    const view = (name: string, node?: string) => aView(name, { provider: "ssh", machine: machine(name, node) });
    const told = async (...all: readonly MachineView[]) =>
      (await belt(["down", "shop", "--yes"], setting({ observe: async () => observed(all) }))).stderr;
    expect(await told(view("mg1"), view("mg2"))).toContain("Their swarm ends, and all its services stop.\n");
    expect(await told(view("mg1"), view("mg2", "n-mg2"))).not.toContain("swarm ends");
  });

  test("nobody is told that there is no data where no machine could be asked, and why none could", async () => {
    const localVolumes = async () => ({ kind: "unknown" as const, why: "the keys of shop are encrypted" });
    const given = setting({ observe: async () => observed([aView("node1")]), nodes: { localVolumes } });
    const { stderr } = await belt(["down", "shop", "--yes"], given);
    expect(stderr).toContain(
      "The data on these machines could not be listed, because none of them answers (the keys of shop are encrypted).\n",
    );
  });

  test("a protected cluster is refused with code 4 before anything is asked", async () => {
    const { spec } = fakeCluster();
    const given = setting({ spec: { ...spec, protect: true } });
    const run = await belt(["down", "shop", "--yes"], given);
    expect(run).toMatchObject({ code: 4 });
    expect(given.downs).toEqual([]);
  });
});
