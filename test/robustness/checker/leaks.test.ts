import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { expect, it } from "vitest";
import { temporaryFolder } from "../../support/temporary.ts";
import { watchForLeaks } from "./leaks.ts";

it.runIf(process.platform === "linux")("finds a secret in a log and in the arguments of a process", async () => {
  await using folder = await temporaryFolder();
  const secret = randomUUID();
  using _process = spawn("grep", [secret]);
  await mkdir(`${folder.path}/first/.belt/shop/log`, { recursive: true });
  await writeFile(`${folder.path}/first/.belt/shop/log/up.log`, secret);
  using leaks = watchForLeaks(folder.path, { [secret]: "a token" });
  await expect
    .poll(() => leaks.found(), { timeout: 20_000 })
    .toEqual(["a token in first/.belt/shop/log/up.log", "a token in the arguments of grep"]);
});
