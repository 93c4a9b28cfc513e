import { createHash } from "node:crypto";
import type { Clock } from "../../util/async/clock.ts";
import { randomHex } from "../../util/random.ts";

/**
 * Who may read. A link carries a code that works once, so it is worthless in a browser's history. The page exchanges it for the
 * token, which travels in a header: a cookie would go to every port of this host.
 */
export class Access {
  readonly #clock: Clock;
  readonly #token = randomHex(32);
  /** By digest, so that the time of a comparison tells nothing. */
  readonly #codes = new Map<string, { readonly untilMs: number; readonly onUse: (() => void) | undefined }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A new code; without `lastsMs`, it works for as long as the server runs. */
  newCode({ lastsMs = Number.POSITIVE_INFINITY, onUse }: { lastsMs?: number; onUse?: () => void } = {}): string {
    const code = randomHex(16);
    this.#codes.set(digestOf(code), { untilMs: this.#clock.now() + lastsMs, onUse });
    return code;
  }

  /** The token for a code; `undefined` if that is unknown, used or expired. */
  redeem(code: string): string | undefined {
    const found = this.#codes.get(digestOf(code));
    this.#codes.delete(digestOf(code));
    if (!found || this.#clock.now() > found.untilMs) return undefined;
    found.onUse?.();
    return this.#token;
  }

  admits(token: string): boolean {
    return digestOf(token) === digestOf(this.#token);
  }
}

function digestOf(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}
