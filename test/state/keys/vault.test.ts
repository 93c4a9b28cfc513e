import { mkdir, readdir, readFile, rename, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { armor, Decrypter, generateX25519Identity as otherIdentity } from "age-encryption";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { cheapPassphrases } from "../../support/cheap-passphrases.ts";
import { FakeClock } from "../../support/clock.ts";
import { temporaryFolder } from "../../support/temporary.ts";
import { runInProcess } from "../../support/world/in-process.ts";
import { readWorld } from "../../support/world/state.ts";

const text = `version: 1
name: shop
provider: world
groups:
  hosts: { role: bare, machines: "node[1:2]" }
`;
const passphrase = "correct horse battery";
cheapPassphrases();

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
beforeEach(async () => {
  folder = await temporaryFolder();
  await mkdir(path.join(folder.path, ".belt"));
  await writeFile(path.join(folder.path, "cluster.yml"), text);
});
afterEach(async () => {
  await folder[Symbol.asyncDispose]();
});

const belt = (line: string, env: Readonly<Record<string, string>> = {}) =>
  runInProcess(folder.path, line.split(" "), { clock: new FakeClock(), env });
const done = async (line: string, env?: Readonly<Record<string, string>>): Promise<string> => {
  const run = await belt(line, env);
  expect(run, run.output).toMatchObject({ code: 0 });
  return run.output;
};
const keyFile = (name: string): string => path.join(folder.path, ".belt/shop/keys", name);

/** The files of the cluster in which a private key can be read. */
async function inClear(): Promise<readonly string[]> {
  const at = path.join(folder.path, ".belt");
  const files = (await readdir(at, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile());
  const texts = files.map(async ({ parentPath, name }) => {
    const content = await readFile(path.join(parentPath, name), "latin1");
    return /PRIVATE KEY|AGE-SECRET-KEY/.test(content) ? [name] : [];
  });
  return (await Promise.all(texts)).flat().sort();
}

async function encrypt(): Promise<void> {
  await done("up --yes");
  expect(await inClear()).toContain("ssh");
  await done("keys encrypt", { BELT_PASSPHRASE: passphrase });
}

describe("encrypted keys", () => {
  it("are in no file in clear, and open with the passphrase, or at once with what unlock prints", async () => {
    await encrypt();
    expect(await inClear()).toEqual([]);
    const key = /^export BELT_KEYS=(AGE-SECRET-KEY-1\w+)$/m.exec(await done("keys unlock", { BELT_KEYS: passphrase }));
    const opened = { BELT_KEYS: key?.[1] ?? "" };
    expect(await done("up --yes", opened)).toContain("Nothing changed");
    await writeFile(path.join(folder.path, "cluster.yml"), text.replace("1:2", "1:3"));
    await done("up --yes", opened);
    expect(await inClear()).toEqual([]);
    await done("keys decrypt", opened);
    expect(await inClear()).toContain("ssh");
    expect(await done("up --yes")).toContain("Nothing changed");
  });

  it("are wanted by what uses them, and by nothing that does not", async () => {
    await encrypt();
    await done("ls");
    const up = await belt("up --yes");
    expect(up).toEqual({
      code: 1,
      output: expect.stringMatching(/the keys of shop are encrypted(.*\n)+.*keys unlock/),
    });
    const wrong = await belt("up --yes", { BELT_KEYS: "another one entirely" });
    expect(wrong).toEqual({
      code: 1,
      output: expect.stringContaining("the value of BELT_KEYS does not decrypt the keys"),
    });
    for (const line of ["ssh-config", "inventory"])
      expect(await belt(line, { BELT_KEYS: passphrase })).toEqual({
        code: 1,
        output: expect.stringMatching(/OpenSSH cannot read them\n.*belt keys decrypt/),
      });
  });

  it("do not keep who lost the passphrase from taking the cluster down", async () => {
    await encrypt();
    expect(await done("down shop --yes")).toContain("machines are removed without a connection to them");
    expect(await inClear()).toEqual([]);
    expect(readWorld(folder.path).machines).toEqual({});
  });

  it("open with age alone: the identity with the passphrase, and everything else with the identity", async () => {
    await encrypt();
    const [byPassphrase, byIdentity] = [new Decrypter(), new Decrypter()];
    byPassphrase.addPassphrase(passphrase);
    const sealed = await readFile(keyFile("identity.age"), "utf8");
    byIdentity.addIdentity(await byPassphrase.decrypt(armor.decode(sealed), "text"));
    expect(await byIdentity.decrypt(armor.decode(await readFile(keyFile("ssh"), "utf8")), "text")).toContain(
      "BEGIN OPENSSH PRIVATE KEY",
    );
  });

  it("include those that a run before was cut off from", async () => {
    await done("up --yes");
    const clear = await readFile(keyFile("ssh"), "utf8");
    await done("keys encrypt", { BELT_PASSPHRASE: passphrase });
    await writeFile(keyFile("ssh"), clear); // as a run leaves it that ends after the first file
    const other = await belt("keys encrypt", { BELT_PASSPHRASE: "another one entirely" });
    expect(other).toEqual({ code: 1, output: expect.stringContaining("does not decrypt the keys of shop") });
    await done("keys encrypt", { BELT_PASSPHRASE: passphrase });
    expect(await inClear()).toEqual([]);
  });

  it("leave nothing in clear that a killed command was writing, and are opened by no other key", async () => {
    await encrypt();
    await writeFile(`${keyFile("ssh")}.${2 ** 30}.abc123.tmp`, "PRIVATE KEY");
    const other = await belt("keys unlock", { BELT_KEYS: await otherIdentity() });
    expect(other).toEqual({
      code: 1,
      output: expect.stringMatching(/does not decrypt the keys of shop\n.*unset BELT_KEYS/),
    });
    await done("keys encrypt", { BELT_PASSPHRASE: passphrase });
    expect(await inClear()).toEqual([]);
  });

  it("are never a key of the user's own that is linked there", async () => {
    await done("up --yes");
    const [mine, clear] = [path.join(folder.path, "mine"), await readFile(keyFile("ssh"), "utf8")];
    await rename(keyFile("ssh"), mine);
    await symlink(mine, keyFile("ssh"));
    await done("keys encrypt", { BELT_PASSPHRASE: passphrase });
    expect(await readFile(mine, "utf8")).toBe(clear);
  });
});
