import { BeltError } from "../util/errors.ts";
import { quoteCommand } from "../util/process/shell.ts";

/** Printed on both output streams right before a command begins. No start-up file prints these bytes. */
export const beginMark = "\x1ebelt\x1e";

/** How much a login shell may print before the command begins: as much as is collected of a command. */
const MOST_BEFORE_BYTES = 8 * 1024 ** 2;
/** How much of that is kept for messages. */
const KEPT_CHARACTERS = 1000;

/**
 * The line that makes any login shell run these words: POSIX shells, csh and fish read it alike, because the quotes hold no
 * quote, backslash pair, exclamation mark or newline. `/bin/sh` decodes the words and replaces the login shell, which therefore
 * prints nothing after the command.
 */
export function loginShellLine(argv: readonly string[]): string {
  return lineFor(`exec ${quoteCommand(argv)}`);
}

/** Like {@link loginShellLine}, for output that is data: {@link beginMark} separates it from what the login shell printed. */
export function markedLine(argv: readonly string[]): string {
  const mark = `printf '${beginMark}'`;
  return lineFor(`${mark}; ${mark} >&2; exec ${quoteCommand(argv)}`);
}

/** printf(1) decodes the text, in which everything that a shell might change is an octal escape. */
function lineFor(script: string): string {
  const bytes = Buffer.from(script).toString("latin1");
  const encoded = bytes.replace(/[^ -~]|['\\!%]/g, (byte) => octal(byte.charCodeAt(0)));
  return `exec /bin/sh -c 'eval "$(printf "$1")"' sh '${encoded}'`;
}

function octal(byte: number): string {
  return `\\${byte.toString(8).padStart(3, "0")}`;
}

/** Finds where a command's output begins in a stream. */
export class Beginning {
  #before = Buffer.alloc(0);
  #bytes = 0;
  #hasBegun = false;

  /** Whether the command has begun. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Whether the login shell prints without an end. */
  get isEndless(): boolean {
    return this.#bytes > MOST_BEFORE_BYTES;
  }

  /** What the login shell printed before, without surrounding white space; only the end of long text. */
  get before(): string {
    return this.#before.toString().trim().slice(-KEPT_CHARACTERS);
  }

  /** The part of a chunk that the command printed; undefined if there is none. */
  take(chunk: Buffer): Buffer | undefined {
    if (this.#hasBegun) return chunk;
    const all = Buffer.concat([this.#before, chunk]);
    const at = all.indexOf(beginMark);
    this.#hasBegun = at >= 0;
    this.#bytes += this.#hasBegun ? 0 : chunk.length;
    this.#before = this.#hasBegun ? all.subarray(0, at) : all.subarray(-4 * KEPT_CHARACTERS);
    const rest = at + beginMark.length;
    return this.#hasBegun && rest < all.length ? all.subarray(rest) : undefined;
  }
}

/** The part of a command's errors that the command itself printed. */
export function afterMark(errors: string): string {
  const at = errors.indexOf(beginMark);
  return at < 0 ? errors : errors.slice(at + beginMark.length);
}

/** `ssh.command-failed`: the login shell ended, or runs something else, and never began the command. */
export function neverBegan(host: { readonly name: string; readonly user: string }, said: string): BeltError {
  const quoted = said === "" ? "it printed nothing" : `it printed "${said.split("\n").at(-1)}"`;
  const { what, hint } = whyNoCommand(host, said);
  return new BeltError("ssh.command-failed", `${what}: ${quoted}`, { hint });
}

/** By the words of cloud-init's forced command, of sshd, and of nologin(8). */
function whyNoCommand({ name, user }: { readonly name: string; readonly user: string }, said: string) {
  // cloud-init says NONE if the image has no user of its own.
  const other = /log ?in as the user "(?!NONE")([\w.-]+)"/i.exec(said)?.[1];
  if (other !== undefined)
    return {
      what: `${name} requires you to log in as ${other} instead of ${user}`,
      hint: `Log in as ${other}: write "user: ${other}" for this host in the cluster file, or give the host as ${other}@ADDRESS`,
    };
  if (/password has expired|Password change required/i.test(said))
    return {
      what: `the password of ${user} on ${name} has expired, so belt cannot run commands as that user`,
      hint: `Log in once with ssh, which asks for a new password. Or, as another user on the host: ${quoteCommand(["sudo", "chage", "--lastday", "-1", user])}`,
    };
  const what = `the login shell of ${user} on ${name} does not run commands`;
  if (/account is currently not available/.test(said))
    return {
      what,
      hint: `The user's shell is nologin. Log in as another user, or give ${user} a shell on the host: ${quoteCommand(["sudo", "usermod", "--shell", "/bin/sh", user])}`,
    };
  return {
    what,
    hint: `On the host, check the shell of ${user} (getent passwd ${user}), and look for exit or exec in the shell's start-up files`,
  };
}
