import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import type { Interrupts } from "../../../src/cli/host/interrupts.ts";
import { realLibrary } from "../../../src/cli/host/real-library.ts";
import { main } from "../../../src/cli/main.ts";
import type { Connect } from "../../../src/ssh/connection.ts";
import type { ProviderRegistry } from "../../../src/state/dependencies.ts";
import type { Clock } from "../../../src/util/async/clock.ts";
import { openLog } from "../../../src/util/fs/log-folder.ts";
import { runProcess } from "../../../src/util/process/processes.ts";
import { surroundings } from "../../../src/util/process/surroundings.ts";
import { readTextIfReadable } from "../../../src/util/process/this-host.ts";
import { Captured, fakeIo } from "../../cli/fakes.ts";
import { worldConnect } from "./host.ts";
import { type WorldTraits, worldProvider } from "./provider.ts";
import { type Around, holdWorld } from "./state.ts";

/** How a command line on a world ended. */
export interface InProcessRun {
  readonly code: number;
  readonly output: string;
}

/** How a command line is run: on which clock, and with which environment in which folder, the world's unless given. */
interface InProcess extends Pick<Around, "watch"> {
  readonly clock: Clock;
  /** Providers beside the world's own. */
  readonly providers?: ProviderRegistry;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** What the world's machines can do, beside what all can. */
  readonly traits?: WorldTraits;
  /** The answers that are typed, in order; with them there is a terminal. */
  readonly answers?: readonly string[];
  /** Is told of each piece of output. */
  readonly onOutput?: (text: string) => void;
  /** Comes between the command and the world's hosts. */
  readonly link?: (connect: Connect) => Connect;
  /** The signals that it gets. */
  readonly interrupts?: Interrupts;
}

/** Runs a command line in this process on the world in a folder, on a clock of its own, as a process that is gone afterwards. */
export async function runInProcess(
  folder: string,
  words: readonly string[],
  {
    clock,
    watch,
    providers,
    env = {},
    cwd = folder,
    traits = {},
    answers,
    interrupts,
    onOutput,
    link = (connect) => connect,
  }: InProcess,
): Promise<InProcessRun> {
  using _world = holdWorld(folder);
  const around = { now: () => clock.now(), ...(watch && { watch }) };
  const parts = {
    run: runProcess,
    providers: { world: async () => worldProvider(folder, { resizeRestarts: true, ...traits }, around), ...providers },
    connect: link(worldConnect(folder, around)),
  };
  const own = { ...surroundings(), env, cwd, homeFolder: folder, pid: endedPid, clock, random: () => 0.5 };
  const output = new Captured();
  output.onText = onOutput;
  const host = {
    openLog,
    exists: async (file: string) => existsSync(path.resolve(cwd, file)),
    readText: (file: string) => readTextIfReadable(path.resolve(cwd, file)),
    writeFile: (file: string, text: string, mode: number) => writeFile(path.resolve(cwd, file), text, { mode }),
  };
  const io = {
    ...fakeIo(output, output, { clock, host, env, ...(answers && { answers }), ...(interrupts && { interrupts }) }),
    cwd,
    library: realLibrary(own, async () => parts),
  };
  return { code: await main(["--trust-folder", ...words], io), output: output.text };
}

/** The id of no process: above what any kernel gives. */
const endedPid = 2 ** 30;
