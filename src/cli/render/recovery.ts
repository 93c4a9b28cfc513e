import type { Recovery } from "../../ops/recovery/plan.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { table } from "./table.ts";

/** A recovery for people: what was lost, the steps with their machines, what cannot be saved, and how long it takes. */
export function recoveryText(cluster: string, { situation, lost, steps, unsaved, others, seconds }: Recovery): string {
  const parts = [
    `${titles[situation](cluster)}\n${lost.map((line) => `  ${line}\n`).join("")}`,
    steps.length === 0
      ? ""
      : `${stepsText(steps)}It takes about ${timeText(seconds)}; then belt watches whether all nodes stay ready.\n`,
    unsaved.map((line) => `Cannot be saved: ${line}.\n`).join(""),
    others.map((line) => `${line}\n`).join(""),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

const titles: Readonly<Record<Recovery["situation"], (cluster: string) => string>> = {
  healthy: (cluster) => `The swarm of ${cluster} works: there is nothing to recover.`,
  rebuilt: (cluster) =>
    `The swarm of ${cluster} works: a recovery has rebuilt it, and was interrupted. What it left open is done now.`,
  off: (cluster) => `Machines of ${cluster} only have to be started or unlocked:`,
  repair: (cluster) => `The swarm of ${cluster} works, but lacks managers:`,
  rebuild: (cluster) => `The swarm of ${cluster} has lost the majority of its managers:`,
};

/** One row for each kind of step with its machines. */
function stepsText(steps: Recovery["steps"]): string {
  const groups = Map.groupBy(steps, ({ action, how }) => `${action} ${how}`);
  const rows = [...groups.values()].map((some) => [
    some[0]?.action ?? "",
    compressNames(some.map(({ name }) => name)),
    some[0]?.how ?? "",
  ]);
  return table(["STEP", "MACHINES", "HOW"], rows);
}

/** Rounded: nobody knows it better. */
function timeText(seconds: number): string {
  return seconds <= 90 ? `${Math.ceil(seconds / 10) * 10} seconds` : `${Math.round(seconds / 60)} minutes`;
}
