import type { PriceList } from "../provider.ts";
import { isSoldIn } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { optionsOf, sizesOf } from "./options.ts";

/** The hourly prices of droplets, from the API's list of sizes: of the first size that is on sale, or else of their own. */
export function openPrices(cloud: Cloud): PriceList {
  return {
    currency: "USD",
    hourly: async (machines, signal) => {
      if (machines.length === 0) return [];
      const bySlug = new Map((await cloud.sizes(signal)).map((size) => [size.slug, size]));
      return machines.map((machine) => {
        const { region } = optionsOf(machine.options);
        const sizes = sizesOf(machine).map((slug) => bySlug.get(slug));
        return (sizes.find((size) => isSoldIn(region, size)) ?? sizes[0])?.price_hourly;
      });
    },
  };
}
