import { z } from "zod";
import { BeltError } from "../util/errors.ts";
import { parseJson } from "../util/text/json.ts";
import { clusterIdPattern, namePattern } from "../util/text/names.ts";
import { clusterEngineSchema, isShallow, storedPlaceSchema } from "./journal/records.ts";
import { sharedRotationsSchema } from "./keys/rotations.ts";

/** The files of a cluster's `keys` folder that are exported. */
export const keyFiles = ["ssh-former", "ssh", "ssh.pub", "ca.pem", "ca-key.pem", "unlock-key"] as const;

/** Whether one of these files is public, and so never encrypted. */
export function isPublicFile(name: (typeof keyFiles)[number]): boolean {
  return name === "ssh.pub" || name === "ca.pem";
}

/** A list with at most as many items as a cluster has machines; the length is checked before the items. */
const listOf = <T extends z.ZodType>(item: T) => z.array(z.unknown()).max(10_000).pipe(z.array(item));

/** In characters: several times the state of a swarm with 10,000 nodes. */
const longest = 256 * 2 ** 20;

/** The newest version; 2 added clusters that are exported without the key of their authority, 3 the swarm's state, 4 rotations. */
const newest = 4;

const swarm = z.object({
  /** When it was copied: ISO 8601. */
  at: z.iso.datetime(),
  /** The manager that it was copied from, its node, and the address that the other nodes knew it by. */
  machine: z.string().regex(namePattern),
  nodeId: z.string(),
  address: z.string(),
  engineVersion: z.string(),
  /** What the restored manager is unlocked with, if the swarm has autolock. */
  unlockKey: z.string().optional(),
  /** The secrets and configs in the state, by name and id. */
  stored: listOf(z.object({ kind: z.enum(["secret", "config"]), id: z.string(), name: z.string() })).optional(),
  /** The state of its engine: tar, gzip, base64. */
  archive: z.base64(),
});

const schema = z.object({
  version: z.union([z.literal(1), z.literal(2), z.literal(3), z.literal(newest)]),
  name: z.string().regex(namePattern).lowercase(),
  id: z.string().regex(clusterIdPattern),
  swarmId: z.string().optional(),
  /** The text of the cluster file, variables as written: no credential of a cloud is in it. */
  clusterFile: z.string(),
  keys: z.partialRecord(z.enum(keyFiles), z.string()),
  /** The client certificate for the plain docker command, if the authority's key is not included to issue one: PEM. */
  client: z.object({ certificate: z.string(), key: z.string() }).optional(),
  /** When keys were replaced, and on which machines that is not done yet. Without it, the version is one that older programs read. */
  rotations: sharedRotationsSchema.optional(),
  /** The operators with access, for recipients who can create machines. */
  operators: z.string().optional(),
  /**
   * The `--set` values and variables that the cluster was brought up with. Those that name a variable are in `references`.
   */
  given: z
    .object({
      sets: listOf(z.string().refine((word) => !word.includes("${"))),
      env: z.record(z.string(), z.string().nullable()),
      hidden: listOf(z.string()),
    })
    .optional(),
  /** The `--set` values that name a variable. An import keeps none that would let the file read the recipient's credentials. */
  references: listOf(z.string()).optional(),
  /** The values of the file's variables that are credentials, in backups only. A restore uses them, and does not store them. */
  credentials: z.record(z.string(), z.string()).optional(),
  /** The files that the cluster file copies to hosts, by their names in it. */
  files: listOf(z.object({ name: z.string(), text: z.string() })).optional(),
  knownHosts: z.string(),
  activeNode: z.string().trim().regex(namePattern).optional(),
  /** The operators' public keys that the file names, by their position in it. */
  operatorKeys: listOf(z.object({ index: z.int().min(0), text: z.string() })),
  /** The time of the last applied change that the cluster file has had. */
  seenChanges: z.string().optional(),
  /** The keys of each entry of `ssh.authorizedKeys`, as they were last applied. */
  appliedKeys: z.record(z.string(), z.array(z.string()).readonly()).optional(),
  /** The adopted hosts, as stored by their provider. */
  takenHosts: z.string().optional(),
  /** What each provider's machines are made from unless the file names an image. */
  images: z.record(z.string(), z.string()).optional(),
  /** The defaults of each provider's options, as the cluster first used them. */
  defaults: z
    .record(z.string(), z.record(z.string(), z.unknown()))
    .refine((all) => isShallow(all, 32))
    .optional(),
  /** Where balancers, DNS records and disks were made. */
  places: listOf(storedPlaceSchema).optional(),
  /** The port of the swarm's overlay traffic, if it is not the usual one. */
  dataPathPort: z.int().min(1).max(65_535).optional(),
  /** The engine that new machines get. */
  engine: clusterEngineSchema.optional(),
  /** The digest of the applied file that this one is based on, if the cluster is watched. */
  revision: z.string().max(100).optional(),
  /** The machines that existed. */
  made: listOf(z.string().regex(namePattern)),
  /** The state of the swarm, in backups only. */
  swarm: swarm.optional(),
});

/** Everything that an operator needs for a cluster, without cloud credentials. */
export type Bundle = z.infer<typeof schema>;

/** A bundle with the state of the swarm. */
export type Backup = Bundle & { readonly swarm: z.infer<typeof swarm> };

/** Reads a bundle. @throws BeltError `usage.invalid`, `state.newer`. */
export function parseBundle(text: string): Bundle {
  const document: unknown = text.length > longest ? undefined : parseJson(text);
  const version = z.object({ version: z.number() }).safeParse(document);
  if (version.success && version.data.version > newest)
    throw new BeltError("state.newer", "this cluster was exported by a newer version of beltkit", {
      hint: "Use that version, or a newer one.",
    });
  const parsed = schema.safeParse(document);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const what = issue === undefined ? "" : `${issue.path.join(".")}: ${issue.message}`.replace(/^: /, "").slice(0, 200);
  throw new BeltError("usage.invalid", `the file is not an exported cluster: ${what}`, {
    reason: "bad-file",
    hint: "Create one: belt export FILE",
  });
}
