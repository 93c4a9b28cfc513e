import type { Reporter, TestCase, TestModule, Vitest } from "vitest/node";
import { isSkipWithoutSpecs } from "./clouds/specs.ts";
import { type LeftOut, sayLeftOut } from "./needs.ts";

/** How the note of a skipped test begins that only another kernel could run, as in `skip("the kernel has no ip_vs")`. */
const kernelsFault = "the kernel ";

/** Ends a run with its slowest files and all that did not run. In a strict run, what did not run is a failure. */
export class Summary implements Reporter {
  #leftOut: readonly LeftOut[];
  readonly #isStrict: boolean;

  constructor(leftOut: readonly LeftOut[], isStrict: boolean) {
    this.#leftOut = leftOut;
    this.#isStrict = isStrict;
  }

  onInit({ projects }: Vitest): void {
    const chosen = new Set(projects.map(({ name }) => name));
    this.#leftOut = this.#leftOut.filter(({ project }) => chosen.has(project));
  }

  /** The default reporter keeps the reason of a failure until the end, which may be an hour away. */
  onTestCaseResult(test: TestCase): void {
    for (const { message, diff } of test.result().errors ?? [])
      process.stdout.write(`failed: ${test.module.relativeModuleId} > ${test.fullName}\n${message}\n${diff ?? ""}\n`);
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const skipped = modules.flatMap(skippedIn);
    const lines = [...slowest(modules), ...this.#leftOut.map(sayLeftOut), ...skipped.map(({ line }) => line)];
    if (this.#isStrict && (this.#leftOut.length > 0 || skipped.some(({ note }) => !isExcused(note)))) {
      lines.push(
        "failed: BELT_TEST_STRICT allows no test to be left out or skipped, unless the kernel cannot run it, or it needs BELT_API_SPECS and that is not set",
      );
      process.exitCode = 1;
    }
    process.stdout.write(lines.map((line) => `${line}\n`).join(""));
  }
}

function isExcused(note: string): boolean {
  return note.startsWith(kernelsFault) || isSkipWithoutSpecs(note);
}

function slowest(modules: readonly TestModule[]): readonly string[] {
  if (modules.length < 2) return [];
  const timed = modules.map((one) => ({ file: one.relativeModuleId, seconds: one.diagnostic().duration / 1000 }));
  const first = timed.sort((a, b) => b.seconds - a.seconds).slice(0, 10);
  return ["slowest files:", ...first.map(({ file, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${file}`)];
}

/** A line for each reason for which tests of a file were skipped. */
function skippedIn(module: TestModule): readonly { readonly note: string; readonly line: string }[] {
  const byNote = Map.groupBy(module.children.allTests("skipped"), (test) => {
    const result = test.result();
    return (result.state === "skipped" && result.note) || "no reason given";
  });
  return [...byNote].map(([note, [first, ...others]]) => {
    const more = others.length > 0 ? ` and ${others.length} more` : "";
    return { note, line: `skipped: ${module.relativeModuleId} > ${first?.fullName}${more}: ${note}` };
  });
}
