import { expect, it, vi } from "vitest";
import { Setbacks } from "../../src/core/setbacks.ts";
import { BeltError } from "../../src/util/errors.ts";
import { JumpingClock } from "../support/jumping-clock.ts";

const { signal } = new AbortController();

it.each([
  [15_000, 1],
  [4000, 2],
])("after %i ms without a greeting, two callers have dialed %i times", async (ms, dials) => {
  const clock = new JumpingClock(0);
  const setbacks = new Setbacks(clock, () => false);
  const error = new BeltError("ssh.unreachable", "mg1 did not identify itself as SSH");
  const dial = vi.fn(() => clock.sleep(ms, signal).then(() => Promise.reject(error)));
  for (const deadlineMs of [ms, 180_000])
    await expect(setbacks.attempt({ id: "m1" }, deadlineMs, signal, dial)).rejects.toBe(error);
  expect(dial).toHaveBeenCalledTimes(dials);
});
