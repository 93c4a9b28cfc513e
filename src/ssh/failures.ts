import { BeltError, messageOf } from "../util/errors.ts";
import type { Target } from "./connection.ts";

/** System call errors that may pass: the machine is booting, or the network is not up yet. */
const PASSING = new Set([
  "ECONNREFUSED",
  "ECONNABORTED",
  "ETIMEDOUT",
  "EHOSTUNREACH",
  "EHOSTDOWN",
  "ENETUNREACH",
  "ENETDOWN",
  "EAI_AGAIN",
]);

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "nothing is listening on that port",
  ETIMEDOUT: "no answer",
  EHOSTUNREACH: "no route to the host",
  ENETUNREACH: "no route to its network",
  ENOTFOUND: "unknown host name",
  EAI_AGAIN: "the name cannot be resolved right now",
};

/**
 * Whether a machine ended the connection. Whether that shows as an end, as a reset or at the next write depends only on what its
 * kernel had not read yet, and on what was just being sent: all of them read the same.
 */
function isHangUp(cause: unknown): boolean {
  return ["ECONNRESET", "EPIPE"].includes(codeOf(cause));
}

/** `ssh.unreachable`: the machine hung up before the login; it may only be starting or busy. */
function hungUp(target: Target, cause: unknown): BeltError {
  return new BeltError("ssh.unreachable", `${endpointOf(target)} ended the SSH handshake`, {
    hint: `Check the sshd log on ${target.name}`,
    retryable: true,
    cause,
  });
}

/** `ssh.unreachable` for an error of the TCP connection. */
export function dialFailed(target: Target, cause: unknown): BeltError {
  if (isHangUp(cause)) return hungUp(target, cause);
  const code = codeOf(cause);
  const reason = REASONS[code] ?? messageOf(cause);
  return new BeltError("ssh.unreachable", `cannot reach ${endpointOf(target)}: ${reason}`, {
    hint: `Check that ${target.name} is up, and that port ${target.port} is reachable from this host`,
    retryable: PASSING.has(code),
    cause,
  });
}

/** The state of a handshake when it ended. */
interface HandshakeEnd {
  readonly keyFingerprint: string;
  /** Whether the key exchange was complete, and the machine was authenticating the user. */
  readonly isLogin: boolean;
  /** Whether the machine sent a disconnect message, instead of just hanging up. */
  readonly isDismissed: boolean;
}

/** SSH_DISCONNECT_TOO_MANY_CONNECTIONS (RFC 4253, section 11.1): the only reason that passes with time. */
const TOO_MANY_CONNECTIONS = 12;

/**
 * The error for a failed handshake: `ssh.auth-refused` if the machine rejects the user, `ssh.closed` if it hangs up during login,
 * `ssh.unreachable` for everything before that. ssh2 gives its errors a `level`, and sets `code` to the reason in a disconnect
 * message.
 */
export function handshakeFailed(target: Target, end: HandshakeEnd, cause: unknown): BeltError {
  const level = fieldOf(cause, "level");
  const reason = fieldOf(cause, "code");
  if (level === "client-authentication") return authRefused(target, end.keyFingerprint, cause);
  if (level === "client-socket" && !isHangUp(cause)) return dialFailed(target, cause);
  const hint = /no matching \S+ cipher/.test(messageOf(cause))
    ? `AES is required: add aes256-gcm@openssh.com to Ciphers in the sshd configuration of ${target.name}`
    : `Check the sshd log on ${target.name}`;
  if (end.isLogin && reason !== TOO_MANY_CONNECTIONS) {
    const why = typeof reason === "number" ? `: ${messageOf(cause)}` : "";
    const what = `${endpointOf(target)} ended the connection while logging in ${target.user}${why}`;
    const isFinal = end.isDismissed || typeof reason === "number";
    return new BeltError(isFinal ? "ssh.auth-refused" : "ssh.closed", what, { hint, retryable: !isFinal, cause });
  }
  if (isHangUp(cause) || /closed|lost/i.test(messageOf(cause))) return hungUp(target, cause);
  const retryable = reason === TOO_MANY_CONNECTIONS; // an incompatible server stays incompatible
  const what = retryable ? "ended the SSH handshake" : "failed the SSH handshake";
  return new BeltError("ssh.unreachable", `${endpointOf(target)} ${what}: ${messageOf(cause)}`, {
    hint,
    retryable,
    cause,
  });
}

/** The start of the sentence for a handshake that took too long: `… within 15 s`. */
export function handshakeLate(target: Target, waitingFor: string): string {
  return `${endpointOf(target)} did not ${waitingFor}`;
}

/** sshd's plain-text reply while it accepts no connections from here (MaxStartups, PerSourcePenalties in sshd_config(5)). */
const NOT_NOW = /^(Exceeded MaxStartups|Not allowed at this time)/;

/** `ssh.unreachable`: another kind of server answers; the message quotes it. */
export function notSsh(target: Target, said: string): BeltError {
  if (NOT_NOW.test(said))
    return new BeltError("ssh.unreachable", `${endpointOf(target)} accepts no connections right now: ${said}`, {
      hint: `Try again in a minute. The limits are MaxStartups and PerSourcePenalties of sshd on ${target.name}`,
      retryable: true,
    });
  const quoted = said.length > LONGEST_QUOTE ? `${said.slice(0, LONGEST_QUOTE)}…` : said;
  return new BeltError("ssh.unreachable", `${endpointOf(target)} does not speak SSH: it says "${quoted}"`, {
    hint: `Correct the address or the port of ${target.name}`,
  });
}

const LONGEST_QUOTE = 60;

/** `ssh.unreachable`: the server supports only SSH 1, which is insecure. */
export function oldSsh(target: Target, version: string): BeltError {
  return new BeltError("ssh.unreachable", `${endpointOf(target)} speaks SSH ${version.slice(0, 10)}, not 2.0`, {
    hint: `Install a current OpenSSH server on ${target.name}`,
  });
}

/** `ssh.too-much`: the handshake does not end. */
export function sentTooMuch(target: Target, bytes: number, waitingFor: string): BeltError {
  return new BeltError(
    "ssh.too-much",
    `${endpointOf(target)} sent more than ${bytes / 1024} KiB, but did not ${waitingFor}`,
    {
      hint: `Check what answers at ${target.address} port ${target.port}: it does not behave like an SSH server`,
    },
  );
}

/** `ssh.auth-refused`: it is the right machine, but it rejects our key. */
function authRefused(target: Target, keyFingerprint: string, cause: unknown): BeltError {
  return new BeltError(
    "ssh.auth-refused",
    `${target.name} refused the key ${keyFingerprint} for the user ${target.user}`,
    {
      hint: `If the cluster's key was replaced or your access has ended, ask for a new file, made with belt export FILE or belt access add NAME, and import it. Otherwise add the cluster's public key to ~${target.user}/.ssh/authorized_keys on ${target.name}, or set ssh.user to another user`,
      cause,
    },
  );
}

/** `ssh.host-key`: another server answered. */
export function hostKeyRefused(target: Target, pinned: readonly string[], presented: string): BeltError {
  return new BeltError(
    "ssh.host-key",
    `${endpointOf(target)} showed the host key ${presented}, but the pinned key is ${pinned.join(" or ")}; nothing secret was sent`,
    {
      hint: `Another machine may be answering at this address. If ${target.name} was replaced by belt running in another folder or on another computer, run belt up there, which signs its host key, or import a new export of the cluster. If it was reinstalled by hand, replace its key in the cluster's known_hosts`,
    },
  );
}

/** `ssh.host-key`: without a pinned key to compare with, no server is trusted. */
export function hostKeyUnknown(target: Target): BeltError {
  return new BeltError("ssh.host-key", `no host key is pinned for ${target.name}, so belt does not trust it`, {
    hint: `If its creation was interrupted, belt up finishes it. If that fails, run belt up in the folder that created ${target.name}, which signs its host key, or add that key to the cluster's known_hosts file`,
  });
}

/** `ssh.closed`: the connection ended during an operation. */
export function connectionClosed(target: Target, cause: unknown): BeltError {
  const why = cause === undefined || isHangUp(cause) ? "" : `: ${messageOf(cause)}`;
  return new BeltError("ssh.closed", `the connection to ${target.name} ended${why}`, {
    hint: `Check that ${target.name} is still up, then run the same command again`,
    retryable: true,
    ...(cause === undefined ? {} : { cause }),
  });
}

/** `ssh.too-much`: output piles up here, because the machine ignores the limit on how much it may send. */
export function doesNotWait(target: Target): BeltError {
  return new BeltError("ssh.too-much", `${target.name} keeps sending output although belt is not ready to read it`, {
    hint: `Check what runs as sshd on ${target.name}: a real SSH server respects its client's flow control`,
  });
}

function endpointOf(target: Target): string {
  return `${target.name} (${target.address} port ${target.port})`;
}

function codeOf(error: unknown): string {
  const code = fieldOf(error, "code");
  return typeof code === "string" ? code : "";
}

function fieldOf(error: unknown, field: string): unknown {
  return typeof error === "object" && error !== null ? Reflect.get(error, field) : undefined;
}
