import type { Machine } from "../../providers/provider.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { OpenProvider } from "../fleet.ts";

/** How long a provider may take to give a machine an address. */
const addressDeadlineMs = 10 * 60_000;
/** How long a machine that the provider accepted may be missing from its lists, at least. */
const leastGraceMs = 60_000;
/** How many lists in a row may fail before the poller gives up. */
const maxFailures = 6;
const longestPauseMs = 60_000;

interface Waiter extends PromiseWithResolvers<Machine> {
  readonly until: number;
  /** When it was last listed, or accepted. */
  seenAt: number;
}

/**
 * Waits for machines to get an address: one `list` per round for all of them, at the provider's own pace, and each machine
 * resolves as soon as it has one. A list that takes long is followed by a pause as long, which leaves the provider's rate limit
 * to other calls. A failing list is retried with longer pauses. When the retries are used up, or the error is permanent, all
 * waiting machines fail, and later ones fail immediately.
 */
export class Poller {
  readonly #from: OpenProvider;
  readonly #clusterId: string;
  readonly #deps: Pick<Dependencies, "clock" | "random">;
  readonly #waiting = new Map<string, Waiter>();
  /** The last list, by name: with thousands of machines, most have their address before anybody waits for it. */
  #listed: ReadonlyMap<string, Machine> = new Map();
  #running = false;
  /** Why the poller gave up: this command does not wait for this provider again. */
  #givenUp: { readonly why: unknown } | undefined;

  constructor(from: OpenProvider, clusterId: string, deps: Pick<Dependencies, "clock" | "random">) {
    this.#from = from;
    this.#clusterId = clusterId;
    this.#deps = deps;
  }

  /**
   * @throws BeltError `machine.failed`, `machine.missing`, or `timeout`, each naming the machine; or the last error of `list`.
   */
  async untilAddressed(machine: Machine, signal: AbortSignal): Promise<Machine> {
    if (hasAddress(machine)) return machine;
    const listed = this.#listed.get(machine.name);
    if (listed?.id === machine.id && hasAddress(listed)) return listed;
    if (this.#givenUp) throw this.#givenUp.why;
    const now = this.#deps.clock.elapsed();
    const waiter = { ...Promise.withResolvers<Machine>(), until: now + addressDeadlineMs, seenAt: now };
    this.#waiting.set(machine.name, waiter);
    if (!this.#running) void this.#poll(signal);
    return await waiter.promise;
  }

  async #poll(signal: AbortSignal): Promise<void> {
    this.#running = true;
    const { clock } = this.#deps;
    let failures = 0;
    let tookMs = 0;
    try {
      while (this.#waiting.size > 0) {
        await clock.sleep(Math.max(tookMs, this.#pauseMs(failures)), signal);
        const beganMs = clock.elapsed();
        try {
          this.#handOn(await this.#from.provider.list(this.#clusterId, signal), beganMs);
          tookMs = clock.elapsed() - beganMs;
          failures = 0;
        } catch (error) {
          failures += 1;
          if (signal.aborted || failures === maxFailures || !isTransient(error)) throw error;
        }
      }
    } catch (error) {
      this.#givenUp = { why: error };
      for (const waiter of this.#waiting.values()) waiter.reject(error);
      this.#waiting.clear();
    } finally {
      this.#running = false;
    }
  }

  #pauseMs(failures: number): number {
    const { pollMs } = this.#from.plugin.pace;
    if (failures === 0) return pollMs;
    return Math.min(longestPauseMs, pollMs * 2 ** failures) * (0.5 + this.#deps.random() / 2);
  }

  /** A machine that a list lacks may have been accepted while the list was read: only the time when it began counts. */
  #handOn(machines: readonly Machine[], beganMs: number): void {
    const now = this.#deps.clock.elapsed();
    const graceMs = Math.max(leastGraceMs, this.#from.plugin.pace.settleMs ?? 0);
    const listed = new Map(machines.map((machine) => [machine.name, machine]));
    this.#listed = listed;
    for (const [name, waiter] of this.#waiting) {
      const machine = listed.get(name);
      if (machine) waiter.seenAt = now;
      const isGone = machine === undefined && beganMs - waiter.seenAt > graceMs;
      const settled =
        machine && hasAddress(machine) ? machine : whyNot(name, machine, { until: waiter.until, now, isGone });
      if (!settled) continue;
      this.#waiting.delete(name);
      if (settled instanceof BeltError) waiter.reject(settled);
      else waiter.resolve(settled);
    }
  }
}

function isTransient(error: unknown): boolean {
  return !isBeltError(error) || error.retryable;
}

function hasAddress(machine: Machine): boolean {
  return machine.state.kind === "running" && (machine.privateAddress ?? machine.publicAddress) !== undefined;
}

/** Why to stop waiting for a machine, if so. */
function whyNot(
  name: string,
  machine: Machine | undefined,
  { until, now, isGone }: { readonly until: number; readonly now: number; readonly isGone: boolean },
): BeltError | undefined {
  const hint = `Check with: belt ls. Remove what is left with \`belt rm ${name} --no-file\`, then run the same command again.`;
  if (machine?.state.kind === "failed")
    return new BeltError("machine.failed", `${name} could not be created: ${machine.state.reason}`, { hint });
  if (isGone)
    return new BeltError(
      "machine.missing",
      `${name} was accepted by the provider but is no longer listed: its creation has probably failed`,
      {
        hint: "Run the same command again to recreate the machine.",
        retryable: true,
      },
    );
  if (now < until) return undefined;
  const where = machine?.state.kind === "creating" ? "is still being created" : "has no address";
  return new BeltError("timeout", `${name} ${where} after 10 minutes`, { hint, retryable: true });
}
