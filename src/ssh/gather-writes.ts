import type { Writable } from "node:stream";

/**
 * Makes a stream send writes that directly follow each other as one. ssh2 writes the length, the content and the tag of a packet one
 * by one, and without Nagle's algorithm each would be a system call and a TCP segment.
 */
export function gatherWrites(stream: Writable): void {
  const { write } = stream;
  stream.write = (...given: unknown[]): boolean => {
    if (stream.writableCorked === 0) {
      stream.cork();
      queueMicrotask(() => stream.uncork());
    }
    return Reflect.apply(write, stream, given);
  };
}
