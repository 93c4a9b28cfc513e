import { unescape as unescapeTag } from "node:querystring";
import { z } from "zod";
import { emit, type LiveCluster } from "../../../core/context.ts";
import { proxyExports } from "../../../core/hosts/steps/proxy.ts";
import { type Fields, field, mustRunScript } from "../../../core/hosts/steps/script.ts";
import { newerFormat } from "../../../swarm/format.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { inspecting, isReadOnly } from "../../../util/read-only.ts";
import { parseJson } from "../../../util/text/json.ts";
import { type Job, runJob, withBridge } from "../job.ts";
import type { VolumeHost } from "../volume-host.ts";
import { boundedRestic, stalled } from "./stall.ts";
import type { Store } from "./store.ts";
import { storeHint } from "./store-hints.ts";

const methods = ["idle", "stop", "dump", "live"] as const;

/** One backup of one volume: a snapshot of restic's. */
export interface VolumeBackup {
  readonly id: string;
  /** The name of a volume; `SERVICE:/TARGET` for a bind mount; `SERVICE:dump` for a dump that stands for neither. */
  readonly volume: string;
  readonly cluster: string;
  readonly node: string;
  readonly machineId: string;
  /** That machine's processor, such as `arm64`. Older backups lack it. */
  readonly architecture?: string | undefined;
  /** When its command began, in ISO 8601: the same for all volumes that were backed up together. */
  readonly at: string;
  /** `idle`: nothing ran with the volume; `stop`: its services were stopped; `dump`: the output of a command; `live`: files in use. */
  readonly method: (typeof methods)[number];
  /** What the volume took on its disk. */
  readonly bytes: number;
  /** The size of the dump or of the files, before restic compresses them. Older backups lack it. */
  readonly storedBytes?: number | undefined;
  /** Set if it has collapsed from this size, in bytes, and nobody has accepted that. */
  readonly shrunkFrom?: number | undefined;
  /** For a dump or a bind mount: the service, and where it mounts the data. */
  readonly service?: string | undefined;
  readonly target?: string | undefined;
  /** For a bind mount: its path on the machine. */
  readonly hostPath?: string | undefined;
  /** For a bind mount that several services write: its other names. */
  readonly aliases?: readonly string[] | undefined;
}

/** A snapshot has this tag until belt knows that it is whole. restic also stores one of a dump that broke off. */
export const draftTag = "belt-draft";
export const wholeTag = "belt";

/** The version of a snapshot's tags and layout; without the tag `format` it is 1. */
const format = 1;

const snapshotsSchema = z
  .array(
    z.object({
      id: z.string().regex(/^[0-9a-f]{64}$/),
      hostname: z.string().default(""),
      tags: z.array(z.string()).nullish(),
    }),
  )
  .nullable();
const escaped = z.string().transform((text) => unescapeTag(text));
const tagsSchema = z.object({
  // Versions that know only volumes pass over a name with a colon, so they neither restore nor remove such a backup.
  volume: escaped.pipe(z.string().regex(/^\w[\w.-]*(?::dump|:\/\P{Cc}*)?$/u)),
  cluster: z.string(),
  machineId: z.string(),
  architecture: z.string().optional(),
  at: z.iso.datetime(),
  method: z.enum(methods),
  bytes: z.coerce.number(),
  storedBytes: z.coerce.number().optional(),
  shrunkFrom: z.coerce.number().optional(),
  service: z.string().optional(),
  target: escaped.optional(),
  hostPath: escaped.optional(),
  aliases: z
    .string()
    .transform((text) => text.split("+").map((one) => unescapeTag(one)))
    .optional(),
});

/** The flags that describe a draft. */
export function draftFlags({ node, ...tags }: Omit<VolumeBackup, "id">): string {
  const escapeTag = (text: string): string => text.replace(/[%,+"\s]/g, encodeURIComponent);
  const textOf = (key: string, value: unknown): string =>
    key === "machineId" ? String(value) : [value].flat().map(String).map(escapeTag).join("+");
  const given = Object.entries({ ...tags, format }).filter(([, value]) => value !== undefined);
  const all = [draftTag, ...given.map(([key, value]) => `${key}=${textOf(key, value)}`)];
  return `--host ${quoteArgument(node)} --tag ${quoteArgument(all.join())}`;
}

/** belt's snapshots in a store, the newest first. */
export interface Listing extends Readonly<Record<"backups" | "drafts", readonly VolumeBackup[]>> {
  /** Set if a backup is in a newer format. Neither list has such snapshots. */
  readonly newer: BeltError | undefined;
}

/** Reads the tags of snapshots. Pure. */
export function listingOf(snapshots: z.infer<typeof snapshotsSchema>, store: string): Listing {
  const all = (snapshots ?? []).map(({ id: long, hostname: node, tags }) => {
    const [id, values] = [long.slice(0, 8), Object.fromEntries((tags ?? []).map((one) => one.split(/=(.*)/, 2)))];
    const newer = newerFormat(values["format"], format, `the backup ${id} in ${store}`);
    const { data } = tagsSchema.safeParse(values);
    return { tags, newer, backup: data && !newer && { id, node, ...data } };
  });
  const having = (tag: string): readonly VolumeBackup[] =>
    all
      .flatMap(({ tags, backup }) => (tags?.includes(tag) && backup) || [])
      .sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  const { newer } = all.find((one) => one.newer && one.tags?.includes(wholeTag)) ?? {};
  return { backups: having(wholeTag), drafts: having(draftTag), newer };
}

const lockPatienceMs = 180_000;
const locked = "is locked by a restic";

/** restic on one machine, with the cluster's repository. */
export class Restic {
  readonly #context: LiveCluster;
  readonly #store: Store;
  readonly #peers: readonly VolumeHost[];
  readonly host: VolumeHost;

  /** @param peers the machines that may have left a lock. Only its own machine can tell that a lock's process has ended. */
  constructor(context: LiveCluster, store: Store, host: VolumeHost, peers: readonly VolumeHost[] = []) {
    [this.#context, this.#store, this.host, this.#peers] = [context, store, host, peers];
  }

  /**
   * Runs a job in which `restic` is called once. It fails if that stalls: see {@link boundedRestic}.
   *
   * @param patienceMs how long it is repeated while another restic has locked the repository.
   */
  async run(job: Job, signal: AbortSignal, patienceMs = lockPatienceMs): Promise<Fields> {
    const { clock, random } = this.#context.deps;
    const untilMs = clock.elapsed() + patienceMs;
    for (;;)
      try {
        return await this.#runOnce(job, signal);
      } catch (cause) {
        if (!isBeltError(cause, "volume.failed") || !/already locked|`unlock` command/.test(cause.message)) throw cause;
        const [, holder = "another host"] = /by PID \d+ on (\S+)/.exec(cause.message) ?? [];
        const what = `${this.#store.name} ${locked} on ${holder}`;
        if (clock.elapsed() >= untilMs)
          throw new BeltError("volume.failed", `${this.host.name}: cannot ${job.title}: ${what}`, {
            hint: "Run the same command again when that has ended. The lock of a host that was lost expires after 30 minutes.",
            cause,
          });
        const peer = this.#peers.find(({ name, node }) => (node?.hostname ?? name) === holder);
        if (peer) await new Restic(this.#context, this.#store, peer).#unlock(signal);
        emit(this.#context, { event: "note", message: `waiting: ${what}` });
        await clock.sleep(10_000 * (1 + random()), signal);
      }
  }

  async #runOnce({ title, text }: Job, signal: AbortSignal): Promise<Fields> {
    const { connection } = this.host.session;
    const { setup, folder } = this.#store;
    let [served, told] = [0, 0];
    const hasAdvanced = (): boolean => {
      const before = told;
      told = served;
      return served > before;
    };
    const run = async (bridge: string, inner: AbortSignal): Promise<Fields> => {
      // The cache holds only what is encrypted.
      const whole = `${proxyExports(this.#context.spec.engine)}
option=${bridge && quoteArgument(`rclone.program=${bridge}`)}
${setup.reveal()}
export RESTIC_CACHE_DIR=/var/cache/beltkit-restic
${boundedRestic}
${text}`;
      return (await runJob(this.#context, connection, { title, text: whole, hasAdvanced }, inner)).fields;
    };
    try {
      if (folder === undefined) return await run("", signal);
      const { serveFolder } = await import("./folder-server.ts");
      return await withBridge(
        connection,
        (stream, inner) => serveFolder(folder, stream, inner, () => served++),
        run,
        signal,
      );
    } catch (cause) {
      if (isStall(cause))
        throw new BeltError("volume.failed", cause.message.replace(/(no progress for \d+ s[^;]*).*/, "$1"), {
          hint: `Check that ${this.#store.name} answers, then run the same command again.`,
          cause,
        });
      if (isBeltError(cause) && cause.message.includes("unsupported repository version"))
        throw new BeltError("volume.failed", `${this.host.name}: ${tooOld} in ${this.#store.name}`, {
          hint: `Install a current restic on ${this.host.name} as /usr/local/bin/restic, then run the same command again.`,
          cause,
        });
      const hint = isBeltError(cause, "volume.failed") && storeHint(cause.message);
      if (hint) throw new BeltError("volume.failed", messageOf(cause), { hint, cause });
      if (!isBeltError(cause) || !cause.message.includes("wrong password")) throw cause;
      throw new BeltError("volume.failed", `this cluster's key does not open the repository in ${this.#store.name}`, {
        hint: "If it is another cluster's, set BELT_VOLUME_KEY to what belt volume key prints there, or name another place in backup.volumes.to.",
        cause,
      });
    }
  }

  /** Makes a repository that all `writers` can open if there is none, and removes the locks that killed commands have left on this machine. */
  async prepare(writers: readonly Restic[], signal: AbortSignal): Promise<void> {
    const { name } = this.#store;
    await this.host.install("restic", signal);
    try {
      await this.#unlock(signal);
    } catch (error) {
      if (!isAbsent(error)) throw error;
      const areOld = writers.length > 1 ? await forAll(writers, (one) => one.#lacksFormat2(signal)) : [];
      const option = areOld.includes(true) && !areOld[writers.indexOf(this)] ? "--repository-version 1" : "";
      await this.run({ title: `create a repository in ${name}`, text: `limit=60; restic init ${option}` }, signal);
      emit(this.#context, {
        event: "note",
        message: `created a restic repository in ${name}. Its key goes with the cluster's folder, so keep a backup of the cluster too: belt backup`,
      });
    }
  }

  async #unlock(signal: AbortSignal): Promise<void> {
    const { name } = this.#store;
    await this.#runOnce({ title: `open ${name}`, text: "limit=60; restic unlock" }, signal).catch((cause: unknown) => {
      const [, why] = /Remove\(<lock\/[^:]*: ([^;]*)/.exec(messageOf(cause)) ?? [];
      if (!why) throw cause;
      throw new BeltError("volume.failed", `${name} ${locked} that has ended, and does not delete that lock: ${why}`, {
        hint: `Let the store's credentials delete in ${name}/locks, then run the same command again.`,
        cause,
      });
    });
  }

  /** Before 0.14, restic knows only the format without compression. A machine that cannot tell fails in its own turn. */
  async #lacksFormat2(signal: AbortSignal): Promise<boolean> {
    const script = { title: "read restic's version", text: 'say version "$(restic version)"' };
    try {
      await this.host.install("restic", signal);
      return /^restic 0\.(\d|1[0-3])\./.test(
        field(await mustRunScript(this.host.session.connection, script, signal), "version"),
      );
    } catch (error) {
      if (signal.aborted || !isBeltError(error)) throw error;
      return false;
    }
  }

  /** Whether the store lacks files that its index or a snapshot names. The content of files is not read. */
  async isDamaged(signal: AbortSignal): Promise<boolean> {
    const text = `restic check --quiet --with-cache >"$job/out" 2>&1 && exit
grep -q 'repository contains errors' "$job/out" || { tail -n 4 "$job/out"; exit 1; }
say damaged yes`;
    return (await this.run({ title: `check ${this.#store.name}`, text }, signal)).has("damaged");
  }

  /** Makes the index forget what the store has lost, so that a backup stores that again, and does not refer to it. */
  async repairIndex(signal: AbortSignal): Promise<void> {
    const text = `if command restic help | grep -q '^ *repair '; then restic repair index --quiet; else restic rebuild-index --quiet; fi`;
    await this.run({ title: `repair the index of ${this.#store.name}`, text }, signal);
  }

  /** Those of these snapshots that need something which the index lacks. Halves are asked, since each call takes a second. */
  async damagedAmong(some: readonly VolumeBackup[], signal: AbortSignal): Promise<readonly VolumeBackup[]> {
    if (some.length === 0) return [];
    const text = `restic stats --no-lock --mode raw-data ${some.map(({ id }) => id).join(" ")} >"$job/out" 2>&1 && exit
grep -qE '(id|blob|tree) [^ ]+ not found' "$job/out" || { tail -n 4 "$job/out"; exit 1; }
say damaged yes`;
    if (!(await this.run({ title: "find the damaged backups", text }, signal)).has("damaged")) return [];
    if (some.length === 1) return some;
    const half = Math.ceil(some.length / 2);
    return [
      ...(await this.damagedAmong(some.slice(0, half), signal)),
      ...(await this.damagedAmong(some.slice(half), signal)),
    ];
  }

  /** belt's snapshots. */
  async list(signal: AbortSignal): Promise<Listing> {
    await this.host.install("restic", signal);
    const title = `list the backups in ${this.#store.name}`;
    // Without their statistics, twice as many fit into what a command may print. No heartbeat can break a short line.
    const text = `restic snapshots --no-lock ${isReadOnly() ? "--no-cache " : ""}--json --tag ${wholeTag} --tag ${draftTag} >"$job/list" &&
  sed 's/,"summary":{[^}]*}//g' "$job/list" | base64 -w 4000 | while read -r part; do say list "$part"; done`;
    const fields = await inspecting(() => this.run({ title, text }, signal)).catch((error: unknown) => {
      if (!isAbsent(error)) throw error;
    });
    const { success, data } = snapshotsSchema.safeParse(
      fields ? parseJson(String(Buffer.from(fields.get("list")?.join("") ?? "", "base64"))) : [],
    );
    if (!success)
      throw new BeltError(
        "volume.failed",
        `${this.host.name}: cannot ${title}: restic's reply is no list of snapshots`,
      );
    return listingOf(data, this.#store.name);
  }
}

/** Whether restic was ended because it made no progress. */
export function isStall(error: unknown): error is BeltError {
  return isBeltError(error, "volume.failed") && error.message.includes(stalled);
}

/** Whether another restic has kept the repository locked for longer than belt waits. */
export function isLocked(error: unknown): boolean {
  return isBeltError(error, "volume.failed") && error.message.includes(locked);
}

const tooOld = "its restic is too old for the format of the repository";

/** Whether a machine's restic cannot open the repository, which that of another machine may. */
export function isTooOld(error: unknown): boolean {
  return isBeltError(error, "volume.failed") && error.message.includes(tooOld);
}

/** Whether the store has answered that it has no repository, and not merely failed. */
function isAbsent(error: unknown): boolean {
  return (
    isBeltError(error, "volume.failed") &&
    /repository does not exist|config file.*(?:key|bucket|file|>) does not exist/.test(error.message)
  );
}
