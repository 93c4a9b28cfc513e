import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { errorCodes } from "../../src/util/error-codes.ts";
import { belt, findingLine, problem, refusal, reportOf, warning } from "../../src/util/finding.ts";

const read = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

test("a shell reads a printed command as its arguments", () => {
  const command = belt("swarm leave", "node[1:2]", "it's $HOME").and(belt("up"));
  const words = execFileSync("sh", ["-c", `belt() { printf '%s\\n' belt "$@"; }; ${command}`], { encoding: "utf8" });
  expect(words.trimEnd().split("\n")).toEqual(command.steps.flat());
  expect(command.steps).toEqual([
    ["belt", "swarm", "leave", "node[1:2]", "it's $HOME"],
    ["belt", "up"],
  ]);
});

test("the public form keeps the released members, and has commands only if the fix is one", () => {
  expect(reportOf(warning("node.ghost", "node1", "gone", belt("up").explained("", " removes it")))).toStrictEqual({
    kind: "ghost",
    name: "node1",
    what: "gone",
    fix: "belt up removes it",
    code: "node.ghost",
    severity: "warning",
    subject: "node1",
    commands: [["belt", "up"]],
  });
  expect(reportOf(warning("machine.unnamed", "a", "b", `${belt("rm", "a")}, or keep it`))).not.toHaveProperty(
    "commands",
  );
});

test.each([
  [undefined, "it is full"],
  [belt("prune"), "it is full. Next: belt prune"],
  ["Free some space.", "it is full. Free some space."],
  ["free some space", "it is full; free some space"],
])("a finding and its public form print alike with the fix %s", (fix, line) => {
  const found = problem("disks.full", ["node1"], "it is full", fix);
  expect([findingLine(found), findingLine(reportOf(found))]).toEqual([line, line]);
});

test("a refusal has every message, each fix once, and nothing behind a command", () => {
  const findings = ["a", "b"].map((name) => problem("disks.full", name, `${name} is full`, belt("prune")));
  expect(refusal("host.unfit", findings, { title: "no: ", before: ["Sorry."], after: ["Or wait."] })).toMatchObject({
    code: "host.unfit",
    message: "no: a is full; b is full",
    hint: "Sorry. belt prune\nOr wait.",
  });
});

test("the reference explains exactly the codes that exist, and none is also an error code", () => {
  const codes = [...read("src/util/finding-codes.ts").matchAll(/^ {2}\| ["`]([\w-]+)\.(.*)/gm)].flatMap(
    ([, area, names]) => names.match(/[\w-]+/g).map((name) => `${area}.${name}`),
  );
  const listed = read("docs/reference/findings.md").match(/(?<=^\|[^|\n]*`)[\w-]+\.[\w-]+/gm);
  expect(listed.toSorted()).toEqual(codes.toSorted());
  expect(errorCodes.filter(({ code }) => codes.includes(code))).toEqual([]);
});
