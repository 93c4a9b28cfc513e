import type { Machine } from "../../providers/provider.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type ClusterContext, emit } from "../context.ts";
import { type DesiredMachine, optionsOf, plannedMachine } from "../desired.ts";
import { missedFallbacks } from "../kept-defaults.ts";
import type { Requirement } from "../observe/observed.ts";
import type { PlannedFallback, Price } from "../plan/planned.ts";
import { amount, guardPrice, type Pricing } from "./price.ts";

/** The sizes that a new machine may get instead of its own. */
type Choice = Omit<PlannedFallback, "machines">;

/**
 * {@link guardPrice} for machines that are about to be requested. They are returned with only those fallback sizes that stay within
 * the limit even if every machine takes its dearest one.
 */
export async function withinPriceLimit(
  context: Pricing & Pick<ClusterContext, "deps">,
  {
    missing,
    existing,
  }: { readonly missing: readonly DesiredMachine[]; readonly existing: ReadonlyMap<string, Machine> },
  signal: AbortSignal,
): Promise<readonly DesiredMachine[]> {
  const left = await guardPrice(context, existing, signal);
  if (left.size === 0) return missing;
  const { choices, shortfall } = await choicesFor(context, missing, left, signal);
  const cut = [...choices].flatMap(([name, { overLimit }]) => (overLimit.length > 0 ? [name] : []));
  if (cut.length > 0)
    emit(context, {
      event: "note",
      message: `limits.maxHourlyPrice does not cover all fallback sizes for ${compressNames(cut)}; the more expensive sizes are not tried`,
    });
  const enough = amount(Math.ceil(((context.spec.limits.maxHourlyPrice ?? 0) + shortfall) * 100 + 1e-6) / 100);
  return missing.map((machine) => {
    const choice = choices.get(machine.name);
    if (!choice) return machine;
    const { otherSizes, overLimit } = choice;
    const limitHint = `limits.maxHourlyPrice rules out ${overLimit.join(", ")}; ${enough} would allow every fallback.`;
    return { ...machine, otherSizes: otherSizes.map(({ size }) => size), ...(overLimit.length > 0 && { limitHint }) };
  });
}

/** A provider's hint for missing capacity knows nothing of the sizes that the price limit kept from it. */
export function withLimitHint({ limitHint }: DesiredMachine, error: BeltError): BeltError {
  if (limitHint === undefined || error.code !== "provider.capacity") return error;
  const hint = `${limitHint} ${error.hint ?? ""}`.trim();
  return new BeltError(error.code, error.message, { hint, cause: error.cause, retryable: error.retryable });
}

type Requested = ReadonlyMap<string, Promise<Machine>>;

/**
 * Requests the machines of a new swarm, first those whose fallbacks the price limit cuts. If none of them finds capacity, the swarm
 * cannot be completed: the others are then not requested, so nothing is billed.
 */
export function limitedFirst(
  missing: readonly DesiredMachine[],
  request: (some: readonly DesiredMachine[]) => Requested,
): Requested {
  const limited = missing.filter(({ limitHint }) => limitHint !== undefined);
  const others = missing.filter(({ limitHint }) => limitHint === undefined);
  if (limited.length === 0 || others.length === 0) return request(missing);
  const first = request(limited);
  const later = Promise.any(first.values())
    .catch(({ errors }: AggregateError) => {
      const full = errors.find((error: unknown) => isBeltError(error, "provider.capacity"));
      if (!isBeltError(full)) return;
      const message = `not requested, because none of ${compressNames([...first.keys()])} could be created`;
      throw new BeltError(full.code, message, { hint: full.hint ?? "" });
    })
    .then(() => request(others));
  const waiting = others.map(({ name }) => {
    const machine = later.then((made) => made.get(name) ?? Promise.reject(neverRequested(name)));
    machine.catch(() => {}); // handled by the caller that awaits it
    return [name, machine] as const;
  });
  return new Map([...first, ...waiting]);
}

/** The error for a machine that is awaited although nobody requested it. */
export function neverRequested(name: string): BeltError {
  return new BeltError("internal", `${name} was never asked for`);
}

/** The fallback sizes that `up` would allow these new machines; `prices` are those of the whole file. */
export async function fallbacksFor(
  context: Pricing,
  missing: readonly DesiredMachine[],
  prices: readonly Price[],
  signal: AbortSignal,
): Promise<readonly PlannedFallback[]> {
  const { maxHourlyPrice: most = Number.POSITIVE_INFINITY } = context.spec.limits;
  const left = new Map(prices.map(({ currency, hourly }) => [currency, most - hourly]));
  const choices = [...(await choicesFor(context, missing, left, signal)).choices];
  return [...Map.groupBy(choices, ([, choice]) => JSON.stringify(choice)).values()].flatMap((alike) => {
    const choice = alike[0]?.[1];
    if (!choice || choice.otherSizes.length + choice.overLimit.length === 0) return [];
    return [{ ...choice, machines: alike.map(([name]) => name) }];
  });
}

/**
 * The choices by name, for machines that have fallbacks. The first machines get what the limit leaves in each currency. `shortfall` is
 * how much higher the limit must be for all to get their dearest one.
 */
async function choicesFor(
  context: Pricing,
  missing: readonly DesiredMachine[],
  limitLeaves: ReadonlyMap<string, number>,
  signal: AbortSignal,
): Promise<{ readonly choices: ReadonlyMap<string, Choice>; readonly shortfall: number }> {
  const left = new Map(limitLeaves);
  const leftAtWorst = new Map(limitLeaves);
  const choices = new Map<string, Choice>();
  for (const machine of missing) {
    const { plugin, provider } = await context.fleet.open(machine.provider);
    const { defaultSize, otherSizes: listed = [] } = plugin.describe(optionsOf(context, machine));
    if (listed.length === 0) continue;
    const size = machine.size === undefined ? defaultSize : (plugin.sizeOf?.(machine.size) ?? machine.size);
    const fallbacks = listed.filter((other) => other !== size);
    const kind = { provider: machine.provider, size };
    if (!provider.prices) {
      choices.set(machine.name, { ...kind, otherSizes: fallbacks.map((other) => ({ size: other })), overLimit: [] });
      continue;
    }
    const { currency } = provider.prices;
    const sized = [machine, ...fallbacks.map((other) => ({ ...machine, size: other, otherSizes: [] }))];
    const planned = sized.map((one) => plannedMachine(context, one));
    const [own = 0, ...prices] = await provider.prices.hourly(planned, signal);
    // One without a price is not on sale there.
    const priced = fallbacks.flatMap((other, index) => {
      const hourly = prices[index];
      return hourly === undefined ? [] : [{ size: other, hourly }];
    });
    const room = left.get(currency) ?? 0;
    const otherSizes = priced.filter(({ hourly }) => hourly - own <= room);
    const overLimit = priced.flatMap((one) => (otherSizes.includes(one) ? [] : [one.size]));
    const surcharge = (some: typeof priced): number => Math.max(0, ...some.map(({ hourly }) => hourly - own));
    left.set(currency, room - surcharge(otherSizes));
    leftAtWorst.set(currency, (leftAtWorst.get(currency) ?? 0) - surcharge(priced));
    choices.set(machine.name, { ...kind, currency, otherSizes, overLimit });
  }
  return { choices, shortfall: -Math.min(0, ...leftAtWorst.values()) };
}

/** Tells a cluster that is older than the fallbacks of its default size how to get them. */
export function fallbackAdvice(context: Pick<ClusterContext, "spec" | "journal">): readonly Requirement[] {
  return [...Map.groupBy(context.spec.machines, ({ provider }) => provider)].flatMap(([provider, machines]) => {
    const missed = missedFallbacks(context, provider);
    const named = machines.filter(({ size }) => size !== undefined).length;
    if (missed.length === 0 || named === machines.length) return [];
    const also = named === 0 ? "" : "; that list also applies to machines that set their own size";
    const problem = {
      message:
        "this cluster has no fallback sizes: whenever the default size is sold out, machines of that size cannot be created",
      hint: `set otherSizes: [${missed.join(", ")}] in the ${provider} block, or [] for none${also}`,
    };
    return [{ provider, problem }];
  });
}
