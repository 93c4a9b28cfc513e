import { TestRunner } from "vitest";

const note = "needs a docker client newer than 20.10, which reads no jobs";

/** Rethrows an error of the converter, but skips the running test if this host's docker client cannot read its jobs. */
export function skipWithoutJobs(error: Error): never {
  const test = TestRunner.getCurrentTest();
  if (!test?.result || !/Unknown mode: (replicated|global)-job/.test(error.message)) throw error;
  test.result.note = note; // a test that expects an error catches that of skip, with its note
  return test.context.skip(note);
}
