import type { Machine } from "../../providers/provider.ts";
import type { WantedMake } from "../observe/observed.ts";

const keys = ["image", "size", "region"] as const;

/** Whether this difference is one of the size, which a machine can change. */
export function isOfSize(difference: string): boolean {
  return difference.startsWith("size ");
}

/**
 * How a machine differs from the cluster file, as phrases: `image is debian-12, should be debian-13`. Values that the provider
 * does not report are not compared.
 */
export function driftOf(machine: Machine, desired: WantedMake): readonly string[] {
  return differing(machine, desired).map((key) => `${key} is ${machine[key]}, should be ${desired[key]}`);
}

/** {@link driftOf} without words: each key, its value, and the one that it should have. */
export function driftValues(machine: Machine, desired: WantedMake): readonly string[] {
  return differing(machine, desired).flatMap((key) => [key, machine[key], desired[key]]);
}

/** What a machine is where it differs from the cluster file: `image debian-12 and size 1gb`. */
export function formerMake(machine: Machine, desired: WantedMake): string {
  return differing(machine, desired)
    .map((key) => `${key} ${machine[key]}`)
    .join(" and ");
}

/** The part of a {@link formerMake} that the machine of this name does not have now; empty if it has all of it. */
export function missingMake(former: string, machine: WantedMake): string {
  const now = keys.map((key) => `${key} ${machine[key]}`);
  return former
    .split(" and ")
    .filter((part) => !now.includes(part))
    .join(" and ");
}

function differing(machine: Machine, desired: WantedMake): readonly (typeof keys)[number][] {
  const sizes = [desired.size, ...(desired.otherSizes ?? [])];
  const has = {
    image: [machine.release, machine.imageId].includes(desired.image) ? desired.image : machine.image,
    size: sizes.some((size) => size === machine.size || size === machine.resolvedSize) ? desired.size : machine.size,
    region: machine.region,
  };
  return keys.filter((key) => has[key] !== "" && desired[key] !== "" && has[key] !== desired[key]);
}
