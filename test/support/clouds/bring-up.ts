import type { MachineRequest, Provider, ProviderPlugin, SharedResources } from "../../../src/providers/provider.ts";
import { mapBounded } from "../../../src/util/async/concurrency.ts";
import { machinesIn, signal, specOf } from "../cloud-requests.ts";
import type { Rig } from "./all.ts";

/** What the machines of a provider share. */
export function sharedBy({ shared }: Provider): SharedResources {
  if (!shared) throw new Error("its machines share nothing");
  return shared;
}

/** Makes machines as the layer above does, batch by batch with one list a poll for all of them; resolves with the number of polls. */
export async function bringUp(
  rig: Pick<Rig, "provider" | "network">,
  plugin: ProviderPlugin,
  wanted: readonly MachineRequest[],
  until = signal,
): Promise<number> {
  const { provider, network } = rig;
  await sharedBy(provider).ensure(specOf(wanted), until);
  await provider.list("c1", until);
  const { batch, parallel, pollMs } = plugin.pace;
  const batches = Array.from({ length: Math.ceil(wanted.length / batch) }, (_, i) =>
    wanted.slice(i * batch, (i + 1) * batch),
  );
  const making = mapBounded(batches, parallel, async (some) => machinesIn(await provider.create(some, until)));
  for (let polls = 1; polls < 1000; polls += 1) {
    await network.clock.sleep(pollMs, until);
    const running = (await provider.list("c1", until)).filter(({ state }) => state.kind === "running");
    if (running.length < wanted.length) continue;
    for (const result of await making) if (result.status === "rejected") throw result.reason;
    return polls;
  }
  throw new Error("they never ran");
}

/** The operations that changed something, in their order, each once. */
export const changesIn = ({ fake }: Rig): readonly string[] => [
  ...new Set(
    fake.ledger
      .calls()
      .flatMap(({ call }) => (/^(Describe|GET )|oauth2|auth\/tokens/.test(call.operation) ? [] : call.operation)),
  ),
];

/** How many things of each kind there are: ids differ from one account to the next. */
export function shapeOf(left: object): object {
  return Object.fromEntries(Object.entries(left).map(([kind, all]) => [kind, Array.isArray(all) ? all.length : all]));
}
