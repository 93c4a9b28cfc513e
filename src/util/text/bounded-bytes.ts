/** Collects bytes from others up to a limit, so that a broken host cannot fill this process's memory. */
export class BoundedBytes {
  readonly #chunks: Buffer[] = [];
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Adds a chunk, and returns whether it fits. If not, everything collected so far is dropped. */
  push(chunk: Buffer): boolean {
    this.#bytes += chunk.length;
    const fits = this.#bytes <= this.#maxBytes;
    if (fits) this.#chunks.push(chunk);
    else this.#chunks.length = 0;
    return fits;
  }

  toBuffer(): Buffer {
    return Buffer.concat(this.#chunks);
  }

  toString(): string {
    return this.toBuffer().toString();
  }
}
