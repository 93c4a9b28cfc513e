import { isLoopback } from "../../../util/net/loopback.ts";
import { field, runScript, secondsFor } from "../steps/script.ts";
import type { StepContext } from "../steps/step.ts";

const text = `command -v bash >/dev/null && command -v timeout >/dev/null || return 0
timeout "$3" bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$1" "$2" 2>/dev/null || say proxy silent`;

/** Notes a proxy that the machine cannot connect to: its engine starts all the same, and fails at the first pull. */
export async function tryProxy({ connection, engineSpec, note }: StepContext, signal: AbortSignal): Promise<void> {
  const urls = engineSpec.proxy ? [engineSpec.proxy.http, engineSpec.proxy.https] : [];
  for (const url of new Set(urls.map((one) => one.reveal()))) {
    const { hostname, port, protocol } = new URL(url);
    const host = hostname.replace(/^\[|\]$/g, "");
    const args = [host, port || (protocol === "https:" ? "443" : "80"), String(secondsFor(5, connection))];
    const tried = await runScript(connection, { title: "try the proxy", text, args }, signal).catch(() =>
      signal.throwIfAborted(),
    );
    if (!tried || field(tried.fields, "proxy") !== "silent") continue;
    const where =
      host === "localhost" || isLoopback(host) ? `; ${host} means the machine itself, not your computer` : "";
    note(`cannot connect to the proxy set in engine.proxy, so image pulls through it will fail${where}`);
  }
}
