import type { JournalRecord } from "../../state/journal/records.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** The journal for people: one line per record; an intent's line also shows how it ended. */
export function journalText(records: readonly JournalRecord[]): string {
  const outcomes = new Map(records.flatMap((record) => (record.kind === "outcome" ? [[record.seq, record]] : [])));
  return records.flatMap((record) => lineOf(record, outcomes) ?? []).join("");
}

type OutcomeRecord = Extract<JournalRecord, { kind: "outcome" }>;

function lineOf(record: JournalRecord, outcomes: ReadonlyMap<number, OutcomeRecord>): string | undefined {
  const line = (text: string): string => `${record.at}  ${text}\n`;
  switch (record.kind) {
    case "cluster":
      return line(`cluster ${record.name} (${record.id})`);
    case "spec":
      return line(`read ${record.source.kind === "file" ? record.source.path : `the template ${record.source.name}`}`);
    case "given":
      return line(
        `with ${[...record.sets.map((set) => `--set ${set}`), ...variables(record), ...record.hidden].join(", ") || "no values given"}`,
      );
    case "command":
      return line(`${record.command}, by ${record.user} on ${record.host} (fence ${record.fence})`);
    case "swarm":
      return line(`swarm ${record.swarmId}`);
    case "rebuilt":
      return line(
        `  the swarm was rebuilt from ${record.machine}; ${compressNames(record.outdated)} may still have the one from before`,
      );
    case "data-path":
      return line(`the swarm's overlay traffic uses port ${record.port}`);
    case "image":
      return line(
        `machines at ${record.provider} get ${record.image}${record.id === undefined ? "" : ` (${record.id})`}`,
      );
    case "engine":
      return line(`new machines get Docker Engine ${record.version}`);
    case "defaults":
      return line(`the defaults of ${record.provider} are kept for ${Object.keys(record.values).join(", ")}`);
    case "failure":
      return line(`  ${record.machine} failed in ${record.phase}: ${record.code}`);
    case "met":
      return line(`  ${record.machine} has answered, so it may hold data`);
    case "lacking":
      return line(
        `  after the change to ${record.machine}, ${record.unhealthy ? "it was not yet healthy" : lackText(record.tasks)}`,
      );
    case "rollout":
      return line(`  to be changed one after another: ${compressNames(record.machines)}`);
    case "paused":
      return line(`  paused, as ${record.by} asked`);
    case "former-node":
      return line(`  the labels of node ${record.id} are kept for the next node of ${record.machine}`);
    case "recovered":
      return line(`  ${record.machine} is up again`);
    case "intent":
      return line(`  ${record.operation} ${record.on}: ${endOf(outcomes.get(record.seq))}`);
    case "outcome":
      return undefined;
  }
}

function lackText(tasks: Readonly<Record<string, number>>): string {
  const ids = Object.keys(tasks);
  return ids.length > 0 ? `services lack tasks: ${ids.join(", ")}` : "all services run again";
}

function variables({ env }: Extract<JournalRecord, { kind: "given" }>): readonly string[] {
  return Object.entries(env).map(([name, value]) => (value === null ? `no ${name}` : `${name}=${value}`));
}

function endOf(outcome: OutcomeRecord | undefined): string {
  if (!outcome) return "outcome unknown";
  return outcome.ok ? `done at ${outcome.at}` : outcome.detail;
}
