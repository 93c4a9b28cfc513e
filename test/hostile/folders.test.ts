import { execFileSync } from "node:child_process";
import { mkdir, rename, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { importCluster, openCluster } from "../../src/api/open.ts";
import type { Library } from "../../src/cli/context.ts";
import { realLibrary, realParts } from "../../src/cli/host/real-library.ts";
import { main } from "../../src/cli/main.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { surroundings } from "../../src/util/process/surroundings.ts";
import { Secret } from "../../src/util/secret.ts";
import { Captured, fakeIo, fakeLibrary, belt as onFakes, type Run } from "../cli/fakes.ts";
import { startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

/** Runs belt's own library in this process: each start of the program would take longer than all that it does here. */
async function belt(cwd: string, ...words: readonly string[]): Promise<Run> {
  const [stdout, stderr] = [new Captured(), new Captured()];
  const { BELT_HOME: _, ...env } = process.env;
  const own = { ...surroundings(), cwd, env, clock: systemClock, random: Math.random };
  const io = { ...fakeIo(stdout, stderr, { cwd }), library: realLibrary(own, () => realParts(own)) };
  return { code: await main(words, io), stdout: stdout.text, stderr: stderr.text };
}

/** A project whose `.belt` was made by belt, with one cluster in it. */
let project: string;
let space: Awaited<ReturnType<typeof temporaryFolder>>;
beforeAll(async () => {
  space = await temporaryFolder();
  project = path.join(space.path, "project");
  await mkdir(path.join(project, ".belt"), { recursive: true });
  expect(await belt(project, "cluster", "new", "--provider", "local", "shop")).toMatchObject({ code: 0 });
});
afterAll(() => space[Symbol.asyncDispose]());

const git = ["git", "-c", "user.name=x", "-c", "user.email=x@x", "-c", "init.defaultBranch=main"] as const;

/** Ways on which somebody else's folder comes here. */
const ways: readonly (readonly [string, (from: string, to: string) => void])[] = [
  [
    "a clone",
    (from, to) => {
      run(from, ...git, "init", "--quiet");
      run(from, ...git, "add", "--force", ".belt");
      run(from, ...git, "commit", "--quiet", "--message", "x");
      run(from, ...git, "clone", "--quiet", from, to);
    },
  ],
  [
    "an archive",
    (from, to) => {
      run(from, "tar", "-cpf", `${to}.tar`, ".belt");
      run(from, "mkdir", to);
      run(to, "tar", "-xpf", `${to}.tar`);
    },
  ],
  ["a copy", (from, to) => run(from, "cp", "-a", from, to)],
];

function run(cwd: string, file: string, ...words: readonly string[]): void {
  execFileSync(file, words, { cwd, stdio: "pipe" });
}

describe("a .belt from elsewhere", () => {
  it.each(ways)(
    "that came with %s is used once somebody agreed to it, and never asked about again",
    async (way, bring) => {
      const there = path.join(space.path, way.replace(" ", "-"));
      bring(project, there);
      for (const words of [["ls"], ["ls", "--yes"], ["up", "--yes"], ["docker", "ps"], ["down", "shop", "--yes"]])
        expect(await belt(there, ...words)).toMatchObject({
          code: 2,
          stdout: "",
          stderr: expect.stringMatching(/\.belt \(shop\) was not created here.*\n.*--trust-folder/),
        });
      expect(await belt(there, "__complete", "--", "use", "")).toMatchObject({ code: 0, stdout: "", stderr: "" });
      expect(await belt(there, "use", "--trust-folder")).toMatchObject({ code: 0, stdout: "shop\n" });
      expect(await belt(there, "use")).toMatchObject({ code: 0, stdout: "shop\n" });
    },
  );

  it("cannot bring its own mark along, nor hide its cluster behind a link", async () => {
    const there = path.join(space.path, "linked");
    await mkdir(path.join(there, ".belt"), { recursive: true });
    await symlink(path.join(project, ".belt/shop"), path.join(there, ".belt/quickstart"));
    for (const mark of ["undefined\n", "", "at 0\n"]) {
      await writeFile(path.join(there, ".belt/.origin"), mark);
      expect(await belt(there, "up", "--dry-run")).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("not created"),
      });
    }
  });

  it("brings no private key along that others can read", async () => {
    const there = path.join(space.path, "keys");
    run(project, "cp", "-a", project, there);
    const key = path.join(there, ".belt/shop/keys/ssh");
    await mkdir(path.dirname(key), { recursive: true });
    await writeFile(key, "a key", { mode: 0o644 });
    await writeFile(`${key}.pub`, "its public half");
    await using cluster = await openCluster({ cwd: there, name: "shop", trustFolder: true });
    await expect(cluster.access.clientCertificates()).rejects.toMatchObject({
      code: "state.exposed",
      hint: `Restrict it: chmod 600 ${key}`,
    });
  });

  it("is refused by the library unless the program says otherwise", async () => {
    const there = path.join(space.path, "library");
    run(project, "cp", "-a", project, there);
    const refused = { code: "state.foreign", hint: expect.stringContaining("--trust-folder") };
    await expect(openCluster({ cwd: there, name: "shop" })).rejects.toMatchObject(refused);
    await expect(importCluster("", new Secret(""), { cwd: there })).rejects.toMatchObject(refused);
    await using cluster = await openCluster({ cwd: there, name: "shop", trustFolder: true });
    expect(cluster.name).toBe("shop");
  });
});

describe("a .belt of one's own is never asked about", () => {
  it("where its project was moved", async () => {
    const [before, after] = [path.join(space.path, "before"), path.join(space.path, "after")];
    await mkdir(path.join(before, ".belt"), { recursive: true });
    expect((await belt(before, "cluster", "new", "--provider", "local", "moved")).code).toBe(0);
    await rename(before, after);
    expect(await belt(after, "use")).toMatchObject({ code: 0, stdout: "moved\n" });
  });

  it("where a script made the folder, or names it", async () => {
    const there = path.join(space.path, "script");
    await mkdir(there);
    const env = { BELT_HOME: there };
    const made = await startBelt("/", ["cluster", "new", "--provider", "local", "mine"], { env }).ended;
    expect(made).toMatchObject({ code: 0 });
    expect(await startBelt("/", ["use"], { env }).ended).toMatchObject({ code: 0, stdout: "mine" });
  });
});

describe("at a terminal", () => {
  const home = { path: "/home/me/.belt", clusters: ["shop"] };
  const asking: Partial<Library> = {
    trusting: ({ trustFolder }) =>
      fakeLibrary({ clusterNames: async () => [(await trustFolder(home)) ? "agreed" : "declined"] }),
  };

  it.each([
    ["y", "agreed"],
    ["n", "declined"],
    ["", "declined"],
  ])("it is asked about, also with --yes: %j", async (answer, decided) => {
    const run = await onFakes(["cluster", "ls", "--names", "--yes"], { library: asking, answers: [answer] });
    expect(run.stdout).toBe(`${decided}\n`);
    expect(run.stderr).toContain("/home/me/.belt (shop) was not created here");
    expect(run.stderr).toContain("Use it? [y/N]");
  });
});
