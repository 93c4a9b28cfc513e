import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";

/** A machine, and the group that it counts for. */
export interface GroupMember {
  readonly name: string;
  readonly group: string;
}

/**
 * A circuit breaker for each group: once this many of its machines have failed for good, the command starts no more of them.
 * Machines already in progress continue.
 */
export class Breaker {
  readonly #maxFailures: number;
  /** The first error of each machine that failed, by group. */
  readonly #failures = new Map<string, Map<string, unknown>>();

  constructor(maxFailures: number) {
    this.#maxFailures = maxFailures;
  }

  /** Records a machine that failed and is not retried. Each machine counts once. */
  failed({ name, group }: GroupMember, error: unknown): void {
    // A machine that was never started, or was interrupted by the user, has not failed.
    if (isBeltError(error, "guard.failures", "interrupted")) return;
    const failures = this.#failures.get(group) ?? new Map<string, unknown>();
    if (!failures.has(name)) failures.set(name, error);
    this.#failures.set(group, failures);
  }

  /** The error for machines of a group that may not be started any more, if its limit is reached. */
  refusal(group: string): BeltError | undefined {
    const failures = this.#failures.get(group);
    if (failures === undefined || failures.size < this.#maxFailures) return undefined;
    const [first] = failures.values();
    const count = failures.size === 1 ? "1 machine" : `${failures.size} machines`;
    const have = failures.size === 1 ? "has" : "have";
    return new BeltError(
      "guard.failures",
      `not started: ${count} of the group ${group} ${have} already failed; first error: ${messageOf(first)}`,
      {
        hint: `Fix the cause, then run the same command again. limits.maxFailures is ${this.#maxFailures}.`,
      },
    );
  }
}
