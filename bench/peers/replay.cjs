// The least that brings up a fleet: for each address, it opens one connection and sends the commands and requests that belt used for one
// worker. It computes, checks and stores nothing. Arguments: the file with the calls and the addresses, and the private key.
const { readFileSync } = require("node:fs");
const net = require("node:net");
const { Client, utils } = require("ssh2");

const { calls, addresses } = JSON.parse(readFileSync(process.argv[2], "utf8"));
const key = utils.parseKey(readFileSync(process.argv[3]));
const algorithms = { kex: ["curve25519-sha256"], cipher: ["aes128-gcm@openssh.com"] };
const opened = (open) => new Promise((resolve, reject) => open((error, it) => (error ? reject(error) : resolve(it))));

/** A floor needs the saving that belt makes: writes that follow each other are one system call. */
class GatheringSocket extends net.Socket {
  write(...given) {
    if (this.writableCorked === 0) {
      this.cork();
      queueMicrotask(() => this.uncork());
    }
    return super.write(...given);
  }
}

function connect(host) {
  const client = new Client();
  const sock = new GatheringSocket().setNoDelay(true).connect(22, host);
  const login = { sock, username: "root", authHandler: [{ type: "publickey", username: "root", key }], algorithms };
  return new Promise((resolve, reject) =>
    client
      .on("ready", () => resolve(client))
      .on("error", reject)
      .connect(login),
  );
}

async function exec(client, { path, body }) {
  const channel = await opened((done) => client.exec(path, done));
  channel.stderr.resume();
  await new Promise((resolve) => channel.on("close", resolve).resume().end(body));
}

/** Requests take the streams in `idle`, and leave theirs there. */
async function request(client, idle, { method, path, body }) {
  const stream =
    idle.pop() ?? (await opened((done) => client.openssh_forwardOutStreamLocal("/var/run/docker.sock", done)));
  stream.write(
    `${method} ${path} HTTP/1.1\r\nHost: docker\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
  await new Promise((resolve) => {
    const take = (chunk) => String(chunk).endsWith("0\r\n\r\n") && resolve(stream.off("data", take));
    stream.on("data", take);
  });
  idle.push(stream);
}

async function main() {
  const [manager, managersStreams] = [await connect(addresses[0]), []];
  const queue = addresses.values();
  const worker = async () => {
    for (const address of queue) {
      const [client, streams] = [await connect(address), []];
      for (const call of calls)
        if (call.method === "EXEC") await exec(client, call);
        else await (call.isManager ? request(manager, managersStreams, call) : request(client, streams, call));
      client.end();
    }
  };
  await Promise.all(Array.from({ length: 256 }, worker));
  manager.end();
}

main();
