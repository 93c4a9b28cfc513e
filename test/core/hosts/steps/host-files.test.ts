import { chmod, chown, mkdir, readdir, readFile, readlink, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { withExec } from "../../../../src/core/hosts/read-ahead.ts";
import { differingFiles, writeHostFiles } from "../../../../src/core/hosts/steps/host-settings.ts";
import { runProcess } from "../../../../src/util/process/processes.ts";
import { Secret } from "../../../../src/util/secret.ts";
import { ScriptedConnection } from "../../../support/scripted-connection.ts";
import { temporaryFolder } from "../../../support/temporary.ts";

const signal = new AbortController().signal;

/** Runs scripts in this host's own shell. */
const here = withExec(new ScriptedConnection([]), async (argv, { stdin }) => {
  const { code, ...said } = await runProcess(argv, { stdin: String(stdin), signal });
  return { ...said, code: code ?? 255 };
});

const fileAt = (at: string) => ({ path: at, content: new Secret("ours\n"), mode: "640" });

it.for([
  ["content", (file: string) => writeFile(file, "theirs\n")],
  ["mode", (file: string) => chmod(file, 0o666)],
  ["owner", (file: string) => chown(file, 65_534, 65_534)],
])("a file of the cluster file whose %s was changed is written again", async ([, change], { skip }) => {
  skip(process.getuid?.() !== 0, "only root can give a file away");
  await using folder = await temporaryFolder();
  const file = fileAt(path.join(folder.path, "new/folder/motd"));
  await writeHostFiles(here, [file], signal);
  expect(await differingFiles(here, [file], signal)).toEqual([]);
  await change(file.path);
  expect(await differingFiles(here, [file], signal)).toEqual([file]);
  await writeHostFiles(here, [file], signal);
  const { uid, mode } = await stat(file.path);
  expect([await readFile(file.path, "utf8"), uid, mode & 0o777]).toEqual(["ours\n", 0, 0o640]);
});

it("a link stays, and one in the place of the unfinished file is not followed", async () => {
  await using folder = await temporaryFolder();
  const at = (name: string): string => path.join(folder.path, name);
  await symlink(at("target"), at("motd"));
  await symlink(at("elsewhere"), at("motd.beltkit-new"));
  await writeHostFiles(here, [fileAt(at("motd"))], signal);
  expect([await readlink(at("motd")), await readFile(at("target"), "utf8")]).toEqual([at("target"), "ours\n"]);
  await expect(stat(at("elsewhere"))).rejects.toMatchObject({ code: "ENOENT" });
});

it("an empty file is empty, and has its mode", async () => {
  await using folder = await temporaryFolder();
  const file = { ...fileAt(path.join(folder.path, "motd")), content: new Secret("") };
  await writeHostFiles(here, [file], signal);
  const { size, mode } = await stat(file.path);
  expect([size, mode & 0o777]).toEqual([0, 0o640]);
});

it("a folder in the place of a file is an error, and gets nothing", async () => {
  await using folder = await temporaryFolder();
  const file = fileAt(path.join(folder.path, "motd"));
  await mkdir(file.path);
  await expect(writeHostFiles(here, [file], signal)).rejects.toThrow(`${file.path} is not a regular file`);
  expect(await readdir(folder.path, { recursive: true })).toEqual(["motd"]);
});
