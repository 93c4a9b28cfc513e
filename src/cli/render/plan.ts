import { amount } from "../../core/machines/price.ts";
import type {
  Blocker,
  Change,
  Plan,
  PlannedEngine,
  PlannedFallback,
  PlannedImage,
  Price,
} from "../../core/plan/planned.ts";
import { healthLine, isHealthy } from "../../core/plan/swarm-health.ts";
import type { FindingReport } from "../../util/finding.ts";
import { count } from "../arguments/units.ts";
import { faultLines } from "./faults.ts";
import { briefNames, gather, withBriefNames } from "./many.ts";
import { table } from "./table.ts";

/**
 * A plan for people: one row for each kind of change with its machines, the counts, then the mismatches.
 *
 * @param width the characters of a line, if there is a limit.
 * @param isInspected whether the plan has looked at every host.
 */
export function planText(
  { changes, findings, blockers = [], prices, images = [], fallbacks = [], engine, swarm }: Omit<Plan, "disturbs">,
  width?: number,
  isInspected = true,
): string {
  const line = isHealthy(swarm) ? undefined : healthLine(swarm);
  const unknown = swarm.kind !== "none" && swarm.kind !== "healthy" && swarm.kind !== "degraded";
  const isRefused = findings.some(isRefusal);
  const isOpen = findings.some(({ name, code }) => name === "resources" || code === "interrupted");
  const matches = isOpen ? " are planned" : `: everything ${isInspected ? "" : "that was checked "}matches the file`;
  const nothing = unknown
    ? "Changes unknown: the swarm does not answer.\n"
    : isRefused
      ? undefined
      : line === undefined && findings.every(({ rung }) => rung === undefined)
        ? `No changes${matches}.\n`
        : "No changes are planned, but not all machines work.\n";
  // A refusal of several lines fits no row.
  const long = blockers.filter(({ message }) => message.includes("\n"));
  const rows = findings.filter(
    (one) => !isRefusal(one) || !long.some(({ message }) => one.what.startsWith(message.replace(/\n.*/s, ""))),
  );
  const parts = [
    line === undefined ? undefined : `${withBriefNames(line)}\n`,
    changes.length === 0 ? nothing : changesText(changes, width),
    isRefused ? "belt up will not run until this is fixed:\n" : undefined,
    rows.length === 0 ? undefined : findingsText(rows, width),
    ...blockers.filter((blocker) => !isShown(blocker, rows)).map((blocker) => `${blockerText(blocker)}\n`),
    engine && getEngines(changes) ? engineText(engine) : undefined,
    images.length === 0 ? undefined : images.map(imageText).join(""),
    prices.length === 0 ? undefined : prices.map(priceText).join(""),
    fallbacks.length === 0 ? undefined : fallbacks.map(fallbackText).join(""),
    isInspected || swarm.kind !== "healthy"
      ? undefined
      : "Edits by hand on the hosts were not checked. To find them: belt up --dry-run\n",
  ];
  return parts.filter((part) => part !== undefined).join("\n");
}

/** A refusal that has not happened yet. */
export function refusalText({ message }: Blocker): string {
  return `belt up would refuse: ${withBriefNames(message).replace(/; nothing was \w+$/, "")}`;
}

/** {@link refusalText} with its way out. */
export function blockerText(blocker: Blocker): string {
  return blocker.hint === undefined ? refusalText(blocker) : `${refusalText(blocker)}\n  ${blocker.hint}`;
}

function isShown({ message }: Blocker, findings: readonly FindingReport[]): boolean {
  return findings.some((finding) => isRefusal(finding) && message.includes(finding.what));
}

/** Whether machines are made or adopted that are to have an engine. */
function getEngines(changes: readonly Change[]): boolean {
  const has = (kind: Change["action"]): boolean => changes.some(({ action }) => action === kind);
  return has("replace") || (has("create") && has("bootstrap"));
}

function engineText({ version, install }: PlannedEngine): string {
  const dockers = "the newest release without a known fault from Docker's repository";
  const rule = {
    docker: dockers,
    distro: "the distribution's",
    auto: `the distribution's package if it has no known fault, else ${dockers}`,
  };
  return `Machines without Docker Engine get ${version === undefined ? rule[install] : `Docker Engine ${version}`}.\n`;
}

function imageText({ provider, image, id }: PlannedImage): string {
  return `New machines at ${provider} get ${image}, which is ${id} now.\n`;
}

function fallbackText({ machines, size, otherSizes, overLimit, currency }: PlannedFallback): string {
  const tried = otherSizes.map(({ size: other, hourly }) =>
    hourly === undefined ? other : `${other} (${amount(hourly)} ${currency} an hour each)`,
  );
  const over = overLimit.length === 0 ? "" : `; limits.maxHourlyPrice rules out ${overLimit.join(", ")}`;
  return `If ${size} is sold out, for ${briefNames(machines)}: ${tried.join(", then ") || "no other size"}${over}.\n`;
}

/** Providers count a month as 730 hours. */
function priceText({ currency, hourly, unknown, resources = [] }: Price): string {
  const cost = (one: number): string =>
    `${amount(one)} ${currency} an hour, about ${Math.round(one * 730)} ${currency} a month`;
  const own = resources.map(({ name, hourly: part }) => {
    const subject = `The ${name.replace(/^the /, "")}`;
    return part === undefined
      ? `${subject} is billed too, at a price that belt cannot find out.`
      : `${subject}: ${cost(part)}.`;
  });
  const isPriced = resources.some((one) => one.hourly !== undefined);
  const more = unknown.length === 0 ? "" : `, plus the unknown price of ${briefNames(unknown)}`;
  const sum = `${isPriced ? "Together with all" : "All"} machines in the file: ${cost(hourly)}${more}.`;
  const lines = isPriced ? [...own, sum] : hourly === 0 && own.length > 0 ? own : [sum, ...own];
  return lines.map((line) => `${line}\n`).join("");
}

/** Whether a provider would refuse what `up` asks of it. */
function isRefusal({ kind, byUp }: FindingReport): boolean {
  return kind === "requirement" && byUp !== true;
}

/** What `up` would fail with. */
const pressing: ReadonlySet<FindingReport["kind"]> = new Set(["requirement", "problem"]);

/**
 * Mismatches between the file, the machines and the swarm, each with one way to fix it: first those with which `up` would fail. Equal
 * ones are one row. Those of the diagnosis come before, each as a line.
 */
export function findingsText(findings: readonly FindingReport[], width?: number): string {
  const { faults = [], others = [] } = Object.groupBy(findings, ({ rung }) => (rung ? "faults" : "others"));
  const lines = faultLines(faults).map((line) => `${line}\n`);
  return lines.join("") + (others.length === 0 ? "" : findingsTable(others, width));
}

function findingsTable(findings: readonly FindingReport[], width?: number): string {
  const groups = gather(findings, ({ name, kind, what, fix = "" }) => ({ name, kind, text: `${what}\n${fix}` }));
  const rows = groups
    .toSorted((left, right) => Number(pressing.has(right.first.kind)) - Number(pressing.has(left.first.kind)))
    .map(({ first: { kind, name, what, fix = "" }, names, equal }) => [
      kind.toUpperCase(),
      briefNames(names),
      withBriefNames(equal ? what : `${name}, for one: ${what}`),
      fix,
    ]);
  return table(["CLASS", "NAME", "WHAT", "FIX"], rows, width);
}

/** Existing hosts are adopted and released, not created and destroyed. */
function actionText({ action, adopts, releases, resource }: Change): string {
  if (resource) return resource.verb;
  if (releases) return "release";
  return adopts ? "adopt" : action;
}

/** One row for each kind of change with its machines, then the counts. */
export function changesText(changes: readonly Change[], width?: number): string {
  const groups = gather(changes, (one) => ({
    name: one.machine,
    kind: JSON.stringify([actionText(one), one.group, one.risk]),
    text: one.reason,
  }));
  const rows = groups.map(({ first, names, equal }) => {
    const reason = equal ? first.reason : `${first.machine}, for one: ${first.reason}`;
    return [actionText(first), briefNames(names), String(names.length), first.group, first.risk, reason];
  });
  return `${table(["ACTION", "MACHINES", "#", "GROUP", "RISK", "REASON"], rows, width)}${countsText(changes)}\n`;
}

/** The actions whose names are no verbs: what they change, and what is done to that. */
const objects: Readonly<Record<string, readonly [noun: string, verb: string]>> = {
  "restart-engine": ["engine", "restart"],
  firewall: ["firewall", "update"],
  availability: ["node", "activate, pause or drain"],
};

function countsText(changes: readonly Change[]): string {
  const { own = [], ofResources = [] } = Object.groupBy(changes, ({ resource }) => (resource ? "ofResources" : "own"));
  const parts = [...Map.groupBy(own, actionText)].map(([action, { length }]) => {
    const [noun, verb = action] = objects[action] ?? [];
    return `${noun === undefined ? length : count(length, noun)} to ${verb}`;
  });
  // One resource may have several changes, so these are not counted by their verbs.
  if (ofResources.length > 0) parts.push(`${count(ofResources.length, "change")} to resources`);
  return `${parts.join(", ")}.`;
}
