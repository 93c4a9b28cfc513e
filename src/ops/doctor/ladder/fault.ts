import { onMachines } from "../../../core/hosts/on-machines.ts";
import {
  areaOf,
  belt,
  type Command,
  type Finding,
  type Fix,
  problem,
  type Rung,
  unknown,
} from "../../../util/finding.ts";
import type { FindingCode } from "../../../util/finding-codes.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { visibleLine } from "../../../util/text/visible.ts";

/** A fix, and who carries it out. */
export type Remedy = Pick<Finding, "byHand" | "byUp"> & { readonly fix: Fix };

/** Why a rung failed, and the fix. Set `cause` only if belt has verified it. */
export type Explanation = Remedy & { readonly cause?: string | undefined };

/** The remedy for a fault that `belt up` repairs without losing anything. */
export const byUp: Remedy = { fix: belt("up"), byUp: true };

/** The remedy for an inconclusive result: retry with more time. Only `--check` logs in to every node. */
export const askAgain: Remedy = { fix: belt("status --check --answer-timeout 60s") };

/** The cause of a machine that has left the swarm, or has never joined it. */
export const inNoSwarm = "its engine is in no swarm";

/** The remedy for a fault that no command can fix. */
export function byHand(advice: string): Remedy {
  return { fix: `By hand: ${advice}`, byHand: true };
}

/** The remedy that restarts engines with `belt restart`, so that its safety checks apply. */
export function byRestart(names: readonly string[]): Remedy {
  return { fix: belt("restart --engine", compressNames(names)) };
}

/** The remedy that makes nodes leave and rejoin, with the safety checks, so that they advertise the cluster file's addresses. */
export function byRejoining(names: readonly string[]): Remedy {
  return { fix: belt("swarm leave", compressNames(names)).and(belt("up")) };
}

/** The command that shows why an engine fails. */
export function engineLog(names: readonly string[]): Command {
  return onMachines(names, "journalctl", "-u", "docker", "-n", "30", "--no-pager");
}

/** The finding for a failed rung, with which its code begins. `machines` starts with the machine to fix; `found` is the symptom that was measured. */
export function fault(
  code: FindingCode & `${Rung}.${string}`,
  machines: readonly string[],
  found: string,
  { cause, ...remedy }: Explanation,
): Finding {
  const measured = visibleLine(found);
  const checked = cause === undefined ? undefined : visibleLine(cause);
  const what = checked === undefined ? `${measured}; cause not found` : `${measured}: ${checked}`;
  const failed = problem(code, machines[0] ?? "swarm", what);
  return { ...failed, machines, rung: areaOf(failed) as Rung, measured, ...(checked && { cause: checked }), ...remedy };
}

/** The `unknown` fault for a rung whose check was inconclusive. */
export function doubt(rung: Rung, machines: readonly string[], found: string, remedy = askAgain): Finding {
  const what = visibleLine(found);
  return { ...unknown(`${rung}.unknown`, machines[0] ?? "swarm", what), machines, rung, measured: what, ...remedy };
}
