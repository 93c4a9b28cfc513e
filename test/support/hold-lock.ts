import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";

const lock = path.join(import.meta.dirname, "../../src/util/fs/file-lock.ts");

/** Another process that holds the lock of a file until it is killed, which disposing does. */
export async function holdElsewhere(file: string): Promise<{ readonly pid: number | undefined } & AsyncDisposable> {
  const source = `
    import { lockFile } from ${JSON.stringify(lock)};
    const lock = await lockFile(${JSON.stringify(file)}, new AbortController().signal);
    console.log("held");
    setInterval(() => lock, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", source], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(child, "exit");
  await once(child.stdout, "data");
  return {
    pid: child.pid,
    [Symbol.asyncDispose]: async () => {
      child.kill("SIGKILL");
      await ended;
    },
  };
}
