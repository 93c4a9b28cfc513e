import { movedIn, type Placements } from "../../core/data/homes.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { digest } from "../../util/digest.ts";
import { type FindingReport, findingLine } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import type { Condition } from "../doctor/condition.ts";
import { subjectOf, type Wrong, withFindings } from "./alerts.ts";
import type { Decision } from "./decide.ts";
import type { Timers } from "./timers.ts";

/** How long a condition lasts before it is alerted, unless the decision has its own time, in milliseconds. */
export const alertAfterMs = 120_000;

/** What a round knows beside its decision. */
interface Known {
  readonly health: readonly Condition[];
  readonly faultsOf: (name: string) => readonly FindingReport[];
  /** Why the provider's list is old; empty if it is not. */
  readonly listError: string;
  /** Why no repair is made although nobody is changing the cluster; empty if one may be. */
  readonly hindrance: string;
  /** Conditions to alert at once, by their keys. */
  readonly more: readonly (readonly [string, string])[];
  /** More subjects that have not ended. */
  readonly lasting: readonly string[];
}

/** The services that Docker has started away from their data, by their keys. */
export function movedServices(placements: Placements): readonly (readonly [string, string])[] {
  return movedIn(placements).map(({ service: { name, goal }, from, to }) => {
    const back = ["belt", "docker", "service", "update", "--constraint-add", `node.hostname==${from.hostname}`, name];
    const moved = `has moved to ${machineNameOf(to)} without its data, which is on ${machineNameOf(from)}`;
    // The constraint would put all replicas on one volume.
    const text =
      goal.replicas > 1 ? `a task of ${name} ${moved}` : `${name} ${moved}. To move it back: ${quoteCommand(back)}`;
    return [`moved ${name}`, text];
  });
}

/** The decision tells of the machines; all else is alerted once it has lasted. */
export function wrongIn({ alerts, watched, due, lasting }: Decision, known: Known, timers: Timers): Wrong {
  const { health, faultsOf, listError, hindrance, more } = known;
  const unwell = new Set(watched.flatMap(({ desired, state }) => (state === "well" ? [] : desired.name)));
  const isOfMachine = ({ name, rung, machines = [] }: Condition): boolean =>
    name === "managers" ||
    (name === "nodes" &&
      (!rung || rung === "provider" || (rung !== "quorum" && machines.some((one) => unwell.has(one)))));
  const others = health
    .filter((one) => !isOfMachine(one) && (one.kind !== "unknown" || one.name === "backup"))
    .map((one) => [`${one.name} ${digest([one.fix, one.machines])}`, findingLine(one)] as const);
  const hindered = due
    .filter(({ action }) => hindrance && action !== "add" && action !== "remove")
    .map(({ desired, reason }) => [`machine ${desired.name}`, `${reason}; ${hindrance}`] as const);
  const explained = [...alerts, ...hindered].map(
    ([key, text]) => [key, withFindings(text, faultsOf(/^machine (.+)/.exec(subjectOf(key))?.[1] ?? ""))] as const,
  );
  const found = [...others, ...(listError ? [["provider", listError] as const] : [])];
  const subjects = new Set([...found.map(([key]) => key), ...lasting, ...known.lasting]);
  return {
    conditions: new Map([...explained, ...more, ...found.filter(([key]) => timers.ageMs(key) >= alertAfterMs)]),
    lasts: (subject) => subjects.has(subject),
  };
}
