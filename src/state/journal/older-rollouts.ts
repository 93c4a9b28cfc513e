import type { StoredLine } from "./records.ts";
import type { ChangeKind, RolloutChange } from "./rollout-value.ts";

/** Converts the rollouts of journals before format 7, where only the command's name and flags tell what is changed. */
export function withRolloutKinds(records: readonly StoredLine[]): readonly StoredLine[] {
  let command = "";
  let kind: ChangeKind | undefined;
  return records.map((record) => {
    if (record.kind === "command") [command, kind] = [record.command, undefined];
    if (record.kind === "rollout") kind = record.change?.kind;
    if (record.kind === "intent" && record.operation === "upgrade")
      return { ...record, rollout: kind ?? changeOf(command, []).kind };
    if (record.kind !== "rollout" || record.change) return record;
    const { flags } = record;
    const holdMs = Number.parseFloat(after(flags, "--hold") ?? "") * 1000;
    const options = {
      holdMs: holdMs >= 0 && Number.isFinite(holdMs) ? holdMs : undefined,
      moveLocalVolumes: flags.includes("--move-local-volumes"),
      force: flags.includes("--force"),
      allowBadEngine: flags.includes("--allow-bad-engine"),
    };
    return { ...record, change: changeOf(command, flags), options };
  });
}

function after(flags: readonly string[], flag: string): string | undefined {
  return flags.includes(flag) ? flags[flags.indexOf(flag) + 1] : undefined;
}

/** A restart or a resize was always stored with its change, so only their kinds matter here. */
function changeOf(command: string, flags: readonly string[]): RolloutChange {
  const changes = new Map<string, RolloutChange>([
    ["belt upgrade engine", { kind: "engine", to: after(flags, "--to") }],
    ["belt upgrade hosts", { kind: "hosts" }],
    ["belt rollout undo", { kind: "undo" }],
    ["belt restart", { kind: "restart", atOnce: false }],
    ["belt resize", { kind: "resize", size: "", writesFile: false }],
  ]);
  return changes.get(command) ?? { kind: "apply", replaces: flags.includes("--allow-remove") };
}
