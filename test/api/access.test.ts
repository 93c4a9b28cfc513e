import { spawnSync } from "node:child_process";
import { chmod, mkdir, readdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { editKeys, readKeys } from "../../src/ops/access/authorized-keys.ts";
import { type Operator, readOperators, writeOperators } from "../../src/ops/access/operators.ts";
import { editFor, partOf } from "../../src/ops/access/settle.ts";
import type { ExecOptions, ExecResult } from "../../src/ssh/connection.ts";
import { clusterFolder } from "../../src/state/home/home.ts";
import { ScriptedConnection } from "../support/scripted-connection.ts";
import { temporaryFolder } from "../support/temporary.ts";

const until = "2027-01-16T12:00:00.000Z";
const times = { since: until, until, certifiedUntil: until };
const anna: Operator = { name: "anna", key: "ssh-ed25519 AAAAanna", ...times, ended: false };
const ben: Operator = { ...anna, name: "ben", key: "ssh-ed25519 AAAAben" };
const lineOf = ({ name, key }: Operator): string => `expiry-time="20270116140000" ${key} belt-access:${name}\n`;
const signal = AbortSignal.timeout(60_000);

const withoutReceipts = async (file) => (await readFile(file, "utf8")).replace(/^# .* belt-access:#\n/gm, "");

/** A login on this host whose home is a folder. */
class Here extends ScriptedConnection {
  readonly #home: string;

  constructor(home: string) {
    super([]);
    this.#home = home;
  }

  override async exec([file = "", ...words]: readonly string[], { stdin }: ExecOptions): Promise<ExecResult> {
    const env = { PATH: process.env["PATH"], HOME: this.#home, TZ: "EET-2" };
    const input = typeof stdin === "string" ? stdin : "";
    const { status, stdout, stderr } = spawnSync(file, words, { env, input, encoding: "utf8" });
    return { code: status ?? 1, stdout, stderr };
  }
}

/** A login with this text as its authorized keys; without one there is no such file. */
async function login(text?: string) {
  const home = await temporaryFolder();
  const file = path.join(home.path, ".ssh/authorized_keys");
  if (text !== undefined) {
    await mkdir(path.dirname(file), { mode: 0o700 });
    await writeFile(file, text, { mode: 0o640 });
  }
  const keep = async (operators: readonly Operator[], how = "write") => {
    const keys = await readKeys(new Here(home.path), signal);
    const edit = editFor({ ...keys, seeded: [] }, operators);
    if (how === "write") await editKeys(new Here(home.path), edit, signal);
    const left = operators.flatMap((one) => (partOf(keys, one).others.length > 0 ? one.name : []));
    return { differs: edit.changes.length > 0, left };
  };
  return { home: home.path, file, keep, [Symbol.asyncDispose]: () => home[Symbol.asyncDispose]() };
}

describe("the authorized keys of a machine", () => {
  const others = "# ours\n\nssh-ed25519 AAAAx belt-shop\nssh-ed25519 AAAAy me on belt-access:annabel\n";

  it.each([
    ["there are none yet", undefined, ""],
    ["there are others", others, others],
    ["the last line has no end", others.trimEnd(), others],
    ["an earlier key of the same name is there", `${lineOf({ ...anna, key: "ssh-rsa AAAAold" })}${others}`, others],
  ])("get an operator's with its end where %s", async (_, before, kept) => {
    await using there = await login(before);
    expect(await there.keep([anna], "look")).toEqual({ differs: true, left: [] });
    expect(await readFile(there.file, "utf8").catch(() => undefined)).toBe(before);
    expect(await there.keep([anna])).toEqual({ differs: true, left: [] });
    expect(await withoutReceipts(there.file)).toBe(`${kept}${lineOf(anna)}`);
    expect(await there.keep([anna])).toEqual({ differs: false, left: [] });
    expect(await readdir(path.dirname(there.file))).toEqual(["authorized_keys"]);
    expect((await stat(there.file)).mode & 0o777).toBe(before === undefined ? 0o600 : 0o640);
  });

  it("stay as they are if another folder has added an operator", async () => {
    await using there = await login(`${others}${lineOf(anna)}${lineOf(ben)}`);
    expect(await there.keep([anna])).toEqual({ differs: false, left: [] });
  });

  it("lose that of somebody whose access ended, and no other; where it stands there by other means, that is told", async () => {
    await using there = await login(`${others}${lineOf(anna)}${lineOf(ben)}`);
    const ended = { ...anna, ended: true };
    expect(await there.keep([ended, ben])).toEqual({ differs: true, left: [] });
    expect(await withoutReceipts(there.file)).toBe(`${others}${lineOf(ben)}`);
    await writeFile(there.file, `${anna.key} anna@home\n`);
    expect(await there.keep([ended])).toEqual({ differs: false, left: ["anna"] });
  });

  it("stay behind a link, and stay as they are where they cannot be written", async () => {
    await using there = await login(others);
    await using elsewhere = await login();
    await mkdir(path.dirname(elsewhere.file));
    await symlink(there.file, elsewhere.file);
    await elsewhere.keep([anna]);
    expect(await withoutReceipts(there.file)).toBe(`${others}${lineOf(anna)}`);
    await mkdir(`${there.file}.beltkit`);
    await chmod(path.dirname(there.file), 0o500);
    await expect(there.keep([ben])).rejects.toMatchObject({ code: "ssh.command-failed" });
    expect(await withoutReceipts(there.file)).toBe(`${others}${lineOf(anna)}`);
    await chmod(path.dirname(there.file), 0o700);
  });
});

it("who has access is remembered until its end, once under each name", async () => {
  await using home = await temporaryFolder();
  const folder = clusterFolder(home, "shop");
  const end = Date.parse(until);
  expect(await readOperators(folder, 0)).toEqual([]);
  for (const one of [anna, ben, { ...anna, ended: true }]) await writeOperators(folder, [one], end - 1);
  expect(await readOperators(folder, end - 1)).toEqual([{ ...anna, ended: true }, ben]);
  expect(await readOperators(folder, end)).toEqual([]);
  await writeFile(folder.operators, "{}");
  await expect(readOperators(folder, 0)).rejects.toMatchObject({ code: "state.damaged" });
});
