import { Gathering } from "../../util/async/batching.ts";
import type { LogFile } from "../../util/fs/log-folder.ts";
import type { CliContext } from "../context.ts";
import { type Level, levels } from "./levels.ts";

/** The most bytes of one log. Past three quarters of them, only warnings and errors are written. */
const mostBytes = 16 * 1024 * 1024;

/** How much of earlier runs is kept. */
const earlier = { files: 49, bytes: 16 * 1024 * 1024 };

/** The log of one run in its cluster's folder. Lines wait in memory until {@link RunFile.begin}. */
export class RunFile {
  readonly #context: Pick<CliContext, "io" | "library">;
  readonly #name: string;
  readonly #lines: Gathering<string>;
  #waiting: string[] | undefined = [];
  #opened: LogFile | undefined;
  #last = Promise.resolve();
  #bytes = 0;
  /** The cluster, once it is known. Without one, there is no log. */
  cluster: string | undefined;
  /** Why the log is missing or ends too early. */
  fault: unknown;

  constructor(context: Pick<CliContext, "io" | "library">, command: string) {
    this.#context = context;
    const at = new Date(context.io.clock.now()).toISOString().replace(/[-:]/g, "");
    this.#name = `${at}-${command.replaceAll(" ", "-")}.log`;
    this.#lines = new Gathering(async (lines) => {
      if (this.fault !== undefined || this.cluster === undefined) return;
      this.#opened ??= await this.#open(this.cluster);
      await this.#opened.append(lines.join(""));
    });
  }

  /** Without a level, the line is written even if the log is full. */
  add(line: string, level?: Level): void {
    this.#bytes += Buffer.byteLength(line);
    if (level !== undefined && this.#bytes > (levels[level] >= levels.warn ? mostBytes : mostBytes * 0.75)) return;
    if (this.#waiting) this.#waiting.push(line);
    else this.#write([line]);
  }

  /** Writes what was added, and from now on each line at once. */
  begin(): void {
    if (!this.#waiting) return;
    const lines = this.#waiting;
    this.#waiting = undefined;
    this.#write(lines);
  }

  /** Resolves once all lines are in the file. */
  async close(): Promise<void> {
    await this.#last;
    await this.#opened?.close().catch(() => {});
  }

  #write(lines: readonly string[]): void {
    this.#last = this.#lines.add(lines).catch((error: unknown) => {
      this.fault ??= error;
    });
  }

  async #open(cluster: string): Promise<LogFile> {
    const { clusterFolder } = await import("../../state/home/home.ts");
    const { log } = clusterFolder({ path: await this.#context.library.home() }, cluster);
    return await this.#context.io.host.openLog(log, this.#name, earlier);
  }
}
