import { type ClusterContext, machinesByName, providerNames } from "../../core/context.ts";
import { observedFrom, observeSwarm } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { querySwarm, readingDeadlineMs, type SwarmAnswer } from "../../core/observe/query-swarm.ts";
import { stoppedLabel } from "../../core/plan/owned-labels.ts";
import { healthLine, swarmHealth } from "../../core/plan/swarm-health.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import { underLock } from "../../core/run/under-lock.ts";
import { learnHostKeys } from "../../core/shared/host-keys.ts";
import { heartbeatMs, livingWatchers, readRecord, type SharedRecord, updateRecord } from "../../core/shared/record.ts";
import { type Revision, readRevision } from "../../core/shared/revision.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { lockIn, swarmLockExpiryMs } from "../../swarm/swarm-lock.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { digest } from "../../util/digest.ts";
import { messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import type { BackupPlace } from "../backup/store.ts";
import type { Condition } from "../doctor/health.ts";
import { alertsBetween, sendAlert } from "./alerts.ts";
import { isSeenEmpty, isUnseen, noteData } from "./data-seen.ts";
import { type Decision, decide, type Repair } from "./decide.ts";
import { Metrics } from "./metrics.ts";
import { makeRepair, namesOf } from "./repair.ts";
import { affordable, decideScaling, type Workload, withExtras } from "./scale.ts";
import { Timers } from "./timers.ts";
import { dueBackup, dueRenewal } from "./upkeep.ts";

/** One thing that the watcher tells. `at` is in milliseconds since the epoch. */
export interface WatchReport {
  readonly at: number;
  readonly kind: "waits" | "repairs" | "repaired" | "upkeep" | "alert" | "resolved" | "error";
  readonly message: string;
}

/** How to watch. */
export interface WatchOptions {
  /** Decides and tells, but changes nothing and sends no alert. */
  readonly dryRun?: boolean;
  /** Ends after one round. */
  readonly once?: boolean;
  /** Where to serve metrics for Prometheus, at `/metrics`: `HOST:PORT`. */
  readonly metrics?: string | undefined;
  /** Must not throw. */
  readonly onReport?: (report: WatchReport) => void;
}

/** What the watcher needs from the layers above it. */
export interface Watching extends WatchOptions {
  /** Opens the cluster as a revision describes it. */
  readonly open: (revision: Revision) => Promise<ClusterContext>;
  readonly backups: (context: ClusterContext) => BackupPlace;
  readonly health: (context: ClusterContext, observed: Observed, allDisks: boolean) => Promise<readonly Condition[]>;
}

/** How often things are asked, in milliseconds. The provider is also asked as soon as a node's state changes. */
const everyMs = { swarm: 10_000, health: 60_000, provider: 120_000, doubt: 30_000, survey: 1_800_000, upkeep: 300_000 };

/** How long a condition lasts before it is alerted, unless the decision has its own time, in milliseconds. */
const alertAfterMs = 120_000;

/** A round that comes so much later than planned was suspended, in milliseconds. */
const suspendedMs = 60_000;

/** A value, and when it was read, by the monotonic clock. */
interface Read<T> {
  readonly value: T;
  readonly atMs: number;
}

/** One more operator: it observes, decides, takes the lock, decides again, and makes one repair. */
export class Watcher implements AsyncDisposable {
  readonly metrics = new Metrics();
  readonly #own: ClusterContext;
  readonly #options: Watching;
  readonly #id: string;
  readonly #timers = new Timers();
  #context: ClusterContext;
  #digest: string | undefined;
  #machines: Read<ReadonlyMap<string, Machine>> = { value: new Map(), atMs: Number.NEGATIVE_INFINITY };
  #listing = { failures: 0, error: "", states: "" };
  #health: Read<readonly Condition[]> = { value: [], atMs: Number.NEGATIVE_INFINITY };
  #workload: Workload = { services: [], history: [] };
  #keptUpMs = Number.NEGATIVE_INFINITY;
  #surveyedMs = Number.NEGATIVE_INFINITY;
  #diskConditions: readonly Condition[] = [];
  /** The alerts that were sent: the swarm's as last read, and those that could not be noted there. */
  #told = { shared: {} as Record<string, string>, own: {} as Record<string, string> };
  #said = new Set<string>();

  constructor(context: ClusterContext, options: Watching) {
    this.#own = context;
    this.#context = context;
    this.#options = options;
    this.#id = digest([context.deps.hostname, context.folder.path]);
  }

  /** Watches until the signal aborts. No error of a round ends it, except with `once`. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#own.deps;
    for (;;) {
      await this.#round(signal).catch(async (error: unknown) => {
        if (signal.aborted || this.#options.once) throw error;
        this.#say("error", [messageOf(error)]);
        await this.#blind(`the watcher fails: ${messageOf(error)}`, signal);
      });
      if (this.#options.once) return;
      const before = [clock.now(), clock.elapsed()] as const;
      await clock.sleep(everyMs.swarm, signal);
      if (Math.max(clock.now() - before[0], clock.elapsed() - before[1]) > suspendedMs) this.#timers.reset();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#context === this.#own) return;
    await this.#context.sessions[Symbol.asyncDispose]();
    await this.#context.fleet[Symbol.asyncDispose]();
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { clock } = this.#own.deps;
    const beganMs = clock.elapsed();
    this.#timers.advance(beganMs);
    await this.#list(everyMs.provider, signal);
    const answer = await querySwarm(this.#context, this.#machines.value, signal, readingDeadlineMs);
    if (answer.kind === "none") return await this.#blind(await this.#whyBlind(answer, signal), signal);
    const manager = answer.by.engine;
    let record = await readRecord(manager, signal);
    if (!record.revision)
      return this.#say("waits", ["the swarm has no applied file with watch; belt up publishes one"]);
    if (record.revision.digest !== this.#digest) {
      const context = await this.#options.open(await readRevision(this.#own, manager, record.revision.digest, signal));
      await this[Symbol.asyncDispose]();
      [this.#context, this.#digest] = [context, record.revision.digest];
      this.#machines = { ...this.#machines, atMs: Number.NEGATIVE_INFINITY };
      return await this.#round(signal);
    }

    const context = this.#context;
    const { nodes } = answer;
    const states = nodes.map(({ id, status, manager }) => `${id} ${status} ${manager?.reachability}`).join();
    const isCalm = nodes.every(({ status }) => status === "ready");
    await this.#list(
      states !== this.#listing.states ? everyMs.swarm / 2 : isCalm ? everyMs.provider : everyMs.doubt,
      signal,
    );
    this.#listing.states = states;
    const machines = this.#machines.value;
    const observed = {
      ...(await observedFrom(context, machines, { nodes })),
      by: answer.by.machine.name,
      swarmKnown: true,
    };
    const settleMs = await this.#settleMs();
    // A command that was killed may have requested a machine just before its lease ended.
    const { holder } = lockIn(answer.swarm);
    const isBusy =
      holder && this.#timers.ageMs(`lease ${holder.owner} ${holder.beatMs}`) < swarmLockExpiryMs + settleMs;
    // With an old list, the key of a lost machine could replace that of its successor.
    if (!isBusy && this.#machines.atMs >= beganMs) await learnHostKeys(context, [...machines.values()], nodes);
    const mayWrite = !this.#options.dryRun && !isBusy;
    if (clock.elapsed() - this.#health.atMs >= everyMs.health) await this.#examine(observed, manager, mayWrite, signal);

    if (context.spec.extras?.length) this.#workload = await readWorkload(manager, signal);
    const decision = await this.#decide(observed, record, signal);
    const conditions = this.#conditions(decision);
    Object.assign(this.metrics, {
      seenMs: clock.now(),
      isBlind: false,
      patients: decision.patients,
      conditions: conditions.size,
    });
    const hindrance =
      (record.pausedBy && `paused by ${record.pausedBy}; to go on: belt watch resume`) ||
      (isBusy && `\`${holder.command}\` of ${holder.user} on ${holder.host} is changing the cluster`) ||
      this.#listing.error;
    this.#say("waits", hindrance ? [hindrance] : decision.waits);
    const { repair } = decision;
    if (this.#options.dryRun) return this.#say("repairs", repair && !hindrance ? [`would ${textOf(repair)}`] : []);

    const nowMs = (await manager.info(signal)).nowMs ?? clock.now();
    record = await this.#keepRecord(manager, { decision, nowMs, isBusy: !mayWrite }, signal);
    const isSpeaker = livingWatchers(record, nowMs)[0] === this.#id;
    this.#told.shared = isSpeaker ? record.alerts : {};
    // An operator's own work is no news.
    if (!isBusy) await this.#alert(isSpeaker ? conditions : new Map(), isSpeaker ? manager : undefined, signal);
    if (repair && !hindrance) await this.#repair(repair, signal);
    else if (isSpeaker && !hindrance) await this.#keepUp(observed, decision, signal);
  }

  /** Backups are made whenever a manager answers; engines restart only in a cluster that is well. */
  async #keepUp(observed: Observed, { patients }: Decision, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const nowMs = context.deps.clock.elapsed();
    if (nowMs - this.#keptUpMs < everyMs.upkeep) return;
    this.#keptUpMs = nowMs;
    const isWell =
      patients.every(({ state }) => state === "well") && this.#health.value.every(({ name }) => name !== "services");
    const finders = [
      () => dueBackup(context, this.#options.backups(context), signal),
      async () => (isWell ? await dueRenewal(context, observed) : undefined),
    ];
    for (const find of finders) {
      let what = "look for upkeep";
      try {
        const chore = await find();
        if (!chore) continue;
        what = chore.what;
        await chore.run(signal);
        this.#report("upkeep", `${what}: done`);
      } catch (error) {
        signal.throwIfAborted();
        this.#say("error", [`cannot ${what}: ${messageOf(error)}`]);
      }
    }
  }

  /** Lists the machines if the last list is older. After a failure the last list stays, but nothing is repaired. */
  async #list(mostAgeMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#own.deps.clock.elapsed();
    const { failures } = this.#listing;
    const dueMs = failures === 0 ? mostAgeMs : Math.min(everyMs.doubt * 2 ** failures, 600_000);
    if (nowMs - this.#machines.atMs < dueMs) return;
    const listed = await machinesByName(this.#context, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      return `the provider does not list the machines: ${messageOf(error)}`;
    });
    const error =
      typeof listed === "string" ? listed : listed.size === 0 ? "the provider lists no machine of the cluster" : "";
    const before = this.#machines.value;
    const value = typeof listed === "string" || listed.size === 0 ? before : listed;
    for (const machine of before.values())
      if (value.get(machine.name)?.id !== machine.id) await this.#context.sessions.drop(machine);
    this.#machines = { value, atMs: nowMs };
    this.#listing = { ...this.#listing, failures: error ? failures + 1 : 0, error };
  }

  async #whyBlind({ why, trouble }: Extract<SwarmAnswer, { kind: "none" }>, signal: AbortSignal): Promise<string> {
    await this.#list(2 * everyMs.doubt, signal); // the managers may have other addresses by now
    const seen = await observedFrom(this.#context, this.#machines.value, { nodes: undefined });
    return (
      this.#listing.error || (healthLine(swarmHealth({ ...seen, swarmError: why, trouble, swarmKnown: true })) ?? why)
    );
  }

  /** Without sight, nothing is done and no other condition ends. */
  async #blind(why: string, signal: AbortSignal): Promise<void> {
    this.metrics.isBlind = true;
    this.#say("waits", [why]);
    const isLasting = this.#timers.ageMs("blind") >= alertAfterMs / 2;
    if (!isLasting || this.#options.dryRun) return;
    await this.#alert(
      new Map([...Object.entries({ ...this.#told.shared, ...this.#told.own }), ["blind", why]]),
      undefined,
      signal,
    );
  }

  async #settleMs(): Promise<number> {
    const { spec, fleet } = this.#context;
    const open = await Promise.all(providerNames(spec).map((name) => fleet.open(name)));
    return Math.max(...open.map(({ plugin }) => plugin.pace.settleMs ?? 0));
  }

  /** The cluster with the extras that exist, have left a node or were requested, and with those of a repair. */
  #described({ machines, nodes = [] }: Observed, { tries }: SharedRecord, more: readonly string[] = []) {
    const requested = Object.entries(tries).flatMap(([name, { creates }]) => (creates > 0 ? name : []));
    const there = machines.flatMap(({ name, machine }) => (machine ? name : []));
    const names = new Set([...there, ...nodes.map(({ hostname }) => hostname), ...requested, ...more]);
    const extras = new Set(this.#context.spec.extras?.flatMap(({ name }) => (names.has(name) ? name : [])));
    return { spec: withExtras(this.#context.spec, extras), extras };
  }

  /** Healing comes before scaling. */
  async #decide(observed: Observed, record: SharedRecord, signal: AbortSignal): Promise<Decision> {
    const { watch, extras = [] } = this.#context.spec;
    if (!watch) return { patients: [], repair: undefined, waits: [], alerts: new Map() };
    const isEmpty = (node: SwarmNode) => isSeenEmpty(node, this.#workload.history);
    const situation = {
      ...this.#described(observed, record),
      watch,
      observed,
      record,
      settleMs: await this.#settleMs(),
      isEmpty,
    };
    const healing = decide(situation, this.#timers);
    if (extras.length === 0 || [...healing.alerts.keys()].some((key) => key.startsWith("hold "))) return healing;
    const scaling = decideScaling(situation, healing.patients, this.#workload, this.#timers);
    const { repair, alerts } = await affordable({ ...this.#context, spec: situation.spec }, scaling, observed, signal);
    const waits = [...healing.waits, ...alerts.map(([, text]) => text)];
    return { ...healing, repair: healing.repair ?? repair, waits, alerts: new Map([...healing.alerts, ...alerts]) };
  }

  /** Reads the cluster's health, and notes which nodes hold data. Now and then it asks all of them, else those with new tasks. */
  async #examine(observed: Observed, manager: Engine, mayWrite: boolean, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const atMs = context.deps.clock.elapsed();
    const asksAll = atMs - this.#surveyedMs >= everyMs.survey;
    const found = await this.#options.health(context, observed, asksAll);
    if (asksAll) [this.#surveyedMs, this.#diskConditions] = [atMs, found.filter(({ name }) => name === "disks")];
    this.#health = { value: found.filter(({ name }) => name !== "disks"), atMs };
    this.#workload = await readWorkload(manager, signal);
    const { services, history } = this.#workload;
    const ready = observed.machines.flatMap(({ machine, node }) =>
      machine && node?.status === "ready" ? [{ machine, node }] : [],
    );
    const due = ready.filter(({ node }) => mayWrite && (asksAll || isUnseen(node, history)));
    // One that fails stays unseen, and so is never destroyed.
    await mapBounded(due, 8, (one) => noteData(context, { ...one, manager, services, history }, signal));
    for (const { machine, node } of ready) if (!node.manager) await context.sessions.drop(machine);
  }

  /** Notes the heartbeat, and forgets what no longer holds. */
  async #keepRecord(
    manager: Engine,
    { decision, nowMs, isBusy }: { readonly decision: Decision; readonly nowMs: number; readonly isBusy: boolean },
    signal: AbortSignal,
  ): Promise<SharedRecord> {
    const { deps, spec } = this.#context;
    const patients = new Map(decision.patients.map((one) => [one.desired.name, one]));
    const upMs = (name: string): number => {
      const { node, machine, state } = patients.get(name) ?? {};
      const isUp =
        (state === "well" || state === "held") && node?.status === "ready" && machine?.state.kind === "running";
      return isUp ? this.#timers.ageMs(`up ${node.id}`) : -1;
    };
    for (const [name, { node }] of patients) {
      if (!node || !(stoppedLabel in node.labels) || isBusy || upMs(name) < 0) continue;
      // A node that has just been stopped is still listed as ready.
      if (this.#timers.ageMs(`marked ${node.id}`) < swarmLockExpiryMs) continue;
      const { [stoppedLabel]: _, ...labels } = node.labels;
      await manager.nodes.update(node, { labels }, signal);
    }
    const isUnfinished = (name: string): boolean => patients.has(name) && upMs(name) < 0;
    const change = ({ watchers, tries, hostKeys, lostData }: SharedRecord): Partial<SharedRecord> => {
      const isDue = Math.abs(nowMs - (watchers[this.#id]?.atMs ?? 0)) >= heartbeatMs.every;
      const recent = Object.entries(watchers).filter(([, { atMs }]) => nowMs - atMs < 86_400_000);
      const beat = { who: `${deps.username} on ${deps.hostname}`, atMs: nowMs };
      const beating = isDue ? { watchers: { ...Object.fromEntries(recent), [this.#id]: beat } } : {};
      if (isBusy) return beating;
      // A machine that has joined may be recreated at once again; one that keeps failing keeps its count of restarts.
      const lasting = Object.entries(tries)
        .filter(([name]) => patients.has(name) && upMs(name) < 2 * (spec.watch?.restartAfterMs ?? 0))
        .map(([name, one]) => [name, isUnfinished(name) ? one : { restarts: one.restarts, creates: 0 }] as const);
      return {
        ...beating,
        tries: Object.fromEntries(lasting),
        hostKeys: Object.fromEntries(Object.entries(hostKeys).filter(([name]) => isUnfinished(name))),
        lostData: lostData.filter((name) => patients.has(name) && patients.get(name)?.state !== "well"),
      };
    };
    return await updateRecord(manager, change, signal);
  }

  /** The decision tells of the machines; all else is alerted once it has lasted. */
  #conditions({ alerts }: Decision): ReadonlyMap<string, string> {
    const others = [...this.#health.value, ...this.#diskConditions]
      .filter(
        ({ name, kind }) =>
          !["managers", "nodes", "watcher"].includes(name) && (kind !== "unknown" || name === "backup"),
      )
      .map(
        ({ name, what, fix, machines }) =>
          [`${name} ${digest([fix, machines])}`, fix ? `${what}. Next: ${fix}` : what] as const,
      );
    const { error } = this.#listing;
    const lasting = [...others, ...(error ? [["provider", error] as const] : [])].filter(
      ([key]) => this.#timers.ageMs(key) >= alertAfterMs || key in this.#told.shared,
    );
    return new Map([...alerts, ...lasting]);
  }

  /** An alert is noted only after it was sent, so one that fails is sent in the next round. */
  async #alert(now: ReadonlyMap<string, string>, manager: Engine | undefined, signal: AbortSignal): Promise<void> {
    const told = this.#told;
    for (const alert of alertsBetween({ ...told.shared, ...told.own }, now)) {
      const { key, state, condition } = alert;
      try {
        await sendAlert(this.#context, alert, signal);
      } catch (error) {
        signal.throwIfAborted();
        return this.#say("error", [messageOf(error)]);
      }
      this.#report(state === "begins" ? "alert" : "resolved", condition);
      const noted = ({ [key]: _, ...others }: Record<string, string>) =>
        state === "begins" ? { ...others, [key]: condition } : others;
      if (state === "ends" || !manager) told.own = noted(told.own);
      if (manager)
        told.shared = (await updateRecord(manager, ({ alerts }) => ({ alerts: noted(alerts) }), signal)).alerts;
    }
  }

  async #repair(decided: Repair, outer: AbortSignal): Promise<void> {
    const name = compressNames(namesOf(decided));
    const command = { command: "watch", machines: namesOf(decided), signal: outer, takesAway: true, isFenced: true };
    const outcome = await underLock(this.#context, command, async ({ context, signal }) => {
      const results = new RunResults(context);
      const observed = await observeSwarm(context, signal);
      const manager = observed.leader.engine;
      this.#machines = { value: machinesIn(observed), atMs: context.deps.clock.elapsed() };
      await context.lock.assertHeld();
      const record = await readRecord(manager, signal);
      this.#workload = await readWorkload(manager, signal);
      const { repair } = await this.#decide(observed, record, signal);
      const isSame =
        repair &&
        compressNames(namesOf(repair)) === name &&
        repair.action === decided.action &&
        repair.machine?.id === decided.machine?.id;
      if (isSame && record.revision?.digest === this.#digest && !record.pausedBy) {
        this.#report("repairs", textOf(repair));
        const isEmpty = repair.node !== undefined && isSeenEmpty(repair.node, this.#workload.history);
        const { spec } = this.#described(observed, record, namesOf(repair));
        await makeRepair({ ...context, spec }, { repair, observed, isEmpty, results }, signal);
      }
      return conclude(context, results, [], "belt watch");
    }).catch((error: unknown) => {
      outer.throwIfAborted();
      this.#say("error", [`cannot ${decided.action} ${name}: ${messageOf(error)}`]);
    });
    this.#machines = { ...this.#machines, atMs: Number.NEGATIVE_INFINITY };
    if (!outcome) return;
    for (const { error } of outcome.failures)
      this.#report("error", `cannot ${decided.action} ${name}: ${error.message}`);
    const done = {
      restart: "restarted",
      replace: "destroyed, to be recreated next",
      create: "joined",
      remove: "removed",
    };
    if (outcome.kind === "done") this.#report("repaired", `${name}: ${done[decided.action]}`);
  }

  /** Reports what is new among the messages of a kind. */
  #say(kind: WatchReport["kind"], messages: readonly string[]): void {
    for (const message of messages) if (!this.#said.has(`${kind} ${message}`)) this.#report(kind, message);
    const others = [...this.#said].filter((said) => !said.startsWith(`${kind} `));
    this.#said = new Set([...others, ...messages.map((message) => `${kind} ${message}`)]);
  }

  #report(kind: WatchReport["kind"], message: string): void {
    if (kind === "repairs" && !this.#options.dryRun) this.metrics.repairs += 1;
    if (kind === "error") this.metrics.errors += 1;
    this.#options.onReport?.({ at: this.#own.deps.clock.now(), kind, message });
  }
}

function textOf(repair: Repair): string {
  return `${repair.action} ${compressNames(namesOf(repair))}: ${repair.reason}`;
}

async function readWorkload({ services, tasks }: Engine, signal: AbortSignal): Promise<Workload> {
  const [all, history] = await Promise.all([services.list(signal), tasks.history(signal)]);
  return { services: all, history };
}
