import { inTurn } from "../../util/async/serial.ts";
import type { PlannedMachine } from "../provider.ts";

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
  return isKeptApart(machine, zonesInFile) ? inTurn(all, machine.name) : all;
}

/** Whether several managers are to be created. */
export function hasSeveralManagers(machines: readonly Pick<PlannedMachine, "role">[]): boolean {
  return machines.filter(({ role }) => role === "manager").length > 1;
}
