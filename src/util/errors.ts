/**
 * All error codes of beltkit. Callers branch on the code, never on text.
 *
 * The part before the dot determines the exit code of the command line: `usage` and `spec` are 2, `guard` and `firewall` are 4,
 * `provider` is 5 when nothing was done, `partial` is 3, `interrupted` is 130, everything else is 1.
 *
 * `belt explain CODE` prints what a code means and what to do; the texts are in error-codes.ts.
 */
export type ErrorCode =
  | "usage.invalid"
  | "usage.confirmation-needed"
  | "usage.not-yet"
  | "usage.no-cluster"
  | "usage.renamed"
  | "usage.no-such-machine"
  | "usage.no-such-task"
  | "usage.ambiguous-task"
  | "usage.local-port"
  | "usage.plugin"
  | "spec.invalid"
  | "guard.quorum"
  | "guard.no-spare"
  | "guard.data"
  | "guard.lock"
  | "guard.removal"
  | "guard.changed"
  | "guard.limit"
  | "guard.budget"
  | "guard.failures"
  | "guard.protected"
  | "guard.unseen"
  | "guard.unhealthy"
  | "guard.bad-engine"
  | "guard.window"
  | "guard.namesake"
  | "guard.watcher"
  | "watch.alert"
  | "hook.failed"
  | "volume.failed"
  | "provider.unavailable"
  | "provider.requirements"
  | "provider.refused"
  | "provider.capacity"
  | "machine.failed"
  | "machine.missing"
  | "machine.stopped"
  | "ssh.unreachable"
  | "ssh.host-key"
  | "ssh.auth-refused"
  | "ssh.closed"
  | "ssh.deadline"
  | "ssh.too-much"
  | "ssh.sudo"
  | "ssh.command-failed"
  | "ssh.client"
  | "host.unsupported"
  | "host.unfit"
  | "host.busy"
  | "firewall.lockout"
  | "engine.unfit"
  | "engine.install"
  | "engine.unreachable"
  | "engine.too-much"
  | "engine.refused"
  | "engine.missing"
  | "engine.conflict"
  | "swarm.foreign"
  | "swarm.half-joined"
  | "swarm.damaged"
  | "swarm.not-in"
  | "swarm.no-leader"
  | "swarm.join"
  | "swarm.token"
  | "swarm.unreachable"
  | "swarm.locked"
  | "swarm.unverified"
  | "swarm.rollback-failed"
  | "task.not-running"
  | "task.no-shell"
  | "task.failed"
  | "change.harmful"
  | "stack.failed"
  | "stack.no-client"
  | "state.foreign"
  | "state.exposed"
  | "state.locked"
  | "state.no-authority"
  | "state.damaged"
  | "state.newer"
  | "state.lost"
  | "disk.full"
  | "disk.refused"
  | "partial"
  | "interrupted"
  | "timeout"
  | "internal";

/** What kind of mistake a `usage.invalid` is. Later versions may add reasons. */
export type ErrorReason =
  | "argument"
  | "ambiguous"
  | "not-found"
  | "exists"
  | "missing-file"
  | "bad-file"
  | "missing-program"
  | "setting"
  | "credentials"
  | "unsupported"
  | "not-applicable"
  | "conflict";

/** What an error may carry besides its code and its message. */
export interface ErrorDetails {
  /** What to type or change next, as one sentence or one command. */
  readonly hint?: string;
  /** Whether the same operation may succeed later without any changes. */
  readonly retryable?: boolean;
  /** For `usage.invalid`. Default: that of the cause, or else `argument`. */
  readonly reason?: ErrorReason | undefined;
  readonly cause?: unknown;
}

/** Identifies every copy of {@link BeltError}. */
const brand: unique symbol = Symbol.for("beltkit.BeltError");

/** The only error class: what happened and to which object, a code to branch on, the next step, the cause. */
export class BeltError extends Error {
  override readonly name = "BeltError";
  readonly code: ErrorCode;
  /** Set if the code is `usage.invalid`. */
  readonly reason?: ErrorReason;
  readonly hint: string | undefined;
  readonly retryable: boolean;

  /** Errors from another copy of beltkit, such as one that a provider depends on, count as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    // biome-ignore lint/complexity/noThisInStatic: `this` may be a subclass, which is checked by its prototype
    if (this !== BeltError) return super[Symbol.hasInstance](value);
    return typeof value === "object" && value !== null && brand in value;
  }

  get [brand](): true {
    return true;
  }

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    const inherited = isBeltError(details.cause) ? details.cause.reason : undefined;
    if (code === "usage.invalid") this.reason = details.reason ?? inherited ?? "argument";
    this.hint = details.hint;
    this.retryable = details.retryable ?? false;
  }
}

/** Whether `error` is a BeltError and, if codes are given, has one of them. */
export function isBeltError(error: unknown, ...codes: readonly ErrorCode[]): error is BeltError {
  return error instanceof BeltError && (codes.length === 0 || codes.includes(error.code));
}

/** Whether an error of a system call has one of these names of errno(3). */
export function hasErrno(error: unknown, ...names: readonly string[]): boolean {
  return error instanceof Error && "code" in error && names.includes(String(error.code));
}

/** The message of anything thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Makes a switch over a union exhaustive: the compiler reports values that are not handled. */
export function assertNever(value: never): never {
  throw new BeltError("internal", `unexpected value ${JSON.stringify(value)}`);
}
