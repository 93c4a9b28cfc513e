import { z } from "zod";
import { parseDurationMs } from "../../util/text/durations.ts";
import { duration, ipAddress, label } from "./schema-parts.ts";

const delay = duration.refine((text) => (parseDurationMs(text) ?? 0) >= 10_000, {
  error: "must be ten seconds or more",
});

const freeSpace = "must be a share of the disk such as 20%, or whole gibibytes such as 10GiB";

const url = z
  .string()
  .regex(/^(?:https?:\/\/[^\s@/]+(?:\/\S*)?)?$/, {
    error: "must be an http or https URL without a user name or password",
  })
  .optional();

/** What the watcher may do to the machines of a group. */
export const heal = z.enum(["off", "restart", "replace"]);

/** The settings of `belt watch`. */
export const watch = z.strictObject({
  restartAfter: delay
    .default("5m")
    .describe(
      "How long a node must be down before the watcher restarts its engine or machine; at least 10s. This is also the first pause between two attempts.",
    ),
  replaceAfter: delay
    .default("10m")
    .describe(
      "How long a node must stay down after its restart before the watcher replaces the machine; at least 10s. Only for groups with heal: replace.",
    ),
  growAfter: delay
    .default("30s")
    .describe(
      "How long tasks must be pending before the watcher adds machines from a group's extra range; at least 10s.",
    ),
  shrinkAfter: delay
    .default("10m")
    .describe(
      "How long less than half of an extra machine's CPUs and memory must be reserved before the watcher removes the machine; at least 10s. The newest extra machine must also be this old.",
    ),
  prune: z
    .string({ error: freeSpace })
    .regex(/^(?:[1-9]\d?%|[1-9]\d{0,4} ?GiB)$/, { error: freeSpace })
    .optional()
    .describe(
      "The watcher prunes a node, as belt prune does, when a disk of the node has less free space than this, such as 20% or 10GiB. Default: no pruning.",
    ),
  onActiveManagers: z
    .boolean()
    .default(false)
    .describe(
      "Whether a watcher may be installed on managers that run tasks. A task there that mounts the host's disk or Docker's socket, or escapes its container, can read the cluster's keys and the watcher's credentials.",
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
      "The machines that run an installed watcher, each with the addresses from which it may reach SSH on the other machines. belt watch install and belt watch uninstall maintain this key.",
    ),
  notify: z
    .strictObject({
      webhook: url.describe(
        "A URL that receives each alert as JSON, or an incoming webhook of Slack, Mattermost, Discord, Google Chat or Teams. An empty string turns it off.",
      ),
      command: z
        .string()
        .min(1)
        .optional()
        .describe("A shell command that the watcher runs for each alert, with the JSON on its standard input."),
      heartbeat: url.describe(
        "A URL that each watcher calls once a minute, for a monitoring service that alerts you when the calls stop. An empty string turns it off.",
      ),
    })
    .prefault({})
    .describe("Where alerts go. Each channel gets each alert once."),
});
