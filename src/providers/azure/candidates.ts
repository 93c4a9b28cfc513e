import { isKeptApart, zonesRoundRobin } from "../cloud/catalog.ts";
import type { PlannedMachine } from "../provider.ts";
import { type Size, sizeNamed } from "./catalog.ts";
import { defaultSize, optionsOf } from "./options.ts";

/** One way to create a machine: a size and a zone. Without a zone, Azure chooses the host. */
export interface Candidate {
  readonly size: string;
  readonly zone: string | undefined;
}

/** What is used instead of the default size if the file names nothing: as many cores and as much memory, on other hardware. */
const likeDefault: readonly string[] = ["Standard_B2as_v2", "Standard_D2as_v5", "Standard_D2s_v5"];

/**
 * All ways in which the file allows a machine to be created, the best first: its own size in its assigned zone, then in the other
 * zones, then the other sizes. Managers without zones in the file are spread over the zones that offer their size.
 */
export function candidatesFor(machine: PlannedMachine, onSale: readonly Size[]): readonly [Candidate, ...Candidate[]] {
  const { zones } = optionsOf(machine.options);
  const zonesOf = (size: string): readonly (string | undefined)[] => {
    const offered = isKeptApart(machine, zones) ? (sizeNamed(onSale, size)?.zones ?? []) : zones;
    return offered.length === 0 ? [undefined] : zonesRoundRobin(machine, zones, offered);
  };
  const [best, ...rest] = sizesFor(machine, onSale).flatMap((size) => zonesOf(size).map((zone) => ({ size, zone })));
  return [best ?? { size: requestedSize(machine), zone: undefined }, ...rest];
}

/** The sizes that a machine may have, the preferred one first. Those that beltkit chooses itself are on sale, if any is. */
export function sizesFor(machine: PlannedMachine, onSale: readonly Size[]): readonly string[] {
  const { otherSizes, zones } = optionsOf(machine.options);
  const size = requestedSize(machine);
  if (size !== defaultSize || otherSizes.length > 0) return [size, ...otherSizes];
  const open = onSale.filter((one) => one.isSold && zones.every((zone) => one.zones.includes(zone)));
  const usable = [defaultSize, ...likeDefault].filter((name) => open.some((one) => one.name === name));
  return usable.length > 0 ? usable : [size];
}

/** The size that the file requests for a machine, or the default one. */
export function requestedSize({ size, options }: Pick<PlannedMachine, "size" | "options">): string {
  return size ?? optionsOf(options).size;
}
