import { z } from "zod";
import { clusterIdPattern, namePattern } from "../../util/text/names.ts";
import type { KeyPair } from "../provider.ts";
import { imageNames } from "./options.ts";

/** A process that works on a machine, uniquely identified by its start time and the boot that it ran in. */
export const workerSchema = z.object({ pid: z.number(), startTime: z.string(), boot: z.string() });
export type Worker = z.infer<typeof workerSchema>;

/** A network interface; its name is used in paths, and in lines for ip(8) and iptables(8). */
const linkName = z.string().regex(/^[a-z][a-z0-9-]{0,14}$/);

/** The content of `cluster.json`. */
export const clusterSchema = z.object({
  version: z.literal(1),
  clusterId: z.string().regex(clusterIdPattern),
  clusterName: z.string(),
  bridge: linkName,
  subnet: z.string().regex(/^\d+(?:\.\d+){3}\/\d+$/),
  createdAt: z.string(),
});
export type ClusterRecord = Readonly<z.infer<typeof clusterSchema>>;

/**
 * The content of `machine.json`. It is written before anything of the machine is created on the host, and removed after all of it
 * is gone. The id names the machine's network namespace, its link and its cgroup.
 */
export const machineSchema = z.object({
  version: z.literal(1),
  id: linkName,
  name: z.string().regex(namePattern),
  group: z.string(),
  clusterId: z.string().regex(clusterIdPattern),
  clusterName: z.string(),
  image: z.enum(imageNames),
  size: z.string(),
  region: z.string(),
  address: z.string().regex(/^(?:\d+(?:\.\d+){3})?$/),
  hostKey: z.string(),
  createdAt: z.string(),
  specHash: z.string(),
  /** `making` until the first boot, `removing` as soon as its removal has started. */
  phase: z.enum(["making", "made", "removing"]),
  /** The process that is creating it. */
  worker: workerSchema.optional(),
});
export type MachineRecord = Readonly<z.infer<typeof machineSchema>>;

/** The content of `image.json`. */
export const imageSchema = z.object({
  version: z.literal(1),
  name: z.string().regex(namePattern),
  base: z.string().regex(namePattern).optional(),
  engine: z.string().optional(),
  bytes: z.number(),
  createdAt: z.string(),
});
export type ImageRecord = Readonly<z.infer<typeof imageSchema>>;

/** What is written to a machine's file system before its first boot, and not stored in any record. */
export interface Seed {
  readonly hostKey: KeyPair;
  readonly authorizedKeys: readonly string[];
}
