import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { type Played, play, type Result, resultFile, scriptsOf } from "./play.ts";

/** Longer than the swarm takes to restart a task or to notice that a node is back. */
const restMs = 10_000;

/** Runs each script of a release that has no result yet with that release, and writes the result beside it. It needs root. */
export async function recordScripts(checkout: string, release: string): Promise<void> {
  for (const script of scriptsOf(release))
    if (!existsSync(resultFile(release, script))) await recordScript(checkout, release, script);
}

/** Runs one script of a release with that release, and writes the result beside it. */
export async function recordScript(checkout: string, release: string, script: string): Promise<void> {
  await using played = await play(checkout, release, script);
  const failed = played.outputs.filter((step) => !step.startsWith("0 "));
  if (failed.length > 0) console.log(`These steps of ${script}.sh fail. Check that they should:\n${failed.join("\n")}`);
  const result: Result = { steps: played.steps, end: await atRest(played) };
  await writeFile(resultFile(release, script), `${JSON.stringify(result, undefined, 1)}\n`);
}

async function atRest(played: Played): Promise<Result["end"]> {
  let before = await played.endState();
  for (let tries = 0; tries < 10; tries += 1) {
    await setTimeout(restMs);
    const now = await played.endState();
    if (String(now) === String(before)) return now;
    before = now;
  }
  throw new Error(`the cluster does not come to rest:\n${before.join("\n")}`);
}
