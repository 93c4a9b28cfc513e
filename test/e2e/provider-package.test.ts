import { execFile } from "node:child_process";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { type Ended, startBelt } from "../support/rig.ts";
import { temporaryFolder } from "../support/temporary.ts";

const execute = promisify(execFile);
const root = path.resolve(import.meta.dirname, "../..");
const example = path.join(root, "examples/beltkit-provider-incus");
const clusterFile = `version: 1
name: pk-shop
provider: incus
incus: { image: "images:debian/12/cloud" }
groups:
  managers: { role: manager, machines: "mg[0:2]", size: 4cpu-8gb }
`;

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
const installed = (): string => path.join(folder.path, "node_modules/beltkit-provider-incus");
const belt = (...words: readonly string[]): Promise<Ended> => startBelt(folder.path, words).ended;

/** A project as its user has it: the package from its tarball, by npm, and beltkit beside it. */
beforeAll(async () => {
  folder = await temporaryFolder();
  const { stdout } = await execute("npm", ["pack", "--pack-destination", folder.path], { cwd: example });
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "package.json"), '{ "name": "project", "private": true }');
  await writeFile(path.join(folder.path, "cluster.yml"), clusterFile);
  const quietly = ["--offline", "--ignore-scripts", "--no-audit", "--no-fund", "--legacy-peer-deps"];
  await execute("npm", ["install", ...quietly, `./${stdout.trim()}`], { cwd: folder.path });
  await symlink(root, path.join(folder.path, "node_modules/beltkit"));
});
afterAll(async () => {
  await folder[Symbol.asyncDispose]();
});

it("is short, and on nothing but beltkit", async () => {
  const modules = (await readdir(example)).filter((name) => name.endsWith(".js"));
  const texts = await Promise.all(modules.map((name) => readFile(path.join(example, name), "utf8")));
  const lines = texts.flatMap((text) => text.split("\n"));
  const isCode = (line: string): boolean => line.trim() !== "" && !/^\s*(?:\/\/|\/?\*)/.test(line);
  expect(lines.filter(isCode).length).toBeLessThan(150);
  const imports = lines.flatMap((line) => /from "([^".][^"]*)"/.exec(line)?.[1] ?? []);
  expect([...new Set(imports)].sort()).toEqual(["beltkit", "node:crypto"]);
  expect(JSON.parse(await readFile(path.join(example, "package.json"), "utf8"))).not.toHaveProperty("dependencies");
});

it("passes the conformance suite from its package, against a project of its own", async () => {
  const { stdout } = await execute(process.execPath, [path.join(installed(), "test/incus.test.js")]);
  expect(stdout).toMatch(/^# fail 0$|^ℹ fail 0$/m);
  expect(Number(/(?:#|ℹ) pass (\d+)/.exec(stdout)?.[1])).toBeGreaterThanOrEqual(24);
  expect(stdout).toContain("creates no second machine when the reply to the first request was lost");
});

describe("in a project with the package, belt", () => {
  it("lists it as found and not trusted, and does not run it", async () => {
    const { code, stdout } = await belt("provider", "ls");
    expect(code).toBe(0);
    expect(stdout).toMatch(/^incus +node_modules\/beltkit-provider-incus 0\.1\.0 +no +-$/m);
  });

  it("refuses to run it without a word, and --yes is none", async () => {
    const { code, stderr } = await belt("plan", "--yes");
    expect(code).toBe(2);
    expect(stderr).toContain("with --trust-provider incus");
  });

  it("plans with it once it is trusted, and remembers that", async () => {
    const command = `#!/bin/sh\nexec "${process.execPath}" "${path.join(installed(), "test/fake.js")}" "$@"\n`;
    await writeFile(path.join(folder.path, "incus"), command, { mode: 0o755 });
    vi.stubEnv("PATH", `${folder.path}:${process.env["PATH"]}`);
    try {
      const first = await belt("plan", "--trust-provider", "incus");
      expect(first.stderr).toContain("Trusting the provider incus as it is now");
      expect(first.stderr).not.toContain("Warning");
      expect(first).toMatchObject({ code: 0, stdout: expect.stringContaining("3 to create") });
      expect(await belt("plan")).toMatchObject({ code: 0, stdout: first.stdout });
      expect((await belt("provider", "ls")).stdout).toMatch(/^incus .* yes +Virtual machines of Incus$/m);
    } finally {
      vi.unstubAllEnvs();
    }
  });

  it("says an error of the package in its own words, with its code", async () => {
    const { code, stderr } = await belt("plan");
    expect(code).toBe(5);
    expect(stderr).toMatch(/^belt: the command incus is not installed\nnext: Install it: apt-get install incus/m);
  });

  it("knows its options, in the file and for editors", async () => {
    await writeFile(path.join(folder.path, "wrong.yml"), clusterFile.replace("image:", "imag:"));
    const { code, stderr } = await belt("plan", "wrong.yml");
    expect(code).toBe(2);
    expect(stderr).toContain('incus.imag: is not a known key; did you mean "image"?');
    const schema = JSON.parse((await belt("schema")).stdout);
    expect(schema.properties.incus.properties.image.description).toContain("cloud-init");
  });

  it("asks again when its files are no longer those that were trusted", async () => {
    const main = path.join(installed(), "index.js");
    await writeFile(main, `${await readFile(main, "utf8")}\n`);
    const { code, stderr } = await belt("plan");
    expect(code).toBe(2);
    expect(stderr).toContain("has changed since you trusted it");
  });
});
