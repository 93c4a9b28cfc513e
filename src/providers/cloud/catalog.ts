import { rotated } from "../../util/async/serial.ts";
import type { Machine, PlannedMachine } from "../provider.ts";

/** The size that a cloud sells for each amount of memory in MiB, smallest first. */
type Tiers = readonly (readonly [mebibytes: number, size: string])[];

/**
 * Translates sizes to their names in a cloud. A plain amount of memory, such as `512mb`, `8192MB` or `4gb`, means the smallest tier with at
 * least that much; everything else is taken as the cloud's own name.
 */
export function sizeByTiers(tiers: Tiers): (size: string) => string {
  return (size) => {
    const [, amount, unit = ""] = /^(\d+)(mb|gb)$/i.exec(size) ?? [];
    if (amount === undefined) return size;
    const mebibytes = Number(amount) * (unit.toLowerCase() === "gb" ? 1024 : 1);
    return tiers.find(([memory]) => memory >= mebibytes)?.[1] ?? size;
  };
}

/** The {@link Machine.release} of the oldest machine that has one. */
export function oldestRelease(machines: readonly Machine[]): string | undefined {
  const named = machines.filter(({ release }) => release !== undefined);
  return named.sort((left, right) => left.createdAt.localeCompare(right.createdAt))[0]?.release;
}

/**
 * Whether a machine is spread over zones although the file names none: managers that fail together take the swarm with them.
 * Workers stay in one zone, where traffic between them costs nothing.
 */
export function isKeptApart({ role }: Pick<PlannedMachine, "role">, zonesInFile: readonly string[]): boolean {
  return role === "manager" && zonesInFile.length === 0;
}

/** All zones, the preferred one first: for a manager without zones in the file, the one whose turn it is. */
export function zonesRoundRobin(
  machine: Pick<PlannedMachine, "name" | "role">,
  zonesInFile: readonly string[],
  all: readonly string[],
): readonly string[] {
  return isKeptApart(machine, zonesInFile) ? rotated(all, machine.name) : all;
}

/** Whether several managers are to be created. */
export function hasSeveralManagers(machines: readonly Pick<PlannedMachine, "role">[]): boolean {
  return machines.filter(({ role }) => role === "manager").length > 1;
}
