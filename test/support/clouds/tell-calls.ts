import type { Call } from "./call.ts";
import type { Ledger } from "./ledger.ts";

/** The operations of the granted calls that change something, in their order. */
export function orderIn({ entries }: Ledger): readonly string[] {
  return entries.flatMap(({ call, reply }) => (!isLook(call) && (reply?.status ?? 500) < 300 ? [call.operation] : []));
}

/** How many calls that change something were granted, of each operation. */
export function changesIn(ledger: Ledger): Readonly<Record<string, number>> {
  return countsOf(orderIn(ledger));
}

/** How often each operation is there. */
export function countsOf(operations: readonly string[]): Readonly<Record<string, number>> {
  const byOperation = Map.groupBy(operations, (operation) => operation);
  return Object.fromEntries([...byOperation].map(([operation, some]) => [operation, some.length]));
}

/** Whether a call changes nothing. */
export function isLook({ method, operation }: Call): boolean {
  return method === "GET" || operation.startsWith("Describe") || operation.endsWith("/auth/tokens");
}

/** Calls beside the fewest that the documented API allows, as lines of a table; what has no such number is a look or a poll. */
export function besideLeast(ledger: Ledger, least: Readonly<Record<string, number>>): string {
  const lines = Object.entries(ledger.counts()).map(([operation, count]) => {
    const fewest = least[operation];
    return `  ${operation.padEnd(40)}${String(count).padStart(5)}   ${fewest === undefined ? "looks and polls" : `of at least ${fewest}`}`;
  });
  return `${lines.sort().join("\n")}\n`;
}
