import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { temporaryFolder } from "../../support/temporary.ts";
import type { Answer, Question } from "./probe.ts";
import { clusterFile, type Step } from "./session.ts";
import { type Members, openProject, type Shape, type TypeSurface, typeSurface } from "./types.ts";

/** Everything of a version that programs can rely on. */
export interface Surface extends Answer {
  readonly library: TypeSurface;
}

/** The exports of a checkout's library. */
export function libraryOf(checkout: string): TypeSurface {
  using compiler = openProject(path.join(checkout, "tsconfig.build.json"));
  return typeSurface(compiler.project, checkout);
}

/** What a checkout's command line offers, and what it prints for these steps. `log` is its standard error. */
export async function commandLineOf(
  checkout: string,
  library: TypeSurface,
  steps: readonly Step[],
): Promise<Answer & { readonly log: string }> {
  await using home = await temporaryFolder();
  const cwd = path.join(home.path, "shop");
  await mkdir(cwd);
  await writeFile(path.join(cwd, "cluster.yml"), clusterFile);
  const env = {
    // Without any program, `doctor` has something to advise on every host.
    PATH: home.path,
    HOME: home.path,
    BELT_LOCAL_ROOT: path.join(home.path, "local"),
    NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
  };
  const probe = path.join(import.meta.dirname, "probe.ts");
  const running = promisify(execFile)(process.execPath, [probe, checkout], { cwd, env, maxBuffer: 2 ** 26 });
  const errorCodes = [library.types["ErrorCode"] ?? []].flat().slice(1);
  const question: Question = { steps, errorCodes: errorCodes.map((code) => String(code).slice(1, -1)) };
  running.child.stdin?.end(JSON.stringify(question));
  const { stdout, stderr } = await running;
  return { ...JSON.parse(stdout), log: stderr };
}

/** Writes a surface, one fact or member a line. */
export async function writeSurface(
  folder: string,
  { library, commands, refused, clusterFile, session }: Surface,
): Promise<void> {
  await mkdir(folder, { recursive: true });
  const write = (name: string, text: string) => writeFile(path.join(folder, name), `${text}\n`);
  await write("library.json", byMember({ ...library }, 3));
  await write("commands.txt", commands.join("\n"));
  await write("refused.json", JSON.stringify(refused, undefined, 1));
  await write("cluster-file.txt", clusterFile.join("\n"));
  const steps = session.map(({ facts, ...step }) => [`$ ${JSON.stringify(step)}`, ...facts].join("\n"));
  await write("session.txt", steps.join("\n\n"));
}

/** Reads what {@link writeSurface} wrote. */
export async function readSurface(folder: string): Promise<Surface> {
  const read = async (name: string) => (await readFile(path.join(folder, name), "utf8")).trimEnd();
  return {
    library: JSON.parse(await read("library.json")),
    commands: (await read("commands.txt")).split("\n"),
    refused: JSON.parse(await read("refused.json")),
    clusterFile: (await read("cluster-file.txt")).split("\n"),
    session: (await read("session.txt")).split("\n\n").map((text) => {
      const [step = "", ...facts] = text.split("\n");
      return { ...JSON.parse(step.slice(2)), facts };
    }),
  };
}

/** JSON with one line for each member of the outer objects. */
function byMember(shape: Shape, levels: number, indent = ""): string {
  if (levels === 0 || typeof shape === "string" || Array.isArray(shape)) return JSON.stringify(shape);
  const members = Object.entries(shape as Members).map(
    ([name, one]) => `\n${indent} ${JSON.stringify(name)}: ${byMember(one, levels - 1, `${indent} `)}`,
  );
  return `{${members.join(",")}\n${indent}}`;
}
