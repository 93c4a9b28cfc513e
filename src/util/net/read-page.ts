/** Reads a public page as text; resolves with `undefined` if that is not possible within some seconds. */
export type ReadPage = (url: string, signal: AbortSignal) => Promise<string | undefined>;

/** How long a page may take: what is on it is worth knowing, but not worth a delay. */
const answerMs = 5000;

/** Reads a page over HTTPS. */
export const readPage: ReadPage = async (url, signal) => {
  try {
    const response = await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(answerMs)]) });
    return response.ok ? await response.text() : undefined;
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
};
