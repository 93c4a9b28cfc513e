import { z } from "zod";
import { isWeeklyWindow, weeklyWindow } from "../../util/text/weekly-window.ts";
import { duration } from "./schema-parts.ts";

/** How machines are changed, one after another. */
export const rollout = z.strictObject({
  hold: duration
    .optional()
    .describe(
      "How long all services must stay up after a change before belt continues with the next machines. Default: 30s; new engine settings wait only after the canary, and belt restart and belt resize do not wait.",
    ),
  batch: z
    .int()
    .min(1)
    .max(100)
    .optional()
    .describe(
      "How many workers of a group are changed at the same time. belt takes fewer if the services cannot spare that many. Default: 1.",
    ),
  canary: z
    .int()
    .min(0)
    .max(100)
    .optional()
    .describe("How many workers of a group are changed one at a time before the first batch. Default: 1."),
  maxUnavailable: z
    .int()
    .min(1)
    .max(10_000)
    .optional()
    .describe(
      "How many workers of a group may be unavailable at the same time. This counts the workers being changed, and those that are down, paused or drained. Default: no limit.",
    ),
  surge: z
    .int()
    .min(0)
    .max(1)
    .optional()
    .describe(
      "How many spare machines belt adds while it replaces machines for a new image or size. With 1, a spare takes over the tasks of each machine before that machine is removed. Default: 1.",
    ),
  pauseOnFailure: z
    .boolean()
    .optional()
    .describe(
      "Whether the first failed machine stops the rollout. If false, belt continues with the other workers as long as no service is missing tasks, but changes no more managers. Default: true.",
    ),
  window: z
    .string()
    .regex(weeklyWindow, {
      error: "must be a weekly window such as Sun 02:00-05:00, or Mon-Fri 22:00-04:00 Europe/Berlin",
      abort: true,
    })
    .refine(isWeeklyWindow, { error: "names a time zone that does not exist" })
    .optional()
    .describe(
      "The weekly maintenance window in which belt may upgrade machines, and restart engines for new settings. Times are in UTC unless a time zone follows. Default: any time.",
    ),
});
