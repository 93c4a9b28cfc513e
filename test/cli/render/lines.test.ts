import { describe, expect, test } from "vitest";
import { painter } from "../../../src/cli/render/paint.ts";
import { plainLines } from "../../../src/cli/render/progress/plain-lines.ts";
import { Rows } from "../../../src/cli/render/progress/rows.ts";
import { type BeltEvent, phases } from "../../../src/state/events.ts";
import { FakeClock } from "../../support/clock.ts";

/** What a hundred machines emit on their way up; the last one fails at its engine. */
function hundredMachines(): readonly BeltEvent[] {
  const names = Array.from({ length: 100 }, (_, index) => `node${index + 1}`);
  const way = phases.slice(0, 8);
  return names.flatMap((machine, index): readonly BeltEvent[] => {
    const stopsAt = index === 99 ? way.indexOf("engine") : way.length;
    const steps = way.slice(0, stopsAt).flatMap((phase, step): readonly BeltEvent[] => [
      { event: "phase-started", at: step * 10, machine, phase },
      { event: "phase-finished", at: step * 10 + 9, machine, phase, effect: "changed" },
    ]);
    const note: BeltEvent = { event: "note", at: 5, machine, message: "the kernel has no ip_vs", about: "host" };
    if (index < 99) return [...steps, note, { event: "machine-ready", at: 1500, machine }];
    const failed = { at: 900, machine, phase: "engine", code: "engine.install", message: "no space left" } as const;
    return [
      ...steps,
      { event: "phase-started", at: 800, machine, phase: "engine" },
      { event: "phase-failed", ...failed },
    ];
  });
}

async function shown(events: readonly BeltEvent[]): Promise<string> {
  let text = "";
  const renderer = plainLines(
    (part) => {
      text += part;
    },
    { paint: painter(false), clock: new FakeClock() },
  );
  for (const event of events) renderer.emit(event);
  await renderer.close({ kind: "stopped", outcome: "unchanged" });
  return text;
}

describe("plain lines", () => {
  test("a hundred machines make one line each, with failures at full length and equal notes once", async () => {
    const lines = (await shown(hundredMachines())).trimEnd().split("\n");
    expect(lines).toHaveLength(101);
    expect(lines).toContain("node7: ready after 1.5 s");
    expect(lines).toContain("node100: failed at engine: no space left");
    expect(lines.filter((line) => line.includes("ip_vs"))).toEqual(["node[1:99]: the kernel has no ip_vs"]);
  });

  test.each<[BeltEvent, string]>([
    [{ event: "work-started", at: 0, work: "make the image debian-13" }, "make the image debian-13 ...\n"],
    [{ event: "machine-removed", at: 0, machine: "node1" }, "node1: removed\n"],
    [{ event: "machine-removed", at: 0, machine: "box", released: true }, "box: released\n"],
    [{ event: "machine-ready", at: 0, machine: "node1" }, ""], // it was found like that
    [
      {
        event: "waiting",
        at: 0,
        machine: "node1",
        owes: "let root in",
        until: new Date(2026, 0, 1, 14, 3, 20).getTime(),
      },
      "node1 has yet to let root in; belt waits until 14:03:20 at most\n",
    ],
    [{ event: "note", at: 0, message: "all nodes are on one host" }, "all nodes are on one host\n"],
    [{ event: "finished", at: 0, outcome: "done", failed: [] }, ""],
    [
      {
        event: "verified",
        at: 0,
        nodes: [
          { name: "a", id: "1", role: "manager", status: "ready" },
          { name: "b", id: "2", role: "worker", status: "down" },
        ],
      },
      "verified from a manager: 1 of 2 nodes ready (managers: 1, workers: 1)\n",
    ],
  ])("%j is shown as %j", async (event, expected) => expect(await shown([event])).toBe(expected));

  test("what happens is told at once, and at the end of which other machines", async () => {
    const waiting = (machine: string): BeltEvent => ({
      event: "note",
      at: 0,
      machine,
      message: "waiting for apt: busy",
    });
    const next: BeltEvent = { event: "note", at: 0, message: "next" };
    expect(await shown([waiting("a"), waiting("b"), next])).toBe(
      "a: waiting for apt: busy\nnext\nalso b: waiting for apt\n",
    );
  });

  test("what happens to several machines at once is one line, in its place", async () => {
    const removed = ["node1", "node2", "node3"].map(
      (machine) => ({ event: "machine-removed", at: 0, machine }) as const,
    );
    const failed = {
      event: "phase-failed",
      at: 0,
      phase: "create",
      code: "provider.capacity",
      message: "no room",
    } as const;
    const events = [...removed, { event: "note", at: 0, message: "next" } as const, { ...failed, machine: "a" }];
    expect(await shown(events)).toBe("node[1:3]: removed\nnext\na: failed at create: no room\n");
    const own = { event: "phase-failed", phase: "host", code: "host.unfit", at: 1 } as const;
    const both = ["a", "b"].map((machine): BeltEvent => ({ ...own, machine, message: `${machine}: no room` }));
    expect(await shown(both)).toContain("a,b: failed at host: no room\n");
  });

  test("several machines are one line even if their events are a few writes apart", async () => {
    const clock = new FakeClock();
    let text = "";
    const renderer = plainLines(
      (part) => {
        text += part;
      },
      { paint: painter(false), clock },
    );
    for (const machine of ["node1", "node2"]) {
      renderer.emit({ event: "machine-removed", at: 0, machine });
      await clock.advance(20);
    }
    expect(text).toBe("");
    await clock.advance(100);
    expect(text).toBe("node[1:2]: removed\n");
    await renderer.close({ kind: "stopped", outcome: "unchanged" });
    expect(text).toBe("node[1:2]: removed\n");
  });
});

describe("live rows", () => {
  test("a hundred machines take a screenful: a row for each phase begun, and the machines worth naming", () => {
    const rows = new Rows();
    rows.apply({
      event: "started",
      at: 0,
      command: "up",
      cluster: "shop",
      provider: "local",
      machines: Array.from({ length: 100 }, (_, index) => `node${index + 1}`),
      source: "cluster.yml",
    });
    for (const event of hundredMachines()) rows.apply(event);
    const titles = phases.map((phase) => rows.phaseTitle(phase)).filter((title) => title !== undefined);
    expect(titles).toHaveLength(8);
    expect(rows.phaseTitle("engine")).toBe("engine        99/100, 1 failed");
    expect(rows.phaseFailed("engine")).toBe(true);
    expect(rows.phaseFailed("join")).toBe(false);
    expect(rows.phaseTitle("remove")).toBeUndefined();
    expect(rows.clusterTitle(2000)).toBe("99 of 100 machines ready");
    expect(rows.machineLines(2000, 6)).toEqual(["node100  failed at engine: no space left"]);
  });

  test("work that is cut off is stopped, not done; hosts that keep running are released", () => {
    const rows = new Rows();
    const names = ["a", "b", "c"];
    const from = { cluster: "shop", provider: "local", source: "cluster.yml" };
    rows.apply({ event: "started", at: 0, command: "up", machines: names, ...from });
    for (const machine of names) {
      rows.apply({ event: "phase-started", at: 0, machine, phase: "create" });
      rows.apply({ event: "phase-finished", at: 1, machine, phase: "create", effect: "changed" });
      if (machine === "c") continue;
      rows.apply({ event: "phase-started", at: 2, machine, phase: "reach" });
    }
    expect([rows.phaseTitle("reach"), rows.phaseStopped("reach")]).toEqual(["reach         0/3, 2 at work", false]);
    rows.isStopped = true;
    expect([rows.phaseTitle("reach"), rows.phaseStopped("reach")]).toEqual(["reach         0/3, 2 stopped", true]);
    expect([rows.phaseStopped("create"), rows.phaseStopped("join")]).toEqual([false, false]);
    rows.apply({ event: "machine-removed", at: 3, machine: "a" });
    rows.apply({ event: "machine-removed", at: 3, machine: "b", released: true });
    expect(rows.clusterTitle(4)).toBe("1 removed, 1 released");
  });

  test("the slowest machines come first, and failures never push all of them out", () => {
    const rows = new Rows();
    for (let index = 0; index < 20; index += 1) {
      const machine = `node${index}`;
      rows.apply({ event: "phase-started", at: 1000 - index, machine, phase: "reach" });
      if (index >= 10) continue;
      rows.apply({
        event: "phase-failed",
        at: 1500,
        machine,
        phase: "reach",
        code: "ssh.unreachable",
        message: "gone",
      });
    }
    const lines = rows.machineLines(5000, 6);
    expect(lines).toHaveLength(6);
    expect(lines.slice(4)).toEqual(["node19  reach  4.0 s", "node18  reach  4.0 s"]);
  });

  test("a machine that belt waits for is shown with what it owes, until that time is over", () => {
    const rows = new Rows();
    rows.apply({ event: "phase-started", at: 1000, machine: "node1", phase: "reach" });
    rows.apply({ event: "waiting", at: 4000, machine: "node1", owes: "finish the key exchange", until: 20_000 });
    expect(rows.machineLines(5000, 6)[0]).toMatch(/^node1 {2}reach {2}4\.0 s {2}has yet to finish the key exchange; /);
    expect(rows.machineLines(21_000, 6)).toEqual(["node1  reach  20.0 s"]);
  });

  test("what waits have found is shown while they last, and not among the closing notes", () => {
    const rows = new Rows();
    const message = "still waiting (8 s of at most 20 s): node2 did not join yet: no reply";
    rows.apply({ event: "phase-started", at: 0, machine: "node1", phase: "reach" });
    rows.apply({ event: "waiting", at: 8000, machine: "node1", owes: "answer", found: "no route", until: 20_000 });
    rows.apply({ event: "note", at: 8000, message });
    expect(rows.findings(9000, 2)).toEqual(["no route", message]);
    expect([rows.findings(21_000, 2), rows.progress.notes.size]).toEqual([[], 0]);
  });

  test("work of the whole cluster is named with the time it takes", () => {
    const rows = new Rows();
    rows.apply({ event: "work-started", at: 1000, work: "make the image debian-13" });
    expect(rows.clusterTitle(32_000)).toBe("make the image debian-13 (31.0 s)");
    rows.apply({ event: "work-finished", at: 33_000, work: "make the image debian-13", effect: "changed" });
    expect(rows.clusterTitle(34_000)).toBe("make the image debian-13");
  });
});

test("an image on its way is a line for each quarter, and is in its machine's row", async () => {
  const sending = (sentBytes: number) =>
    ({ event: "sending", at: 0, machine: "node1", image: "web:1", sentBytes, totalBytes: 100 }) as const;
  expect(await shown([10, 30, 40, 100].map(sending))).toBe(
    "node1: web:1, 30 B of 100 B\nnode1: web:1, 100 B of 100 B\n",
  );
  const rows = new Rows();
  rows.apply({ event: "phase-started", at: 0, machine: "node1", phase: "images" });
  rows.apply(sending(10));
  expect(rows.machineLines(0, 1)[0]).toContain("web:1, 10 B of 100 B");
});

test.each([
  ["the disk (2 GiB) could not grow: it is mounted", "the disk (2 GiB) could not grow"],
  ["the disk could not grow (resize2fs: Permission denied)", "the disk could not grow"],
])("repeats %j for a second machine without its explanation", async (message, short) => {
  const notes = ["node1", "node2"].map((machine) => ({ event: "note", at: 5, machine, message }));
  expect((await shown(notes)).split("\n")).toContain(`also node2: ${short}`);
});
