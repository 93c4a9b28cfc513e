import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";

/** Makes sure that `dist` is built from the sources as they are, for tests that use the package as its users do. Quick if it is. */
export async function setup(): Promise<void> {
  await promisify(execFile)(process.execPath, [path.resolve(import.meta.dirname, "../../release/build.ts")]);
}
