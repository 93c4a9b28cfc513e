import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { filterScript } from "../../src/cli/commands/remote/scp-greeting.ts";
import { freePort, type Sshd, startSshd } from "../support/sshd.ts";

let sshd: Sshd;
const file = (name: string) => path.join(sshd.folder, name);
// More than every buffer on the way holds.
const content = randomBytes(32 * 1024 ** 2);

beforeAll(async () => {
  sshd = await startSshd({ config: ["Subsystem sftp /usr/lib/openssh/sftp-server"] });
  await writeFile(file("home/.bashrc"), 'echo Welcome; printf "3 updates"\n');
  await writeFile(file("filter"), filterScript, { mode: 0o700 });
  await writeFile(file("key"), sshd.clientKey.privateKey.reveal(), { mode: 0o600 });
  await writeFile(file("known"), `[127.0.0.1]:${sshd.port} ${sshd.hostKey.publicKey}\n`);
  await writeFile(
    file("ssh_config"),
    `IdentityFile ${file("key")}\nUserKnownHostsFile ${file("known")}\nBatchMode yes\n`,
  );
  await writeFile(file("sent"), content);
});
afterAll(async () => await sshd?.[Symbol.asyncDispose]());

describe.each([
  ["SFTP", []],
  ["the protocol of OpenSSH before 9.0", ["-O"]],
])("scp past a greeting, with %s,", (_, protocol) => {
  /** Ends once nothing holds scp's output open, so a process that stays behind fails the test. */
  const scp = (port: number, from: string, to: string) => {
    const options = [...protocol, "-q", "-F", file("ssh_config"), "-S", file("filter"), "-P", String(port)];
    return promisify(execFile)("scp", [...options, from, to]);
  };
  const there = (name: string) => `root@127.0.0.1:${file(name)}`;

  it("copies a large file both ways", async () => {
    const [copy, back] = [`copy${protocol}`, `back${protocol}`];
    expect(await scp(sshd.port, file("sent"), there(copy))).toEqual({ stdout: "", stderr: "" });
    expect(await scp(sshd.port, there(copy), file(back))).toEqual({ stdout: "", stderr: "" });
    expect((await readFile(file(back))).equals(content)).toBe(true);
  });

  it("names a file that is missing", async () => {
    await expect(scp(sshd.port, there("missing"), file("none"))).rejects.toThrow("No such file");
  });

  it("ends when the machine refuses the connection", async () => {
    await expect(scp(await freePort(), there("sent"), file("none"))).rejects.toMatchObject({
      code: expect.any(Number),
    });
  });
});
