import { sizeIn, type Tiers } from "../cloud/catalog.ts";

/** For sizes given as memory, as belt and docker-machine did: what DigitalOcean sells for them today. */
const tiers: Tiers = [
  [512, "s-1vcpu-512mb-10gb"],
  [1024, "s-1vcpu-1gb"],
  [2048, "s-1vcpu-2gb"],
  [4096, "s-2vcpu-4gb"],
  [8192, "s-4vcpu-8gb"],
  [16_384, "s-8vcpu-16gb"],
  [32_768, "g-8vcpu-32gb"],
  [65_536, "g-16vcpu-64gb"],
];

/** The slug of a size. A plain amount of memory means the smallest tier with at least that much. */
export function sizeSlug(size: string): string {
  return sizeIn(tiers, size);
}
