#!/usr/bin/env node
// Also an old Node.js, from 12 on, must read this file to its end, to say which one it needs: no import statement, no await at the
// top, no `?.` or `??`.
const leastNode = 26;

async function start(): Promise<void> {
  try {
    process.cwd();
  } catch {
    process.stderr.write("belt: the working folder no longer exists\nnext: Change to another one, such as: cd\n");
    return;
  }
  // Whatever the caller's umask is, nobody else may write where we wrote. What we run for the user keeps to the caller's.
  const umask = process.umask(0o022);
  const builtin = process.getBuiltinModule; // to import node:fs would load all that it can export
  const [os, fs] = [builtin("node:os"), builtin("node:fs")];
  // Compiled code is run again, so it is kept only where nobody else could replace it: root may run with another user's HOME.
  const home = os.homedir();
  const cache = `${home}/.cache/beltkit`;
  const isReady = (folder: string): boolean => {
    if (folder !== home && !fs.existsSync(folder)) fs.mkdirSync(folder);
    const found = fs.statSync(folder);
    return (found.mode & 0o022) === 0 && (!process.getuid || found.uid === process.getuid());
  };
  try {
    if ([home, `${home}/.cache`, cache].every(isReady)) keepCompiled(cache);
  } catch {} // then each start compiles
  // Each schema is used a few times: to compile it first, as zod does by default, takes longer. Schemas ask when they are made.
  Object.assign(globalThis, { __zod_globalConfig: { jitless: true } });
  limitGarbage();
  const { realIo } = await import("./cli/host/dependencies.ts");
  const { main } = await import("./cli/main.ts");
  const io = realIo(umask);
  process.exitCode = await main(process.argv.slice(2), io);
  io.close();
}

/** Whether V8 runs with other options than it started with: what it compiles is then of no use to the next start. */
let hasOtherOptions = false;

/** V8 lets garbage grow to several times what is in use, which is a gigabyte with thousands of machines. Small commands stay as they are. */
function limitGarbage(): void {
  const timer = setInterval(() => {
    if (residentBytes() < 160 * 1024 * 1024) return;
    clearInterval(timer);
    hasOtherOptions = true;
    process.getBuiltinModule("node:v8").setFlagsFromString("--heap-growing-percent=25 --semi-space-growth-factor=1");
  }, 250).unref();
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 0; // Linux without /proc
  }
}

/**
 * Keeps what V8 compiles of the built program's files in a folder, with the functions that have run. Node.js itself would keep each file
 * as it is before it runs, and compile most functions again at every start.
 */
function keepCompiled(folder: string): void {
  const builtin = process.getBuiltinModule;
  const [fs, path, vm] = [builtin("node:fs"), builtin("node:path"), builtin("node:vm")];
  const main = fs.realpathSync(String(process.argv[1]));
  const own = path.dirname(main);
  const { extensions } = builtin("node:module").createRequire(main);
  const others = extensions[".js"];
  // V8 refuses what another version of it made, or one with other options.
  const options = [process.env["NODE_OPTIONS"]].concat(process.execArgv).join("");
  const made = `${process.version}-${process.arch}-${options.replace(/[^\w.-]+/g, "_").slice(0, 100)}`;
  // V8 runs whatever it is given, if only the source has the same length: each file ends with a checksum of both.
  const sumOf = (compiled: Buffer, source: Buffer): Buffer => {
    const { crc32 } = builtin("node:zlib");
    return Buffer.from(crc32(compiled, crc32(source)).toString(16).padStart(8, "0"));
  };
  const read = (kept: string, source: Buffer): Buffer | undefined => {
    try {
      const file = fs.readFileSync(kept);
      const compiled = file.subarray(0, -8);
      return sumOf(compiled, source).equals(file.subarray(-8)) ? compiled : undefined;
    } catch {
      return undefined;
    }
  };
  const loaded: { kept: string; source: Buffer; script: import("node:vm").Script; size: number }[] = [];
  extensions[".js"] = (module, file) => {
    if (path.dirname(file) !== own) return others(module, file);
    const kept = path.join(folder, `${made}-${path.basename(file)}`);
    const source = fs.readFileSync(file);
    const cachedData = read(kept, source);
    const code = `(function (exports, require, module, __filename, __dirname) {${source.toString("latin1")}\n})`;
    const importing = { importModuleDynamically: vm.constants.USE_MAIN_CONTEXT_DEFAULT_LOADER };
    const script = new vm.Script(code, { filename: file, ...importing, ...(cachedData ? { cachedData } : {}) });
    loaded.push({ kept, source, script, size: cachedData && !script.cachedDataRejected ? cachedData.length : 0 });
    script.runInThisContext()(module.exports, module.require.bind(module), module, file, own);
  };
  hideLoaderWarning();
  const write = (): void => {
    const [first] = loaded;
    if (!first || hasOtherOptions) return; // without one, these are the sources, or a single executable, which has its own
    const [word = ""] = /^[a-z]+$/.exec(String(process.argv[2])) || [];
    const ran = `${first.kept}.${word}`; // each command runs other functions
    if (fs.existsSync(ran) && loaded.every(({ size }) => size > 0)) return;
    for (const name of fs.readdirSync(folder)) {
      const file = path.join(folder, name);
      if (fs.statSync(file).mtimeMs < Date.now() - 90 * 24 * 3_600_000) fs.rmSync(file, { recursive: true });
    }
    const next = path.join(folder, `${process.pid}.next`);
    for (const { kept, source, script, size } of loaded) {
      const compiled = script.createCachedData();
      if (compiled.length <= size) continue; // V8 has dropped functions that did not run for long
      fs.writeFileSync(next, Buffer.concat([compiled, sumOf(compiled, source)]), { mode: 0o600 });
      fs.renameSync(next, kept);
    }
    fs.writeFileSync(ran, "");
  };
  process.on("exit", () => {
    try {
      write();
    } catch {
      fs.rmSync(path.join(folder, `${process.pid}.next`), { force: true }); // the disk may be full
    }
  });
}

/** Node.js calls the loader of kept code experimental when a third-party provider is imported, which is not the user's concern. */
function hideLoaderWarning(): void {
  const { emitWarning } = process;
  process.emitWarning = (...warning: unknown[]): void => {
    if (!String(warning[0]).includes("USE_MAIN_CONTEXT_DEFAULT_LOADER")) Reflect.apply(emitWarning, process, warning);
  };
}

process.exitCode = 1; // until the command itself has ended
if (Number.parseInt(process.versions.node, 10) >= leastNode) void start();
else
  process.stderr.write(`belt needs Node.js ${leastNode} or newer; this is ${process.version} (${process.execPath})\n`);
