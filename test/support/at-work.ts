import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";

let unlistedJobs = 0;

/** Counts the calls of functions that work on other threads, and for which Node.js lists no resource. */
function count(owner: object, names: readonly string[]): void {
  for (const name of names) {
    const run = Object(owner)[name].bind(owner);
    Object(owner)[name] = (...args: unknown[]) => {
      unlistedJobs += 1;
      return run(...args).finally(() => {
        unlistedJobs -= 1;
      });
    };
  }
}

count(crypto.subtle, ["deriveBits", "generateKey", "importKey"]);
count(files, ["readFile", "writeFile", "appendFile"]);
syncBuiltinESMExports();

/** Whether this process waits for the disk, a module or a key. Virtual time must stand still meanwhile, or hours pass in it. */
export function isHostAtWork(): boolean {
  if (unlistedJobs > 0) return true;
  // Vitest's modules come from another process. Its public `dynamicImportSettled` would cost a millisecond at each step of a clock.
  if (Reflect.get(globalThis, "__vitest_worker__")?.resolvingModules.size > 0) return true;
  return process.getActiveResourcesInfo().some((resource) => /^(FS|FileHandle|CloseReq)/.test(resource));
}
