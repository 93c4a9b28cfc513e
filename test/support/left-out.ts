import type { Reporter, TestModule, Vitest } from "vitest/node";
import { type LeftOut, sayLeftOut } from "./needs.ts";
import { lastStartMs } from "./sample.ts";

/** Says after the summary which files of the chosen projects this host cannot run, a line each, and for which no time was left. */
export class LeftOutReporter implements Reporter {
  #leftOut: readonly LeftOut[];

  constructor(leftOut: readonly LeftOut[]) {
    this.#leftOut = leftOut;
  }

  onInit({ projects }: Vitest): void {
    const chosen = new Set(projects.map(({ name }) => name));
    this.#leftOut = this.#leftOut.filter(({ project }) => chosen.has(project));
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    for (const one of this.#leftOut) process.stdout.write(`${sayLeftOut(one)}\n`);
    const late = modules.filter((one) => one.state() === "skipped").map((one) => one.relativeModuleId);
    if (lastStartMs !== undefined && late.length > 0)
      process.stdout.write(`Not begun before BELT_TEST_UNTIL. To run them: npm run test:long -- ${late.join(" ")}\n`);
  }
}
