import { execFileSync } from "node:child_process";
import { link, mkdir, readdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { Readable } from "node:stream";
import { Header } from "tar";
import { expect, it, onTestFinished } from "vitest";
import { packArchive, unpackArchive } from "../../../src/util/fs/archives.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const file = (name, mode = 0o644) => ({ path: name, type: "File", size: 1, mode });
const soft = (name, linkpath) => ({ path: name, type: "SymbolicLink", linkpath });
const hard = (name, linkpath) => ({ path: name, type: "Link", linkpath });
const top = { path: "top/", type: "Directory", mode: 0o755 };

/** An archive in which each file holds "x". */
function archive(entries) {
  const blocks = entries.flatMap((entry) => {
    const header = new Header({ size: 0, ...entry });
    header.encode();
    return entry.size ? [header.block, Buffer.from("x".padEnd(512, "\0"))] : [header.block];
  });
  return Buffer.concat([...blocks, Buffer.alloc(1024)]);
}

/** A folder with the file `secret`, in which archives are unpacked as `deep/copy`. */
async function place() {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  const at = (name) => path.join(folder.path, name);
  await mkdir(at("deep"));
  await writeFile(at("secret"), "mine");
  return {
    at,
    unpack: (bytes) => unpackArchive(Readable.from([bytes]), { root: "top", target: at("deep/copy") }),
    list: async () => (await readdir(folder.path, { recursive: true })).sort(),
  };
}

it.each([
  ["a path with ..", (_) => archive([top, file("top/../../../secret")])],
  ["an absolute path", (at) => archive([top, file(at("secret"))])],
  ["a second root", (_) => archive([top, file("other")])],
  ["a hard link to the outside", (_) => archive([top, hard("top/a", "top/../../../secret")])],
  ["a file below a link", (_) => archive([top, soft("top/a", "."), soft("top/a/a/up", "../../secret")])],
  ["a root that is a link", (_) => archive([soft("top", "..")])],
  ["a cut file", (_) => archive([top, { ...file("top/a"), size: 9000 }])],
  ["no archive", (_) => Buffer.alloc(2048, "?")],
])("an archive with %s is refused, and leaves nothing", async (_, make) => {
  const { at, unpack, list } = await place();
  await expect(unpack(make(at))).rejects.toMatchObject({ code: "engine.unfit" });
  expect(await list()).toEqual(["deep", "secret"]);
  expect(await readFile(at("secret"), "utf8")).toBe("mine");
});

it("links that lead out, and devices, are left out; set-id bits are dropped", async () => {
  const { at, unpack } = await place();
  const unsafe = [
    soft("top/abs", at("secret")),
    soft("top/up", "../.."),
    soft("top/round", "here/.."),
    hard("top/lifted", "top/sub/in"),
    { path: "top/pipe", type: "FIFO" },
  ];
  const safe = [top, file("top/a", 0o4755), soft("top/here", "."), soft("top/sub/in", "../a"), hard("top/b", "top/a")];
  expect(await unpack(archive([...safe, ...unsafe, file("top/up/secret")]))).toEqual(unsafe.map((one) => one.path));
  expect((await readdir(at("deep/copy"))).sort()).toEqual(["a", "b", "here", "sub", "up"]);
  expect((await stat(at("deep/copy/sub/in"))).mode & 0o7777).toBe(0o755);
  expect(await readFile(at("secret"), "utf8")).toBe("mine");
});

it("a folder is merged into an existing one, through none of its links", async () => {
  const { at, unpack } = await place();
  await mkdir(at("deep/copy"));
  await writeFile(at("deep/copy/old"), "old");
  await symlink("../../secret", at("deep/copy/a"));
  await symlink("../..", at("deep/copy/up"));
  await expect(unpack(archive([top, file("top/new"), file("top/up/secret")]))).rejects.toThrow("is not a folder");
  await unpack(archive([top, file("top/a")]));
  expect((await readdir(at("deep/copy"))).sort()).toEqual(["a", "old", "up"]);
  expect([await readFile(at("secret"), "utf8"), await readFile(at("deep/copy/a"), "utf8")]).toEqual(["mine", "x"]);
});

it("packs all hard links, and leaves out a pipe", async () => {
  const { at } = await place();
  await mkdir(at("from/deep"), { recursive: true });
  execFileSync("mkfifo", [at("from/deep/pipe")]);
  for (let index = 0; index < 30; index++) await link(at("secret"), at(`from/deep/${index}`));
  for (let round = 0; round < 8; round++) {
    await unpackArchive(packArchive(at("from"), "top"), { root: "top", target: at(`to${round}`) });
    expect(await readdir(at(`to${round}/deep`))).toHaveLength(30);
  }
});

it.each([600, 4096])(
  "a source that fails after %d bytes is not taken for a bad archive, and leaves nothing",
  async (size) => {
    const { at, list } = await place();
    const lost = new Error("the connection is lost");
    async function* chunks() {
      yield archive([top, file("top/a")]).subarray(0, size);
      throw lost;
    }
    await expect(unpackArchive(chunks(), { root: "top", target: at("deep/copy") })).rejects.toBe(lost);
    expect(await list()).toEqual(["deep", "secret"]);
  },
);

it("packs a file whose name begins with @", async () => {
  const { at } = await place();
  await link(at("secret"), at("@notes"));
  await unpackArchive(packArchive(at("@notes"), "one"), { root: "one", target: at("two") });
  expect(await readFile(at("two"), "utf8")).toBe("mine");
});

it("what is packed is unpacked under another name, with long names and many hard links", async () => {
  const { at } = await place();
  const names = Array.from({ length: 30 }, (_, index) => `${"ü".repeat(80)}${index}`);
  await mkdir(at("from"));
  for (const name of names) await link(at("secret"), at(`from/${name}`));
  await unpackArchive(packArchive(at("from"), "top"), { root: "top", target: at("to") });
  expect((await readdir(at("to"))).sort()).toEqual(names.sort());
  await unpackArchive(packArchive(at(`to/${names[7]}`), "one"), { root: "one", target: at("two") });
  expect(await readFile(at("two"), "utf8")).toBe("mine");
});
