import { sizeIn, type Tiers } from "../cloud/catalog.ts";

/** For sizes given as memory: the cheapest x86 server type with that much. Source: Hetzner's price list. */
const tiers: Tiers = [
  [4096, "cx23"],
  [8192, "cx33"],
  [16_384, "cx43"],
  [32_768, "cx53"],
  [65_536, "ccx43"],
];

/** The server type of a size. A plain amount of memory means the smallest tier with at least that much. */
export function serverType(size: string): string {
  return sizeIn(tiers, size);
}
