import type { Clock } from "../../../util/async/clock.ts";
import { Budget, type Window } from "../../cloud/budget.ts";
import { type ApiCall, type ApiContext, type Dialect, JsonApi, type Refusal, textIn } from "../../cloud/json-api.ts";
import { missingToken } from "./errors.ts";

/** Sends calls to DigitalOcean's API. The endpoint is without its `/v2`. */
export function openTransport({ endpoint, ...context }: ApiContext): JsonApi {
  return new JsonApi({ ...context, endpoint: `${endpoint}/v2` }, dialectOf(context.clock));
}

function dialectOf(clock: Clock): Dialect {
  const budget = new Budget(tokenWindows, clock);
  const keyBudget = new Budget(keyWindows, clock);
  return {
    missingToken,
    takeTurn: async (call, mostMs, signal) => {
      for (const one of isAboutKeys(call) ? [keyBudget, budget] : [budget]) {
        const waitMs = await one.take(mostMs, signal);
        if (waitMs > 0) return waitMs;
      }
      return 0;
    },
    waitMs: (call, { status, headers }) => {
      const waitMs = waitIn(headers, status, clock);
      if (waitMs !== undefined && status === 429) (isAboutKeys(call) ? keyBudget : budget).hold(waitMs);
      return waitMs;
    },
    refusalIn,
  };
}

/** How long to wait: `retry-after` in seconds, or `ratelimit-reset` in seconds since the epoch if no calls remain. */
function waitIn(headers: Headers, status: number, clock: Clock): number | undefined {
  const after = Number(headers.get("retry-after") ?? Number.NaN);
  if (Number.isFinite(after) && after >= 0) return after * 1000;
  const reset = Number(headers.get("ratelimit-reset") ?? Number.NaN);
  if (status !== 429 || !Number.isFinite(reset) || headers.get("ratelimit-remaining") !== "0") return undefined;
  return Math.max(1000, reset * 1000 - clock.now());
}

function isAboutKeys({ path }: ApiCall): boolean {
  return path.startsWith("/account/keys");
}

function refusalIn(body: unknown, headers: Headers): Refusal {
  const requestId = textIn(body, "request_id") ?? headers.get("x-request-id") ?? undefined;
  const message = textIn(body, "message") ?? textIn(body, "error") ?? "no reason given";
  return { id: textIn(body, "id") ?? "unknown", message, requestId };
}

/**
 * A token's rate limit: 250 calls a minute and 5,000 an hour, minus a small reserve for its other users. Source: DigitalOcean's
 * API reference, rate limits.
 */
export const tokenWindows: readonly Window[] = [
  { calls: 240, ms: 60_000 },
  { calls: 4900, ms: 3_600_000 },
];

/** Calls about keys have their own limit: 10 in 60 seconds. */
export const keyWindows: readonly Window[] = [{ calls: 9, ms: 60_000 }];
