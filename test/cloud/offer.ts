import { amount } from "../../src/core/machines/price.ts";
import type { Plan, Price } from "../../src/core/plan/planned.ts";
import type { Belt } from "./belt.ts";
import { blockOf, diskGiB, nextSizeOf, type Workers, writeClusterFile } from "./files.ts";
import type { TestOptions } from "./options.ts";
import type { Site } from "./site.ts";

/** What the test will create and what that costs, as text. Changes nothing; rejects if `belt up` would refuse a stage. */
export async function offerOf(site: Site, options: TestOptions, belt: Belt, signal: AbortSignal): Promise<string> {
  const planFor = async (workers: Workers): Promise<Plan> => {
    await writeClusterFile(site, options, workers);
    return withoutRefusals(JSON.parse(await belt(["plan", "--json"], signal)));
  };
  const size = nextSizeOf(options);
  const largest = await planFor({ machines: "node[1:2]" });
  const replaced = size === undefined ? undefined : await planFor({ machines: "node1", size });
  const machines = largest.changes.flatMap(({ action, machine }) => (action === "create" ? machine : []));
  const { defaultSize, region, image } = options.plugin.describe(blockOf(options));
  const make = [defaultSize && `of the size ${defaultSize}`, region && `in ${region}`, image && `with ${image}`].filter(
    Boolean,
  );
  return [
    `The test makes the cluster ${site.name} at ${options.plugin.name}, and removes it again. It will:`,
    `  create the machines ${machines.join(", ")} ${make.join(" ")}`,
    ...largest.changes.flatMap(({ subject, reason }) => (subject === "resource" ? `  ${reason}` : [])),
    `node2 exists only while scaling is tested; its disk of ${diskGiB} GiB stays until the end.`,
    `mg1 and a worker are each replaced once${size === undefined ? "" : `, the worker by one of the size ${size}`}.`,
    "",
    `Price with all machines: ${priceText(largest.prices)}`,
    ...(replaced?.prices.length ? [`Price after the replacement: ${priceText(replaced.prices)}`] : []),
    ...(largest.fallbacks?.length ? ["If a size is sold out, belt takes another, which may cost more."] : []),
  ].join("\n");
}

/** The hourly price of a plan. What has no known price is named, and never counted as free. */
export function priceText(prices: readonly Price[]): string {
  const known = prices.filter(({ hourly }) => hourly > 0);
  if (known.length === 0) return "unknown, because the provider tells belt none. All of it may be billed.";
  const unpriced = prices.flatMap(({ unknown, resources = [] }) => [
    ...unknown,
    ...resources.flatMap(({ name, hourly }) => (hourly === undefined ? name : [])),
  ]);
  const sum = known.map(({ hourly, currency }) => `${amount(hourly)} ${currency}`).join(" and ");
  return `${sum} an hour${unpriced.length === 0 ? "" : `, plus the unknown price of ${unpriced.join(", ")}`}.`;
}

function withoutRefusals(plan: Plan): Plan {
  const refusals = [
    ...plan.findings.flatMap(({ kind, byUp, what, fix }) => (kind === "requirement" && !byUp ? [what, fix] : [])),
    ...(plan.blockers ?? []).flatMap(({ message, hint }) => [message, hint]),
  ].filter((line) => line !== undefined);
  if (refusals.length === 0) return plan;
  throw new Error(["belt up would refuse:", ...new Set(refusals)].join("\n"));
}
