import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { setInClusterFile } from "../../src/config/edit/edit.ts";
import { loadSpec } from "../../src/core/load-spec.ts";
import { folderStore } from "../../src/state/folder-store.ts";
import { decodeText } from "../../src/util/text/decode.ts";
import { testDependencies } from "../support/dependencies.ts";
import { seed } from "../support/seeded.ts";
import { temporaryFolder } from "../support/temporary.ts";

const legacy = path.join(import.meta.dirname, "../core/hosts/adopt/documents/lists/cp1252-cluster.yml");
const load = (file) => loadSpec({ kind: "file", path: file }, [], testDependencies(path.dirname(file)));

const encodings = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-8 with a mark": (text) => Buffer.from(`\uFEFF${text}`),
  "UTF-16LE": (text) => Buffer.from(`\uFEFF${text}`, "utf16le"),
  "UTF-16BE": (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
};

it.each(Object.keys(encodings).flatMap((name) => ["\n", "\r\n", "\r"].map((end) => [name, end])))(
  "a cluster file in %s with %j is read, and edited without changing either",
  async (name, end) => {
    await using folder = await temporaryFolder();
    const file = path.join(folder.path, "cluster.yml");
    const text = await readFile(legacy, "latin1");
    const saved = (content) => encodings[name](content.replaceAll("\n", end));
    await writeFile(file, saved(text));
    expect((await load(file)).machines[0].labels).toEqual({ city: "Zürich" });
    const { specs } = folderStore;
    await specs.write(file, setInClusterFile(await specs.read(file), [[["limits", "maxMachines"], 5]]));
    expect(await readFile(file)).toEqual(saved(`${text}limits:\n  maxMachines: 5\n`));
  },
);

it("a cluster file in Windows-1252 is refused with the line and the encoding", async () => {
  await expect(load(legacy)).rejects.toThrow(
    /^line 9 of .*cp1252-cluster.yml is not UTF-8: it looks like Windows-1252/,
  );
});

it("a cluster file whose comments are in a legacy encoding is read, and an edit keeps their bytes", async () => {
  await using folder = await temporaryFolder();
  const file = path.join(folder.path, "cluster.yml");
  const text = `# \xcc\xee\xf1\xea\xe2\xe0 \x96\n${(await readFile(legacy, "latin1")).replace("ü", "u")}`;
  await writeFile(file, text, "latin1");
  expect((await load(file)).machines[0].labels).toEqual({ city: "Zurich" });
  const { specs } = folderStore;
  await specs.write(file, setInClusterFile(await specs.read(file), [[["limits", "maxMachines"], 5]]));
  expect(await readFile(file, "latin1")).toBe(`${text}limits:\n  maxMachines: 5\n`);
});

it("a file that goes to the machines keeps its mark and line ends, and is refused in a legacy encoding", async () => {
  await using folder = await temporaryFolder();
  const [file, motd] = ["cluster.yml", "motd"].map((name) => path.join(folder.path, name));
  await writeFile(file, `${await readFile(legacy, "latin1")}host: { files: [{ path: /etc/motd, from: motd }] }\n`);
  await writeFile(motd, "\uFEFFa\rb\r\n");
  expect((await load(file)).host.files[0].content.reveal()).toBe("\uFEFFa\rb\r\n");
  await writeFile(motd, "a\nZürich", "latin1");
  await expect(load(file)).rejects.toThrow(/host.files\[0\].from: line 2 of .*motd is not UTF-8/);
});

it.each([
  ["fffe000061000000", "a is in UTF-32"],
  ["61006200", "a is in UTF-16 without a byte order mark"],
  ["504b0304", "a is a workbook"],
  ["fffe61000a0000d8", "line 2 of a is damaged UTF-16"],
  ["feff006100", "line 1 of a is damaged UTF-16"],
])("the bytes %s are refused", (hex, message) => {
  expect(() => decodeText(Buffer.from(hex, "hex"), "a")).toThrow(message);
});

it("any text comes back from each encoding", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "grapheme" }), fc.constantFrom(...Object.values(encodings)), (text, encode) => {
      expect(decodeText(encode(text), "a")).toBe(text);
    }),
    { seed },
  );
});

it("a number in quotes is refused as such", async () => {
  await using folder = await temporaryFolder();
  const file = path.join(folder.path, "cluster.yml");
  await writeFile(file, (await readFile(legacy, "latin1")).replace("version: 1", 'version: "1"'));
  await expect(load(file)).rejects.toThrow("version: must be 1 without quotes");
});
