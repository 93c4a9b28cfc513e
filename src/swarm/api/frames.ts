/** A piece of a container's output. */
export interface Frame {
  readonly stream: "stdout" | "stderr";
  readonly data: Buffer;
}

const headerBytes = 8;

/**
 * Splits the output of a container without a terminal. A frame is passed on in pieces as they arrive, so that memory does not depend on
 * its size. Source: Engine API, "Attach to a container".
 */
export async function* framesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  let [stream, leftBytes]: [Frame["stream"], number] = ["stdout", 0];
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (leftBytes > 0 ? rest.length > 0 : rest.length >= headerBytes) {
      const taken = rest.subarray(0, leftBytes > 0 ? leftBytes : headerBytes);
      rest = rest.subarray(taken.length);
      if (leftBytes === 0) [stream, leftBytes] = [taken[0] === 1 ? "stdout" : "stderr", taken.readUInt32BE(4)];
      else {
        leftBytes -= taken.length;
        yield { stream, data: taken };
      }
    }
  }
}
