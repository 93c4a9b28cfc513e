import { createReadStream } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import path from "node:path";
import type { Readable } from "node:stream";
import { BeltError } from "../errors.ts";
import { onDisk } from "./disk-faults.ts";
import { makePrivateFolder } from "./private-folder.ts";

/** A part of a {@link Spool}, in bytes. */
export interface Extent {
  readonly start: number;
  readonly size: number;
}

const chunkBytes = 256 * 1024;

/** A temporary file that is written once and read by many, each at its own pace. It has no name, so not even a kill leaves it behind. */
export class Spool implements AsyncDisposable {
  readonly #file: FileHandle;
  readonly #name: string;
  #pending: Uint8Array[] = [];
  #writtenBytes = 0;
  /** How many bytes were added. */
  size = 0;

  private constructor(file: FileHandle, name: string) {
    this.#file = file;
    this.#name = name;
  }

  /** @throws BeltError `disk.full`, `disk.refused`, as do the methods. */
  static async open(): Promise<Spool> {
    await using folder = await makePrivateFolder();
    const file = path.join(folder.path, "spool");
    const name = path.join(path.dirname(folder.path), "(a temporary file; TMPDIR chooses its folder)");
    return new Spool(await onDisk("write", file, () => open(file, "wx+", 0o600)), name);
  }

  /** Adds bytes, which stay in memory until {@link flush}. */
  add(chunk: Uint8Array): void {
    this.#pending.push(chunk);
    this.size += chunk.length;
  }

  /** Writes what was added, if that is at least so many bytes. */
  async flush(leastBytes = 1): Promise<void> {
    if (this.size - this.#writtenBytes < leastBytes) return;
    const chunks = this.#pending;
    const expected = this.size - this.#writtenBytes;
    [this.#pending, this.#writtenBytes] = [[], this.size];
    await onDisk("write", this.#name, async () => {
      const { bytesWritten } = await this.#file.writev(chunks);
      // A disk that fills up takes a part, and says why only at the next write.
      if (bytesWritten < expected) await this.#file.appendFile(Buffer.concat(chunks).subarray(bytesWritten));
    });
  }

  async *read({ start, size }: Extent): AsyncGenerator<Buffer> {
    for (let done = 0; done < size;) {
      const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, size - done));
      const at = start + done;
      const { bytesRead } = await onDisk("read", this.#name, () => this.#file.read(chunk, 0, chunk.length, at));
      if (bytesRead === 0) throw new BeltError("internal", "a temporary file is shorter than expected");
      done += bytesRead;
      yield chunk.subarray(0, bytesRead);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
  }
}

/** The bytes of a file or a named pipe. */
export function streamFile(file: string): Readable {
  return createReadStream(file);
}
