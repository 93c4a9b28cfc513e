import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import path from "node:path";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { openOwnSsh } from "../../support/own-ssh.ts";
import { startSshd } from "../../support/sshd.ts";

const source = (file: string): string => JSON.stringify(path.resolve(import.meta.dirname, "../../../src", file));

it("logs out and removes its socket when belt is killed", async () => {
  await using sshd = await startSshd();
  await using own = await openOwnSsh();
  await own.writeKey("id", sshd.clientKey.privateKey.reveal());
  await own.writeKnownHosts([`[127.0.0.1]:${sshd.port} ${sshd.hostKey.publicKey}`]);
  const login = { name: "box1", host: { address: "127.0.0.1", user: "root", port: sshd.port }, hostKeys: "strict" };
  const program = `
    const { openMaster } = await import(${source("ssh/openssh/master.ts")});
    const { systemClock: clock } = await import(${source("util/async/clock.ts")});
    const { socket } = await openMaster(${JSON.stringify(login)}, { clock }, new AbortController().signal);
    process.stdout.write(socket, () => process.kill(process.pid, "SIGKILL"));`;
  const socket = await text(spawn(process.execPath, ["--input-type=module", "-e", program], { env: own.env }).stdout);
  expect(socket).toMatch(/\/ssh$/);
  await expect.poll(() => existsSync(path.dirname(socket)), { timeout: 30_000 }).toBe(false);
  await expect.poll(() => sshd.log(), { timeout: 30_000 }).toMatch(/Accepted.*(Connection closed|Connection reset)/s);
});
