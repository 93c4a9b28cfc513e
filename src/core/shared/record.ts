import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { Engine } from "../../swarm/engine.ts";
import { currentFormat, formatLabel, requireKnownFormat } from "../../swarm/format.ts";
import { BeltError } from "../../util/errors.ts";
import { parseJson } from "../../util/text/json.ts";

/*
 * What operators and watchers share lies in the label of a config. Labels can be changed by compare-and-set, and a write to the swarm's
 * own object would fail the lock of another command.
 */
const recordLabel = "belt.watch";

/** The label of the configs with a revision of the cluster file; its value is the digest. */
export const revisionLabel = "belt.revision";

const count = z.int().min(0);
const stamp = { by: z.string(), at: z.string() };

const queuedSchema = z.object({
  id: z.string(),
  at: z.string(),
  key: z.string(),
  state: z.enum(["begins", "ends"]),
  condition: z.string(),
  event: z.enum(["added", "dropped", "ended", "failed", "pruned", "removed"]).optional(),
  outcome: z.string().optional(),
  /** The channels that have not taken it yet. */
  due: z.array(z.string()),
});

/** An alert that waits for a channel. */
export type Queued = Readonly<z.infer<typeof queuedSchema>>;

/** What has been alerted, and what of it is not delivered yet. */
export const ledgerSchema = z.object({
  /** The text of each condition that was alerted, by its subject and stage. */
  alerts: z.record(z.string(), z.string()).default({}),
  /** The id of the watcher that has alerted each subject. */
  owners: z.record(z.string(), z.string()).default({}),
  /** The keys of the alerts that came back with a backup. They may have ended since, so they are told again if they hold. */
  restored: z.array(z.string()).optional(),
  outbox: z.array(queuedSchema).default([]),
});

/** See {@link ledgerSchema}. */
export type Ledger = Readonly<z.infer<typeof ledgerSchema>>;

const attemptSchema = z.object({
  id: z.string(),
  action: z.enum(["start", "restart-engine", "restart", "replace", "create", "add", "remove"]),
  /** The id of its watcher. */
  by: z.string(),
  reason: z.string(),
  /** Why it has failed; absent while that is open. */
  failure: z.string().optional(),
  /** How often this action has failed on the machine. */
  failures: count,
});

/** The last thing that a watcher did to a machine, until that works or is gone. */
export type Attempt = Readonly<z.infer<typeof attemptSchema>>;

const abilitySchema = z.object({
  /** The heartbeat for which it holds: an older belt may take the watcher's place. */
  atMs: z.number(),
  /** How many lists of `addedKeys` it knows, and its format of the journal. */
  keys: count,
  journal: count,
  /** Why it cannot open the applied cluster file. */
  failure: z.string().optional(),
});

/** What a watcher can read. */
export type Ability = Readonly<Omit<z.infer<typeof abilitySchema>, "atMs">>;

/** The releases whose watchers do not say that. */
const abilityOfRelease = { "0.2.0": { keys: 0, journal: 6 }, "0.3.0": { keys: 1, journal: 7 } } as const;

// Earlier versions keep unknown keys only at the top.
const schema = z.lazy(() =>
  z.looseObject({
    /** The cluster file that watchers follow. */
    revision: z.object({ digest: z.string(), ...stamp }).optional(),
    /** The last one with other settings for machines, and when it was replaced. */
    previous: z.object({ digest: z.string(), ...stamp, untilAt: z.string() }).optional(),
    /** A later file that they do not follow, and the machines that it lacks: those are not recreated. */
    withheld: z.object({ ...stamp, why: z.enum(["unproven", "undone"]), without: z.array(z.string()) }).optional(),
    /** Who has paused the watchers. */
    pausedBy: z.string().optional(),
    /** The last heartbeat of each watcher, by a manager's clock. */
    watchers: z.record(z.string(), z.object({ who: z.string(), atMs: z.number() })).default({}),
    abilities: z.record(z.string(), abilitySchema).default({}),
    /** The repairs that were begun since a machine was last well, by its name. `restarted` is a machine's id. */
    tries: z
      .record(z.string(), z.object({ restarts: count, creates: count, restarted: z.string().optional() }))
      .default({}),
    /** The machines whose successors were left drained, because data was lost with them. */
    lostData: z.array(z.string()).default([]),
    attempts: z.record(z.string(), attemptSchema).default({}),
    ...ledgerSchema.shape,
    /** How many alerts were ever queued. Only a restore lowers it. */
    alertCount: count.optional(),
    /** By channel, the watcher that is sending on it, and the alert. */
    sending: z.record(z.string(), z.string()).default({}),
    /** The recreated machines that have yet to get their installed watcher back. */
    reinstall: z.array(z.string()).default([]),
    /**
     * The machines outside the swarm, by name: the id that was last seen running, who stopped it and when, and whether a watcher has yet
     * to finish creating it.
     */
    outside: z
      .record(
        z.string(),
        z.object({ id: z.string().optional(), stopped: z.string().optional(), isUnfinished: z.boolean().optional() }),
      )
      .default({}),
    /** The host keys of machines that a watcher has requested and that are no nodes yet, by name. */
    hostKeys: z.record(z.string(), z.object({ keys: z.array(z.string()), bootstrap: z.array(z.string()) })).default({}),
  }),
);

/** What the operators and watchers of a cluster share through its swarm. */
export type SharedRecord = Readonly<z.infer<typeof schema>>;

type Manager = Pick<Engine, "configs">;

async function read({ configs }: Manager, signal: AbortSignal) {
  const [config] = await configs.list(recordLabel, signal);
  if (config) requireKnownFormat(config, "the watchers' state");
  const parsed = schema.safeParse(config ? parseJson(config.labels[recordLabel] ?? "") : {});
  if (parsed.success)
    return { config, record: config?.labels[formatLabel] ? parsed.data : withOldestWatchers(parsed.data) };
  throw new BeltError("state.damaged", `the swarm's config ${config?.name} cannot be read`, {
    hint: `Remove the config, then run belt up. To remove it: belt docker config rm ${config?.name}`,
  });
}

/** Only 0.2.0 writes the record without a format. If a watcher is newer than that, its next heartbeat ends the mistake. */
function withOldestWatchers(record: SharedRecord): SharedRecord {
  const all = Object.entries(record.watchers).map(([id, { atMs }]) => [
    id,
    { ...abilityOf(record, id, "0.2.0"), atMs },
  ]);
  return { ...record, abilities: Object.fromEntries(all) };
}

/** What a watcher could read at its last heartbeat. */
export function abilityOf(
  { abilities, watchers }: SharedRecord,
  id: string,
  otherwise: keyof typeof abilityOfRelease = "0.3.0",
): Ability {
  const stated = abilities[id];
  return stated && stated.atMs === watchers[id]?.atMs ? stated : abilityOfRelease[otherwise];
}

/** The record; an empty one if the swarm has none. @throws BeltError `state.damaged`, `state.newer` */
export async function readRecord(manager: Manager, signal: AbortSignal): Promise<SharedRecord> {
  return (await read(manager, signal)).record;
}

/** Changes the record, and resolves with it. Only a revision begins one: a watcher must not bring back what `down` has removed. */
export async function updateRecord(
  manager: Manager,
  change: (record: SharedRecord) => Partial<SharedRecord>,
  signal: AbortSignal,
): Promise<SharedRecord> {
  return await despiteConflicts(async () => {
    const { config, record } = await read(manager, signal);
    const changed = schema.parse(JSON.parse(JSON.stringify({ ...record, ...change(record) })));
    if (isDeepStrictEqual(changed, record) || !changed.revision) return record;
    const labels = { ...currentFormat, [recordLabel]: JSON.stringify(changed) };
    if (config) await manager.configs.setLabels(config, labels, signal);
    else await manager.configs.create({ name: "beltkit-watch", labels, data: Buffer.from("See the label.") }, signal);
    return changed;
  });
}

/** Marks the open alerts as those of a backup. @throws BeltError `state.damaged`, `state.newer` */
export async function markAlertsRestored(manager: Manager, signal: AbortSignal): Promise<void> {
  await updateRecord(
    manager,
    ({ alerts }) => (Object.keys(alerts).length > 0 ? { restored: Object.keys(alerts) } : {}),
    signal,
  );
}

/** Removes the record and the revision. No watcher acts without them. @throws BeltError `state.newer` */
export async function withdrawShared({ configs }: Manager, signal: AbortSignal): Promise<void> {
  const all = [...(await configs.list(recordLabel, signal)), ...(await configs.list(revisionLabel, signal))];
  for (const config of all) requireKnownFormat(config, `the config ${config.name}`);
  for (const { id } of all) await configs.remove(id, signal);
}

/** How often a watcher notes that it lives, and how old that note may get, in milliseconds. */
export const heartbeatMs = { every: 60_000, most: 180_000 };

/** The ids of the watchers that live, sorted. The first one does the upkeep. */
export function livingWatchers({ watchers }: SharedRecord, swarmNowMs: number): readonly string[] {
  return Object.entries(watchers)
    .flatMap(([id, { atMs }]) => (swarmNowMs - atMs <= heartbeatMs.most ? [id] : []))
    .sort();
}
