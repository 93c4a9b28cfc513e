import { execFileSync, spawnSync } from "node:child_process";
import { globSync, statSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { mappedParts } from "../support/changed.ts";
import { allParts, partsBySource } from "../support/source-parts.ts";
import { temporaryFolder } from "../support/temporary.ts";

const root = path.resolve(import.meta.dirname, "../..");
const sources = globSync("{src,page,templates}/**", { cwd: root }).filter((file) =>
  statSync(path.join(root, file)).isFile(),
);

const start = `edit() { for file; do mkdir -p "$(dirname "$file")"; echo "// $file" >>"$file"; done; }
  commit() { git add --all; git -c user.name=test -c user.email=test@localhost commit -qm change; }
  git init -qb main
  echo ignored >.gitignore
  mkdir ignored; printf '#!/bin/sh\\necho "$*"; exit 7' >ignored/vitest; chmod +x ignored/vitest
  edit src/ops/volumes/a.ts; commit`;

/** Runs a script in a new repository, and returns `test:long` for that one. Its vitest prints the arguments and fails. */
async function after(script: string) {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  const options = {
    cwd: folder.path,
    env: { PATH: `${folder.path}/ignored:${process.env["PATH"]}` },
    encoding: "utf8",
  } as const;
  execFileSync("sh", ["-ec", `${start}\n${script}`], options);
  return (...args: string[]) =>
    spawnSync(process.execPath, [path.join(root, "test/support/run-long.ts"), ...args], options);
}

it("source-parts.ts maps every source file, reaches every part, and has no stale line", () => {
  expect(sources.filter((file) => mappedParts(file).length === 0)).toEqual([]);
  expect(new Set(sources.flatMap(mappedParts))).toEqual(new Set(allParts));
  expect(new Set(Object.values(partsBySource).flat())).toEqual(new Set(allParts));
  expect(Object.keys(partsBySource).filter((glob) => globSync(glob, { cwd: root }).length === 0)).toEqual([]);
});

it("--changed picks a part for each kind of change, and names the files", async () => {
  const long = await after(`edit src/providers/ssh/deleted.ts src/providers/dns/unstaged.ts; commit
    git branch work; edit src/ops/rollout/only-on-main.ts; commit; git checkout -q work
    edit src/providers/aws/committed.ts; commit
    edit src/providers/docker/staged.ts; git add src; rm src/providers/docker/staged.ts src/providers/ssh/deleted.ts
    git mv src/ops/volumes src/ops/watch
    edit src/providers/dns/unstaged.ts "page/né w.ts" src/ops/stacks/ignored test/long/recover.test.ts LICENSE`);
  const { status, stdout, stderr } = long("--changed", "--list");
  const [first, ...reasons] = stderr.trim().split("\n");
  expect(first).toMatch(/^Files changed since \w{8} \(the merge base with main\): 9$/);
  expect(reasons.sort()).toEqual([
    "  balancer: src/providers/dns/unstaged.ts",
    "  clouds: src/providers/aws/committed.ts",
    "  engines: test/long/recover.test.ts",
    "  hosts: src/providers/ssh/deleted.ts",
    "  laptop: src/providers/docker/staged.ts",
    "  recovery: test/long/recover.test.ts",
    "  ui: page/né w.ts",
    "  volumes: src/ops/volumes/a.ts",
    "  watch: src/ops/watch/a.ts",
    "No part for: LICENSE",
  ]);
  expect([status, stdout.trim().split("\n")]).toEqual([0, stderr.match(/(?<=^ {2})\w+/gm)]);
});

it.each([
  ["unpushed commits on main", "git update-ref refs/remotes/origin/main HEAD; edit page/a.ts; commit", ["ui"]],
  ["a source folder that is not mapped", "edit src/ops/new/a.ts", allParts],
  [
    "a file that a long test imports through another",
    `mkdir -p test/long; echo 'import { a } from "../a.ts";' >test/long/ui.test.ts
    echo 'import { b } from "./b.ts";' >test/a.ts; commit; edit test/b.ts`,
    ["ui"],
  ],
])("--changed notices %s", async (_, script, parts) => {
  expect((await after(script))("--list", "--changed").stdout).toBe(`${parts.join("\n")}\n`);
});

it("--changed runs nothing without changes, and with a REF the parts since then, beside the named ones", async () => {
  const long = await after("edit page/a.ts; commit");
  expect(long("--changed")).toMatchObject({
    status: 0,
    stdout: "",
    stderr: expect.stringContaining("No long tests to run"),
  });
  expect(long("test/long/push.test.ts", "--changed", "HEAD~", "--bail=1")).toMatchObject({
    status: 7,
    stdout: "run --project long:* test/long/push.test.ts test/long/ui.test.ts --bail=1\n",
  });
});

it.each([
  ["--changed=nowhere", "", 'no commit "nowhere"'],
  ["--changed", "git branch -m other", "Name a commit"],
  ["--changed=main", "git checkout -q --orphan other; edit a; commit", "merge-base main HEAD failed"],
])("%s fails if it finds no base", async (option, script, message) => {
  expect((await after(script))(option)).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringContaining(message),
  });
});
