import { z } from "zod";
import { isWeeklyWindow, weeklyWindow } from "../../util/text/weekly-window.ts";
import { duration } from "./schema-parts.ts";

/** How machines are changed, one after another. */
export const rollout = z.strictObject({
  hold: duration
    .optional()
    .describe(
      "How long all services must run again before the next machines are changed. Default: 30s; for new settings of the engine only after the canary; none for belt restart and belt resize.",
    ),
  batch: z
    .int()
    .min(1)
    .max(100)
    .optional()
    .describe(
      "How many workers of a group are changed at a time; fewer while services cannot spare as many. Default: 1.",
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
      "How many workers of a group may be unavailable at a time: those being changed, and others that are down, paused or drained. Default: any number.",
    ),
  surge: z
    .int()
    .min(0)
    .max(1)
    .optional()
    .describe(
      "How many machines are added while others are replaced, for another image or size: with 1, a spare machine takes the work of each one before it is removed. Default: 1.",
    ),
  pauseOnFailure: z
    .boolean()
    .optional()
    .describe(
      "Whether the first failure stops everything. If false, other workers are still changed as long as no service lacks tasks; managers are not. Default: true.",
    ),
  window: z
    .string()
    .regex(weeklyWindow, { error: "must be like Sun 02:00-05:00, or Mon-Fri 22:00-04:00 Europe/Berlin", abort: true })
    .refine(isWeeklyWindow, { error: "names a time zone that does not exist" })
    .optional()
    .describe(
      "When machines may be upgraded, and engines restarted for new settings: in UTC unless a time zone follows. Default: at any time.",
    ),
});
