import type { PlannedUpgrade, UpgradePlan } from "../../ops/rollout/upgrade.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { count } from "../arguments/units.ts";
import { table } from "./table.ts";

/** The machines in the order in which they are upgraded, then the services that lack tasks meanwhile. Empty if there are none. */
export function upgradeLines(upgrades: readonly PlannedUpgrade[]): readonly string[] {
  if (upgrades.length === 0) return [];
  const rows = upgrades.map(({ name, role = "none", change }) => [`  ${name}`, role, wordsFor(change)]);
  const short = upgrades.flatMap(({ name, moves }) =>
    moves
      .filter(({ how }) => how !== "starts-first")
      .map(
        ({ service, how, why }) =>
          `  ${service} ${how === "ends" ? `stops until ${name} is back` : `stops on ${name} before it starts elsewhere`}: ${why}`,
      ),
  );
  return [...table(["  MACHINE", "ROLE", "UPGRADE"], rows).trimEnd().split("\n"), ...short];
}

/** The engines that need no upgrade, after what is said of that: ": Docker Engine 28.5.2 runs on mg1,node1". */
export function currentText(current: UpgradePlan["current"]): string {
  const machines = Map.groupBy(Object.keys(current), (name) => current[name]);
  const parts = [...machines].map(([version, names]) => `Docker Engine ${version} runs on ${compressNames(names)}`);
  return parts.length === 0 ? "" : `: ${parts.join("; ")}`;
}

function wordsFor(change: PlannedUpgrade["change"]): string {
  if (!change) return "finish the last one";
  if ("to" in change) return `${change.from} → ${change.to}`;
  if ("former" in change) return `back to ${change.former}`;
  const { packages, needsReboot } = change;
  const parts = [packages.length > 0 ? count(packages.length, "package") : "", needsReboot ? "reboot" : ""];
  return parts.filter((part) => part !== "").join(", ");
}
