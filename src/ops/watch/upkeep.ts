import type { ClusterContext } from "../../core/context.ts";
import { type Disk, readDisks } from "../../core/hosts/disks.ts";
import { settingsDrift } from "../../core/hosts/settings-drift.ts";
import { observeSwarm } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { judgeChange } from "../../core/plan/guards.ts";
import { isPresent } from "../../core/plan/pick.ts";
import { actionsOn } from "../../core/run/approval.ts";
import { conclude } from "../../core/run/outcome.ts";
import { cautious } from "../../core/run/overrides.ts";
import { RunResults } from "../../core/run/results.ts";
import { underLock, type Work } from "../../core/run/under-lock.ts";
import type { SharedRecord } from "../../core/shared/record.ts";
import { LockHeld } from "../../state/lock/folder-lock.ts";
import type { Outcome } from "../../state/result.ts";
import { isOpen } from "../../swarm/tasks/placement.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { parseKeep, superfluous } from "../../util/retention.ts";
import { Secret } from "../../util/secret.ts";
import { bytesText } from "../../util/text/bytes-text.ts";
import { up } from "../apply/up.ts";
import { type BackupPlace, backupsIn } from "../backup/store.ts";
import { takeBackup } from "../backup/take-backup.ts";
import type { Condition } from "../doctor/condition.ts";
import { isUnderWay, releaseReturned } from "../drain/held-services.ts";
import { closedWindow } from "../rollout/order.ts";
import type { News } from "./alerts.ts";
import type { Following } from "./following.ts";
import type { Reporter } from "./reports.ts";
import type { Workload } from "./scale.ts";
import { type Open, SideJob, withOwn } from "./side-job.ts";

/** What upkeep goes by. */
interface Keeping {
  readonly observed: Observed;
  readonly record: SharedRecord;
  readonly workload: Workload;
  readonly conditions: readonly Condition[];
  /** Whether all nodes and services are well. */
  readonly isWell: boolean;
  readonly open: Open;
  /** Whether every chore is awaited. */
  readonly isLastRound: boolean;
}

interface Chore {
  readonly what: string;
  /** Resolves with what people should be told. @throws BeltError */
  run(signal: AbortSignal, context: ClusterContext): Promise<News | undefined>;
}

/** How often each kind of chore is looked for, in milliseconds. To read the disks, every node is asked. */
const everyMs = { traffic: 0, backup: 300_000, release: 60_000, reinstall: 0, prune: 900_000, renewal: 300_000 };

const retryMs = 300_000;

type Kind = keyof typeof everyMs;

type Finder = (signal: AbortSignal) => Promise<Chore | undefined> | Chore | undefined;

/** The watcher's chores. One that fails is a condition until it passes, and holds up no other. */
export class Upkeep implements AsyncDisposable {
  /** The chores that may take long, and so run beside the rounds. */
  readonly #jobs = new Map<Kind, SideJob>(
    (["backup", "reinstall", "prune", "renewal"] as const).map((kind) => [kind, new SideJob()]),
  );
  readonly #news: News[] = [];
  #isJournalOld = false;
  readonly #reporter: Reporter;
  readonly #place: (context: ClusterContext) => BackupPlace;
  readonly #last = new Map<Kind, { readonly atMs: number; readonly failure?: string }>();
  #isKeeper = true;
  #following: Following | undefined;

  constructor(reporter: Reporter, place: (context: ClusterContext) => BackupPlace) {
    this.#reporter = reporter;
    this.#place = place;
  }

  /** The alerts about chores that have failed, by their keys. */
  get failures(): readonly (readonly [string, string])[] {
    return [...this.#last].flatMap(([kind, { failure }]) => (failure ? [[`upkeep ${kind}`, failure] as const] : []));
  }

  /** The keys of the chores that it has not looked for since it started. */
  get unknown(): readonly string[] {
    const kinds = this.#isKeeper ? (Object.keys(everyMs) as Kind[]) : [];
    return kinds.flatMap((kind) => (this.#last.has(kind) ? [] : `upkeep ${kind}`));
  }

  /** Interrupts a prune, whose machines a repair may restart. It is done again later. */
  giveWay(): void {
    void this.#jobs.get("prune")?.[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#jobs.values()].map((job) => job[Symbol.asyncDispose]()));
  }

  /**
   * Starts what is due, and resolves with the news of what has ended. Backups are made whenever a manager answers; engines restart only in a cluster that is well.
   *
   * @param keeping absent while another watcher does the upkeep.
   */
  async keepUp(context: ClusterContext, keeping: Keeping | undefined, signal: AbortSignal): Promise<readonly News[]> {
    this.#isKeeper = keeping !== undefined;
    if (!keeping) this.#last.clear();
    if (!keeping) return this.#news.splice(0);
    if (this.#isJournalOld) {
      this.#isJournalOld = false;
      await context.journal.reload();
    }
    const finders: readonly (readonly [Kind, Finder])[] = [
      ["traffic", () => this.#dueTraffic(context, keeping, signal)],
      ["backup", (inner) => dueBackup(context, this.#place(context), inner)],
      ["release", () => dueRelease(context, keeping)],
      ["reinstall", () => dueReinstall(context, keeping)],
      [
        "prune",
        (inner) =>
          context.spec.watch?.prune && withOwn(keeping.open, (own) => duePruning(own, keeping.observed, inner)),
      ],
      ["renewal", () => (keeping.isWell ? dueRenewal(context, keeping.observed) : undefined)],
    ];
    for (const [kind, find] of finders) {
      const atMs = context.deps.clock.elapsed();
      const [last, job] = [this.#last.get(kind), this.#jobs.get(kind)];
      const holdMs = kind === "renewal" ? longestHoldMs(context) : 0;
      if (last && atMs - last.atMs < Math.max(everyMs[kind] + holdMs, last.failure ? retryMs : 0)) continue;
      // A renewal may restart the engine that a backup copies.
      const rival = kind === "renewal" ? "backup" : kind === "backup" && "renewal";
      if (rival && this.#jobs.get(rival)?.ended) continue;
      const work = async (inner: AbortSignal): Promise<void> => {
        let what = `check whether maintenance is due (${kind})`;
        try {
          const chore = await find(inner);
          if (chore) {
            ({ what } = chore);
            const news = await (job ? this.#runApart(chore, keeping.open, inner) : chore.run(inner, context));
            if (news) this.#news.push(news);
            this.#reporter.event("upkeep", `${what}: done`);
          }
          this.#last.set(kind, { atMs });
        } catch (error) {
          inner.throwIfAborted();
          if (error instanceof LockHeld) return;
          const failure = `cannot ${what}: ${messageOf(error)}`;
          if (failure !== this.#last.get(kind)?.failure) this.#reporter.event("error", failure);
          this.#last.set(kind, { atMs: context.deps.clock.elapsed(), failure });
        }
      };
      if (job && !keeping.isLastRound) job.start(work);
      else await work(signal);
    }
    return this.#news.splice(0);
  }

  async #runApart(chore: Chore, open: Open, signal: AbortSignal): Promise<News | undefined> {
    try {
      return await withOwn(open, (own) => chore.run(signal, own));
    } finally {
      this.#isJournalOld = true;
    }
  }

  /** Machines that have failed or come back leave or enter the balancer and the DNS records. */
  async #dueTraffic(context: ClusterContext, keeping: Keeping, outer: AbortSignal): Promise<Chore | undefined> {
    const { balancer, dns, hooks } = context.spec;
    if (!(balancer || dns || hooks)) return undefined;
    this.#following ??= new (await import("./following.ts")).Following();
    const following = this.#following;
    if (!(await following.isDue(context, keeping, outer))) return undefined;
    const work: Work = async ({ signal }) => {
      const observed = await observeSwarm(context, signal); // takes the lock in the swarm
      await context.lock.assertHeld();
      this.#news.push(...(await following.follow(context, observed, signal)));
      return conclude(context, new RunResults(context), [], "belt up");
    };
    const run = async (signal: AbortSignal): Promise<undefined> => {
      await locked(context, [], signal, work);
      following.done();
    };
    const stopped = keeping.conditions.flatMap(({ code, machines = [] }) =>
      code === "balancer.proxy-stopped" && following.startsProxies ? machines : [],
    );
    return {
      what: stopped.length > 0 ? `start HAProxy on ${stopped.join(", ")}` : "send traffic to the machines in service",
      run,
    };
  }
}

function longestHoldMs({ spec: { rollout, groupRollouts = {} } }: ClusterContext): number {
  return Math.max(...[rollout, ...Object.values(groupRollouts)].map((one) => one?.holdMs ?? 0));
}

/** Runs a chore under the lock. @throws its first failure. */
async function locked<Result extends Outcome>(
  context: ClusterContext,
  machines: readonly string[],
  signal: AbortSignal,
  work: Work<Result>,
): Promise<Result> {
  const outcome = await underLock(context, { command: "watch", machines, signal, takesAway: true }, work);
  const [failure] = outcome.failures;
  if (failure) throw failure.error;
  return outcome;
}

/** Services that were tied to the nodes with their data get their own placement back once those take tasks again. */
function dueRelease(context: ClusterContext, { observed, workload }: Keeping): Chore | undefined {
  const closed = new Set(observed.nodes?.flatMap((node) => (isOpen(node) ? [] : node.hostname)));
  // The release would wait for those under the lock.
  const starting = new Set(workload.history.filter(isUnderWay).map(({ serviceId }) => serviceId));
  const back = workload.services.filter(
    ({ id, waitsFor, running, desired }) =>
      waitsFor?.every((name) => !closed.has(name)) &&
      running >= Math.min(desired, waitsFor.length) &&
      !starting.has(id),
  );
  if (back.length === 0) return undefined;
  const work: Work = async ({ signal }) => {
    await releaseReturned(context, (await observeSwarm(context, signal)).leader.managers, signal);
    return conclude(context, new RunResults(context), [], "belt up");
  };
  const what = `restore the original placement of ${back.map(({ name }) => name).join(", ")} (pinned to the nodes with their data)`;
  return { what, run: async (signal) => void (await locked(context, [], signal, work)) };
}

/** The watcher of a machine that was recreated. */
function dueReinstall(context: ClusterContext, { record }: Keeping): Chore | undefined {
  const names = record.reinstall.filter((name) => context.spec.watch?.machines?.includes(name));
  if (names.length === 0) return undefined;
  const run = async (signal: AbortSignal, own: ClusterContext): Promise<undefined> => {
    const { reinstall } = await import("./install/install.ts");
    const [failure] = (await reinstall(own, names, signal)).failures;
    if (failure) throw failure.error;
  };
  return { what: `install the watcher on ${compressNames(names)} again`, run };
}

/** The nodes with less free space than `watch.prune`, if they have something to remove. */
async function duePruning(
  context: ClusterContext,
  { machines }: Observed,
  outer: AbortSignal,
): Promise<Chore | undefined> {
  const { spec, sessions } = context;
  const least = spec.watch?.prune;
  if (!least) return undefined;
  const ready = machines.filter(isPresent).filter(({ node }) => node?.status === "ready");
  const read = await mapBounded(ready, 8, async ({ name, machine, node }) => {
    const disks = await readDisks(await sessions.connect(machine, readingDeadlineMs, outer), outer);
    if (!node?.manager) await sessions.drop(machine);
    const isLow = ({ usedBytes, freeBytes }: Disk) => freeBytes < least.bytes + least.share * (usedBytes + freeBytes);
    return disks.some((disk) => !disk.isData && isLow(disk)) ? [name] : [];
  });
  const low = read.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  if (low.length === 0) return undefined;
  const { planPrune, prune, sum } = await import("../prune/prune.ts");
  const { nodes } = await planPrune(context, low, outer);
  const names = nodes.flatMap(({ name, bytes, images }) => (bytes + images.length > 0 ? name : []));
  if (names.length === 0) return undefined;
  const run = async (signal: AbortSignal, own: ClusterContext): Promise<News> => {
    const outcome = await locked(own, names, signal, (held) => prune(own, names, held.signal, held.aside));
    const bytes = sum(outcome.nodes.map((one) => one.bytes));
    const condition = `${bytesText(bytes)} of unused images, stopped containers and build cache were removed from ${compressNames(names)}`;
    return { key: "prune", state: "ends", event: "pruned", condition };
  };
  return { what: `prune ${compressNames(names)}`, run };
}

/** The backup, if the newest is as old as `backup.every`, or older than a rotation. Old ones are pruned after it. */
async function dueBackup(context: ClusterContext, place: BackupPlace, outer: AbortSignal): Promise<Chore | undefined> {
  const { spec, deps, keyring } = context;
  const { everyMs, keep, recipients = [] } = spec.backup ?? {};
  if (everyMs === undefined) return undefined;
  const [newest] = await backupsIn(place, spec.name, outer);
  if (newest && deps.clock.now() - newest.at < everyMs && newest.at >= (await keyring.rotatedMs())) return undefined;
  const run = async (signal: AbortSignal, own: ClusterContext): Promise<undefined> => {
    const passphrase = deps.env["BELT_PASSPHRASE"] ?? "";
    if (recipients.length === 0 && passphrase === "")
      throw new BeltError(
        "usage.invalid",
        "the backup cannot be encrypted: set backup.recipients in the cluster file, or BELT_PASSPHRASE for the watcher",
        { reason: "credentials" },
      );
    const readers = recipients.length > 0 ? { recipients } : { passphrase: new Secret(passphrase) };
    await takeBackup(own, { place, readers, acceptPause: true }, signal);
    const old =
      keep === undefined
        ? []
        : superfluous(await backupsIn(place, spec.name, signal), parseKeep(keep), deps.clock.now());
    for (const { name } of old) await place.remove(name, signal);
  };
  return { what: `back up to ${place.name}`, run };
}

/**
 * The renewal of one engine's certificate, inside the rollout window. An engine with other changes pending is left to `up`, and so is a
 * manager that the swarm cannot spare.
 */
async function dueRenewal(context: ClusterContext, observed: Observed): Promise<Chore | undefined> {
  const { spec, deps } = context;
  const drift = await settingsDrift(context, observed);
  const view = observed.machines.findLast(
    (one) =>
      drift.get(one.name)?.join() === "certificates" &&
      !closedWindow(one.group, { spec, atMs: deps.clock.now() }, cautious) &&
      judgeChange("restart-engine", [one], observed).verdict === "allowed",
  );
  if (!view) return undefined;
  const { name } = view;
  const only = [{ machine: name, action: "restart-engine" } as const];
  // The rounds judge the cluster until the next renewal, so no hold needs the lock.
  const options = { ...cautious, holdMs: 0, actions: actionsOn("restart-engine", [view]), only, save: async () => {} };
  const run = async (outer: AbortSignal, own: ClusterContext) =>
    void (await locked(own, [name], outer, ({ signal }) => up(own, options, signal)));
  return { what: `renew the certificate of ${name}`, run };
}
