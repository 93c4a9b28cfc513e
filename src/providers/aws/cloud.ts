import type { Clock } from "../../util/async/clock.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { unlessCode } from "../cloud/api/fault.ts";
import { safeEndpoint } from "../cloud/endpoint.ts";
import { Inventory, type InventorySource } from "../cloud/inventory.ts";
import { type CloudContext, cloudContext } from "../cloud/waits.ts";
import type { Machine, ProviderContext } from "../provider.ts";
import { type Client, onceSeen, openClient } from "./api/client.ts";
import { notFound } from "./api/errors.ts";
import { loadSdk } from "./api/sdk.ts";
import { Catalog } from "./catalog.ts";
import { Bulk, findInstances, type Instance, instancesOf, terminateInstances } from "./instances.ts";
import { machineOf } from "./map.ts";
import { type AwsOptions, optionsOf } from "./options.ts";
import { ofCluster } from "./tags.ts";

/** What every part of the provider uses. */
export interface Cloud extends CloudContext {
  readonly client: Client;
  readonly catalog: Catalog;
  readonly inventory: Inventory;
  readonly namer: Namer;
  readonly bulk: Bulk;
}

/** The SDK's own variables for another API endpoint, for a proxy. */
const endpointVariables = ["AWS_ENDPOINT_URL_EC2", "AWS_ENDPOINT_URL"] as const;
/** The same for calls about quotas. */
const quotaEndpointVariables = ["AWS_ENDPOINT_URL_SERVICE_QUOTAS", "AWS_ENDPOINT_URL"] as const;
/** The same for the APIs that the SDK gets credentials from. */
const credentialVariables = ["STS", "SSO", "SSO_OIDC", "SIGNIN"].map((service) => `AWS_ENDPOINT_URL_${service}`);

/** The cloud with credentials and region from the cluster file, the environment, or the SDK's own lookup. Calls nothing. */
export function openCloud(context: ProviderContext): Cloud {
  const { clock, random, env, cluster } = context;
  const options: AwsOptions | undefined = cluster?.options === undefined ? undefined : optionsOf(cluster.options);
  endpointIn(env, credentialVariables); // used by the SDK itself
  const endpoint = endpointIn(env, endpointVariables);
  const quotaEndpoint = endpointIn(env, quotaEndpointVariables);
  const settings = { region: options?.region, profile: options?.profile, endpoint, env };
  const client = openClient({ clock, random, endpoint, quotaEndpoint, load: () => loadSdk(settings) });
  return {
    ...cloudContext(context),
    client,
    catalog: new Catalog(client),
    namer: new Namer(client, clock),
    bulk: new Bulk(client, clock),
    inventory: new Inventory(instanceSource(client), clock),
  };
}

/**
 * The endpoint in the first of these variables that is set. @throws BeltError `usage.invalid` for an invalid URL, or one that
 * would send credentials in the clear.
 */
function endpointIn(env: ProviderContext["env"], variables: readonly string[]): string | undefined {
  const endpoints = variables.flatMap((variable) => {
    const text = env[variable] ?? "";
    return text === "" ? [] : [safeEndpoint(variable, text)];
  });
  return endpoints[0];
}

/** Lists instances for the inventory. */
function instanceSource(client: Client): InventorySource {
  const machinesOf = async (instances: readonly Instance[], signal: AbortSignal): Promise<readonly Machine[]> => {
    const region = await client.region(signal);
    return instances.flatMap((instance) => machineOf(instance, region) ?? []);
  };
  return {
    isLate: true,
    list: async (clusterId, signal) => {
      await client.region(signal); // a missing region is reported before missing credentials
      return await machinesOf(await findInstances(client, ofCluster(clusterId), signal), signal);
    },
    find: async (machines, signal) => await machinesOf(await instancesOf(client, machines, signal), signal),
    removeDouble: ({ second }, signal) => terminateInstances(client, [second.id], signal).catch(unlessCode(notFound)),
  };
}

/** How many calls run in parallel. */
const parallel = 4;

/**
 * Gives instances the names shown in the console. Machines are identified without them, so this runs in the background, and an
 * instance that cannot be named keeps the names of its whole call.
 */
export class Namer {
  readonly #client: Client;
  readonly #clock: Clock;
  #work: Promise<unknown> = Promise.resolve();

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Starts naming these machines, and returns. */
  begin(machines: readonly Machine[], signal: AbortSignal): void {
    const naming = mapBounded(machines, parallel, (machine) => this.#name(machine, signal));
    this.#work = Promise.all([this.#work, naming]);
  }

  /** Resolves when all have their names, or cannot get them. */
  async settled(): Promise<void> {
    await this.#work;
  }

  async #name({ id, name }: Machine, signal: AbortSignal): Promise<void> {
    const input = { Resources: [id], Tags: [{ Key: "Name", Value: name }] };
    await onceSeen(this.#clock, signal, () =>
      this.#client.change("createTags", input, `set the Name tag of ${name}`, signal),
    );
  }
}
