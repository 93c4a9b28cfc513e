import type { ClientChannel } from "ssh2";
import { withDeadline } from "../util/async/deadline.ts";
import { BeltError, messageOf } from "../util/errors.ts";
import { abandon, type Link } from "./link.ts";
import { afterQuiet } from "./waiting.ts";

/** Starts opening a channel on an ssh2 client, and calls back once it is open or refused. */
type OpenChannel = (done: (error: Error | undefined, channel: ClientChannel) => void) => void;

/** A channel, or the reason why the machine refused one although the connection works. */
export type Opened =
  { readonly kind: "open"; readonly channel: ClientChannel } | { readonly kind: "refused"; readonly error: Error };

/** The slot that a channel takes. It is released when the channel is closed, or by the caller if it is refused. */
interface Slot {
  readonly release: () => void;
  readonly signal: AbortSignal;
  /** What the machine has to do before the channel is open, and how long it may take, in milliseconds. */
  readonly owes: string;
  readonly ms: number;
}

/** Opens a channel. If the signal has aborted by then, the channel is closed at once. */
export async function openChannel(link: Link, open: OpenChannel, slot: Slot): Promise<Opened> {
  const until = link.clock.now() + slot.ms;
  const { name } = link.target;
  const stopWaiting = afterQuiet(link.clock, () => link.onWaiting({ machine: name, owes: slot.owes, until }));
  const opened = await started(open).finally(stopWaiting);
  const gaveUp = slot.signal.aborted || link.lost.aborted;
  if (opened.kind === "open") {
    link.adopt(opened.channel, slot.release);
    if (gaveUp) abandon(opened.channel);
  } else if (gaveUp) slot.release();
  slot.signal.throwIfAborted();
  link.lost.throwIfAborted();
  return opened;
}

/** How long a machine may take to start a command or a shell, including PAM. */
const OPEN_MS = 30_000;
/** How often sshd may refuse a session while no other is open, and the growing pauses in between. */
const RETRIES = { refusals: 12, firstPauseMs: 10, longestPauseMs: 250, growth: 1.5 } as const;

/**
 * Opens a session channel (RFC 4254 section 6) for a command, a shell or a terminal, within the number of sessions that sshd
 * allows. sshd counts a session slightly longer than it exists, and may allow fewer than expected, so a refused request is
 * repeated.
 *
 * @throws BeltError `ssh.closed` if sshd keeps refusing although no other session is open, `ssh.deadline` if it does not answer.
 */
export async function openSession(link: Link, open: OpenChannel, signal: AbortSignal): Promise<ClientChannel> {
  const release = await link.sessions.acquire(signal);
  const deadline = {
    ms: OPEN_MS,
    what: `${link.target.name} did not start a command`,
    code: "ssh.deadline",
    hint: `Check what ${link.target.name} is busy with: belt console ${link.target.name}`,
    endsWithWork: true,
  } as const;
  let pauseMs: number = RETRIES.firstPauseMs;
  for (let refusals = 0; ; pauseMs = Math.min(RETRIES.longestPauseMs, pauseMs * RETRIES.growth)) {
    const opened = await withDeadline(deadline, link.clock, signal, (inner) =>
      openChannel(link, open, { release, signal: inner, owes: "start a command", ms: OPEN_MS }),
    );
    if (opened.kind === "open") {
      link.countSession(opened.channel);
      return opened.channel;
    }
    refusals = link.sessionCount === 0 ? refusals + 1 : 0;
    try {
      if (refusals >= RETRIES.refusals) throw sessionRefused(link.target.name, opened.error);
      link.kept.makeRoom();
      await link.clock.sleep(pauseMs, signal);
    } catch (error) {
      release();
      throw error;
    }
  }
}

/** How the command of each channel exited. The message may arrive together with the one that opens the channel. */
const exits = new WeakMap<ClientChannel, Promise<readonly unknown[]>>();

/** Resolves with the exit code, or the signal after it, once a channel's command has exited; its output may go on. */
export function exitOf(channel: ClientChannel): Promise<readonly unknown[]> {
  return exits.get(channel) ?? Promise.withResolvers<readonly unknown[]>().promise;
}

function started(open: OpenChannel): Promise<Opened> {
  return new Promise((resolve) => {
    try {
      open((error, channel) => {
        if (error) return resolve({ kind: "refused", error });
        exits.set(channel, new Promise((exited) => channel.once("exit", (...how: unknown[]) => exited(how))));
        resolve({ kind: "open", channel });
      });
    } catch (error) {
      resolve({ kind: "refused", error: error instanceof Error ? error : new Error(String(error)) }); // not connected
    }
  });
}

/** `ssh.closed`: sshd allows no session at all. */
export function sessionRefused(name: string, cause: Error): BeltError {
  return new BeltError("ssh.closed", `${name} refused to open an SSH session: ${messageOf(cause)}`, {
    hint: `Check MaxSessions in the sshd configuration of ${name}`,
    retryable: true,
    cause,
  });
}
