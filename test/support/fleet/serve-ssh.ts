import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { Duplex } from "node:stream";
import ssh2, { type AuthContext, type Connection, type ParsedKey, type ServerChannel } from "ssh2";
import { gatherWrites } from "../../../src/ssh/connect.ts";
import { beginMark } from "../../../src/ssh/login-shell.ts";
import type { Fleet, FleetHost } from "./fleet.ts";

/**
 * Serves SSH for all hosts of a fleet, each with its own key, by the address that was dialed. It listens on port 22 of every address, so
 * it needs a network namespace of its own in which the fleet's addresses are local.
 */
export async function serveSsh(fleet: Fleet): Promise<void> {
  const server = createServer({ noDelay: true }, (socket) => accept(fleet, socket));
  await once(server.listen({ port: 22, host: "0.0.0.0", backlog: 4096 }), "listening");
}

function accept(fleet: Fleet, socket: Socket): void {
  const host = fleet.at(socket.localAddress);
  socket.on("error", () => {}); // the client may leave at any time
  if (!host) return void socket.destroy();
  fleet.counts.connections += 1;
  fleet.onCall(host, { method: "CONNECT", path: "", body: "" });
  gatherWrites(socket);
  new ssh2.Server({ hostKeys: [host.key.privateKey] }, (client) => serve(fleet, host, client)).injectSocket(socket);
}

function serve(fleet: Fleet, host: FleetHost, client: Connection): void {
  client.on("error", () => {});
  client.on("authentication", (login) => (isAuthorized(host, login) ? login.accept() : login.reject(["publickey"])));
  client.on("openssh.streamlocal", (open) => fleet.serveEngine(host, socketOver(open())));
  client.on("session", (open) =>
    open().on("exec", async (begin, _, { command }) => {
      const channel = begin();
      const argv = wordsOf(command);
      const stdin = argv.at(-1) === "true" ? "" : await inputOf(channel);
      fleet.onCall(host, { method: "EXEC", path: command, body: stdin });
      const { code, stdout, stderr } = fleet.exec(host, argv, stdin);
      channel.stderr.write(`${beginMark}${stderr}`);
      channel.write(`${beginMark}${stdout}`);
      channel.exit(code);
      channel.end();
    }),
  );
}

const parsed = new Map<string, ParsedKey>();

function isAuthorized({ authorizedKeys }: FleetHost, login: AuthContext): boolean {
  if (login.method !== "publickey") return false;
  return authorizedKeys.some((line) => {
    const key = parsed.get(line) ?? (ssh2.utils.parseKey(line) as ParsedKey);
    parsed.set(line, key);
    const { blob, signature, hashAlgo } = login;
    return key.getPublicSSH().equals(login.key.data) && (!signature || key.verify(blob, signature, hashAlgo) === true);
  });
}

/** The words of a command, from the line that belt gives a login shell, or from a plain one. */
function wordsOf(line: string): readonly string[] {
  const encoded = / sh '(.*)'$/s.exec(line)?.[1] ?? line;
  const script = encoded.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
  const words = script.replace(/^.*?\bexec /s, "").match(/(?:'[^']*'|\\.|[^\s'])+/g) ?? [];
  return words.map((word) => word.replace(/'([^']*)'|\\(.)/g, "$1$2"));
}

/** A channel of ssh2 is not closed when it is destroyed. */
function socketOver(channel: ServerChannel): Duplex {
  const socket = new Duplex({
    read: () => {},
    writev: (parts, done) => channel.write(Buffer.concat(parts.map(({ chunk }) => chunk)), () => done()),
    destroy: (_, done) => {
      channel.close();
      done(null);
    },
  });
  channel.on("data", (chunk: Buffer) => socket.push(chunk)).on("close", () => socket.destroy());
  return socket;
}

async function inputOf(channel: ServerChannel): Promise<string> {
  const chunks: Buffer[] = [];
  await new Promise((resolve) => channel.on("data", (chunk: Buffer) => chunks.push(chunk)).once("end", resolve));
  return Buffer.concat(chunks).toString();
}
