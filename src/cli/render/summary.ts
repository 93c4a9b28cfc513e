import type { Machine } from "../../providers/provider.ts";
import { phases } from "../../state/events.ts";
import type { Outcome } from "../../state/result.ts";
import { messageOf } from "../../util/errors.ts";
import { naturalCompare } from "../../util/ranges/natural-compare.ts";
import { durationText } from "../arguments/units.ts";
import { forCluster } from "../for-cluster.ts";
import { type ErrorStyle, renderError } from "./error.ts";
import { briefNames, fewMachines, gather } from "./many.ts";
import type { Paint } from "./paint.ts";
import { table } from "./table.ts";
import { wrapText } from "./wrap.ts";

/** The first sentence of a command's summary. */
export interface SummaryTexts {
  /** When something was done: "Cluster shop is up". */
  readonly done: string;
  /** When there was nothing to do: "Nothing changed: cluster shop matches its file". */
  readonly unchanged: string;
  /** Show the machines with their addresses and, after a long run with many machines, how long each phase took. */
  readonly detailed?: boolean;
  /** Lines after the machines. */
  readonly more?: readonly string[];
  /** The command to type next if all went well. */
  readonly next?: string;
}

interface Summary extends SummaryTexts {
  /** How long the user has waited for the command, in milliseconds. */
  readonly waitedMs: number;
  /** The characters of a line, on a terminal. */
  readonly width?: number | undefined;
}

/** How many machines a summary lists; `belt ls` lists all. */
const listedMachines = 12;

/** A run that takes less is short, in milliseconds. */
const longMs = 60_000;

/** The result of work: how it ended, addresses, the time of each phase, and the next command to type. Empty if all failed. */
export function renderSummary(outcome: Outcome, texts: Summary, paint: Paint, cluster?: string): string {
  if (outcome.kind === "failed") return "";
  const lines = [headline(outcome, texts, paint)];
  if (texts.detailed && outcome.kind !== "unchanged")
    lines.push(
      ...machineLines(outcome.machines, texts.width),
      ...phaseLine(outcome, texts.waitedMs).map((line) => wrapText(line, texts.width)),
    );
  lines.push(...(texts.more ?? []));
  const next = outcome.next ?? texts.next;
  if (outcome.kind !== "partial" && next) lines.push(`Next: ${forCluster(next, cluster)}`);
  return `${lines.join("\n")}\n`;
}

/** Each distinct failure with its machines, and the command to continue with. Empty if nothing failed. */
export function renderFailures(outcome: Outcome, style: ErrorStyle): string {
  if (outcome.failures.length === 0) return "";
  const isLarge = outcome.machines.length + outcome.failures.length > fewMachines;
  const groups = gather(
    outcome.failures,
    ({ machine, error }) => ({ name: machine, kind: error.code, text: error.message.replaceAll(machine, "") }),
    isLarge,
  );
  const shown = groups.map(({ first: { machine, error }, names, equal }) => {
    const message = messageOf(error);
    if (names.length === 1 && message.includes(machine)) return renderError(error, style);
    const own = [`${machine}: `, `${machine} `].find((name) => message.startsWith(name)) ?? "";
    const example = equal ? "" : ` (on ${machine}; the others alike)`;
    return renderError(error, style, `${briefNames(names, isLarge)}: ${message.slice(own.length)}${example}`);
  });
  // Without the flag that the hint names, the same command would be refused again.
  const needsFlag =
    outcome.kind === "failed" &&
    outcome.failures.every(
      ({ error }) => error.code.startsWith("guard.") && / --(allow|accept)-/.test(error.hint ?? ""),
    );
  const next =
    outcome.next && !needsFlag ? `${style.paint("cyan", "then:")} ${forCluster(outcome.next, style.cluster)}\n` : "";
  const back = outcome.back
    ? `${style.paint("cyan", "or:")} ${forCluster(outcome.back, style.cluster)}, which restores the former engine versions and settings\n`
    : "";
  return `${shown.join("")}${next}${back}`;
}

function headline(outcome: Outcome, texts: Summary, paint: Paint): string {
  const time = durationText(texts.waitedMs);
  if (outcome.kind === "unchanged") return `${texts.unchanged} (${time}).`;
  if (outcome.kind === "done") return `${paint("green", texts.done)} (${time}).`;
  const left = briefNames(outcome.failures.map((failure) => failure.machine));
  return `${paint("yellow", "Partly done")} (${time}). Still to do: ${left}`;
}

function machineLines(machines: readonly Machine[], width: number | undefined): string[] {
  if (machines.length === 0) return [];
  const sorted = [...machines].sort((a, b) => naturalCompare(a.name, b.name));
  const rows = sorted
    .slice(0, listedMachines)
    .map((machine) => [machine.name, machine.publicAddress ?? "", machine.privateAddress ?? ""]);
  const more = sorted.length - rows.length;
  const text = table(["NAME", "PUBLIC", "PRIVATE"], rows, width).trimEnd();
  return more > 0 ? [text, `... and ${more} more: belt ls`] : [text];
}

/** What took the time, where that is worth a line: `belt report` tells it of any run. */
function phaseLine(outcome: Outcome, waitedMs: number): string[] {
  if (waitedMs < longMs || outcome.machines.length <= listedMachines) return [];
  const order: readonly string[] = phases;
  const entries = Object.entries(outcome.phasesMs).sort(([a], [b]) => order.indexOf(a) - order.indexOf(b));
  if (entries.length === 0) return [];
  return [`Slowest machine in each phase: ${entries.map(([phase, ms]) => `${phase} ${durationText(ms)}`).join(", ")}.`];
}
