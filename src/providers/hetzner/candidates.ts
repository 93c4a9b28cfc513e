import { zonesRoundRobin } from "../cloud/catalog.ts";
import type { PlannedMachine } from "../provider.ts";
import type { Offers } from "./catalog.ts";
import { optionsOf } from "./options.ts";
import { serverType } from "./sizes.ts";

/** One way to create a machine: a server type, a location, and the address reserved there, if any. */
export interface Candidate {
  readonly size: string;
  readonly zone: string;
  readonly addressId?: number;
}

/** The server types that the file allows for a machine, its own first. */
export function sizesOf({ size, options }: PlannedMachine): readonly string[] {
  const { size: usual, otherSizes } = optionsOf(options);
  return [...new Set([size ?? usual, ...otherSizes].map(serverType))];
}

/**
 * All ways in which the file allows a machine to be created, the best first: its own size in its location, then in the other
 * locations that have it, then the other sizes. Managers without zones in the file take the locations in turn.
 */
export function candidatesFor(machine: PlannedMachine, { locations, types }: Offers): readonly Candidate[] {
  const { zones, region } = optionsOf(machine.options);
  const inRegion = locations.flatMap(({ name, network_zone }) => (network_zone === region ? [name] : []));
  const allowed = zones.length > 0 ? zones.filter((zone) => inRegion.includes(zone)) : inRegion;
  const ordered = zonesRoundRobin(machine, zones, allowed);
  return sizesOf(machine).flatMap((size) => {
    const sold = types.find(({ name }) => name === size)?.locations.map(({ name }) => name) ?? [];
    return ordered.flatMap((zone) => (sold.includes(zone) ? [{ size, zone }] : []));
  });
}
