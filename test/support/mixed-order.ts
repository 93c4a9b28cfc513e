import { BaseSequencer, type TestSpecification } from "vitest/node";
import { lastStartMs, seed } from "./sample.ts";

/** The projects that compute, those with the longest files first. */
const computing = ["sweeps", "slow", "clouds", "root", "pure"];

/**
 * Takes turns between files that make machines and all others: the first mostly wait, the others compute, and one beside the
 * other keeps the host busy. Within a project vitest's own order holds: what took longest comes first.
 */
export class MixedOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    if (lastStartMs !== undefined) return inTurn(sorted);
    const waiting = sorted.filter(({ project }) => project.name === "machines");
    const others = sorted.filter(({ project }) => project.name !== "machines");
    others.sort((a, b) => computing.indexOf(a.project.name) - computing.indexOf(b.project.name));
    return Array.from({ length: Math.max(waiting.length, others.length) }, (_, index) => [
      ...waiting.slice(index, index + 1),
      ...others.slice(index, index + 1),
    ]).flat();
  }
}

/** Where time may run out, the seed picks the first file, so that the same ones are not always last. */
function inTurn(files: readonly TestSpecification[]): TestSpecification[] {
  const first = seed % files.length;
  return [...files.slice(first), ...files.slice(0, first)];
}
