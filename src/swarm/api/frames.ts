/** A piece of a container's output. */
export interface Frame {
  readonly stream: "stdout" | "stderr";
  readonly data: Buffer;
  /** Whether this is the engine's own error, with which it ends the stream. */
  readonly isError?: true;
}

const headerBytes = 8;

/**
 * Splits the output of a container without a terminal. A frame is passed on in pieces as they arrive, so that memory does not depend on
 * its size. Source: Engine API, "Attach to a container".
 */
export class FrameSplitter {
  #rest: Buffer = Buffer.alloc(0);
  #stream: Frame["stream"] = "stdout";
  #isError = false;
  #leftBytes = 0;

  /** The pieces in this chunk. */
  push(chunk: Buffer): readonly Frame[] {
    const frames: Frame[] = [];
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (bytes.length - at >= (this.#leftBytes > 0 ? 1 : headerBytes)) {
      if (this.#leftBytes === 0) {
        this.#stream = bytes[at] === 1 ? "stdout" : "stderr";
        this.#isError = bytes[at] === 3;
        this.#leftBytes = bytes.readUInt32BE(at + 4);
        at += headerBytes;
        continue;
      }
      const data = bytes.subarray(at, at + this.#leftBytes);
      frames.push({ stream: this.#stream, data, ...(this.#isError && { isError: true }) });
      this.#leftBytes -= data.length;
      at += data.length;
    }
    this.#rest = bytes.subarray(at);
    return frames;
  }
}

/** The pieces of a whole stream; see {@link FrameSplitter}. */
export async function* framesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  const splitter = new FrameSplitter();
  for await (const chunk of chunks) yield* splitter.push(chunk);
}
