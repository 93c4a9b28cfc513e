import { z } from "zod";
import { unlessGone } from "../cloud/api/fault.ts";
import type { Client } from "./api/client.ts";
import { imageSlug } from "./images.ts";

const sizeSchema = z.object({
  slug: z.string(),
  disk: z.number(),
  price_hourly: z.number(),
  regions: z.array(z.string()),
  available: z.boolean(),
});

const regionSchema = z.object({ slug: z.string(), name: z.string(), available: z.boolean() });

const imageSchema = z.object({
  id: z.int(),
  regions: z.array(z.string()),
  min_disk_size: z.number().nullish(),
  status: z.string().nullish(),
});

const accountSchema = z.object({
  account: z.object({
    droplet_limit: z.int(),
    /** For reserved IPs, which had this name before. Absent for tokens that may not read them. */
    floating_ip_limit: z.int().nullish(),
    status: z.string(),
    status_message: z.string().nullish(),
  }),
});

/** A size on sale. Disk in GiB, price in US dollars. */
export type Size = z.infer<typeof sizeSchema>;
/** A region that has droplets. */
export type Region = z.infer<typeof regionSchema>;
/** An image; its minimum disk size is in GiB. */
export type Image = z.infer<typeof imageSchema>;
/** The account's limits and status. */
export type Account = z.infer<typeof accountSchema>["account"];

/** All sizes. */
export async function listSizes(client: Client, signal: AbortSignal): Promise<readonly Size[]> {
  const about = { doing: "list the sizes", scope: "sizes:read" };
  return await client.list({ path: "/sizes", key: "sizes", item: sizeSchema }, about, signal);
}

/** Whether a size is on sale in a region. */
export function isSoldIn(region: string, size: Size | undefined): boolean {
  return size?.available === true && size.regions.includes(region);
}

/** All regions. */
export async function listRegions(client: Client, signal: AbortSignal): Promise<readonly Region[]> {
  const about = { doing: "list the regions", scope: "regions:read" };
  return await client.list({ path: "/regions", key: "regions", item: regionSchema }, about, signal);
}

/** An image by its slug or id; `undefined` if there is none. */
export async function findImage(client: Client, image: string, signal: AbortSignal): Promise<Image | undefined> {
  const about = { doing: `read the image ${image}`, scope: "image:read" };
  const schema = z.object({ image: imageSchema });
  const path = `/images/${encodeURIComponent(imageSlug(image))}`;
  return await client.read(path, schema, about, signal).then((reply) => reply.image, unlessGone);
}

/** The account that the token belongs to. */
export async function readAccount(client: Client, signal: AbortSignal): Promise<Account> {
  const about = { doing: "read the account", scope: "account:read" };
  return (await client.read("/account", accountSchema, about, signal)).account;
}

/** How many droplets the account has. */
export async function countDroplets(client: Client, signal: AbortSignal): Promise<number> {
  const call = { method: "GET", path: "/droplets", query: { per_page: 1 } } as const;
  const schema = z.object({ meta: z.object({ total: z.int() }) });
  return (await client.send(call, schema, { doing: "count droplets", scope: "droplet:read" }, signal)).meta.total;
}
