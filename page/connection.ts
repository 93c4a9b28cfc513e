/** Local storage belongs to this port, and lets a view be opened in another tab. */
const tokenKey = "belt.token";

/** The server does not know this browser's token. */
export class Refused extends Error {}

/** Exchanges the code in the address for the token, and takes it out of the address. A used code leaves the stored token as it is. */
export async function signIn(): Promise<void> {
  const code = /^#code=(\w+)$/.exec(location.hash)?.[1];
  if (code === undefined) return;
  history.replaceState(null, "", "#/");
  const reply = await fetch("/api/token", { method: "POST", headers: { authorization: `Bearer ${code}` } });
  if (reply.ok) localStorage.setItem(tokenKey, await reply.text());
}

/** Reads lines of JSON until the server ends them. @throws Refused */
export async function readStream<Message>(
  path: string,
  onMessage: (message: Message) => void,
  signal: AbortSignal,
): Promise<void> {
  const reply = await fetch(path, { headers: { authorization: `Bearer ${localStorage.getItem(tokenKey)}` }, signal });
  if (reply.status === 401) throw new Refused();
  if (!reply.ok || !reply.body) throw new Error(await reply.text());
  const reader = reply.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const [first = "", ...more] = read.value.split("\n");
    const lines = [rest + first, ...more];
    rest = lines.pop() ?? "";
    for (const line of lines) onMessage(JSON.parse(line));
  }
}

/**
 * Runs `work` while the tab can be seen, and again `retryMs` after it has ended. A hidden tab holds no connection: a browser has only
 * six for each server, and belt stops polling when nobody looks.
 *
 * @returns a function that ends it for good.
 */
export function whileVisible(work: (signal: AbortSignal) => Promise<void>, retryMs: number): () => void {
  let current = new AbortController();
  let timer: number | undefined;
  const stop = (): void => {
    current.abort();
    clearTimeout(timer);
  };
  const start = (): void => {
    stop();
    if (document.hidden) return;
    current = new AbortController();
    const { signal } = current;
    const again = (): void => {
      if (!signal.aborted) timer = setTimeout(start, retryMs);
    };
    work(signal).then(again, again);
  };
  document.addEventListener("visibilitychange", start);
  start();
  return () => {
    document.removeEventListener("visibilitychange", start);
    stop();
  };
}
