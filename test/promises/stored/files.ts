import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { folderOf, releases } from "../releases.ts";

/** The files of a folder by their paths. They are kept as data, because git ignores `.belt` and keeps no modes. */
export type Files = Readonly<Record<string, { readonly mode: string; readonly text: string }>>;

/** Stands for the recorded folder's own path. */
const somewhere = "/home/me";

/** Logs, and the disk space that is reserved for `belt down`. */
const bulk = /^\.belt\/[^/]+\/(log\/|reserve$)/;

/** The files below a folder, at one moment. */
export function readFiles(folder: string): Files {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return readNamed(folder, names.filter((name) => !bulk.test(name)).sort());
}

/** Those of these paths below a folder that are files. */
export function readNamed(folder: string, names: readonly string[]): Files {
  const files = names.flatMap((name) => {
    const file = path.join(folder, name);
    const found = statSync(file, { throwIfNoEntry: false });
    if (!found?.isFile()) return [];
    const text = readFileSync(file, "utf8").replaceAll(folder, somewhere);
    return [[name, { mode: (found.mode & 0o777).toString(8), text }] as const];
  });
  return Object.fromEntries(files);
}

/** Writes files below a folder, with their modes. */
export function writeFiles(folder: string, files: Files): void {
  for (const [name, { mode, text }] of Object.entries(files)) {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, text.replaceAll(somewhere, folder), { mode: Number.parseInt(mode, 8) });
  }
}

/** What a release stored, and all else that a test needs to use it. */
export interface Fixture {
  /** When it was recorded, in milliseconds since the epoch. Tests start then, so that nothing has expired. */
  readonly atMs: number;
  /** The project's folder, with its `.belt`. */
  readonly files: Files;
  /** The machines as the release's `belt ls --json` listed them. */
  readonly listed: readonly Readonly<Record<string, unknown>>[];
}

/** The recorded releases that have a fixture of this name, each with it. Throws if none has, or if one has no fixtures at all. */
export function fixtures<T extends Fixture>(name: string): readonly (readonly [release: string, fixture: T])[] {
  const found = releases.flatMap((release) => {
    const folder = path.join(folderOf(release), "stored");
    const file = path.join(folder, `${name}.json`);
    return readdirSync(folder).includes(path.basename(file))
      ? [[release, JSON.parse(readFileSync(file, "utf8"))] as const]
      : [];
  });
  if (found.length === 0) throw new Error(`no release has the fixture ${name}`);
  return found;
}
