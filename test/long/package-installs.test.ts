import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { endingOf, openRig } from "../support/rig.ts";
import { snapshot } from "../support/snapshot.ts";
import { temporaryFolder } from "../support/temporary.ts";

const root = path.resolve(import.meta.dirname, "../..");
/** A user has the host's Node.js and npm, and nothing of this checkout. */
const PATH = (process.env["PATH"] ?? "")
  .split(":")
  .filter((one) => !one.includes("node_modules"))
  .join(":");

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let url: string;
const at = (...parts: string[]) => path.join(folder.path, ...parts);

async function run(cwd: string, file: string, ...words: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(file, words, { cwd, env: { ...process.env, PATH } });
  return stdout.trim();
}

/** The checksum and size of each installed file, by its path. */
function filesOf(way: string) {
  const cwd = at(way, "lib/node_modules");
  const files = globSync("**/*", { cwd }).filter((file) => statSync(path.join(cwd, file)).isFile());
  return Object.fromEntries(
    files.map((file) => {
      const content = readFileSync(path.join(cwd, file));
      return [file, { sum: hash("sha256", content), bytes: content.length }];
    }),
  );
}

/** What each way gives to `npm install --global`. */
const ways = {
  git: async () => `git+${url}`,
  pack: async () => {
    await run(at(), "git", "clone", "--quiet", url, "clone");
    return at("clone", await run(at("clone"), "npm", "pack", "--silent"));
  },
  package: () => run(root, "npm", "run", "--silent", "package", "--", at("out")),
};

const names = Object.keys(ways) as (keyof typeof ways)[];

/** Installs by one way, unless an earlier test has. The clone goes, so that nothing can depend on it. */
async function installed(way: keyof typeof ways): Promise<void> {
  if (existsSync(at(way, "bin/belt"))) return;
  await run(at(), "npm", "install", "--global", "--prefix", at(way), await ways[way]());
  await rm(at("clone"), { recursive: true, force: true });
}

beforeAll(async () => {
  folder = await temporaryFolder();
  url = await snapshot(root, at("repository.git"));
});
afterAll(() => folder[Symbol.asyncDispose]());

it.each(names)("makes a swarm and takes it down, installed by way of %s", async (way) => {
  await installed(way);
  const groups = "groups:\n  managers: { role: manager, machines: mg1 }\n";
  await using rig = await openRig(`from-${way}`, groups, ["env", `PATH=${PATH}`, at(way, "bin/belt")]);
  const up = await rig.up();
  expect(endingOf(up), up.stderr).toBe("done");
  expect((await rig.belt("docker", "node", "ls", "--format", "{{.Hostname}} {{.Status}}")).stdout).toBe("mg1 Ready");
});

it("is the same small package from git, from npm pack in a bare clone, and from npm run package", async () => {
  for (const way of names) await installed(way);
  const files = filesOf("package");
  expect(filesOf("git")).toEqual(files);
  expect(filesOf("pack")).toEqual(files);
  const packages = Object.keys(files).flatMap((file) => /^(?:.*\/node_modules\/)?[^/]+/.exec(file)?.[0] ?? []);
  expect(Object.keys(files)).toContain("beltkit/dist/bin.js");
  expect(packages.filter((one) => one !== "beltkit" && one !== "beltkit/node_modules/zod")).toEqual([]);
  expect(Object.values(files).reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(30e6);
});
