import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { plan } from "../src/cli/commands/plan.ts";
import { parseText } from "../src/cluster/world/load-spec.ts";
import { testDependencies } from "./support/dependencies.ts";
import { blocksOf } from "./support/page-blocks.ts";

const root = path.join(import.meta.dirname, "..");
const pages = globSync(["*.md", "docs/**/*.md", "test/*/README.md", "bench/README.md", "src/**/README.md"], {
  cwd: root,
});
const textOf = (page: string): string => readFileSync(path.join(root, page), "utf8");

/** The commands of belt in a page's blocks and sentences. */
function commandsIn(text: string): readonly string[] {
  const blocks = [...text.matchAll(/^```\w*\n([\s\S]*?)^```$/gm)].map(([, body = ""]) => body);
  const shown = [...blocks.join("").matchAll(/^(?:\$ )?(belt .+)$/gm)];
  const named = [...text.matchAll(/`(belt [^`]+)`/g)];
  return [...shown, ...named].map(([, command = ""]) => command.replaceAll("\\|", "|"));
}

it("docs/recovery.md: a long test types each command as it stands there", () => {
  const tests = globSync("test/long/*.test.ts", { cwd: root }).map(textOf).join("\n");
  const typed = [...tests.matchAll(/\btyped\(\s*rig,\s*"([^"]+)"/g)].map(([, command = ""]) => command);
  const commands = commandsIn(textOf("docs/recovery.md"));
  expect(commands.length).toBeGreaterThan(20);
  expect(commands.filter((one) => !typed.some((line) => line === one || line.startsWith(`${one} `)))).toEqual([]);
});

const clusterFiles = globSync("docs/*.md", { cwd: root }).flatMap((page) =>
  [...textOf(page).matchAll(/^```yaml\n(version: 1\n[\s\S]*?)^```$/gm)].map(([, text = ""]) => ({ page, text })),
);

it.each(clusterFiles)("$page: its cluster file is valid", async ({ page, text }) => {
  const spec = await parseText({ file: page, text }, [], testDependencies(root, { env: {} }));
  expect(spec.machines.length).toBeGreaterThan(1);
});

it("docs/operations.md and the help of plan explain every class of finding that a plan has", () => {
  const [, union = ""] =
    /interface Finding \{\n {2}readonly kind:([^;]*);/.exec(textOf("src/cluster/decide/planned.ts")) ?? [];
  const kinds = [...union.matchAll(/"(\w+)"/g)].map(([, kind = ""]) => kind);
  const ofChecks = ["ok", "unknown"];
  expect(kinds.length).toBeGreaterThan(10);
  const classes = [...textOf("docs/operations.md").matchAll(/^\| ([A-Z]+) /gm)].map(([, name = ""]) =>
    name.toLowerCase(),
  );
  const told = kinds.filter((kind) => !ofChecks.includes(kind));
  expect(classes.toSorted()).toEqual(told.toSorted());
  expect(told.filter((kind) => !plan.details?.includes(kind.toUpperCase()))).toEqual([]);
});

it("the pages show the output of many commands", () => {
  const blocks = ["README.md", ...globSync("docs/*.md", { cwd: root })].flatMap((page) => blocksOf(textOf(page)));
  expect(blocks.filter(({ shown }) => shown.length > 0).length).toBeGreaterThan(blocks.length / 2);
});

it("README is short", () => {
  expect(textOf("README.md").split("\n").length).toBeLessThanOrEqual(150);
});

it.each(pages)("%s: no table is without rows", (page) => {
  const text = textOf(page);
  const empty = text.match(/^\|(?: *-+ *\|)+\n(?!\|)/gm) ?? [];
  const blocks = [...text.matchAll(/^```\n([\s\S]*?)^```$/gm)].map(([, body = ""]) => body.trim());
  const heads = blocks.filter((body) => /(?:^|\n)[A-Z#]+(?: {2,}[A-Z#]+)+$/.test(body));
  expect([...empty, ...heads]).toEqual([]);
});

describe("the pages for developers", () => {
  it.each(pages)("%s: links lead to files that are there", (page) => {
    const links = [...textOf(page).matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)].map(([, link = ""]) => link);
    expect(links.filter((link) => !existsSync(path.join(root, path.dirname(page), link)))).toEqual([]);
  });

  it.each(["ARCHITECTURE.md", "docs/design.md", ...globSync("docs/decisions/*.md", { cwd: root })])(
    "%s: the sources that it names are there",
    (page) => {
      const named = [...textOf(page).matchAll(/(?<![\w/.-])((?:[a-z-]+\/)*[a-z-]+\.ts)\b/g)].map(
        ([, file = ""]) => file,
      );
      const isThere = (file: string): boolean =>
        [".", "src", "src/cluster"].some((folder) => existsSync(path.join(root, folder, file)));
      expect(named.filter((file) => !isThere(file))).toEqual([]);
    },
  );

  it.each(["docs/invariants.md", "docs/security-model.md"])("%s: each promise names tests that are there", (page) => {
    const rows = textOf(page)
      .split("\n")
      .filter((line) => /^\| (?!---)/.test(line))
      .slice(1);
    const tests = rows.map((row) =>
      [...(row.split("|").at(-2) ?? "").matchAll(/`([\w/*-]+)`/g)].map(([, name]) => name),
    );
    expect(rows.length).toBeGreaterThan(10);
    expect(rows.filter((_, index) => tests[index]?.length === 0)).toEqual([]);
    expect(tests.flat().filter((name) => globSync(`test/${name}.test.ts`, { cwd: root }).length === 0)).toEqual([]);
  });
});
