/**
 * Hands chunks to one of tar's readers. These stop at the archive's end mark, and report a failed source as a bad archive. Here the
 * source is read to its end, so that its writer can finish, and its error stays its own.
 *
 * @param refusal makes the error to throw from the reader's.
 */
export async function readTar(
  chunks: AsyncIterable<Uint8Array>,
  read: (input: AsyncIterable<Uint8Array>) => Promise<void>,
  refusal: (cause: unknown) => unknown,
): Promise<void> {
  const source = chunks[Symbol.asyncIterator]();
  const failures: unknown[] = [];
  const next = (): Promise<IteratorResult<Uint8Array>> =>
    source.next().catch((error: unknown) => {
      failures.push(error);
      throw error;
    });
  try {
    await read({ [Symbol.asyncIterator]: () => ({ next }) });
    while (!(await next()).done);
  } catch (cause) {
    source.return?.().catch(() => {}); // not awaited: a decompressor that reads ahead may still wait for a chunk
    if (failures.length === 0) throw refusal(cause);
  }
  if (failures.length > 0) throw failures[0];
}
