import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, it } from "vitest";
import { createConnect } from "../../src/ssh/connect.ts";
import { generateKeyPair } from "../../src/ssh/keys.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { startSshd, until } from "../support/sshd.ts";

const { signal } = new AbortController();
const dial = createConnect({ clock: systemClock });

/** Where the key exchange ends in what a server has sent: after its line, and its packets up to NEWKEYS, which are not encrypted. */
function endOfExchange(sent) {
  for (let at = sent.indexOf("\n") + 1; at > 0 && at + 6 <= sent.length;) {
    const isLast = sent[at + 5] === 21;
    at += 4 + sent.readUInt32BE(at);
    if (isLast) return at;
  }
  return Number.POSITIVE_INFINITY;
}

/** A way to sshd that keeps back all that it sends after the key exchange, until `release` is called. */
async function holdingBack(port) {
  let release = () => {};
  const server = createServer((client) => {
    const sshd = connect(port, "127.0.0.1");
    let [sent, passed, isHeld] = [Buffer.alloc(0), 0, true];
    const pass = () => {
      const part = sent.subarray(passed, isHeld ? endOfExchange(sent) : undefined);
      passed += part.length;
      client.write(part);
    };
    release = () => {
      isHeld = false;
      pass();
    };
    sshd.on("data", (chunk) => {
      sent = Buffer.concat([sent, chunk]);
      pass();
    });
    for (const socket of [client, sshd]) socket.on("error", () => {});
    client.pipe(sshd);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { port: server.address().port, release: () => release(), [Symbol.dispose]: () => server.close() };
}

it("logs in without waiting for anything after the key exchange", async () => {
  await using sshd = await startSshd();
  using way = await holdingBack(sshd.port);
  const connecting = dial(sshd.target({ port: way.port }), signal);
  await until(
    async () => sshd.log().includes("Accepted publickey"),
    () => sshd.log(),
  );
  way.release();
  await using connection = await connecting;
  expect((await connection.exec(["echo", "in"], { signal })).stdout).toBe("in\n");
});

it("sends no login to a machine with another host key", async () => {
  await using sshd = await startSshd();
  const hostKeys = [generateKeyPair("other").publicKey];
  await expect(dial(sshd.target({ hostKeys }), signal)).rejects.toMatchObject({ code: "ssh.host-key" });
  await until(
    async () => /Disconnected|Connection closed|Connection reset/.test(sshd.log()),
    () => sshd.log(),
  );
  expect(sshd.log()).not.toContain("userauth-request");
});
