import { expect, test } from "vitest";
import { painter } from "../../../src/cli/render/paint.ts";
import { renderSummary } from "../../../src/cli/render/summary.ts";
import type { Outcome } from "../../../src/state/result.ts";
import { aMachine } from "../../support/world.ts";

const words = { done: "Cluster shop is up", unchanged: "Nothing changed", detailed: true };

test.each([
  [3, 300_000, false],
  [100, 20_000, false],
  [100, 300_000, true],
])("after %i machines in %i ms, whether the phases are told: %s", (count, waitedMs, isTold) => {
  const outcome: Outcome = {
    kind: "done",
    failures: [],
    next: undefined,
    durationMs: waitedMs,
    phasesMs: { join: 400, create: 1500 },
    machines: Array.from({ length: count }, (_, index) => aMachine(`node${index + 1}`)),
  };
  const line = "Slowest machine in each phase: create 1.5 s, join 0.4 s.\n";
  expect(renderSummary(outcome, { ...words, waitedMs }, painter(false)).includes(line)).toBe(isTold);
});
