import { onMachines } from "../../core/hosts/on-machines.ts";
import { belt, type Finding, type Fix, finding, unknown, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { clockToleranceMs, type MachineReading } from "./read-machine.ts";

/** Clocks that differ by more are warned of. Near five minutes, a new certificate is not valid yet on the slower one. */
const skewMs = { warning: clockToleranceMs, problem: 240_000 };

/** The clocks that are certainly off from those that most nodes agree on; this computer's only breaks a tie. Pure. */
export function judgeClocks(readings: readonly Pick<MachineReading, "name" | "clock">[]): readonly Finding[] {
  type Span = MachineReading["clock"];
  const middle = ({ leastMs, mostMs }: Span): number => (leastMs + mostMs) / 2;
  const gap = (one: Span, other: Span): number => Math.max(one.leastMs - other.mostMs, other.leastMs - one.mostMs);
  const isExact = ({ leastMs, mostMs }: Span): boolean => mostMs - leastMs <= skewMs.warning;
  const spans = readings
    .map(({ clock }) => clock)
    .filter(isExact)
    .toSorted((a, b) => middle(a) - middle(b));
  const medians = spans.slice(Math.ceil(spans.length / 2) - 1, Math.floor(spans.length / 2) + 1);
  const [usual] = medians.toSorted((a, b) => Math.abs(middle(a)) - Math.abs(middle(b)));
  return readings.flatMap(({ name, clock }): readonly Finding[] => {
    if (usual && gap(clock, usual) > skewMs.warning) {
      const offMs = middle(clock) - middle(usual);
      const what = `the clock of ${name} is ${Math.round(Math.abs(offMs) / 1000)} s ${offMs > 0 ? "ahead of" : "behind"} the other nodes'`;
      const kind = Math.abs(offMs) > skewMs.problem ? "problem" : "warning";
      return [finding(kind, "clocks.skewed", [name], what, onMachines([name], "timedatectl", "set-ntp", "true"))];
    }
    if (isExact(clock)) return [];
    return [unknown("clocks.unknown", [name], `the clock of ${name} could not be read in time`, belt("doctor"))];
  });
}

/** Engines that run now, but that systemd will not start after a reboot. Pure. */
export function judgeBoot(readings: readonly Pick<MachineReading, "name" | "engine" | "unit">[]): readonly Finding[] {
  const machines = readings.flatMap(({ name, engine, unit }) => (engine === "stopped" || unit.isEnabled ? [] : [name]));
  if (machines.length === 0) return [];
  const what = `docker.service is disabled on ${compressNames(machines)}: the engine runs, but is not set to start at boot`;
  const fix = onMachines(machines, "systemctl", "enable", "docker.service");
  return [warning("engines.disabled", machines, what, fix)];
}

/** One warning for all machines whose updates wait for a reboot. Its fix names none: others may follow after an alert was sent. Pure. */
export function judgeReboots(readings: readonly Pick<MachineReading, "name" | "needsReboot">[]): readonly Finding[] {
  const machines = [...new Set(readings.flatMap(({ name, needsReboot }) => (needsReboot ? name : [])))];
  if (machines.length === 0) return [];
  const what = `a reboot is due on ${compressNames(machines)}: installed updates are not in effect yet`;
  return [{ ...warning("host.reboot-due", "hosts", what, belt("upgrade hosts")), machines }];
}

/** One `unknown` for each reason why a check left machines out. Pure. */
export function notChecked(
  check: string,
  reasons: Iterable<readonly [machine: string, why: string]>,
  fix?: Fix,
): readonly Finding[] {
  return [...Map.groupBy(reasons, ([, why]) => why)].map(([why, some]) => {
    const machines = some.map(([machine]) => machine);
    return unknown(`${check}.unknown`, machines, `not checked on ${compressNames(machines)}: ${why}`, fix);
  });
}
