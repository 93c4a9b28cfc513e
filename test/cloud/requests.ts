import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "../../src/util/errors.ts";
import { say } from "./terminal.ts";

const answerMs = 5000;
const pauseMs = 500;
const progressEveryMs = 15_000;

/**
 * Sends requests to a balancer until each of these answers has come. A new balancer needs minutes for its name and its checks, so
 * other answers and errors only count when the signal aborts.
 */
export async function untilAnswered(host: string, answers: readonly string[], signal: AbortSignal): Promise<void> {
  const missing = new Set(answers);
  let shownAt = performance.now();
  let last = "nothing";
  const state = (): string => `the balancer has not answered "${[...missing].join('", "')}"; last: ${last}`;
  while (!signal.aborted) {
    last = await answerOf(host).catch(messageOf);
    missing.delete(last);
    if (missing.size === 0) return;
    if (performance.now() - shownAt > progressEveryMs) {
      say(`    ${state()}`);
      shownAt = performance.now();
    }
    await delay(pauseMs);
  }
  throw new Error(`${messageOf(signal.reason)}: ${state()}`);
}

/** On a new connection each time, so that the balancer chooses a target again. */
async function answerOf(host: string): Promise<string> {
  const request = get({ host, port: 80, agent: false, signal: AbortSignal.timeout(answerMs) });
  request.on("error", () => {}); // one after the headers also fails the body
  const response: IncomingMessage = (await once(request, "response"))[0];
  const body = (await text(response)).trim().slice(0, 200);
  return response.statusCode === 200 ? body : `status ${response.statusCode}`;
}
