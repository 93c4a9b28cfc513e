import { execFileSync } from "node:child_process";
import { cp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import path from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { startBelt } from "./support/rig.ts";
import { temporaryFolder } from "./support/temporary.ts";

let home: string;
beforeEach(async () => {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  home = folder.path;
});

const belt = (...words: readonly string[]) =>
  startBelt(home, words, { env: { HOME: home, BELT_LOCAL_ROOT: path.join(home, "machines") } }).ended;
const cache = (): string => path.join(home, ".cache/beltkit");

/** The size of each file that has compiled code, and when it was written, by the file's name. */
async function kept(): Promise<Readonly<Record<string, readonly [size: number, at: number]>>> {
  const names = (await readdir(cache())).filter((name) => name.endsWith(".js"));
  const files = names.map(async (name) => {
    const { size, mtimeMs } = await stat(path.join(cache(), name));
    return [name, [size, mtimeMs]] as const;
  });
  return Object.fromEntries(await Promise.all(files));
}

it("compiled code is written when a command first runs, and then only read", async () => {
  expect(await belt("--help")).toMatchObject({ code: 0 });
  const first = await kept();
  const [start, [size]] = Object.entries(first).find(([name]) => name.includes("-start-"));
  expect(await belt("--help")).toMatchObject({ code: 0 });
  expect(await kept()).toEqual(first);

  expect(await belt("template", "ls")).toMatchObject({ code: 0 });
  const more = await kept();
  expect(Object.keys(more).length).toBeGreaterThan(1);
  expect(more[start]?.[0]).toBeGreaterThan(size); // with the functions that only this command calls
  expect(await belt("template", "ls")).toMatchObject({ code: 0 });
  expect(await kept()).toEqual(more);
});

it.each<[what: string, damage: (code: Buffer) => Uint8Array]>([
  ["cut off", (code) => code.subarray(0, code.length / 2)],
  ["empty", () => Buffer.alloc(0)],
  ["changed in one bit", (code) => code.with(code.length >> 1, (code[code.length >> 1] ?? 0) ^ 1)],
  ["without its end", (code) => Buffer.concat([code.subarray(0, -4096), Buffer.alloc(4096)])],
])("compiled code that is %s is not run, but replaced", async (_what, damage) => {
  const { stdout } = await belt("template", "ls");
  const whole = await kept();
  for (const name of Object.keys(whole)) {
    const file = path.join(cache(), name);
    await writeFile(file, damage(await readFile(file)));
  }
  expect(await belt("template", "ls")).toMatchObject({ code: 0, stdout });
  const again = await kept();
  for (const [name, [size]] of Object.entries(whole)) expect(again[name]?.[0], name).toBeGreaterThan(0.9 * size);
  expect(await belt("template", "ls")).toMatchObject({ code: 0, stdout });
  expect(await kept()).toEqual(again);
});

it("compiled code is not run for another file of the same name and length, as after an update", async () => {
  const copy = path.join(home, "dist");
  const filter = (file: string): boolean => /^(dist$|bin\.js|package\.json|start-|rolldown-)/.test(path.basename(file));
  await cp(path.resolve(import.meta.dirname, "../dist"), copy, { recursive: true, filter });
  const help = (): string =>
    String(
      execFileSync(process.execPath, [path.join(copy, "bin.js"), "--help"], {
        env: { HOME: home, BELT_LOCAL_ROOT: path.join(home, "machines") },
      }),
    );
  expect(help()).toContain("Start here");
  const start = path.join(copy, (await readdir(copy)).find((name) => name.startsWith("start-")) ?? "");
  await writeFile(start, (await readFile(start, "utf8")).replaceAll("Start here", "Begin here"));
  expect(help()).toContain("Begin here");
});

it("ls loads only the parts that every command about a cluster needs, without the engine's client", async () => {
  expect(await belt("cluster", "new", "shop")).toMatchObject({ code: 0 });
  await rm(cache(), { recursive: true });
  expect(await belt("ls")).toMatchObject({ code: 0 });
  const parts = Object.keys(await kept()).map((name) => /-([a-z]+)-[\w-]{8}\.js$/.exec(name)?.[1]);
  expect(parts).toContain("cluster");
  for (const other of ["common", "machines", "plan", "status", "up"]) expect(parts).not.toContain(other);
});
