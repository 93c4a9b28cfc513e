import { z } from "zod";
import { BeltError } from "../../util/errors.ts";
import type { Client } from "./api/client.ts";
import { isGone } from "./api/gone.ts";
import type { Tenant } from "./locations.ts";
import { optionsOf } from "./options.ts";
import { idTag, sharedTags } from "./tags.ts";

const groupSchema = z.object({
  name: z.string(),
  location: z.string(),
  tags: z.record(z.string(), z.string()).nullish(),
});

/** A resource group. */
export type ResourceGroup = z.infer<typeof groupSchema>;

const resourceSchema = z.object({
  id: z.string(),
  name: z.string(),
  type: z.string(),
  tags: z.record(z.string(), z.string()).nullish(),
});

/** A resource in a resource group. */
export type Resource = z.infer<typeof resourceSchema>;

const groups = "Microsoft.Resources/subscriptions/resourceGroups";

/** A resource group, or `undefined` if the name does not exist. */
export async function findGroup(client: Client, name: string, signal: AbortSignal): Promise<ResourceGroup | undefined> {
  const about = { doing: `read the resource group ${name}`, action: `${groups}/read` };
  return await client
    .read(groupSchema, ({ resources }, options) => resources.resourceGroups.get(name, options), about, signal)
    .catch((error: unknown) => {
      if (isGone(error)) return undefined;
      throw error;
    });
}

/** Creates the cluster's own resource group; an existing one is not changed. */
export async function makeGroup(client: Client, tenant: Tenant, name: string, signal: AbortSignal): Promise<void> {
  const { location, tags, resourceGroup } = optionsOf(tenant.options);
  if (resourceGroup !== undefined) throw noGroup(resourceGroup);
  const about = { doing: `create the resource group ${name}`, action: `${groups}/write` };
  const body = { location, tags: { ...sharedTags(tenant, tags) } };
  await client.write(
    ({ resources }, options) => resources.resourceGroups.createOrUpdate(name, body, options),
    about,
    signal,
  );
}

/** Everything in a resource group; empty if the group does not exist. */
export async function listResources(client: Client, group: string, signal: AbortSignal): Promise<readonly Resource[]> {
  const about = {
    doing: `list the resources in ${group}`,
    action: "Microsoft.Resources/subscriptions/resourceGroups/resources/read",
  };
  return await client
    .list(
      resourceSchema,
      ({ resources }, options) => resources.resources.listByResourceGroup(group, options),
      about,
      signal,
    )
    .catch((error: unknown) => {
      if (isGone(error)) return [];
      throw error;
    });
}

/** Removes a resource group with everything in it, and waits until it is gone. */
export async function removeGroup(client: Client, name: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `remove the resource group ${name}`, action: `${groups}/delete` };
  try {
    const begun = await client.begin(
      "delete",
      ({ resources }, options) => resources.resourceGroups.delete(name, options),
      about,
      signal,
    );
    await begun.end(signal);
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

/** Whether beltkit created a resource group for this cluster. */
export function isOwn({ tags }: ResourceGroup, clusterId: string): boolean {
  return tags?.[idTag] === clusterId;
}

/** The error for a missing resource group of the user's own. */
export function noGroup(name: string): BeltError {
  return new BeltError("provider.refused", `there is no resource group ${name}`, {
    hint: `Create it with az group create --name ${name} --location …, or remove azure.resourceGroup to use one of the cluster's own.`,
  });
}
