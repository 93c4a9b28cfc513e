import { type RunnerTestSuite, TestRunner } from "vitest";
import { lastStartMs } from "./sample.ts";

/** Begins no file after `BELT_TEST_UNTIL`; one that has begun runs to its end. `LeftOutReporter` names the others. */
export default class UntilRunner extends TestRunner {
  override async onBeforeRunSuite(suite: RunnerTestSuite): Promise<void> {
    if (suite === suite.file && lastStartMs !== undefined && Date.now() > lastStartMs) skip(suite);
    await super.onBeforeRunSuite(suite);
  }
}

function skip(task: RunnerTestSuite["tasks"][number]): void {
  task.mode = "skip";
  if (task.type === "suite") for (const child of task.tasks) skip(child);
}
