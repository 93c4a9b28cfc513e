import { execFile } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { cp, mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import own from "../../package.json" with { type: "json" };
import { fetchNodeForHere, oldestNode } from "../support/other-nodes.ts";
import { librariesIn } from "../support/papers.ts";
import { snapshot } from "../support/snapshot.ts";
import { temporaryFolder } from "../support/temporary.ts";

const execute = promisify(execFile);
const root = path.resolve(import.meta.dirname, "../..");
const manifest = z.looseObject({
  scripts: z.record(z.string(), z.string()).default({}),
  dependencies: z.record(z.string(), z.string()).default({}),
});
const tooOld = "18.20.8";
let tarball: string;
let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let nodes: Awaited<ReturnType<typeof temporaryFolder>>;
const installed = (file = ""): string => path.join(folder.path, "node_modules/beltkit", file);
const belt = (): string => path.join(folder.path, "node_modules/.bin/belt");
const manifestOf = (place: string) =>
  manifest.parse(JSON.parse(readFileSync(path.join(installed(place), "package.json"), "utf8")));

/** The places of all packages that came with it, as the lockfile writes them. */
function places(): readonly string[] {
  const found = globSync("**/node_modules/{*,@*/*}/package.json", { cwd: installed() });
  return found.map((file) => path.dirname(file)).sort();
}

/** The program of a Node.js of another version than this one. */
const nodeOf = (version: string): string => path.join(nodes.path, version, "bin/node");

async function fetchNodes(): Promise<void> {
  for (const version of [oldestNode, tooOld]) await fetchNodeForHere(version, path.join(nodes.path, version));
}

/** What is published, in an empty project. Offline and without a cache: all of it is in the package. */
beforeAll(async () => {
  folder = await temporaryFolder();
  nodes = await temporaryFolder();
  const [packed] = await Promise.all([
    execute(process.execPath, [path.join(root, "release/pack.ts"), folder.path]),
    fetchNodes(),
  ]);
  await writeFile(path.join(folder.path, "package.json"), '{ "name": "project", "private": true }');
  const quietly = ["--offline", "--no-audit", "--no-fund", "--cache", path.join(folder.path, "cache")];
  tarball = packed.stdout.trim();
  await execute("npm", ["install", ...quietly, tarball], { cwd: folder.path });
}, 600_000);
afterAll(async () => {
  await folder[Symbol.asyncDispose]();
  await nodes[Symbol.asyncDispose]();
});

it("has the checkout's own package.json, so that it is the same however npm packs it", () => {
  expect(manifestOf("")).toEqual(own);
  expect(globSync("dist/.*", { cwd: installed() })).toEqual([]);
});

it("says which repository its workflow is in, as its provenance must", async () => {
  await using copy = await temporaryFolder();
  await writeFile(path.join(copy.path, "package.json"), JSON.stringify(own));
  const steps = readFileSync(path.join(root, ".github/workflows/release.yml"), "utf8").match(/npm pkg set .*/g) ?? [];
  const env = { ...process.env, GITHUB_SERVER_URL: "https://example.com", GITHUB_REPOSITORY: "someone/beltkit" };
  await execute("sh", ["-ec", steps.join("\n")], { cwd: copy.path, env });
  expect(JSON.parse(readFileSync(path.join(copy.path, "package.json"), "utf8"))).toMatchObject({
    repository: { type: "git", url: "git+https://example.com/someone/beltkit.git" },
  });
});

it("is small, and brings no package along but the one that its types refer to", async () => {
  expect(places()).toEqual(["node_modules/zod"]);
  const { stdout } = await execute("du", ["--summarize", "--block-size=1M", folder.path]);
  expect(Number.parseInt(stdout, 10)).toBeLessThan(40);
});

it("names the libraries inside it, which npm does not see, in an SBOM and in its notices", async () => {
  const names = await librariesIn(installed("dist"), belt());
  expect(names).toEqual(expect.arrayContaining(["ssh2", "@aws-sdk/client-ec2", "zod"]));
  expect(names).not.toContain("vitest");
});

it("runs no script when it is installed, and builds nothing", () => {
  const scripts = ["", ...places()].flatMap((place) => Object.keys(manifestOf(place).scripts));
  // npm runs `prepare` for folders and clones, never for a tarball.
  expect(scripts.filter((name) => /install/.test(name))).toEqual([]);
  expect(globSync(["**/*.node", "**/node_modules/{*,@*/*}/binding.gyp"], { cwd: installed() })).toEqual([]);
});

it("is built by ./install in a global install from git, and is still there when npm has removed its clone", async () => {
  await using scratch = await temporaryFolder();
  const at = (file: string): string => path.join(scratch.path, file);
  // test/long/package-installs.test.ts does this with the real ./install, which takes a minute.
  const install = "#!/bin/sh\nmkdir -p dist && printf '#!/bin/sh\\necho built\\n' >dist/bin.js\n";
  const { name, version, bin, files, scripts } = own;
  await mkdir(at("source"));
  await writeFile(at("source/package.json"), JSON.stringify({ name, version, bin, files, scripts }));
  await writeFile(at("source/install"), install, { mode: 0o755 });
  await cp(path.join(root, "release/prepare.sh"), at("source/release/prepare.sh"));
  const url = await snapshot(at("source"), at("repository.git"));
  const options = ["--global", "--offline", "--prefix", at("prefix"), "--cache", at("cache")];
  await execute("npm", ["install", ...options, `git+${url}`], { cwd: scratch.path });
  expect((await execute(at("prefix/bin/belt"))).stdout).toBe("built\n");
});

it("has all that its README and its guides link to", () => {
  const linked = globSync(["README.md", "docs/*.md"], { cwd: installed() }).flatMap((page) => {
    const links = readFileSync(installed(page), "utf8").matchAll(/\]\(([^):#]+)[)#]/g);
    return [...links].map(([, target = ""]) => path.join(path.dirname(page), target));
  });
  expect(linked).toContain("docs/providers/aws.md");
  expect(linked.filter((file) => !existsSync(installed(file)))).toEqual([]);
});

it("is what npm takes for whole", async () => {
  await execute("npm", ["ls", "--all"], { cwd: folder.path, maxBuffer: 2 ** 26 });
});

it("has types that fit its code, for import, require and bundlers", async () => {
  const result = await checkPackage(createPackageFromTarballData(readFileSync(tarball)));
  if (!result.types) expect.fail("it has no types");
  expect(Object.keys(result.entrypoints)).toEqual(Object.keys(own.exports));
  // Node.js 10 knew no `exports`.
  expect(result.problems.filter((one) => one.kind !== "NoResolution" || one.resolutionKind !== "node10")).toEqual([]);
}, 120_000);

describe.each([oldestNode, process.versions.node])("on Node.js %s", (version) => {
  const node = (): string => (version === oldestNode ? nodeOf(version) : process.execPath);

  it("has every module that it loads at some time, those of all clouds too", async () => {
    const modules = globSync("dist/**/*.js", { cwd: installed() }).filter((file) => !/\/bin\.js$/.test(file));
    expect(modules.length).toBeGreaterThan(100);
    const script = `for (const file of ${JSON.stringify(modules)}) await import("./" + file); process.exit();`;
    await writeFile(installed("load-all.mjs"), `import "./dist/index.js";\n${script}`);
    await execute(node(), [installed("load-all.mjs")]);
  });

  it("is a command and a library", async () => {
    expect((await execute(node(), [belt(), "--version"])).stdout).toBe(`belt ${own.version}\n`);
    const script =
      'import { openCluster } from "beltkit"; import "beltkit/conformance"; console.log(typeof openCluster);';
    await writeFile(path.join(folder.path, "library.mjs"), script);
    expect((await execute(node(), [path.join(folder.path, "library.mjs")])).stdout).toBe("function\n");
  });

  it("has the templates of stacks", async () => {
    expect((await execute(node(), [belt(), "stack", "template", "traefik"])).stdout).toContain("image: traefik:");
  });

  it("plans a cluster, also from kept code and behind a proxy, whose modules are imported late", async () => {
    // Only root may read the host's own folder of machines, if there is one.
    const own = { HOME: folder.path, BELT_LOCAL_ROOT: path.join(folder.path, "machines") };
    const env = { ...process.env, ...own, HTTPS_PROXY: "http://127.0.0.1:1" };
    for (const run of ["first", "second"]) {
      const { stdout } = await execute(node(), [belt(), "plan", "ha"], { cwd: folder.path, env });
      expect(stdout, run).toContain("8 to create, 8 to bootstrap, 8 to join.");
    }
  });
});

it("says to a Node.js that is too old which one it needs, in one sentence", async () => {
  const said = `belt needs Node.js 26 or newer; this is v${tooOld} (${nodeOf(tooOld)})\n`;
  const refused = { code: 1, stdout: "", stderr: said };
  await expect(execute(nodeOf(tooOld), [belt(), "--version"])).rejects.toMatchObject(refused);
});
