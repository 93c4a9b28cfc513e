import { readdir, readFile } from "node:fs/promises";
import path from "node:path";

/** The files of this program, for running it later or elsewhere. */
export interface OwnProgram {
  /** The words that start it on this host. */
  readonly command: readonly string[];
  /** Node.js, or the single executable that has it inside. */
  readonly executable: string;
  /** What that runs on, such as `linux x64`. */
  readonly system: string;
  readonly form: "single" | "package" | "sources";
}

/** This program; in a library, the command line of the same package. */
export function ownProgram(): OwnProgram {
  const { execPath: executable, platform, arch } = process;
  const own = { executable, system: `${platform} ${arch}` };
  if (process.getBuiltinModule("node:sea").isSea()) return { ...own, form: "single", command: [executable] };
  // Built, all files lie in one folder.
  return import.meta.filename.endsWith(".ts")
    ? { ...own, form: "sources", command: [executable, path.resolve(import.meta.dirname, "../../bin.ts")] }
    : { ...own, form: "package", command: [executable, path.join(import.meta.dirname, "bin.js")] };
}

/** The contents of the built package's files, by name. */
export async function packageFiles(): Promise<ReadonlyMap<string, Uint8Array>> {
  const folder = import.meta.dirname;
  const files = new Map<string, Uint8Array>();
  for (const name of (await readdir(folder)).sort())
    if (/\.js(?:on)?$/.test(name)) files.set(name, await readFile(path.join(folder, name)));
  return files;
}
