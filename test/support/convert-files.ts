import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { convertStack } from "../../src/ops/stacks/compose/convert.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { runProcess } from "../../src/util/process/processes.ts";
import { skipWithoutJobs } from "./older-client.ts";
import { temporaryFolder } from "./temporary.ts";

/** Converts the stack of a.yml with the real docker client, in a folder that has these files. */
export async function convert(files: Record<string, string>, options = {}, env = {}, run = runProcess) {
  await using folder = await temporaryFolder();
  for (const [name, text] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(folder.path, name)), { recursive: true });
    await writeFile(path.join(folder.path, name), text);
  }
  const own = { PATH: process.env["PATH"], DOCKER_CONFIG: folder.path, ...env };
  const host = { clock: systemClock, run, cwd: folder.path, env: own };
  return await convertStack(host, { name: "shop", files: ["a.yml"], ...options }, new AbortController().signal).catch(
    skipWithoutJobs,
  );
}

/** A file with one service, whose further `lines` begin on line 5. */
export const web = (lines: string, rest = ""): string =>
  `version: "3.9"\nservices:\n  web:\n    image: localhost:1/web:1\n    ${lines}\n${rest}`;
