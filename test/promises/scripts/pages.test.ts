import { existsSync } from "node:fs";
import { releases } from "../releases.ts";
import { scriptsOf } from "./play.ts";
import { replay } from "./replay.ts";

// The scripts that check a release's pages sentence by sentence: all that have no test file of their own.
for (const script of new Set(releases.flatMap(scriptsOf))) {
  const having = releases.filter((release) => scriptsOf(release).includes(script));
  if (!existsSync(new URL(`${script}.test.ts`, import.meta.url))) replay(script, having);
}
