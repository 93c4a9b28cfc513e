import { execFileSync } from "node:child_process";
import { lstat, mkdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ownEditScript } from "../../../src/ops/access/key-lines.ts";
import { generateKeyPair, keyPairsIn } from "../../../src/ssh/keys.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const [old, key, stranger] = ["belt-shop", "belt-shop-1f3a9c00", "anna@home"].map(generateKeyPair);
const bare = (pair) => pair.publicKey.split(" ").slice(0, 2).join(" ");

async function homeWith(text, name = "authorized_keys") {
  const home = await temporaryFolder();
  onTestFinished(() => home[Symbol.asyncDispose]());
  await mkdir(path.join(home.path, ".ssh"));
  const file = path.join(home.path, ".ssh", name);
  await writeFile(file, text, { mode: 0o640 });
  const edit = async (how) => {
    const input = ownEditScript({ how, key, former: [old] });
    execFileSync("sh", { input, env: { PATH: process.env.PATH, HOME: home.path } });
    return await readFile(file, "utf8");
  };
  return { file, edit };
}

it.each([
  ["a plain line", `${old.publicKey}\n`, ""],
  ["a line without a comment or a line break, as a cloud writes it", bare(old), ""],
  ["a line from Windows", `${bare(old)}\r\n`, ""],
  ["tabs", `${old.publicKey.replaceAll(" ", "\t")}\n`, ""],
  [
    "options with spaces",
    `from="10.0.0.0/8",command="echo a  b" ${old.publicKey}\n`,
    'from="10.0.0.0/8",command="echo a  b" ',
  ],
])("replaces the key in %s, and keeps its options and all other lines", async (_, line, options) => {
  const others = `# ${old.publicKey}\n\n${stranger.publicKey}\n`;
  const { file, edit } = await homeWith(`${others}${line}`);
  const added = await edit("add");
  expect(added).toBe(`${others}${line.replace(/\n?$/, "\n")}${options}${key.publicKey}\n`);
  expect(await edit("add")).toBe(added);
  expect(await edit("remove")).toBe(`${others}${options}${key.publicKey}\n`);
  expect((await stat(file)).mode & 0o777).toBe(0o640);
});

it("removes a key that an unfinished rotation in another copy of the cluster has left", async () => {
  const left = generateKeyPair("belt-shop-1f3a9c00");
  const { edit } = await homeWith(`${old.publicKey}\n${left.publicKey}\n`);
  await edit("add");
  expect(await edit("remove")).toBe(`${key.publicKey}\n`);
});

it("edits authorized_keys2, and the file behind a link", async () => {
  const second = await homeWith(`${old.publicKey}\n`, "authorized_keys2");
  await second.edit("add");
  expect(await second.edit("remove")).toBe(`${key.publicKey}\n`);
  const { file, edit } = await homeWith(`${old.publicKey}\n`, "kept");
  const link = path.join(path.dirname(file), "authorized_keys");
  await symlink(file, link);
  await edit("add");
  expect(await edit("remove")).toBe(`${key.publicKey}\n`);
  expect((await lstat(link)).isSymbolicLink()).toBe(true);
});

it("reads the public halves of stored private keys", () => {
  const pairs = keyPairsIn(old.privateKey.reveal() + key.privateKey.reveal());
  expect(pairs.map(({ publicKey }) => publicKey)).toEqual([old.publicKey, key.publicKey]);
  expect(() => keyPairsIn("-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----\n")).toThrow(
    "damaged",
  );
});
