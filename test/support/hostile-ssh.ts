import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import type { Writable } from "node:stream";
import ssh2, { type Connection, type ServerChannel, type Session } from "ssh2";
import type { Target } from "../../src/ssh/connection.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { beginMark } from "../../src/ssh/login-shell.ts";

/** What a server does with one connection. */
export type Behavior = (socket: Socket) => void;

/** A server on loopback that answers an SSH client as it likes. */
export interface HostileServer extends AsyncDisposable {
  readonly port: number;
  readonly hostKey: string;
  /** How many connections have come. */
  readonly connections: () => number;
  target(changes?: Partial<Target>): Target;
}

const hostKey = generateKeyPair("host");
const clientKey = generateKeyPair("client");

/** Starts a server that does the same with every connection. */
export async function startHostile(behavior: Behavior): Promise<HostileServer> {
  const sockets = new Set<Socket>();
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    sockets.add(socket);
    socket.on("error", () => {}); // the client may leave at any time
    socket.once("close", () => sockets.delete(socket));
    behavior(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  const port = typeof address === "object" && address ? address.port : 0;
  return {
    port,
    hostKey: hostKey.publicKey,
    connections: () => connections,
    target: (changes) => ({
      name: "node1",
      address: "127.0.0.1",
      port,
      user: "root",
      privateKey: clientKey.privateKey,
      hostKeys: [hostKey.publicKey],
      ...changes,
    }),
    [Symbol.asyncDispose]: async () => {
      const closed = once(server, "close");
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}

/** Says something and then nothing more; the connection stays open. */
export const says =
  (...parts: readonly (string | Uint8Array)[]): Behavior =>
  (socket) => {
    socket.resume();
    for (const part of parts) socket.write(part);
  };

/** Sends the same again and again, as fast as the client takes it. */
export const floods =
  (first: string, more: string | Uint8Array): Behavior =>
  (socket) => {
    socket.resume();
    socket.write(first);
    pour(socket, () => socket.write(more));
  };

/** Sends whenever a stream has room, until it is gone. */
export function pour(stream: Writable, send: () => void): void {
  while (stream.writable && !stream.writableNeedDrain) send();
  if (stream.writable) stream.once("drain", () => pour(stream, send));
}

/** A binary packet before encryption (RFC 4253, section 6), with a payload that is as long as it is. */
export function packet(payload: Uint8Array): Buffer {
  const padding = 4 + ((8 - ((5 + payload.length + 4) % 8)) % 8);
  const whole = Buffer.alloc(5 + payload.length + padding);
  whole.writeUInt32BE(1 + payload.length + padding);
  whole[4] = padding;
  whole.set(payload, 5);
  return whole;
}

/** The payload of a message that has one string in it, such as SSH_MSG_IGNORE. */
export function message(type: number, ...fields: readonly (number | string)[]): Buffer {
  const parts = fields.map((field) => {
    if (typeof field === "number") return Buffer.from([field]);
    const text = Buffer.from(field);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(text.length);
    return Buffer.concat([length, text]);
  });
  return Buffer.concat([Buffer.from([type]), ...parts]);
}

/** What a server that speaks SSH does once it has come that far. */
export interface Plot {
  readonly handshake?: (socket: Socket) => void;
  /** Lets the client in unless given. */
  readonly authentication?: (client: Connection, socket: Socket) => void;
  /** Leaves a session unanswered unless given. */
  readonly session?: (accept: () => Session, socket: Socket) => void;
  /** Takes the place of the streams to unix sockets; refuses them unless given. */
  readonly stream?: (stream: ServerChannel) => void;
}

/** Speaks SSH as it should, up to the point where the plot sets in. */
export const speaksSsh =
  (plot: Plot): Behavior =>
  (socket) => {
    const server = new ssh2.Server({ hostKeys: [hostKey.privateKey.reveal()] }, (client) => {
      client.on("error", () => {}); // the client may leave at any time
      client.on("handshake", () => plot.handshake?.(socket));
      client.on("authentication", (context) => {
        if (plot.authentication) plot.authentication(client, socket);
        else context.accept();
      });
      client.on("session", (accept) => plot.session?.(accept, socket));
      client.on("openssh.streamlocal", (accept, reject) => {
        if (plot.stream) plot.stream(accept());
        else reject();
      });
    });
    server.injectSocket(socket);
  };

/** From here on nothing leaves the server, while it goes on reading. */
export const mute = (socket: Socket): void => socket.cork();

/** Runs every command at once, and well. */
export const runsCommands: Behavior = speaksSsh({
  session: (accept) =>
    accept().on("exec", (begin) => {
      const channel = begin();
      channel.write(beginMark);
      channel.exit(0);
      channel.end();
    }),
});

/** The part of ssh2's server that sends what its interface has no word for. */
interface Sender {
  readonly _protocol: {
    readonly _packetRW: {
      readonly write: { allocStart: number; alloc(size: number): Uint8Array; finalize(packet: Uint8Array): Uint8Array };
    };
    readonly _cipher: { encrypt(packet: Uint8Array): void };
  };
}

/** Sends one message, encrypted. */
function send(client: Connection, payload: Uint8Array): void {
  const { _packetRW, _cipher } = (client as unknown as Sender)._protocol;
  const start = _packetRW.write.allocStart;
  const whole = _packetRW.write.alloc(payload.length);
  whole.set(payload, start);
  _cipher.encrypt(_packetRW.write.finalize(whole));
}

/** Goes on sending a command's output, whatever the client is ready to take. */
export const ignoresTheWindow: Behavior = speaksSsh({
  session: (accept, socket) =>
    accept().on("exec", (begin) => {
      const channel = begin();
      channel.write(beginMark);
      Object.assign(channel.outgoing as object, { window: Number.POSITIVE_INFINITY });
      pour(socket, () => channel.write(long));
    }),
});

const ident = "SSH-2.0-Hostile\r\n";
const keyExchange = packet(Buffer.concat([Buffer.of(20), Buffer.alloc(600, 1)]));
const long = "x".repeat(30_000);
const badRequest = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n400 Bad Request";

/** Servers that fall silent, by where, with what they owe from then on; `USER` stands for whom they do not let in. */
export const silences: readonly (readonly [where: string, behavior: Behavior, owes: string])[] = [
  ["before its banner", says(), "identify itself as SSH"],
  ["after its banner", says(ident), "finish the key exchange"],
  ["in the middle of its KEXINIT", says(ident, keyExchange.subarray(0, 300)), "finish the key exchange"],
  ["after the key exchange", speaksSsh({ handshake: mute }), "authenticate USER"],
  ["at the authentication", speaksSsh({ authentication: () => {} }), "authenticate USER"],
  ["at opening a channel", speaksSsh({}), "start a command"],
  ["at exec", speaksSsh({ session: (accept) => void accept().on("exec", () => {}) }), "start a command"],
];

/** Servers that send without end. */
export const floodings = {
  banner: floods("SSH-2.0-", long),
  lines: floods("", "hello\r\n".repeat(5000)),
  ignore: floods(ident, packet(message(2, long))),
  debug: floods(ident, packet(message(4, 1, `${"x".repeat(900)}\n`.repeat(30), ""))),
  /** Messages for the user, from a server that speaks SSH and never decides about him. */
  userBanner: speaksSsh({
    authentication: (client, socket) => pour(socket, () => send(client, message(53, "line\n".repeat(6000), ""))),
  }),
} satisfies Readonly<Record<string, Behavior>>;

/** Servers that are none of SSH 2. */
export const strangers = {
  ssh1: says("SSH-1.0-Old\r\n"),
  httpThatHangsUp: (socket) => void socket.once("data", () => socket.end(badRequest)),
  httpThatStays: (socket) => void socket.once("data", () => socket.write(badRequest)),
  mail: says("220 mail ESMTP\r\n"),
  garbage: says(ident, Buffer.alloc(64, 255)),
} satisfies Readonly<Record<string, Behavior>>;
