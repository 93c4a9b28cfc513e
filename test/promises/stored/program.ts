import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { Parts } from "../../../src/api/workspace-on.ts";
import type { realLibrary, realParts } from "../../../src/cli/host/real-library.ts";
import type { main } from "../../../src/cli/main.ts";
import type { providers } from "../../../src/providers/registry.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { readTextIfThere } from "../../../src/util/fs/files.ts";
import { Captured, fakeIo, type Run } from "../../cli/fakes.ts";
import { importFrom } from "../sources.ts";

/** The command line of a release, or of this checkout, as modules. */
export interface Program {
  readonly main: typeof main;
  readonly realLibrary: typeof realLibrary;
  readonly realParts: typeof realParts;
  readonly providers: typeof providers;
}

/** Loads the program of an installed checkout. */
export async function loadProgram(checkout: string): Promise<Program> {
  const files = ["cli/main.ts", "cli/host/real-library.ts", "providers/registry.ts"];
  const modules = files.map((file) => importFrom(checkout, `src/${file}`));
  return Object.assign({}, ...(await Promise.all(modules)));
}

/** Where a command runs. */
export interface Setting {
  readonly cwd: string;
  readonly clock: Clock;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly parts: Parts;
}

/** Of all exported clusters and backups here. */
export const passphrase = "a throwaway passphrase";

/** The id of no process, so that a recorded lock has no living holder. */
const pid = 2 ** 30;

/** Runs a command line in this process, as the user `me` on the host `desk`, without a terminal. */
export async function run(program: Program, setting: Setting, words: readonly string[]): Promise<Run> {
  const { cwd, clock, parts } = setting;
  const env = { ...setting.env, BELT_HOME: path.join(cwd, ".belt"), BELT_PASSPHRASE: passphrase };
  const user = { uid: process.getuid?.() ?? -1, username: "me", hostname: "desk", homeFolder: cwd };
  const surroundings = { ...user, cwd, env, clock, pid, platform: "linux", random: () => 0.5 } as const;
  const host = {
    exists: async (file: string) => existsSync(path.resolve(cwd, file)),
    readText: (file: string) => readTextIfThere(path.resolve(cwd, file)),
    writeFile: (file: string, text: string, mode: number) => writeFile(path.resolve(cwd, file), text, { mode }),
  };
  const [stdout, stderr] = [new Captured(), new Captured()];
  const library = program.realLibrary(surroundings, async () => parts);
  const code = await program.main(words, { ...fakeIo(stdout, stderr, { clock, env, host, cwd }), library });
  return { code, stdout: stdout.text, stderr: stderr.text };
}

/** Runs a command that must succeed, and resolves with its standard output. */
export type Belt = (...words: readonly string[]) => Promise<string>;

/** The {@link Belt} that runs its commands with this function. */
export function mustSucceed(start: (words: readonly string[]) => Promise<Run>): Belt {
  return async (...words) => {
    const { code, stdout, stderr } = await start(words);
    if (code !== 0) throw new Error(`belt ${words.join(" ")} ended with ${code}:\n${stdout}${stderr}`);
    return stdout;
  };
}

/** The machines that `belt ls --json` lists. */
export async function listed(belt: Belt): Promise<readonly Readonly<Record<string, unknown>>[]> {
  return JSON.parse(await belt("ls", "--json")).machines;
}
