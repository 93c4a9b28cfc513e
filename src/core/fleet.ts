import type { Machine, Provider, ProviderCluster, ProviderContext, ProviderPlugin } from "../providers/provider.ts";
import type { ProviderRegistry } from "../state/dependencies.ts";
import type { Emit } from "../state/events.ts";
import { Gathering } from "../util/async/concurrency.ts";
import { BeltError } from "../util/errors.ts";
import { guardMethods, inspecting } from "../util/read-only.ts";
import { NodeNames } from "./node-names.ts";

/** An open provider, and its plugin. */
export interface OpenProvider {
  readonly plugin: ProviderPlugin;
  readonly provider: Provider;
}

/** The dependencies for opening providers, and the available providers. */
export type FleetContext = Omit<ProviderContext, "cluster" | "note"> & {
  readonly providers: ProviderRegistry;
  readonly emit: Emit;
};

/** Returns the cluster information for a provider. */
export type ClusterFor = (provider: string) => ProviderCluster;

/** A machine to look up in the provider's list. */
interface Lookup {
  readonly machine: Machine;
  readonly signal: AbortSignal;
  seen?: Machine;
}

/** The methods of providers, and of their resources and drivers, that a dry run may call. */
const readingMethods = [
  ...["check", "advise", "list", "imageId", "clusters", "published", "inspect", "price", "hourly", "read", "follow"],
  ...["fit", "find", "targets", "states", "placeBeside", Symbol.asyncDispose],
];

/** The providers of one cluster, each opened once, at first use. */
export class Fleet implements AsyncDisposable {
  readonly nodeNames: NodeNames;
  /** All machines by name, as they were last listed. */
  lastList: ReadonlyMap<string, Machine> | undefined;
  readonly #context: FleetContext;
  readonly #clusterFor: ClusterFor | undefined;
  #open = new Map<string, Promise<OpenProvider>>();
  #listed: readonly Machine[] | undefined;
  readonly #lookups = new Map<string, Gathering<Lookup>>();

  /** Without `clusterFor`, the providers are opened without a cluster. */
  constructor(context: FleetContext, clusterFor?: ClusterFor, nodeNames: NodeNames = new NodeNames()) {
    this.nodeNames = nodeNames;
    this.#context = context;
    this.#clusterFor = clusterFor;
  }

  /** The same open providers, with a list that was made before in place of theirs. Only for reading, and never disposed. */
  withList(machines: readonly Machine[]): Fleet {
    const fleet = new Fleet(this.#context, this.#clusterFor, this.nodeNames);
    this.nodeNames.noteMachines(machines);
    fleet.#open = this.#open;
    fleet.#listed = machines;
    return fleet;
  }

  /** @throws BeltError `usage.invalid` for an unknown provider. */
  open(name: string): Promise<OpenProvider> {
    const known = this.#open.get(name);
    if (known) return known;
    const opening = this.#openNew(name);
    this.#open.set(name, opening);
    return opening;
  }

  /**
   * All machines of a cluster at the providers in `names`. Commands act only on machines from this list, so a machine of another
   * cluster is refused, even if the provider lists it.
   *
   * @throws BeltError `provider.refused`
   */
  async list(names: readonly string[], clusterId: string, signal: AbortSignal): Promise<readonly Machine[]> {
    if (this.#listed) return this.#listed.filter(({ provider }) => names.includes(provider));
    const lists = await Promise.all(
      names.map(async (name) => (await this.open(name)).provider.list(clusterId, signal)),
    );
    const machines = lists.flat();
    const other = machines.find((machine) => machine.clusterId !== clusterId);
    this.nodeNames.noteMachines(machines);
    if (!other) return machines;
    throw new BeltError(
      "provider.refused",
      `${other.provider} returned ${other.name}, which belongs to another cluster, in the list of this cluster's machines`,
      {
        hint: `The request was for cluster id ${clusterId}, and the answer has ${other.clusterId} (${other.clusterName}); nothing was changed.`,
      },
    );
  }

  /** A machine as its provider lists it now; `undefined` if it is not there. One list serves all who ask while another is under way. */
  async lookAt(machine: Machine, signal: AbortSignal): Promise<Machine | undefined> {
    const lookup: Lookup = { machine, signal };
    const lookups = this.#lookups.getOrInsertComputed(machine.provider, () => new Gathering((some) => this.#see(some)));
    await lookups.add([lookup]);
    return lookup.seen;
  }

  async #see(lookups: readonly Lookup[]): Promise<void> {
    const [first] = lookups;
    if (!first) return;
    const { provider, clusterId } = first.machine;
    const listed = new Map((await this.list([provider], clusterId, first.signal)).map((one) => [one.id, one]));
    for (const lookup of lookups) {
      const seen = listed.get(lookup.machine.id);
      if (seen) lookup.seen = seen;
    }
  }

  async #openNew(name: string): Promise<OpenProvider> {
    const plugin = await loadPlugin(name, this.#context.providers);
    const cluster = this.#clusterFor?.(name);
    const { emit, clock } = this.#context;
    const note = (message: string): void => emit({ event: "note", at: clock.now(), message });
    const provider = await inspecting(() => plugin.open({ ...this.#context, note, ...(cluster ? { cluster } : {}) }));
    return { plugin, provider: guardMethods(provider, readingMethods) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const opened = await Promise.allSettled(this.#open.values());
    for (const one of opened) if (one.status === "fulfilled") await one.value.provider[Symbol.asyncDispose]();
  }
}

/** The plugin of a provider. */
export async function loadPlugin(name: string, providers: ProviderRegistry): Promise<ProviderPlugin> {
  const load = Object.hasOwn(providers, name) ? providers[name] : undefined;
  if (load) return await load();
  const hint = `Available: ${Object.keys(providers).join(", ")}; for any other, install the package beltkit-provider-${name}, or give its path under "providers" in the cluster file.`;
  throw new BeltError("usage.invalid", `there is no provider "${name}"`, { reason: "not-found", hint });
}
