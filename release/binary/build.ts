/**
 * Builds the program and its Node.js as one file, `belt`: `node release/binary/build.ts [PLATFORM...]`, such as `linux-arm64`; by
 * default for this host. Writes each to `release/out/`, beside its SBOM and in an archive with its notices too, and `SHA256SUMS` for all.
 */
import { execFile } from "node:child_process";
import { copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { rolldown } from "rolldown";
import { create } from "tar";
import { bundle } from "../bundle.ts";
import { insideOf } from "../inside.ts";
import { writeSums } from "../sums.ts";
import { fetchNode } from "./fetch-node.ts";
import { withoutSymbols } from "./without-symbols.ts";

const execute = promisify(execFile);
const root = path.resolve(import.meta.dirname, "../..");
const out = path.join(root, "release/out");
const here = `${process.platform}-${process.arch}`;
/** MiB of new objects before V8 first looks which are still used: a short command ends before. What V8 compiled fits only the same options. */
const heap = "--min-semi-space-size=16";

async function build(platform: string): Promise<void> {
  const stage = await mkdtemp(path.join(tmpdir(), "beltkit-binary-"));
  try {
    const [node, program] = [path.join(stage, "node"), path.join(stage, "program")];
    const isMac = platform.startsWith("darwin");
    // npm lacks many releases for macOS, so its newest of this line is taken.
    await fetchNode(platform, node, isMac && platform !== here ? process.versions.node.split(".")[0] : undefined);
    const inside = { ...(await insideOf(node)), name: "node" };
    const { files, papers } = await bundle({ withLibrary: false, more: [inside] });
    await writeProgram(program, files);
    if (platform === here) await compile(program, stage);
    const file = path.join(out, `belt-${platform}`);
    await rm(file, { force: true }); // it may be running
    const executable = path.join(node, "bin/node");
    if (!isMac) await writeFile(executable, withoutSymbols(await readFile(executable)));
    await writeExecutable(file, { program, executable, version: inside.version }, stage);
    if (isMac && process.platform === "darwin") await execute("codesign", ["--force", "--sign", "-", file]);
    await writeFile(`${file}.cdx.json`, papers.get("sbom.cdx.json") ?? "");
    await writeArchive(file, papers, path.join(stage, "archive"));
  } finally {
    await rm(stage, { recursive: true, force: true });
  }
}

/** Packs the executable as `belt`, with its papers, into `FILE.tar.gz`. */
async function writeArchive(file: string, papers: ReadonlyMap<string, string>, stage: string): Promise<void> {
  const name = path.basename(file);
  const folder = path.join(stage, name);
  await mkdir(folder, { recursive: true });
  await copyFile(file, path.join(folder, "belt"));
  await copyFile(path.join(root, "LICENSE"), path.join(folder, "LICENSE"));
  for (const [paper, text] of papers) await writeFile(path.join(folder, paper), text);
  await create({ file: `${file}.tar.gz`, cwd: stage, gzip: true, portable: true }, [name]);
}

async function writeProgram(folder: string, files: ReadonlyMap<string, string>): Promise<void> {
  await mkdir(folder);
  for (const [name, code] of files) await writeFile(path.join(folder, name), code.replace(/^#!.*/, ""));
}

/** Compiles the files ahead, in a home and a working folder of their own. */
async function compile(program: string, stage: string): Promise<void> {
  const home = path.join(stage, "home");
  await mkdir(path.join(home, ".belt"), { recursive: true });
  const words = [heap, path.join(import.meta.dirname, "compile.ts"), program];
  await execute(process.execPath, words, { cwd: home, env: { PATH: process.env["PATH"], HOME: home } });
}

interface Parts {
  /** The folder of the program's files. */
  readonly program: string;
  /** The Node.js that they go into, and its version. */
  readonly executable: string;
  readonly version: string;
}

/** Puts the files of the program, and what runs first, into a copy of Node.js. Only the same version can do that. */
async function writeExecutable(output: string, { program, executable, version }: Parts, stage: string): Promise<void> {
  const [main, config] = [path.join(stage, "start.cjs"), path.join(stage, "sea.json")];
  await using start = await rolldown({ input: path.join(import.meta.dirname, "start.ts"), platform: "node" });
  await start.write({ file: main, format: "cjs" });
  const assets = Object.fromEntries((await readdir(program)).map((name) => [name, path.join(program, name)]));
  const execArgv = [heap, "--disable-warning=ExperimentalWarning"]; // loading providers by others is one
  await writeFile(
    config,
    JSON.stringify({ main, executable, output, assets, execArgv, disableExperimentalSEAWarning: true }),
  );
  const other = version !== process.versions.node && path.join(stage, "writer");
  if (other) await fetchNode(here, other, version);
  await execute(other ? path.join(other, "bin/node") : process.execPath, ["--build-sea", config]);
}

const [, , ...platforms] = process.argv;
await mkdir(out, { recursive: true });
for (const platform of platforms.length > 0 ? platforms : [here]) await build(platform);
await writeSums(out);
