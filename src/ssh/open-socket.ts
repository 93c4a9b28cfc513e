import type { Duplex } from "node:stream";
import type { ClientChannel } from "ssh2";
import { BeltError, messageOf } from "../util/errors.ts";
import { type Opened, openChannel, openSession } from "./channels.ts";
import { commandArguments } from "./exec.ts";
import type { Link } from "./link.ts";
import { bounded } from "./link.ts";
import { afterMark, Beginning, markedLine } from "./login-shell.ts";
import { SocketChannel } from "./socket-channel.ts";

const OPEN_MS = 15_000;

/** Opens a stream to a unix socket on the machine. The stream stays open until it is destroyed or the connection ends. */
export type OpenSocket = (path: string, signal: AbortSignal) => Promise<Duplex>;

/**
 * Creates the {@link OpenSocket} of one connection. sshd itself forwards sockets (OpenSSH's PROTOCOL, section 2.4). If it refuses
 * and the user is not root, the socket probably belongs to root; from then on the docker command is used instead, through sudo.
 */
export function socketOpener(link: Link): OpenSocket {
  let route: "forward" | "dial" = "forward";
  return async (path, caller) => {
    const what = `${link.target.name} did not open ${path}`;
    const deadline = { ms: OPEN_MS, what, code: "ssh.deadline", signal: caller } as const;
    return await bounded(link, deadline, async (signal) => {
      if (route === "forward") {
        const opened = await forward(link, path, signal);
        if (opened.kind === "open") return new SocketChannel(opened.channel, link.lost);
        if (link.target.user === "root") throw refused(link, path, opened.error);
        route = "dial";
      }
      return await dial(link, path, signal);
    });
  };
}

async function forward(link: Link, path: string, signal: AbortSignal): Promise<Opened> {
  const release = await link.streams.acquire(signal);
  const opened = await openChannel(link, (done) => link.client.openssh_forwardOutStreamLocal(path, done), {
    release,
    signal,
    ms: OPEN_MS,
    owes: `open ${path}`,
  });
  if (opened.kind === "refused") release();
  return opened;
}

/** The command on a machine that connects its input and output to the engine's socket at this path. */
export function dialArguments(path: string): readonly string[] {
  return ["docker", "--host", `unix://${path}`, "system", "dial-stdio"];
}

async function dial(link: Link, path: string, signal: AbortSignal): Promise<Duplex> {
  const line = markedLine(commandArguments(link.target, dialArguments(path), true));
  const release = await link.dials.acquire(signal);
  try {
    const channel = await openSession(link, (done) => link.client.exec(line, done), signal);
    channel.once("close", release);
    const beginning = new Beginning();
    const take = (chunk: Buffer): Buffer | undefined => beginning.take(chunk);
    const stream = new SocketChannel(channel, link.lost, watch(channel, link, path), take);
    link.kept.watch(stream);
    return stream;
  } catch (error) {
    release();
    throw error;
  }
}

/** Watches how the docker command ends, so that its message becomes the stream's error. */
function watch(channel: ClientChannel, link: Link, path: string): () => Error | undefined {
  let said = "";
  let code: unknown = 0;
  channel.stderr.on("data", (chunk: Buffer) => {
    said = `${said}${chunk}`.slice(-2000);
  });
  channel.once("exit", (exitCode: unknown) => {
    code = exitCode;
  });
  return () => (code === 0 ? undefined : refused(link, path, new Error(afterMark(said).trim() || `code ${code}`)));
}

function refused(link: Link, path: string, cause: Error): BeltError {
  return new BeltError("engine.unreachable", `cannot open ${path} on ${link.target.name}: ${messageOf(cause)}`, {
    hint: `Check that Docker Engine runs on ${link.target.name}, and that its sshd has AllowStreamLocalForwarding`,
    retryable: true,
    cause,
  });
}
