import type { Placements } from "../../core/data/homes.ts";
import { movedFindings } from "../../core/data/twins.ts";
import { digest } from "../../util/digest.ts";
import { belt, type FindingReport, findingLine } from "../../util/finding.ts";
import type { Condition } from "../doctor/condition.ts";
import { subjectOf, type Wrong, withFindings } from "./alerts.ts";
import { alertKey, type Decision } from "./decide.ts";
import type { Timers } from "./timers.ts";

/** How long a condition lasts before it is alerted, unless the decision has its own time, in milliseconds. */
export const alertAfterMs = 120_000;

/** How long a service must be well before its alert ends, in milliseconds: a new task that will crash runs for a moment. */
const provenMs = 60_000;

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
  return movedFindings(placements).map((one) => [`moved ${one.subject}`, findingLine(one)]);
}

const unalerted: readonly unknown[] = [
  // These have their own alerts.
  "services.left-data",
  "backup.verify-failed",
  // A choice in the cluster file.
  "backup.volumes-unset",
  // It is about the folder that asks, and its fix would not reach the watcher's.
  "certificates.unlock-key-missing",
];

/** These share their fix with other findings, each of which needs an alert of its own; or keep one alert while their machines change. */
const keyedBySubject: readonly unknown[] = [
  "backup.volumes-uncovered",
  "backup.volumes-pending",
  "backup.volumes-shrunk",
  "host.reboot-due",
];

/** These say that a whole check could not be made. */
const unchecked: readonly unknown[] = ["services.unknown", "balancer.unknown", "dns.unknown"];

function keyOf({ name, code, subject, service, cause, fix: own, machines }: Condition): string {
  // A service keeps its alert when the cause is found.
  const fix = service && cause ? `${belt("docker service ps --no-trunc", service)}` : own;
  return `${name} ${digest(keyedBySubject.includes(code) ? [code, subject] : [fix, machines])}`;
}

/** The decision tells of the machines; all else is alerted once it has lasted. */
export function wrongIn({ alerts, watched, due, lasting }: Decision, known: Known, timers: Timers): Wrong {
  const { health, faultsOf, listError, hindrance, more } = known;
  const unwell = new Set(watched.flatMap(({ desired, state }) => (state === "well" ? [] : desired.name)));
  const isOfMachine = ({ name, rung, machines = [] }: Condition): boolean =>
    name === "managers" ||
    (name === "nodes" &&
      (!rung || rung === "provider" || (rung !== "quorum" && machines.some((one) => unwell.has(one)))));
  const alerted = health
    .filter(({ code }) => !unalerted.includes(code))
    .filter((one) => !isOfMachine(one) && (one.kind !== "unknown" || one.name === "backup"));
  const unseen = health.filter(({ code, machines = [] }) => unchecked.includes(code) && machines.length === 0);
  const isUnseen = (key: string): boolean => unseen.some(({ name }) => name === key.split(" ")[0]);
  timers.carryOver(isUnseen);
  const others = alerted.map((one) => [keyOf(one), findingLine(one)] as const);
  // For clients it is one outage, whatever its cause and its machines are by now.
  const ofBalancer = alerted.filter(({ name, kind }) => name === "balancer" && kind === "problem");
  const balancerMs = ofBalancer.length > 0 ? timers.ageMs("balancer") : 0;
  const outage = ofBalancer
    .filter(({ code }) => code === "balancer.no-targets" || code === "balancer.check-fails")
    .map(keyOf);
  const isDue = (key: string): boolean => (outage.includes(key) ? balancerMs : timers.ageMs(key)) >= alertAfterMs;
  const hindered = due
    .filter(({ action }) => hindrance && action !== "add" && action !== "remove")
    .map((one) => [alertKey(one), `${one.reason}; ${hindrance}`] as const);
  const explained = [...alerts, ...hindered].map(
    ([key, text]) =>
      [key, withFindings(text, faultsOf(/^(?:machine|unfit) (.+)/.exec(subjectOf(key))?.[1] ?? ""))] as const,
  );
  const found = [...others, ...(listError ? [["provider", listError] as const] : [])];
  const subjects = new Set([...found.map(([key]) => key), ...lasting, ...known.lasting]);
  const areBackupsUnknown = health.some(({ code, subject }) => code === "backup.unknown" && subject === "volumes");
  return {
    conditions: new Map([...explained, ...more, ...found.filter(([key]) => isDue(key))]),
    urgent: new Set([...outage, ...alerted.filter(({ name }) => name === "services").map(keyOf)]),
    lasts: (subject) =>
      subjects.has(subject) ||
      isUnseen(subject) ||
      (outage.length > 0 && subject.startsWith("balancer ")) ||
      (areBackupsUnknown && subject.startsWith("backup ")) ||
      (subject.startsWith("services ") && timers.ageMs(`well ${subject}`) < provenMs),
  };
}
