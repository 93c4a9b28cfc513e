/**
 * Tells `after` of each call of this process that OpenStack has granted and that changed something, such as
 * `POST /v2.1/servers`, before the caller gets the reply. What `after` throws is all that the caller gets.
 */
export function tapChanges(after: (call: string) => void): Disposable {
  const plain = globalThis.fetch;
  globalThis.fetch = async (url, init) => {
    const reply = await plain(url, init);
    const call = `${init?.method ?? "GET"} ${new URL(String(url)).pathname}`;
    if (reply.ok && !/^GET |\/auth\/tokens$/.test(call)) after(call);
    return reply;
  };
  return {
    [Symbol.dispose]: () => {
      globalThis.fetch = plain;
    },
  };
}
