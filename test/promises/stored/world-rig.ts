import { mkdir } from "node:fs/promises";
import path from "node:path";
import { runProcess } from "../../../src/util/process/processes.ts";
import { JumpingClock } from "../../support/jumping-clock.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { worldConnect } from "../../support/world/host.ts";
import { worldProvider } from "../../support/world/provider.ts";
import { changeWorld, holdWorld, readWorld, type World } from "../../support/world/state.ts";
import { withoutDeadlines } from "./cloud-rig.ts";
import { type Fixture, readFiles, writeFiles } from "./files.ts";
import { mustSucceed, type Program, run } from "./program.ts";

/** A project, with its simulated machines. */
export interface WorldFixture extends Omit<Fixture, "listed"> {
  readonly world: World;
}

/** A program beside simulated machines. Unlike those behind a fake cloud, they can be off, and know which SSH keys they accept. */
export async function openWorldRig(program: Program, from?: WorldFixture) {
  const made = new AsyncDisposableStack();
  const { path: folder } = made.use(await temporaryFolder());
  made.use(holdWorld(folder));
  const [project, other] = [path.join(folder, "project"), path.join(folder, "other")];
  await Promise.all([mkdir(project), mkdir(other)]);
  if (from) {
    changeWorld(folder, () => from.world);
    writeFiles(project, from.files);
  }
  const clock = withoutDeadlines(new JumpingClock(from?.atMs ?? Date.UTC(2026, 0, 1)));
  let watcher = (): void => {};
  const around = { now: () => clock.now(), watch: (moment: string) => moment === "after" && watcher() };
  const providers = { world: async () => worldProvider(folder, { hasPower: true }, around) };
  const parts = { run: runProcess, providers, connect: worldConnect(folder, around) };
  const runIn = (cwd: string) => (words: readonly string[]) =>
    run(program, { cwd, clock, env: {}, parts }, [...words, "--trust-folder"]);
  return {
    project,
    /** The empty folder of another operator. */
    other,
    run: runIn(project),
    belt: mustSucceed(runIn(project)),
    elsewhere: mustSucceed(runIn(other)),
    world: () => readWorld(folder),
    wait: (ms: number) => clock.sleep(ms, new AbortController().signal),
    /** Is told of each call to a host from now on, once it has taken effect. */
    watch: (told: () => void): void => {
      watcher = told;
    },
    save: (): WorldFixture => ({
      atMs: clock.now(),
      files: readFiles(project),
      world: { ...readWorld(folder), ledger: [], looks: {} },
    }),
    [Symbol.asyncDispose]: () => made.disposeAsync(),
  };
}
