import { describe, expect, it } from "vitest";
import { fileChangeLines } from "../../../src/cli/render/file-change.ts";
import { table } from "../../../src/cli/render/table.ts";
import { readTemplate } from "../../../src/config/templates.ts";
import type { Finding } from "../../../src/core/plan/planned.ts";
import { copyOfTemplate, templateHeader } from "../../../src/core/run/file-edit.ts";
import { aMachineSpec, aSpec } from "../../support/world.ts";
import { aView, belt, fakeCluster, libraryOf, noChanges, observed } from "../fakes.ts";

const what = "22/tcp, 4789/udp, 7946/tcp, 7946/udp and all published container ports are open to anyone";
const fix = "a firewall block in the cluster file closes them";

describe("findings", () => {
  const findings = ["mg1", "node1"].map((name): Finding => ({ kind: "exposed", name, what, fix }));
  const library = libraryOf(fakeCluster({ plan: async () => ({ ...noChanges, findings }) }));

  it("that are equal are one row", async () => {
    const { stdout } = await belt(["plan"], { library });
    expect(stdout.match(/EXPOSED.*/g)).toEqual([`EXPOSED  mg1,node1  ${what}  ${fix}`]);
  });

  it("that stop an up are first", async () => {
    const problem: Finding = { kind: "problem", name: "node1", what: "no", fix: "x" };
    const all = libraryOf(fakeCluster({ plan: async () => ({ ...noChanges, findings: [...findings, problem] }) }));
    expect((await belt(["plan"], { library: all })).stdout.match(/EXPOSED|PROBLEM/g)).toEqual(["PROBLEM", "EXPOSED"]);
  });

  it("fit the terminal", async () => {
    const { stdout } = await belt(["plan"], { library, columns: 80 });
    const lines = stdout.trimEnd().split("\n");
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(80);
    expect(lines.slice(-4)).toEqual([
      "EXPOSED  mg1,node1  22/tcp, 4789/udp, 7946/tcp,    a firewall block in the",
      "                    7946/udp and all published     cluster file closes them",
      "                    container ports are open to",
      "                    anyone",
    ]);
  });

  it("of status name all their hosts at once", async () => {
    const views = ["mg1", "node1"].map((name) => aView(name));
    const spec = aSpec([aMachineSpec("mg1", { role: "manager" }), aMachineSpec("node1")]);
    const seen = observed(views, { walled: new Set(["local"]) });
    const cluster = fakeCluster({
      spec,
      observe: async () => seen,
      firewallFaults: async () => ["mg1", "node1"].map((name) => ({ name, fault: "missing" as const })),
    });
    const { stderr } = await belt(["status"], { library: libraryOf(cluster) });
    expect(stderr.match(/^mg1,node1: .*(to the cluster file|restores it)$/gm)).toHaveLength(2);
    expect(stderr.match(/^(mg1|node1):/gm)).toBeNull();
  });
});

it("a table wraps its widest cells, and never within a word", () => {
  expect(table(["A", "B"], [["one", "two three four five"]], 18)).toBe("A    B\none  two three\n     four five\n");
  expect(table(["A", "B"], [["one", "two three"]], 18)).toBe("A    B\none  two three\n");
  expect(table(["A"], [["a-word-that-is-too-long"]], 5)).toBe("A\na-word-that-is-too-long\n");
});

it("a new file is shown by what differs from its template, and does not keep the template's description", () => {
  const copied = copyOfTemplate("quickstart", readTemplate("quickstart").text);
  expect(copied.split("\n").slice(0, 3)).toEqual([
    `${templateHeader} quickstart.`,
    "# yaml-language-server: $schema=./cluster.schema.json",
    "# For completion and checks in an editor, write the schema beside this file:",
  ]);
  const after = copied.replace("node[1:2]", "node[1:3]");
  expect(fileChangeLines({ path: "cluster.yml", before: "", copied, after })).toEqual([
    "cluster.yml is new, with this change:",
    '-     machines: "node[1:2]"\n+     machines: "node[1:3]"',
  ]);
});
