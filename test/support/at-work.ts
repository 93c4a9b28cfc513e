let cryptoJobs = 0;

// Encrypted keys are opened with these, on other threads, and Node.js lists no resource for them.
for (const name of ["deriveBits", "generateKey", "importKey"]) {
  const run = Object(crypto.subtle)[name].bind(crypto.subtle);
  Object(crypto.subtle)[name] = (...args: unknown[]) => {
    cryptoJobs += 1;
    return run(...args).finally(() => {
      cryptoJobs -= 1;
    });
  };
}

/** Whether this process waits for the disk, a module or a key. Virtual time must stand still meanwhile, or hours pass in it. */
export function isHostAtWork(): boolean {
  if (cryptoJobs > 0) return true;
  // Vitest's modules come from another process. Its public `dynamicImportSettled` would cost a millisecond at each step of a clock.
  if (Reflect.get(globalThis, "__vitest_worker__")?.resolvingModules.size > 0) return true;
  return process.getActiveResourcesInfo().some((resource) => /^(FS|FileHandle|CloseReq)/.test(resource));
}
