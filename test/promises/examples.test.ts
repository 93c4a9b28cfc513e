import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { cp, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { libraryPage } from "../../release/docs/library.ts";
import { JumpingClock } from "../support/jumping-clock.ts";
import { temporaryFolder } from "../support/temporary.ts";
import { runInProcess } from "../support/world/in-process.ts";
import { changeWorld, readWorld } from "../support/world/state.ts";
import { examplesOf, folderOf, releases, root } from "./releases.ts";
import { clusterFile } from "./surface/session.ts";

/** A project with the built package installed, and each release's examples in a folder named after it. */
let project: Awaited<ReturnType<typeof temporaryFolder>>;

beforeAll(async () => {
  project = await temporaryFolder();
  await mkdir(path.join(project.path, "node_modules"));
  await symlink(root, path.join(project.path, "node_modules/beltkit"));
  await symlink(path.join(root, "node_modules/@types"), path.join(project.path, "node_modules/@types"));
  await writeFile(path.join(project.path, "package.json"), '{ "type": "module" }');
  for (const release of releases)
    await cp(path.join(folderOf(release), "examples"), path.join(project.path, release), { recursive: true });
});
afterAll(() => project[Symbol.asyncDispose]());

function run(file: string, words: readonly string[], cwd: string, more: Readonly<Record<string, string>> = {}) {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const env = { PATH, NODE_COMPILE_CACHE, HOME: cwd, ...more };
  return new Promise<{ code: unknown; output: string }>((resolve) =>
    execFile(file, words, { cwd, env }, (error, stdout, stderr) =>
      resolve({ code: error ? (error.code ?? error.signal) : 0, output: stdout + stderr }),
    ),
  );
}

test("the examples of all releases, and the pattern for unions that grow, compile against the built package", async () => {
  const [, pattern = "missing"] = /## Unions that grow.*?```ts\n(.*?)```/s.exec(libraryPage()) ?? [];
  await writeFile(path.join(project.path, "pattern.ts"), pattern);
  const examples = releases.flatMap((release) => examplesOf(release, /\.ts$/).map((file) => path.join(release, file)));
  const files = [...examples, "pattern.ts"];
  const compilerOptions = { paths: {}, noEmit: true };
  const tsconfig = { extends: path.join(root, "tsconfig.json"), compilerOptions, files, include: [] };
  await writeFile(path.join(project.path, "tsconfig.json"), JSON.stringify(tsconfig));
  expect(examples.length).toBeGreaterThanOrEqual(releases.length);
  expect(await run(path.join(root, "node_modules/.bin/tsc"), [], project.path)).toEqual({ code: 0, output: "" });
});

/** How each script is called on a cluster with the workers w1 and w2, and the machines that it must create and remove. */
const scripts: Readonly<Record<string, { readonly words: readonly string[]; readonly does: readonly string[] }>> = {
  "grow-when-pending.ts": { words: ["shop", "workers", "10"], does: ["create w3"] },
  "nightly-scale.ts": { words: ["shop", "workers", "1"], does: ["remove w2"] },
  "replace-oldest-worker.ts": { words: ["shop"], does: ["remove w1", "create w1"] },
};

const scriptsOf = (release: string) => examplesOf(release, /^[^/]+\.ts$/);

/** A script that several releases have, byte for byte, runs with the first of them. */
function firstWith(release: string, script: string): string | undefined {
  const textIn = (one: string) => readFileSync(path.join(folderOf(one), "examples", script), "utf8");
  return releases.find((one) => scriptsOf(one).includes(script) && textIn(one) === textIn(release));
}

describe.each(releases)("of %s,", (release) => {
  test.each(scriptsOf(release).filter((script) => firstWith(release, script) === release))(
    "%s runs",
    async (script) => {
      expect(scripts, "a new example needs a line in this table").toHaveProperty([script]);
      await using folder = await temporaryFolder();
      await writeFile(path.join(folder.path, "cluster.yml"), clusterFile);
      const up = await runInProcess(folder.path, ["up", "--yes"], { clock: new JumpingClock(Date.now()) });
      expect(up.code, up.output).toBe(0);
      changeWorld(folder.path, () => ({
        ledger: [],
        tasks: script.includes("pending") ? [{ on: "", service: "web", constraints: ["node.labels.room==yes"] }] : [],
      }));
      const words = [path.join(project.path, release, script), ...(scripts[script]?.words ?? [])];
      const simulated = path.join(import.meta.dirname, "simulated.ts");
      const { code, output } = await run(process.execPath, ["--import", simulated, ...words], folder.path);
      expect(code, output).toBe(0);
      expect(readWorld(folder.path).ledger.filter((line) => /^(create|remove) /.test(line))).toEqual(
        scripts[script]?.does,
      );
    },
  );

  test.each(examplesOf(release, /\.test\.js$/))("%s passes against the built package", async (file) => {
    const passed = async (...options: string[]) => {
      const args = ["--test-reporter=tap", ...options, path.join(release, file)];
      const { code, output } = await run(process.execPath, args, project.path);
      expect(code, output).toBe(0);
      return Number(/^# pass (\d+)$/m.exec(output)?.[1]);
    };
    // That test expects requests to outrun a limit that refills every 10 ms, which a busy host does not allow.
    const racing = "while the rate limit is used up";
    const heldClock = path.join(import.meta.dirname, "until-limited.ts");
    expect(await passed(`--test-skip-pattern=${racing}`)).toBeGreaterThan(20);
    const hasIt = (await readFile(path.join(project.path, release, file), "utf8")).includes(racing);
    if (hasIt) expect(await passed(`--test-name-pattern=${racing}`, "--import", heldClock)).toBe(1);
  });
});

test("belt creates and removes machines with the first release's provider, whose name is now built in", async () => {
  const provider = path.join(project.path, "f00ad0a/beltkit-provider-hetzner");
  const fake = await (await import(path.join(provider, "test/fake.js"))).openFake();
  try {
    const cwd = path.join(project.path, "shop");
    await mkdir(cwd);
    const lines = ["version: 1", "name: shop", "provider: hetzner", `providers: { hetzner: ${provider} }`];
    await writeFile(
      path.join(cwd, "cluster.yml"),
      [...lines, "firewall: { operators: [192.0.2.1/32] }", "groups: {}\n"].join("\n"),
    );
    const belt = (line: string) =>
      run(process.execPath, [path.join(root, "dist/bin.js"), ...line.split(" ")], cwd, fake.env);
    expect(await belt("plan")).toMatchObject({ code: 2, output: expect.stringContaining("--trust-provider hetzner") });
    const up = await belt("up --yes --trust-provider hetzner");
    expect(up.code, up.output).toBe(0);
    const created = await belt("create cx23 a --bare --no-wait --yes");
    expect(created.code, created.output).toBe(0);
    expect(fake.ledger).toEqual(expect.arrayContaining(["POST /networks", "POST /servers"]));
    const down = await belt("down shop --yes");
    expect(down.code, down.output).toBe(0);
    expect(fake.left().filter(({ labels }: { labels?: object }) => labels)).toEqual([]);
  } finally {
    await fake.close();
  }
});
