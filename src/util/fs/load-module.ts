import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { sha256Of } from "./file-contents.ts";

/**
 * Runs a JavaScript file, given by its absolute path, as a module, and resolves with its exports. It has all the rights of this
 * process.
 */
export async function loadModule(file: string): Promise<Readonly<Record<string, unknown>>> {
  return await import(pathToFileURL(file).href);
}

/** The files in a folder that may be run, as they were when the user agreed. */
export interface AgreedModules {
  /** Absolute and without links, as are the files. */
  readonly folder: string;
  /** The SHA-256 of each file, as 64 hexadecimal digits. */
  readonly files: ReadonlyMap<string, string>;
}

/** The code to run is not the code that the user agreed to. */
export class NotAgreed extends Error {}

/**
 * Runs a module like `loadModule`, but accepts only agreed files from its folder, byte for byte, now and for all later imports.
 * Packages that it imports by name are not restricted.
 *
 * @throws NotAgreed for a file that has changed since, or one imported by path that is not in `agreed`.
 */
export async function loadAgreed(file: string, agreed: AgreedModules): Promise<Readonly<Record<string, unknown>>> {
  if (reached.size === 0) registerHooks(hooks);
  reached.set(file, agreed);
  return await loadModule(file);
}

/** The modules run this way, and their imports from their own folders. Global for the process, as Node's hooks are. */
const reached = new Map<string, AgreedModules>();

const hooks: Parameters<typeof registerHooks>[0] = {
  resolve: (specifier, context, next) => {
    const found = next(specifier, context);
    const file = fileOf(found.url);
    const agreed = reached.get(fileOf(context.parentURL) ?? "") ?? reached.get(fileOf(specifier) ?? "");
    if (file === undefined || agreed === undefined) return found;
    if (agreed.files.has(file)) reached.set(file, agreed);
    else if (!isDependency(specifier, file, agreed.folder))
      throw new NotAgreed(`${file} is not one of the trusted files`);
    return found;
  },
  load: (url, context, next) => {
    const file = fileOf(url);
    const agreed = file === undefined ? undefined : reached.get(file);
    if (file === undefined || agreed === undefined) return next(url, context);
    const source = readFileSync(file);
    if (sha256Of(source) !== agreed.files.get(file)) throw new NotAgreed(`${file} has changed since it was checked`);
    return { ...next(url, context), source };
  },
};

function fileOf(url: string | undefined): string | undefined {
  return url?.startsWith("file:") ? fileURLToPath(url) : undefined;
}

/** Whether something is imported by name and belongs to a package, not to the importer's own files. */
function isDependency(specifier: string, file: string, folder: string): boolean {
  if (/^(?:\.{0,2}\/|\.{1,2}$|file:)/.test(specifier)) return false;
  const [first, ...others] = path.relative(folder, file).split(path.sep);
  return first === ".." || first === "node_modules" || others.includes("node_modules");
}
