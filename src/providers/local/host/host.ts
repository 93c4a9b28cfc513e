import type { Clock } from "../../../util/async/clock.ts";
import { BeltError } from "../../../util/errors.ts";
import { lockFile } from "../../../util/fs/file-lock.ts";
import { makeFolder, readTextIfThere } from "../../../util/fs/files.ts";
import { programFolders } from "../../../util/fs/host-files.ts";
import { bootId, processStartTime } from "../../../util/process/liveness.ts";
import type { ProcessResult, RunProcess } from "../../../util/process/processes.ts";
import type { ProviderContext } from "../../provider.ts";
import { hostLockFile, hostLockFolder, rootFolder } from "../layout.ts";
import { Store, type Worker } from "../store.ts";

/** Options for running a program on the host. */
export interface CommandOptions {
  readonly signal: AbortSignal;
  readonly stdin?: string;
  readonly onLine?: (line: string) => void;
}

/** The host that machines run on, for the parts of the provider. */
export interface Host {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: () => number;
  /** Runs a program to its end, successful or not. */
  run(argv: readonly string[], options: CommandOptions): Promise<ProcessResult>;
  /** Runs a program that must succeed, and returns its output. @throws BeltError `provider.refused` with its last line. */
  command(argv: readonly string[], options: CommandOptions): Promise<string>;
  /** Runs `work` while no other process on this host allocates, or changes what machines share. */
  locked<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T>;
  /** Takes a lock shared by all processes on this host; tells the user which process it waits for. */
  lock(file: string, signal: AbortSignal): Promise<AsyncDisposable>;
}

/** The real host. */
export function openHost(context: ProviderContext): Host {
  const env = { PATH: programFolders(context.env).join(":"), LC_ALL: "C.UTF-8" };
  const store = new Store(rootFolder(context.env), context.uid);
  const run: Host["run"] = (argv, options) => context.run(argv, { ...options, env });
  const lock: Host["lock"] = (file, signal) =>
    lockFile(file, signal, (holder) =>
      context.note?.(`waiting for ${holder}, which holds the lock on this host's local machines`),
    );
  return {
    store,
    lock,
    clock: context.clock,
    random: context.random,
    run,
    command: (argv, options) => command(run, argv, options),
    locked: async (signal, work) => {
      await store.needingRoot(makeFolder(hostLockFolder, 0o700));
      await using _lock = await lock(hostLockFile, signal);
      await store.makeRoot();
      return await work();
    },
  };
}

/** This process, as records store it. */
export async function thisProcess(): Promise<Worker> {
  const pid = Number.parseInt((await readTextIfThere("/proc/self/stat")) ?? "0", 10);
  return { pid, startTime: (await processStartTime(pid)) ?? "", boot: await bootId() };
}

/** Whether the process in a record still runs. */
export async function isAtWork(worker: Worker | undefined): Promise<boolean> {
  if (worker === undefined || worker.boot !== (await bootId())) return false;
  return (await processStartTime(worker.pid)) === worker.startTime;
}

async function command(run: RunCommand, argv: readonly string[], options: CommandOptions): Promise<string> {
  const result = await run(argv, options);
  if (result.code === 0) return result.stdout;
  options.signal.throwIfAborted();
  const said = (result.stderr.trim() || result.stdout.trim()).split("\n").at(-1) ?? "";
  throw new BeltError("provider.refused", `\`${argv.slice(0, 3).join(" ")}\` failed on this host: ${said}`);
}

type RunCommand = (argv: readonly string[], options: CommandOptions) => ReturnType<RunProcess>;
