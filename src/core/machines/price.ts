import type { Machine } from "../../providers/provider.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type ClusterContext, emit, providerNames } from "../context.ts";
import { type DesiredMachine, optionsOf, plannedMachine } from "../desired.ts";
import type { Price } from "../plan/planned.ts";

type Pricing = Pick<ClusterContext, "fleet" | "journal" | "spec">;

/**
 * The total price of all machines of the cluster file for each currency, without providers that have no prices. An existing machine
 * with a fallback size counts with that.
 */
export async function priceOf(
  context: Pricing,
  existing: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<readonly Price[]> {
  const byProvider = Map.groupBy(context.spec.machines, ({ provider }) => provider);
  const prices = [...byProvider].map(async ([name, machines]): Promise<readonly Price[]> => {
    const { plugin, provider } = await context.fleet.open(name);
    if (!provider.prices) return [];
    const planned = machines.map((machine) => {
      const size = existing.get(machine.name)?.size ?? "";
      const isFallback = plugin.describe(optionsOf(context, machine)).otherSizes?.includes(size);
      return plannedMachine(context, isFallback ? { ...machine, size } : machine);
    });
    const each = await provider.prices.hourly(planned, signal);
    return [
      {
        currency: provider.prices.currency,
        hourly: each.reduce<number>((sum, price) => sum + (price ?? 0), 0),
        unknown: machines.flatMap((machine, index) => (each[index] === undefined ? [machine.name] : [])),
      },
    ];
  });
  const byCurrency = Map.groupBy((await Promise.all(prices)).flat(), ({ currency }) => currency);
  return [...byCurrency].map(([currency, parts]) => ({
    currency,
    hourly: parts.reduce((sum, { hourly }) => sum + hourly, 0),
    unknown: parts.flatMap(({ unknown }) => unknown),
  }));
}

/**
 * Refuses machines that would cost more than the file allows, before the first one is created.
 *
 * @returns what the limit leaves in each currency; empty without a limit.
 * @throws BeltError `guard.budget`, also if the price of a machine is unknown.
 */
export async function guardPrice(
  context: Pricing & Pick<ClusterContext, "deps">,
  existing: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const { maxHourlyPrice: most } = context.spec.limits;
  const left = new Map<string, number>();
  if (most === undefined) return left;
  const unpriced = await withoutPrices(context);
  if (unpriced.length > 0)
    emit(context, {
      event: "note",
      message: `limits.maxHourlyPrice has no effect on ${unpriced.join(", ")}: no prices available`,
    });
  for (const { currency, hourly, unknown } of await priceOf(context, existing, signal)) {
    if (unknown.length > 0)
      throw new BeltError("guard.budget", `the price of ${compressNames(unknown)} is unknown; nothing was created`, {
        hint: "Use a size that the provider has a price for, or remove limits.maxHourlyPrice.",
      });
    if (hourly > most)
      throw new BeltError(
        "guard.budget",
        `${amount(hourly)} ${currency} an hour is more than limits.maxHourlyPrice allows (${amount(most)})`,
        {
          hint: "Raise limits.maxHourlyPrice in the cluster file, or use fewer or smaller machines.",
        },
      );
    left.set(currency, most - hourly);
  }
  return left;
}

/**
 * {@link guardPrice} for machines that are about to be requested. They are returned with only those fallback sizes that stay within
 * the limit even if every machine takes its dearest one. The first machines get what the limit leaves.
 */
export async function withinPriceLimit(
  context: Pricing & Pick<ClusterContext, "deps">,
  {
    missing,
    existing,
  }: { readonly missing: readonly DesiredMachine[]; readonly existing: ReadonlyMap<string, Machine> },
  signal: AbortSignal,
): Promise<readonly DesiredMachine[]> {
  const left = new Map(await guardPrice(context, existing, signal));
  if (left.size === 0) return missing;
  const allowed: DesiredMachine[] = [];
  for (const machine of missing) allowed.push(await withAffordableSizes(context, machine, left, signal));
  const cut = allowed.flatMap(({ name, otherSizes }) => (otherSizes ? [name] : []));
  if (cut.length > 0)
    emit(context, {
      event: "note",
      message: `limits.maxHourlyPrice does not cover all fallback sizes for ${compressNames(cut)}; dearer ones are not tried`,
    });
  return allowed;
}

/** Takes what the machine's dearest affordable fallback adds from `left`. */
async function withAffordableSizes(
  context: Pricing,
  machine: DesiredMachine,
  left: Map<string, number>,
  signal: AbortSignal,
): Promise<DesiredMachine> {
  const { plugin, provider } = await context.fleet.open(machine.provider);
  const { otherSizes: fallbacks = [] } = plugin.describe(optionsOf(context, machine));
  if (!provider.prices || fallbacks.length === 0) return machine;
  const { currency } = provider.prices;
  const sized = [machine.size, ...fallbacks].map((size) => plannedMachine(context, { ...machine, size }));
  const [own = 0, ...prices] = await provider.prices.hourly(sized, signal);
  const room = left.get(currency) ?? 0;
  const extras = prices.map((price) => (price ?? Number.POSITIVE_INFINITY) - own);
  const otherSizes = fallbacks.filter((_, index) => (extras[index] ?? 0) <= room);
  left.set(currency, room - Math.max(0, ...extras.filter((extra) => extra <= room)));
  return otherSizes.length === fallbacks.length ? machine : { ...machine, otherSizes };
}

/** The providers of the file that have no prices. */
async function withoutPrices(context: Pick<ClusterContext, "fleet" | "spec">): Promise<readonly string[]> {
  const names = providerNames(context.spec);
  const providers = await Promise.all(names.map(async (name) => (await context.fleet.open(name)).provider));
  return providers.flatMap(({ name, prices }) => (prices ? [] : [name]));
}

/** An amount of money with as many digits as hourly prices have. */
export function amount(value: number): string {
  return String(Number(value.toFixed(5)));
}
