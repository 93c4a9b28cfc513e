import { beforeAll, vi } from "vitest";
import * as converting from "../../../src/ops/stacks/compose/convert.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { skipWithoutJobs } from "../older-client.ts";

/** For the tests of a file: the converter runs the real docker client, whose deadline would pass at once in virtual time. */
export function convertInRealTime(): void {
  beforeAll(() => {
    const { convertStack } = converting;
    const spy = vi
      .spyOn(converting, "convertStack")
      .mockImplementation((host, ...rest) =>
        convertStack({ ...host, clock: systemClock }, ...rest).catch(skipWithoutJobs),
      );
    return () => spy.mockRestore();
  });
}
