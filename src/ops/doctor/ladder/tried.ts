import type { Observed } from "../../../core/observe/observed.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { byHand, byRestart, engineLog } from "./fault.ts";
import type { Diagnosing } from "./symptoms.ts";

/** For how long a restart counts as just tried, in milliseconds. */
const recentMs = 900_000;

/** Replaces the advice to restart for an unknown cause, if that was just done: after the engine comes the machine, then a person. */
export function beyondTried(
  { journal, deps }: Pick<Diagnosing, "deps" | "journal">,
  observed: Pick<Observed, "machines">,
  found: Finding,
): Finding {
  const { power } = journal.state.rollouts;
  if (found.cause || power?.change.kind !== "restart" || deps.clock.now() - Date.parse(power.storedAt) > recentMs)
    return found;
  const failed = power.failures.flatMap(({ machine, code }) => (code.startsWith("guard.") ? [] : machine));
  const names = (found.machines ?? []).filter((name) => power.done.includes(name) || failed.includes(name));
  if (names.length === 0) return found;
  const { engineOnly } = power.change;
  const all = compressNames(names);
  const reboot = belt("restart", all);
  if (![byRestart(names).fix, ...(engineOnly ? [] : [reboot])].map(String).includes(`${found.fix}`)) return found;
  const message = `${found.message}, and restarting ${engineOnly ? "the engine" : all} did not help`;
  const views = observed.machines.filter(({ name }) => names.includes(name));
  // An existing host has no power switch, and the quorum may not spare a manager.
  if (engineOnly && views.every(({ machine, role }) => !machine?.given && role !== "manager"))
    return { ...found, message, fix: reboot };
  const step = engineOnly ? `reboot ${all}` : `replace ${all} with ${belt("rm", all).and(belt("up"))}`;
  const where =
    `${found.fix}` === `${reboot}` ? "at the provider's console" : `in the engine's log: ${engineLog(names)}`;
  return { ...found, message, ...byHand(`${step}, or look for the cause ${where}`) };
}
