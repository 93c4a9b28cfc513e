import { cp, mkdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { admitted } from "../../../src/state/home/foreign.ts";
import { temporaryFolder } from "../../support/temporary.ts";

const id = "0123456789abcdef0123456789abcdef";
const journal = `${JSON.stringify({ kind: "cluster", at: "2026-01-01T00:00:00.000Z", version: 3, id, name: "shop" })}\n`;

/** Returns once new files get a later time than all before: file systems count in ticks. */
async function nextTick(folder: string) {
  const born = async () => {
    const file = path.join(folder, "tick");
    await writeFile(file, "");
    const { birthtimeNs, mtimeNs } = await stat(file, { bigint: true });
    await rm(file);
    return birthtimeNs || mtimeNs;
  };
  const first = await born();
  while ((await born()) === first);
}

/** A `.belt` without a mark, an empty one as old, and then the local provider's record of the first one's cluster. */
async function openHost() {
  const space = await temporaryFolder();
  const at = (...parts: readonly string[]) => path.join(space.path, ...parts);
  await mkdir(at("own/shop"), { recursive: true });
  await writeFile(at("own/shop/journal"), journal);
  await mkdir(at("old/shop"), { recursive: true });
  await mkdir(at("linked/shop"), { recursive: true });
  await symlink(at("own/shop/journal"), at("linked/shop/journal"));
  await nextTick(space.path);
  await mkdir(at("local/clusters", id), { recursive: true });
  await writeFile(at("local/clusters", id, "cluster.json"), "{}");
  const admit = (name: string, root = "local") =>
    admitted({ path: at(name) }, () => false, { BELT_LOCAL_ROOT: at(root) });
  return { at, admit, [Symbol.asyncDispose]: () => space[Symbol.asyncDispose]() };
}

const refused = { code: "state.foreign", message: expect.stringContaining("was made by an earlier release or") };

describe("a .belt without a mark", () => {
  it("is used and marked if this host made its cluster after it", async () => {
    await using host = await openHost();
    await host.admit("own");
    expect(await readFile(host.at("own/.origin"), "utf8")).toMatch(/^at \d+\n$/);
  });

  it("is asked about if this host has no record of it", async () => {
    await using host = await openHost();
    await expect(host.admit("own", "nothing")).rejects.toMatchObject(refused);
  });

  it("is asked about if it is a copy, got its journal later, or only links to one", async () => {
    await using host = await openHost();
    await cp(host.at("own"), host.at("copy"), { recursive: true, preserveTimestamps: true });
    await writeFile(host.at("old/shop/journal"), journal);
    for (const name of ["copy", "old", "linked"]) await expect(host.admit(name)).rejects.toMatchObject(refused);
  });
});
