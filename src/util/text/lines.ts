const NEWLINE = 0x0a;
/** Longer lines are cut here, so that memory stays bounded. */
const LONGEST_LINE_BYTES = 1024 * 1024;

/**
 * Splits a stream of bytes into lines. Characters are decoded per line, so that one split between two chunks stays intact; a
 * carriage return is kept.
 */
export class LineSplitter {
  #rest: Buffer[] = [];
  #restBytes = 0;
  readonly #decode: (lines: Buffer) => string;

  constructor(decode: (lines: Buffer) => string = String) {
    this.#decode = decode;
  }

  /** The lines that this chunk completes, without their newlines. */
  push(chunk: Buffer): readonly string[] {
    const end = chunk.lastIndexOf(NEWLINE);
    if (end === -1) return this.#keep(chunk);
    const text = this.#decode(Buffer.concat([...this.#rest, chunk.subarray(0, end)]));
    this.#rest = [];
    this.#restBytes = 0;
    const lines = text.split("\n");
    return end + 1 < chunk.length ? [...lines, ...this.#keep(chunk.subarray(end + 1))] : lines;
  }

  /** The last line, if it had no newline. */
  flush(): readonly string[] {
    if (this.#restBytes === 0) return [];
    const text = this.#decode(Buffer.concat(this.#rest));
    this.#rest = [];
    this.#restBytes = 0;
    return [text];
  }

  #keep(chunk: Buffer): readonly string[] {
    this.#rest.push(chunk);
    this.#restBytes += chunk.length;
    return this.#restBytes > LONGEST_LINE_BYTES ? this.flush() : [];
  }
}

/**
 * The lines of a stream, which is destroyed if the loop is left early. Node's `readline` has no bound on a line, and ends the process
 * if the stream fails once the loop is over.
 */
export async function* linesIn(stream: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const splitter = new LineSplitter();
  for await (const chunk of stream) yield* splitter.push(chunk);
  yield* splitter.flush();
}
