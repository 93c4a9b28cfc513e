import type { Socket } from "node:net";
import { connect as connectTcp } from "node:net";
import type { Duplex, Writable } from "node:stream";
import ssh2, {
  type Algorithms,
  type Client,
  type ParsedKey,
  type PublicKeyAuthMethod,
  type ServerHostKeyAlgorithm,
} from "ssh2";
import type { Clock } from "../util/async/clock.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { patienceAfter } from "../util/async/patience.ts";
import { BeltError, isBeltError, messageOf } from "../util/errors.ts";
import type { RunProcess } from "../util/process/processes.ts";
import { runProcess } from "../util/process/processes.ts";
import type { Secret } from "../util/secret.ts";
import { checkSudo } from "./check-sudo.ts";
import type { Connect, Connection, Target } from "./connection.ts";
import { logInEarly } from "./early-login.ts";
import { execute } from "./exec.ts";
import { dialFailed, handshakeFailed, handshakeLate, hostKeyRefused, hostKeyUnknown } from "./failures.ts";
import { Handshake } from "./handshake.ts";
import { Link } from "./link.ts";
import { openingAhead, socketOpener } from "./open-socket.ts";
import { isDirect, openCarrier } from "./openssh/carrier.ts";
import type { OwnEnvironment } from "./openssh/own-host.ts";
import { readSshSettings } from "./openssh/settings.ts";
import type { PublicKey } from "./public-key.ts";
import { fingerprint, parsePublicKey, publicKeyLine } from "./public-key.ts";
import { runTerminal } from "./terminal.ts";
import type { OnWaiting } from "./waiting.ts";
import { writeFile } from "./write-file.ts";

/** What opening connections needs; times in milliseconds. */
export interface ConnectOptions {
  readonly clock: Clock;
  /** How long TCP may take to connect; 3,000 by default. */
  readonly tcpMs?: number;
  /** How long the SSH handshake may take; 15,000 by default. */
  readonly handshakeMs?: number;
  /** How often a silent peer is probed; 5,000 by default. Three unanswered probes end the connection; a slow host gets more. */
  readonly keepaliveMs?: number;
  /** The environment for the operator's OpenSSH, for targets that need its configuration; by default this process's own. */
  readonly env?: OwnEnvironment;
}

/**
 * Creates the real {@link Connect}, based on ssh2. Each private key is parsed once, however many machines use it. For a user
 * other than root, `sudo -n` is tested at once.
 *
 * @throws BeltError (the connections) `ssh.unreachable`, `ssh.host-key`, `ssh.auth-refused`, `ssh.sudo`.
 */
export function createConnect(options: ConnectOptions): Connect {
  const keys = new Map<string, ParsedKey>();
  const { clock, env, tcpMs = 3000, handshakeMs = 15_000, keepaliveMs = 5000 } = options;
  return async (target, signal, onWaiting = () => {}, onProgress = undefined) => {
    const parsed = (secret: Secret): ParsedKey => {
      const text = secret.reveal();
      return keys.getOrInsertComputed(text, () => parsePrivateKey(text, target));
    };
    const [key, otherKeys] = [parsed(target.privateKey), target.otherKeys?.map(parsed)];
    const link = await dial(
      target,
      { clock, key, otherKeys, tcpMs, handshakeMs, keepaliveMs, env, onWaiting, onProgress, run: runProcess },
      signal,
    );
    const connection = connectionOver(link);
    if (target.user === "root") return connection;
    try {
      const checking = checkSudo(connection, signal);
      const openSocket = target.ahead && openingAhead(connection.openSocket, target.ahead, link.lost);
      await checking;
      return openSocket ? { ...connection, openSocket } : connection;
    } catch (error) {
      link.close();
      throw error;
    }
  };
}

/** The methods of {@link Connection}, each in its own file, over one link. */
function connectionOver(link: Link): Connection {
  const { name, user, address } = link.target;
  const exec: Connection["exec"] = (argv, options) => execute(link, argv, options);
  return {
    name,
    user,
    address,
    exec,
    hostKey: link.hostKey,
    otherKey: link.offeredKeys > 1 ? link.offeredKeys - 2 : undefined,
    lost: link.lost,
    writeFile: (path, content, mode, signal) => writeFile({ name, exec }, { path, content, mode }, signal),
    openSocket: socketOpener(link),
    terminal: (streams, argv, signal) => runTerminal(link, { streams, argv }, signal),
    [Symbol.asyncDispose]: async () => link.close(),
  };
}

function parsePrivateKey(text: string, target: Target): ParsedKey {
  const parsed = ssh2.utils.parseKey(text);
  const key = Array.isArray(parsed) ? parsed[0] : parsed;
  if (key instanceof Error || !key.isPrivateKey())
    throw new BeltError("ssh.auth-refused", `cannot read the private key for ${target.name}: ${whyNot(key)}`, {
      hint: "The key must be a private key in OpenSSH's format, without a passphrase",
    });
  return key;
}

function whyNot(key: ParsedKey | Error): string {
  return key instanceof Error ? messageOf(key) : "it is a public key";
}

/** What opening a connection needs besides the target; times in milliseconds. */
export interface DialSettings {
  readonly clock: Clock;
  /** The private key of the target, parsed. */
  readonly key: ParsedKey;
  readonly otherKeys?: readonly ParsedKey[] | undefined;
  /** How long TCP may take to connect. */
  readonly tcpMs: number;
  /** How long SSH may then take until it is authenticated; longer for a machine that makes slow progress. */
  readonly handshakeMs: number;
  /** How often a silent peer is probed. */
  readonly keepaliveMs: number;
  /** Called when a machine takes long. */
  readonly onWaiting: OnWaiting;
  /** Called when the machine has identified itself as SSH, and after the key exchange. */
  readonly onProgress?: (() => void) | undefined;
  /** For targets that are reached through the operator's own OpenSSH configuration. */
  readonly run: RunProcess;
  readonly env: OwnEnvironment;
}

/** The cheap key exchange and cipher first, then those of older servers; nothing with SHA-1. The build leaves out ChaCha20. */
const ALGORITHMS: Algorithms = {
  kex: [
    "curve25519-sha256",
    "curve25519-sha256@libssh.org",
    "ecdh-sha2-nistp256",
    "ecdh-sha2-nistp384",
    "ecdh-sha2-nistp521",
    "diffie-hellman-group14-sha256",
    "diffie-hellman-group16-sha512",
  ],
  cipher: ["aes128-gcm@openssh.com", "aes256-gcm@openssh.com", "aes128-ctr", "aes256-ctr"],
  hmac: ["hmac-sha2-256-etm@openssh.com", "hmac-sha2-512-etm@openssh.com", "hmac-sha2-256", "hmac-sha2-512"],
  compress: ["none"],
};

const HOST_KEY_ALGORITHMS: readonly ServerHostKeyAlgorithm[] = [
  "ssh-ed25519",
  "ecdsa-sha2-nistp256",
  "ecdsa-sha2-nistp384",
  "ecdsa-sha2-nistp521",
  "rsa-sha2-512",
  "rsa-sha2-256",
];

/**
 * Opens a TCP connection (or its replacement), verifies the host key against the pinned ones, and authenticates.
 *
 * @throws BeltError `ssh.unreachable`, `ssh.host-key`, `ssh.auth-refused`, `ssh.closed` if it ends during login, `ssh.too-much`.
 */
export async function dial(target: Target, settings: DialSettings, signal: AbortSignal): Promise<Link> {
  const pinned = target.hostKeys.map(parsePublicKey).filter((key) => key !== undefined);
  if (pinned.length === 0 && !target.isUnverified) throw hostKeyUnknown(target);
  const socket = await openWire(target, settings, signal);
  const { clock, handshakeMs: ms, onWaiting } = settings;
  const from = clock.elapsed();
  let tookMs = 0;
  const onProgress = (): void => {
    tookMs = clock.elapsed() - from;
    settings.onProgress?.();
  };
  const patienceMs = (): number => patienceAfter(tookMs);
  using handshake = new Handshake(socket, { target, clock, ms, onWaiting, onProgress });
  try {
    const what = (): string => handshakeLate(target, handshake.owes);
    const hint = `Check the machine's console: belt console ${target.name}`;
    const link = await withDeadline({ ms, patienceMs, what, hint, code: "ssh.unreachable" }, clock, signal, () =>
      authenticated({ target, settings, socket, pinned, handshake }),
    );
    const silenceMs = Math.max(clock.answerTimeoutMs ?? 0, patienceAfter(clock.elapsed() - from));
    link.endWhenSilent(settings.keepaliveMs, Math.max(3, Math.ceil(silenceMs / settings.keepaliveMs)));
    return link;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** The stream to sshd: TCP, or a proxy from the operator's own SSH configuration. */
async function openWire(target: Target, settings: DialSettings, signal: AbortSignal): Promise<Duplex> {
  if (target.way === undefined) return await openTcp(target, settings, signal);
  const route = target.settings ?? (await readSshSettings(target.way, settings, signal));
  if (isDirect(route)) return await openTcp({ ...target, address: route.hostname, port: route.port }, settings, signal);
  return openCarrier(target.name, route, settings.env);
}

async function openTcp(target: Target, settings: DialSettings, signal: AbortSignal): Promise<Socket> {
  const what = `${target.name} (${target.address} port ${target.port}) did not answer`;
  const socket = connectTcp({ host: target.address, port: target.port, noDelay: true });
  gatherWrites(socket);
  try {
    const tcp = { ms: settings.tcpMs, what, code: "ssh.unreachable" } as const;
    await withDeadline(tcp, settings.clock, signal, () => connected(socket, target));
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

function connected(socket: Socket, target: Target): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (cause: unknown): void => reject(dialFailed(target, cause));
    socket.on("error", failed); // stays: a socket without a listener would end the process
    socket.once("connect", resolve);
  });
}

interface Entry {
  readonly target: Target;
  readonly settings: DialSettings;
  readonly socket: Duplex;
  readonly pinned: readonly PublicKey[];
  readonly handshake: Handshake;
}

async function authenticated({ target, settings, socket, pinned, handshake }: Entry): Promise<Link> {
  const client = new ssh2.Client();
  const { clock, onWaiting } = settings;
  const link = new Link(target, clock, { client, socket, onWaiting }); // first, so that its listeners run before ssh2's
  let unknownKey: string | undefined;
  const verify = (presented: Buffer): boolean => {
    if (target.isUnverified) return true;
    const known = pinned.find((key) => key.blob.equals(presented));
    if (known) {
      link.hostKey = publicKeyLine(known);
      return true;
    }
    unknownKey = fingerprint(presented);
    return false;
  };
  try {
    await ready(client, handshake, () => {
      client.connect({ ...configOf(link, settings, pinned), sock: socket, hostVerifier: verify });
      link.endWhenFlooded();
      logInEarly(client, [settings.key, ...(settings.otherKeys ?? [])]);
    });
    return link;
  } catch (cause) {
    if (unknownKey !== undefined)
      throw hostKeyRefused(
        target,
        pinned.map((key) => fingerprint(key.blob)),
        unknownKey,
      );
    if (isBeltError(cause)) throw cause; // the proxy reports its own error
    const { isLogin, isDismissed } = handshake;
    const keyFingerprint = fingerprint(settings.key.getPublicSSH());
    throw handshakeFailed(target, { keyFingerprint, isLogin, isDismissed }, cause);
  }
}

function configOf(link: Link, settings: DialSettings, pinned: readonly PublicKey[]) {
  const username = link.target.user;
  const keys = [settings.key, ...(settings.otherKeys ?? [])];
  const offerNext = (): PublicKeyAuthMethod | false => {
    const key = keys[link.offeredKeys++];
    return key ? { type: "publickey", username, key } : false;
  };
  return {
    username,
    authHandler: offerNext,
    algorithms: { ...ALGORITHMS, serverHostKey: hostKeyAlgorithms(pinned) },
    readyTimeout: 0, // we have our own deadline
    keepaliveInterval: settings.keepaliveMs,
    keepaliveCountMax: Number.POSITIVE_INFINITY, // the link counts, once the login has shown how slow the host is
    strictVendor: false, // other servers than OpenSSH forward sockets too
  };
}

/** The algorithms of the pinned keys first, so that a server with several keys presents one that can be compared. */
function hostKeyAlgorithms(pinned: readonly PublicKey[]): ServerHostKeyAlgorithm[] {
  const types = new Set(pinned.map((key) => key.type));
  const isPinned = (algorithm: string): boolean =>
    types.has(algorithm) || (algorithm.startsWith("rsa-") && types.has("ssh-rsa"));
  return HOST_KEY_ALGORITHMS.toSorted((a, b) => Number(isPinned(b)) - Number(isPinned(a)));
}

function ready(client: Client, handshake: Handshake, start: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    handshake.failed.addEventListener("abort", () => reject(handshake.failed.reason), { once: true });
    client.once("handshake", () => handshake.beginLogin());
    client.once("ready", resolve);
    client.on("error", reject);
    client.once("close", () => reject(new Error("the connection was closed")));
    start();
  });
}

/**
 * Makes a stream send writes that directly follow each other as one. ssh2 writes the length, the content and the tag of a packet one
 * by one, and without Nagle's algorithm each would be a system call and a TCP segment.
 */
export function gatherWrites(stream: Writable): void {
  const { write } = stream;
  stream.write = (...given: unknown[]): boolean => {
    if (stream.writableCorked === 0) {
      stream.cork();
      queueMicrotask(() => stream.uncork());
    }
    return Reflect.apply(write, stream, given);
  };
}
