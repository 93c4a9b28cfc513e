import { emit, type ProviderScope, providerNames } from "../context.ts";
import { providerSpec } from "../desired.ts";
import type { SharedChange } from "../observe/observed.ts";
import type { RunResults } from "../run/results.ts";

/** What `ensure` would change at every provider of the file. */
export async function inspectShared(context: ProviderScope, signal: AbortSignal): Promise<readonly SharedChange[]> {
  const changes = providerNames(context.spec).map(async (provider) => {
    const { shared } = (await context.fleet.open(provider)).provider;
    const spec = providerSpec(context, provider, []);
    return ((await shared?.inspect(spec, signal)) ?? []).map((what) => ({ provider, what }));
  });
  return (await Promise.all(changes)).flat();
}

/** Makes these changes to shared resources, even if no machine is created, and reports them. */
export async function keepShared(
  context: ProviderScope,
  due: readonly SharedChange[],
  results: RunResults,
  signal: AbortSignal,
): Promise<void> {
  const byProvider = Map.groupBy(due, ({ provider }) => provider);
  for (const [provider, changes] of byProvider) {
    const { shared } = (await context.fleet.open(provider)).provider;
    const spec = providerSpec(context, provider, []);
    await context.journal.around("share", provider, async () => shared?.ensure(spec, signal));
    results.changed = true;
    for (const { what } of changes) emit(context, { event: "note", message: `${provider}: ${what}` });
  }
}
