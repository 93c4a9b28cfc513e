import { z } from "zod";
import { parseDurationMs } from "../../util/text/durations.ts";
import { duration, ipAddress, label } from "./schema-parts.ts";

const delay = duration.refine((text) => (parseDurationMs(text) ?? 0) >= 10_000, {
  error: "must be ten seconds or more",
});

const freeSpace = "must be a share of the disk such as 20%, or whole gibibytes such as 10GiB";

const url = z
  .string()
  .regex(/^(?:https?:\/\/[^\s@/]+(?:\/\S*)?)?$/, { error: "must be an http or https URL without a user" })
  .optional();

/** What the watcher may do to the machines of a group. */
export const heal = z.enum(["off", "restart", "replace"]);

/** The settings of `belt watch`. */
export const watch = z.strictObject({
  restartAfter: delay
    .default("5m")
    .describe("How long a node is down before it is restarted; also the first pause between two tries."),
  replaceAfter: delay
    .default("10m")
    .describe("How long after that restart a node that is still down is replaced, in groups with heal: replace."),
  growAfter: delay
    .default("30s")
    .describe("How long tasks wait for a node before extra machines are added; ten seconds or more."),
  shrinkAfter: delay
    .default("10m")
    .describe("How long an extra machine is less than half reserved, and the newest one exists, before it is removed."),
  prune: z
    .string({ error: freeSpace })
    .regex(/^(?:[1-9]\d?%|[1-9]\d{0,4} ?GiB)$/, { error: freeSpace })
    .optional()
    .describe(
      "A node is pruned as by belt prune once less than this is free on one of its disks, such as 20% or 10GiB. By default, never.",
    ),
  machines: z
    .record(
      label,
      z.string().refine((text) => text.split(" ").every((one) => ipAddress.safeParse(one).success), {
        error: "must be IP addresses with a space between them, such as 10.0.0.11",
      }),
    )
    .default({})
    .describe(
      "The machines with an installed watcher, each with the addresses from which it may reach SSH on the others. belt watch install and uninstall write this.",
    ),
  notify: z
    .strictObject({
      webhook: url.describe(
        "The URL that gets each alert as JSON, or a webhook of Slack, Mattermost, Discord, Google Chat or Teams. Empty for none.",
      ),
      command: z
        .string()
        .min(1)
        .optional()
        .describe("A shell command that the watcher runs for each alert, with the JSON on its standard input."),
      heartbeat: url.describe(
        "A URL that each watcher calls once a minute, for a service that alerts when those calls stop. Empty for none.",
      ),
    })
    .prefault({})
    .describe("Where alerts go. Each channel gets each alert once."),
});
