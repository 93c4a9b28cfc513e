import type { Watched } from "./decide.ts";

const states: readonly Watched["state"][] = ["well", "held", "unclear", "down", "gone", "unjoined", "stalled"];

/** What a watcher has seen and done, for Prometheus. */
export class Metrics {
  /** When a manager last answered, in milliseconds since the epoch. */
  seenMs = 0;
  isBlind = true;
  watched: readonly Watched[] = [];
  conditions = 0;
  repairs = 0;
  errors = 0;

  /** In the text format. Names of clusters and groups are RFC 1123 labels, so they need no escapes. */
  text(cluster: string): string {
    const metric = (name: string, help: string, samples: readonly (readonly [labels: string, value: number])[]) => [
      `# HELP belt_watch_${name} ${help}`,
      `# TYPE belt_watch_${name} ${name.endsWith("_total") ? "counter" : "gauge"}`,
      ...samples.map(([labels, value]) => `belt_watch_${name}{cluster="${cluster}"${labels}} ${value}`),
    ];
    const machines = [...Map.groupBy(this.watched, ({ desired }) => desired.group)].flatMap(([group, some]) =>
      states.map(
        (one) => [`,group="${group}",state="${one}"`, some.filter(({ state }) => state === one).length] as const,
      ),
    );
    return [
      ...metric("swarm_up", "Whether a manager answered in the last round.", [["", this.isBlind ? 0 : 1]]),
      ...metric("seen_timestamp_seconds", "When a manager last answered.", [["", Math.floor(this.seenMs / 1000)]]),
      ...metric("machines", "The managers and workers of the file, by state.", machines),
      ...metric("conditions", "The conditions that are worth an alert.", [["", this.conditions]]),
      ...metric("repairs_total", "The repairs that this watcher has begun.", [["", this.repairs]]),
      ...metric("errors_total", "The errors that this watcher has reported.", [["", this.errors]]),
      "",
    ].join("\n");
  }
}
