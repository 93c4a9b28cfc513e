import { z } from "zod";
import { parsePublicKey, publicKeyLine } from "../../ssh/public-key.ts";
import { BeltError } from "../../util/errors.ts";
import { nameFor } from "../cloud/names.ts";
import type { ProviderSpec } from "../provider.ts";
import { unlessCode, unlessGone } from "./api/codes.ts";
import type { Client } from "./client.ts";
import { ownTags } from "./options.ts";
import { clusterIdKey, clusterTags } from "./tags.ts";

const keySchema = z.object({ KeyName: z.string(), PublicKey: z.string().optional() });

type KeyPair = z.infer<typeof keySchema>;

/** The name of a cluster's key in the region. */
export function keyName(cluster: Pick<ProviderSpec, "clusterId" | "clusterName">): string {
  return nameFor(cluster);
}

/** The cluster's own keys in the region. */
export async function listOwnKeys(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly KeyPair[]> {
  const about = { doing: "list key pairs", action: "DescribeKeyPairs" };
  const schema = z.object({ KeyPairs: z.array(keySchema).default([]) });
  const input = { IncludePublicKey: true, Filters: [{ Name: `tag:${clusterIdKey}`, Values: [clusterId] }] };
  return (await client.call(schema, (ec2, options) => ec2.describeKeyPairs(input, options), about, signal)).KeyPairs;
}

/** Makes sure that the cluster's own public key is in the region under its name; replaces an older one with this name. */
export async function ensureKey(client: Client, spec: ProviderSpec, line: string, signal: AbortSignal): Promise<void> {
  const name = keyName(spec);
  const found = (await listOwnKeys(client, spec.clusterId, signal)).find(({ KeyName }) => KeyName === name);
  if (found && (found.PublicKey === undefined || bareLine(found.PublicKey) === bareLine(line))) return;
  if (found) await removeKey(client, name, signal);
  const about = { doing: "import the cluster's SSH key", action: "ImportKeyPair" };
  const input = {
    KeyName: name,
    PublicKeyMaterial: Buffer.from(bareLine(line)),
    TagSpecifications: [{ ResourceType: "key-pair" as const, Tags: [...clusterTags(spec), ...ownTags(spec.options)] }],
  };
  await client
    .call(z.unknown(), (ec2, options) => ec2.importKeyPair(input, options), about, signal)
    .catch(unlessCode(/^InvalidKeyPair\.Duplicate$/));
}

/** Removes the cluster's own keys from the region. */
export async function removeKeys(client: Client, clusterId: string, signal: AbortSignal): Promise<readonly string[]> {
  const own = await listOwnKeys(client, clusterId, signal);
  for (const { KeyName } of own) await removeKey(client, KeyName, signal);
  return own.map(({ KeyName }) => `the SSH key ${KeyName}`);
}

async function removeKey(client: Client, KeyName: string, signal: AbortSignal): Promise<void> {
  const about = { doing: "remove the cluster's SSH key", action: "DeleteKeyPair" };
  await client
    .call(z.unknown(), (ec2, options) => ec2.deleteKeyPair({ KeyName }, options), about, signal)
    .catch(unlessGone);
}

function bareLine(line: string): string {
  const key = parsePublicKey(line);
  if (key) return publicKeyLine(key);
  throw new BeltError("usage.invalid", "an authorized public key is not valid", {
    hint: "Check the files in ssh.authorizedKeys: each line must have a type, the key, and a comment.",
  });
}
