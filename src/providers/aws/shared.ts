import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import { removedMeanwhile } from "../cloud/api/explain.ts";
import { unlessCode } from "../cloud/api/fault.ts";
import { storedKey } from "../cloud/keys.ts";
import { nameFor, type Tenant, tenantOf } from "../cloud/names.ts";
import type { ProviderSpec, SharedResources } from "../provider.ts";
import type { Client } from "./api/client.ts";
import { notFound } from "./api/errors.ts";
import type { Cloud } from "./cloud.ts";
import { releaseAddresses } from "./network/addresses.ts";
import { Networks } from "./network/networks.ts";
import {
  compareSecurityGroups,
  ensureSecurityGroups,
  removeSecurityGroups,
  securityGroupNames,
  securityGroupsOf,
} from "./network/security-groups.ts";
import { ownTags } from "./options.ts";
import { clusterTags, ofCluster } from "./tags.ts";

/** What a cluster's machines share: a network, an authorized key, security groups. Removed last, and only what beltkit made. */
export class Shared implements SharedResources {
  readonly networks: Networks;
  readonly #cloud: Cloud;
  readonly #groups = new Map<string, ReadonlyMap<string, string>>();

  constructor(cloud: Cloud) {
    this.#cloud = cloud;
    this.networks = new Networks(cloud);
  }

  async inspect(spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]> {
    const { client } = this.#cloud;
    const zones = await this.#zonesOf(spec, signal);
    const parts = await Promise.all([
      this.networks.inspect(tenantOf(spec), zones, signal),
      // The key itself is created by the first change; until then only its absence can be reported.
      listOwnKeys(client, spec.clusterId, signal).then((keys) =>
        keys.length > 0 ? [] : ["add the cluster's SSH key to the region"],
      ),
      compareSecurityGroups(client, spec, signal).then(({ changes }) => changes),
    ]);
    return parts.flat();
  }

  async ensure(spec: ProviderSpec, signal: AbortSignal): Promise<void> {
    const [line] = await spec.authorizedKeys();
    if (line === undefined) throw new BeltError("internal", "a cluster without a key of its own");
    const zones = await this.#zonesOf(spec, signal);
    await Promise.all([
      ensureKey(this.#cloud.client, spec, line, signal),
      // Security groups are in place before the first machine exists.
      this.networks.ensure(tenantOf(spec), zones, signal).then(async ({ vpcId }) => {
        this.#groups.set(spec.clusterId, await ensureSecurityGroups(this.#cloud, { spec, vpcId }, signal));
      }),
    ]);
  }

  async remove(clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
    this.#groups.delete(clusterId);
    // First, because a network with public addresses cannot be disconnected.
    const addresses = await releaseAddresses(this.#cloud, clusterId, signal);
    const [keys, [groups, networks]] = await Promise.all([
      removeKeys(this.#cloud.client, clusterId, signal),
      removeSecurityGroups(this.#cloud, clusterId, signal).then(
        async (removed) => [removed, await this.networks.remove(clusterId, signal)] as const,
      ),
    ]);
    return [...addresses, ...groups, ...networks, ...keys];
  }

  /** The ids of the security groups on the machines of a group. @throws BeltError `provider.refused` if there is none. */
  async groupsFor(tenant: Tenant, group: string, signal: AbortSignal): Promise<readonly string[]> {
    const { clusterId } = tenant;
    const known = this.#groups.get(clusterId) ?? (await securityGroupsOf(this.#cloud.client, clusterId, signal));
    const ids = securityGroupNames(tenant, group).flatMap((name) => known.get(name) ?? []);
    if (ids.length > 0) {
      this.#groups.set(clusterId, known);
      return ids;
    }
    throw removedMeanwhile("the security group", tenant);
  }

  /** The zones that the machines to be created may be in; none if nothing is to be created. */
  async #zonesOf(spec: ProviderSpec, signal: AbortSignal): Promise<readonly string[]> {
    const { clusterId, clusterName } = spec;
    const blocks = new Map(spec.requests.map(({ options }) => [JSON.stringify(options), options]));
    const all = await Promise.all(
      [...blocks.values()].map((options) => this.networks.zonesFor({ clusterId, clusterName, options }, signal)),
    );
    return [...new Set(all.flat())].sort();
  }
}

const keySchema = z.object({ KeyName: z.string(), PublicKey: z.string().optional() });

/** The cluster's own keys in the region. */
export async function listOwnKeys(
  client: Client,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly z.infer<typeof keySchema>[]> {
  const input = { IncludePublicKey: true, Filters: ofCluster(clusterId) };
  return await client.list(
    "describeKeyPairs",
    input,
    { key: "KeyPairs", item: keySchema, doing: "list key pairs" },
    signal,
  );
}

/** Makes sure that the cluster's own public key is in the region under its name; replaces an older one with this name. */
export async function ensureKey(client: Client, spec: ProviderSpec, line: string, signal: AbortSignal): Promise<void> {
  const name = nameFor(spec);
  const found = (await listOwnKeys(client, spec.clusterId, signal)).find(({ KeyName }) => KeyName === name);
  if (found && (found.PublicKey === undefined || storedKey(found.PublicKey).line === storedKey(line).line)) return;
  if (found) await removeKey(client, name, signal);
  const input = {
    KeyName: name,
    PublicKeyMaterial: Buffer.from(storedKey(line).line),
    TagSpecifications: [{ ResourceType: "key-pair" as const, Tags: [...clusterTags(spec), ...ownTags(spec.options)] }],
  };
  await client
    .change("importKeyPair", input, "import the cluster's SSH key", signal)
    .catch(unlessCode(/^InvalidKeyPair\.Duplicate$/));
}

/** Removes the cluster's own keys from the region. */
export async function removeKeys(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const own = await listOwnKeys(client, clusterId, signal);
  for (const { KeyName } of own) await removeKey(client, KeyName, signal);
  return own.map(({ KeyName }) => `the SSH key ${KeyName}`);
}

async function removeKey(client: Client, KeyName: string, signal: AbortSignal): Promise<void> {
  await client.change("deleteKeyPair", { KeyName }, "remove the cluster's SSH key", signal).catch(unlessCode(notFound));
}
