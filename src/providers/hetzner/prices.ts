import type { PlannedMachine, PriceList } from "../provider.ts";
import { candidatesFor, type Offers, type Pricing, sizesOf } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import { optionsOf } from "./options.ts";

/** The hourly prices of servers with their public addresses, in the location that is tried first, without tax. */
export function openPrices({ catalog }: Cloud): PriceList {
  return {
    currency: "EUR",
    hourly: async (machines, signal) => {
      if (machines.length === 0) return [];
      const [pricing, offers] = await Promise.all([catalog.pricing(signal), catalog.offers(signal)]);
      return machines.map((machine) => priceOf(machine, pricing, offers));
    },
  };
}

function priceOf(
  machine: PlannedMachine,
  { currency, server_types, primary_ips }: Pricing,
  offers: Offers,
): number | undefined {
  const { region } = optionsOf(machine.options);
  const [size] = sizesOf(machine);
  const zone = offers.locations.find(({ network_zone }) => network_zone === region)?.name;
  // Servers of a retired type are still paid for.
  const [candidate = { size, zone }] = candidatesFor(machine, offers);
  if (currency !== "EUR") return undefined;
  const inLocation = (prices: Pricing["primary_ips"][number]["prices"] = []): number | undefined =>
    prices.find(({ location }) => location === candidate.zone)?.price_hourly.net;
  const server = inLocation(server_types.find(({ name }) => name === candidate.size)?.prices);
  const address = inLocation(primary_ips.find(({ type }) => type === "ipv4")?.prices) ?? 0;
  return server === undefined ? undefined : server + (optionsOf(machine.options).publicAddress ? address : 0);
}
