import { Duplex } from "node:stream";
import type { PipedProcess } from "../../util/process/child-processes.ts";

/** Returns the error for a program's end, if any; `said` is the end of its standard error. */
type Failure = (code: number, said: string) => Error | undefined;

type Picker = (chunk: Buffer) => Buffer | undefined;

/**
 * The input and output of a program as one stream. The stream ends only after the program, so that `failure` can decide: it fails
 * with the error that `failure` returns, or ends without one. `pick` returns the part of each chunk that belongs to the stream;
 * all of it by default. Destroying the stream kills the program.
 */
export class ProcessStream extends Duplex {
  readonly #program: PipedProcess;

  constructor(program: PipedProcess, failure: Failure, pick: Picker = (all) => all) {
    super();
    this.#program = program;
    let said = "";
    program.stderr.on("data", (chunk: Buffer) => {
      said = `${said}${chunk}`.slice(-2000);
    });
    program.stdout.on("data", (chunk: Buffer) => {
      const data = pick(chunk);
      if (data && !this.push(data)) program.stdout.pause();
    });
    this.on("error", () => {}); // an unused stream fails silently
    program.ended.then(
      (code) => {
        const error = failure(code, said.trim());
        if (error) this.destroy(error);
        else this.push(null);
      },
      (cause: Error) => this.destroy(cause),
    );
  }

  override _read(): void {
    this.#program.stdout.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    const { stdin } = this.#program;
    // If a program accepts no more input, the reason follows when it ends.
    if (stdin.destroyed) done();
    else stdin.write(chunk, () => done());
  }

  override _final(done: () => void): void {
    this.#program.stdin.end(() => done());
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.#program.kill();
    done(error);
  }
}
