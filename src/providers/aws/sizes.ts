import { sizeIn, type Tiers } from "../cloud/catalog.ts";

/** For sizes given as memory, as belt and docker-machine did: what EC2 sells for them today. */
const tiers: Tiers = [
  [512, "t3.nano"],
  [1024, "t3.micro"],
  [2048, "t3.small"],
  [4096, "t3.medium"],
  [8192, "t3.large"],
  [16_384, "t3.xlarge"],
  [32_768, "t3.2xlarge"],
  [65_536, "m7i.4xlarge"],
];

/** The instance type of a size. A plain amount of memory means the smallest tier with at least that much. */
export function instanceType(size: string): string {
  return sizeIn(tiers, size);
}
