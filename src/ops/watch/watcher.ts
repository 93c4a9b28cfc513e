import { isDeepStrictEqual } from "node:util";
import { type ClusterContext, providerNames } from "../../core/context.ts";
import { type Managers, managersVia } from "../../core/observe/managers.ts";
import { observedFrom } from "../../core/observe/observe.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { querySwarm, readingDeadlineMs, type SwarmAnswer } from "../../core/observe/query-swarm.ts";
import { stoppedLabel } from "../../core/plan/owned-labels.ts";
import { healthLine, swarmHealth } from "../../core/plan/swarm-health.ts";
import { learnHostKeys } from "../../core/shared/host-keys.ts";
import { healsOutside, watcherIdOf } from "../../core/shared/older-watchers.ts";
import { heartbeatMs, livingWatchers, readRecord, type SharedRecord, updateRecord } from "../../core/shared/record.ts";
import { type Revision, readRevision } from "../../core/shared/revision.ts";
import type { ManagerApi, SwarmNode } from "../../swarm/engine.ts";
import { requireKnownLabels } from "../../swarm/format.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { lockIn, swarmLockExpiryMs } from "../../swarm/swarm-lock.ts";
import { noLongerNeeded } from "../../util/async/clock.ts";
import { isBeltError, messageOf } from "../../util/errors.ts";
import { type FindingReport, findingLine, reportOf } from "../../util/finding.ts";
import type { BackupPlace } from "../backup/store.ts";
import type { Condition } from "../doctor/condition.ts";
import { diagnose } from "../doctor/ladder/diagnose.ts";
import { AbandonedPauses } from "./abandoned-pauses.ts";
import { type News, newsOf, subjectOf, type Wrong, withFindings } from "./alerts.ts";
import { conclusionsOf, isCreation } from "./attempts.ts";
import { seenOutside, settled, startedAgain, withFailure, withHeartbeat } from "./bookkeeping.ts";
import { beat } from "./channels.ts";
import { type Decision, decide, isOfSwarm, namesOf, type Repair } from "./decide.ts";
import { Flapping } from "./flapping.ts";
import { MachineList } from "./machine-list.ts";
import { Metrics } from "./metrics.ts";
import { isSeenEmpty, noteData } from "./note-data.ts";
import { Outbox } from "./outbox.ts";
import { Repairer, type Turn, textOf } from "./repairer.ts";
import { Reporter, type WatchReport } from "./reports.ts";
import { affordable, decideScaling, lowKey, withExtras } from "./scale.ts";
import { SideJob } from "./side-job.ts";
import { type HealthReader, Survey } from "./survey.ts";
import { Timers } from "./timers.ts";
import { Upkeep } from "./upkeep.ts";
import { VolumeBackups } from "./volume-backups.ts";
import { alertAfterMs, movedServices, wrongIn } from "./wrong.ts";

/** How to watch. */
export interface WatchOptions {
  /** Decides and reports, but changes nothing and sends no alert. */
  readonly dryRun?: boolean;
  /** Exits after one round, once the result of that round's repair is known. */
  readonly once?: boolean;
  /** Where to serve metrics for Prometheus, at `/metrics`: `HOST:PORT`. */
  readonly metrics?: string | undefined;
  /** The machine of the cluster that it runs on, which it then never repairs or removes. */
  readonly runsOn?: string | undefined;
  /** Must not throw. */
  readonly onReport?: (report: WatchReport) => void;
}

/** What the watcher needs from the layers above it. */
export interface Watching extends WatchOptions {
  /** Opens the cluster as a revision describes it. */
  readonly open: (revision: Revision) => Promise<ClusterContext>;
  readonly backups: (context: ClusterContext) => BackupPlace;
  readonly health: HealthReader;
}

/** The polling intervals, in milliseconds. The provider is also asked as soon as a node's state changes. */
const everyMs = { swarm: 10_000, provider: 120_000, doubt: 30_000, reopen: 3_600_000 };

/** After this many empty lists in a row from the provider, while no manager answers, the cluster counts as removed. */
const maxEmptyLists = 4;

/** After a round this long, the heartbeat URL is no longer called; in milliseconds. */
const stuckMs = 3_600_000;

/** A longer gap between rounds means that the process was suspended, so all timers restart; in milliseconds. */
const suspendedMs = 60_000;

/** What one round has seen. */
interface Round {
  readonly manager: Managers;
  readonly observed: Observed;
  readonly record: SharedRecord;
  readonly revision: Revision;
  /** The manager's time, in milliseconds since the epoch. */
  readonly nowMs: number;
  /** Who is changing the cluster; empty if nobody is. */
  readonly busy: string;
  /** Whether that is a watcher, this one or another. */
  readonly isOwnWork: boolean;
}

/** The control loop. Each round observes, decides, takes the cluster's lock like an operator, decides again, and makes one repair. */
export class Watcher implements AsyncDisposable {
  readonly metrics = new Metrics();
  readonly #own: ClusterContext;
  readonly #options: Watching;
  readonly #id: string;
  readonly #timers = new Timers();
  /** For alerts. Unlike those for repairs, they run on through a round that fails, or an unsteady manager would put every alert off. */
  readonly #alertTimers = new Timers();
  readonly #list = new MachineList();
  readonly #survey: Survey;
  readonly #reporter: Reporter;
  readonly #outbox: Outbox;
  readonly #repairer: Repairer;
  readonly #upkeep: Upkeep;
  readonly #volumeBackups: VolumeBackups;
  readonly #pauses: AbandonedPauses;
  /** The managers, unless the last round saw none. */
  #managers: Managers | undefined;
  readonly #flapping = new Flapping();
  /** The cluster as the revision with this digest describes it. */
  #context: ClusterContext;
  #digest: string | undefined;
  #revision: Revision | undefined;
  #openedMs = 0;
  #manager = "";
  #nodeStates = "";
  /** The last diagnosis made while no manager answered, and its time. */
  #outageDiagnosis = { atMs: Number.NEGATIVE_INFINITY, faults: [] as readonly FindingReport[] };
  #roundMs = 0;
  /** For `once`: whether a repair was made, and whether its result is still pending. */
  #progress = { hasRepaired: false, isAwaiting: false };
  #isClusterGone = false;
  /** Whether all living watchers know machines outside the swarm. */
  #healsOutside = false;

  constructor(context: ClusterContext, options: Watching) {
    this.#own = context;
    this.#context = context;
    this.#options = options;
    this.#id = watcherIdOf(context);
    this.#survey = new Survey(options.health);
    this.#reporter = new Reporter(context.deps.clock, (report) => {
      if (report.kind === "repairs" && !options.dryRun) this.metrics.repairs += 1;
      if (report.kind === "error") this.metrics.errors += 1;
      options.onReport?.(report);
    });
    this.#outbox = new Outbox(this.#id, this.#reporter);
    this.#repairer = new Repairer(this.#id, this.#reporter, this.#outbox);
    this.#volumeBackups = new VolumeBackups(this.#id, this.#reporter);
    this.#pauses = new AbandonedPauses(this.#reporter, options.once ?? false);
    this.#upkeep = new Upkeep(this.#reporter, options.backups);
  }

  /** Watches until the signal aborts, or the cluster is removed. No error of a round ends it, except with `once`. */
  async run(signal: AbortSignal): Promise<void> {
    await using _upkeep = this.#upkeep;
    await using backups = this.#volumeBackups.job;
    signal.addEventListener("abort", () => backups[Symbol.asyncDispose](), { once: true });
    const ended = new AbortController();
    const loops = Promise.allSettled([this.#beat(ended.signal), this.#guardPauses(ended.signal)]); // they end with the watcher
    try {
      await this.#rounds(signal);
      if (this.#options.once) await backups.ended;
    } finally {
      ended.abort(noLongerNeeded);
      await loops;
    }
  }

  /** Calls the heartbeat URL, also during a long repair. */
  async #beat(signal: AbortSignal): Promise<void> {
    const { clock } = this.#own.deps;
    if (this.#options.dryRun) return;
    for (let hasFailed = false; ; await clock.sleep(heartbeatMs.every, signal)) {
      if (this.#roundMs > 0 && clock.elapsed() - this.#roundMs > stuckMs) continue;
      const error = await beat(this.#context, new AbortController().signal).then(() => "", messageOf);
      if (error && !hasFailed) this.#reporter.event("error", error);
      if (this.#options.once) return;
      hasFailed = error !== "";
    }
  }

  /** Looks for services that a dead backup has left stopped, also during a long repair. */
  async #guardPauses(signal: AbortSignal): Promise<void> {
    if (this.#options.dryRun) return;
    const looking = new SideJob();
    signal.addEventListener("abort", () => looking[Symbol.asyncDispose](), { once: true });
    for (;;) {
      await this.#own.deps.clock.sleep(everyMs.swarm, signal);
      const managers = this.#managers;
      if (managers) looking.start((inner) => this.#pauses.look(this.#context, managers, inner));
      await looking.ended;
    }
  }

  async #rounds(signal: AbortSignal): Promise<void> {
    const { clock } = this.#own.deps;
    for (;;) {
      // Each round has its own signal: signals derived from a long-lived one stay in memory as long as it does.
      const round = new AbortController();
      const abort = () => round.abort(signal.reason);
      signal.throwIfAborted();
      signal.addEventListener("abort", abort);
      try {
        await this.#round(round.signal);
      } catch (error) {
        if (signal.aborted || this.#options.once) throw error;
        this.#reporter.state("error", [messageOf(error)]);
        await this.#reportOutage(`the watcher is failing: ${messageOf(error)}`, round.signal);
      } finally {
        signal.removeEventListener("abort", abort);
      }
      if (this.#isClusterGone || (this.#options.once && !this.#progress.isAwaiting)) return;
      const before = [clock.now(), clock.elapsed()] as const;
      await clock.sleep(everyMs.swarm, signal);
      if (Math.max(clock.now() - before[0], clock.elapsed() - before[1]) > suspendedMs)
        for (const timers of [this.#timers, this.#alertTimers]) timers.reset();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#context === this.#own) return;
    await this.#context.sessions[Symbol.asyncDispose]();
    await this.#context.fleet[Symbol.asyncDispose]();
  }

  async #round(signal: AbortSignal): Promise<void> {
    this.#roundMs = this.#own.deps.clock.elapsed();
    this.#progress.isAwaiting = false;
    const seen = await this.#observe(signal);
    if (seen && !this.#managers && !this.#options.dryRun) await this.#pauses.look(this.#context, seen.manager, signal);
    this.#managers = seen?.manager;
    if (!seen) return;
    const { manager, observed, nowMs, busy } = seen;
    const context = this.#context;
    await this.#volumeBackups.read(context, manager, signal);
    this.#healsOutside = livingWatchers(seen.record, nowMs).every(
      (id) => id === this.#id || healsOutside(seen.record, id),
    );
    const decision = await this.#decide(observed, seen.record, signal);
    const { watched, waits } = decision;
    const nodes = watched.filter(isOfSwarm);
    const repair = this.#repairer.next(decision.due);
    const paused = seen.record.pausedBy && `paused by ${seen.record.pausedBy}; to continue: belt watch resume`;
    const hindrance = paused || busy || this.#list.error;
    const wrong = this.#currentProblems(decision, seen, paused || this.#list.error);
    const seenMs = context.deps.clock.now();
    Object.assign(this.metrics, { seenMs, isBlind: false, watched: nodes, conditions: wrong.conditions.size });
    this.#reporter.state("waits", hindrance ? [hindrance] : [...waits, ...this.#faults.map(findingLine)]);
    if (this.#options.dryRun)
      return this.#reporter.state("repairs", repair && !hindrance ? [`would ${textOf(repair)}`] : []);

    await this.#volumeBackups.signOff(manager, signal);
    if (repair) this.#upkeep.giveWay();
    const turn = { context, manager, faultsOf: this.#faultsOf };
    const looking = { ...turn, record: seen.record, watched, watcherId: this.#id, timers: this.#timers };
    const conclusions = await conclusionsOf(context, { ...looking, isBusy: busy !== "" }, signal);
    await this.#repairer.conclude(turn, conclusions, signal);
    const record = await this.#keepRecord(seen, { watched, wrong, isStale: conclusions.length > 0 }, signal);
    await this.#outbox.noteOwn(context, { conditions: new Map(), lasts: () => false });
    await this.#outbox.deliver(context, { manager, record }, signal);
    if (hindrance || (this.#options.once && this.#progress.hasRepaired)) return this.#noteOpenRepair(record, hindrance);

    if (repair) await this.#repair(repair, turn, signal);
    const isWell =
      !repair &&
      nodes.every(({ state }) => state === "well") &&
      this.#survey.conditions.every(({ name, kind }) => name !== "services" || kind === "warning");
    const { revision } = seen;
    const keeping = {
      observed,
      record,
      isWell,
      conditions: this.#survey.conditions,
      workload: this.#survey.workload,
      open: () => this.#options.open(revision),
      isLastRound: this.#options.once ?? false,
    };
    const living = livingWatchers(record, nowMs);
    const doesUpkeep = living[0] === this.#id;
    const news = await this.#upkeep.keepUp(context, doesUpkeep ? keeping : undefined, signal);
    if (doesUpkeep && !repair && !this.#pauses.isAnyStopped)
      this.#volumeBackups.startIfDue(context, { manager, living, open: keeping.open });
    if (!repair && news.length === 0) return;
    const after = await this.#outbox.note(context, manager, () => ({ news }), signal);
    await this.#outbox.deliver(context, { manager, record: after }, signal);
    this.#noteOpenRepair(after, "");
  }

  #noteOpenRepair({ attempts }: SharedRecord, hindrance: string): void {
    const isOpen = Object.values(attempts).some(({ by, failure }) => by === this.#id && failure === undefined);
    this.#progress.isAwaiting = isOpen && this.#progress.hasRepaired && !hindrance;
  }

  /** Asks the managers and, if that is due, the provider. `undefined` if no manager answers, or no cluster file was applied. */
  async #observe(signal: AbortSignal): Promise<Round | undefined> {
    const [context, list] = [this.#context, this.#list];
    const { clock } = context.deps;
    const beganMs = clock.elapsed();
    this.#timers.advance(beganMs);
    await list.refresh(context, everyMs.provider, signal);
    const answer = await this.#query(signal);
    if (answer.kind === "none")
      return void (await this.#reportOutage(await this.#explainOutage(answer, signal), signal));
    const { nodes, by, swarm, nowMs = clock.now() } = answer;
    this.#outageDiagnosis.atMs = Number.NEGATIVE_INFINITY;
    requireKnownLabels(swarm);
    const manager = managersVia(context, { ...answer, among: list.machines }).withoutWaiting;
    const found = await readRecord(manager, signal);
    const record = this.#options.dryRun ? found : await this.#outbox.follow(manager, found, signal);
    if (!record.revision)
      return void this.#reporter.state("waits", [
        "no cluster file with a watch section has been applied yet; to apply yours: belt up",
      ]);
    // Also reopen periodically, so that nothing that a connection holds can pile up for months.
    const revision = this.#revision;
    if (!revision || record.revision.digest !== this.#digest || beganMs - this.#openedMs >= everyMs.reopen) {
      const opened = await this.#open(manager, record.revision.digest, signal);
      this.#managers = undefined;
      await this[Symbol.asyncDispose]();
      [this.#context, this.#digest, this.#openedMs] = [opened, record.revision.digest, beganMs];
      list.expire();
      return await this.#observe(signal);
    }

    const states = nodes.map(({ id, status, manager }) => `${id} ${status} ${manager?.reachability}`).join();
    const areAllReady = nodes.every(({ status }) => status === "ready");
    const mostAgeMs = states !== this.#nodeStates ? everyMs.swarm / 2 : areAllReady ? everyMs.provider : everyMs.doubt;
    await list.refresh(context, mostAgeMs, signal);
    if (states !== this.#nodeStates) this.#survey.expire();
    this.#nodeStates = states;
    const observed = {
      ...(await observedFrom(context, list.machines, { nodes })),
      by: by.machine.name,
      swarmKnown: true,
      swarm: swarm.settings,
      comingIssuer: swarm.comingIssuer,
    };
    // A command that was killed may have requested a machine just before its lease ended.
    const { holder } = lockIn(swarm);
    const isBusy =
      holder &&
      this.#timers.ageMs(`lease ${holder.owner} ${holder.beatMs}`) < swarmLockExpiryMs + (await this.#settleMs());
    // With a stale list, a lost machine's host key could overwrite the key of its replacement.
    if (!isBusy && list.atMs >= beganMs) await learnHostKeys(context, [...list.machines.values()], nodes);
    await this.#survey.refresh(
      context,
      { observed, manager, mayWrite: !this.#options.dryRun, isBusy: Boolean(isBusy) },
      signal,
    );
    const busy = isBusy
      ? `\`${holder.command}\`, run by ${holder.user} on ${holder.host}, is changing the cluster`
      : "";
    return {
      manager,
      observed,
      record,
      revision,
      nowMs,
      busy,
      isOwnWork: Boolean(isBusy) && holder?.command === "belt watch",
    };
  }

  async #open(manager: ManagerApi, digest: string, signal: AbortSignal): Promise<ClusterContext> {
    try {
      const revision = await readRevision(this.#own, manager, digest, signal);
      const opened = await this.#options.open(revision);
      this.#revision = revision;
      return opened;
    } catch (error) {
      if (isBeltError(error) && !error.retryable && !this.#options.dryRun)
        await updateRecord(manager, (record) => withFailure(record, this.#id, error.code), signal).catch(() => {});
      throw error;
    }
  }

  /** Asks the manager that answered last, and the others only if it fails. Before a repair, all are asked again. */
  async #query(signal: AbortSignal): Promise<SwarmAnswer> {
    const { machines } = this.#list;
    const last = machines.get(this.#manager);
    const first = last && (await querySwarm(this.#context, new Map([[last.name, last]]), signal, readingDeadlineMs));
    const answer =
      first?.kind === "answered" ? first : await querySwarm(this.#context, machines, signal, readingDeadlineMs);
    this.#manager = answer.kind === "answered" ? answer.by.machine.name : "";
    return answer;
  }

  async #explainOutage({ why, trouble }: Extract<SwarmAnswer, { kind: "none" }>, signal: AbortSignal): Promise<string> {
    const [context, list] = [this.#context, this.#list];
    await list.refresh(context, 2 * everyMs.doubt, signal); // the managers may have other addresses by now
    // A manager that answers, even without a leader, proves an empty list wrong.
    if (list.empties > 0 && (trouble.kind === "silent" || trouble.kind === "absent")) {
      await list.forget(context);
      await this.#own.journal.reload();
      // A watcher that runs on one of the cluster's machines also proves an empty list wrong.
      const isConfirmed = list.empties >= maxEmptyLists && this.#options.runsOn === undefined;
      this.#isClusterGone = isConfirmed || this.#own.journal.state.clusterId === undefined;
    }
    const seen = await observedFrom(context, list.machines, { nodes: undefined });
    if (list.error) return list.error;
    const observed = { ...seen, swarmError: why, trouble, swarmKnown: true };
    const nowMs = context.deps.clock.elapsed();
    if (nowMs - this.#outageDiagnosis.atMs >= everyMs.provider)
      this.#outageDiagnosis = { atMs: nowMs, faults: (await diagnose(context, observed, [], signal)).map(reportOf) };
    return withFindings(healthLine(swarmHealth(observed)) ?? why, this.#outageDiagnosis.faults);
  }

  /** What the diagnosis has last found, beyond what the provider says. */
  get #faults(): readonly Condition[] {
    return this.#survey.conditions.filter(({ rung }) => rung !== undefined && rung !== "provider");
  }

  readonly #faultsOf = (name: string): readonly FindingReport[] =>
    this.#faults.filter(({ machines }) => machines?.includes(name));

  /** Reports a round that failed or could not observe the swarm. Nothing is repaired, and no other alert is resolved. */
  async #reportOutage(why: string, signal: AbortSignal): Promise<void> {
    this.metrics.isBlind = true;
    this.#reporter.state("waits", [why]);
    const gone = "the cluster was removed, so the watcher exits";
    if (this.#isClusterGone) this.#reporter.event("waits", gone);
    const isLasting = this.#timers.ageMs("blind") >= alertAfterMs / 2 && !this.#isClusterGone;
    if (this.#options.dryRun) return;
    const wrong = { conditions: new Map(isLasting ? [["blind", why]] : []), lasts: () => true };
    const last = [
      { key: "blind", state: "ends", condition: "", outcome: "the cluster was removed" },
      { key: "watcher", state: "ends", event: "ended", condition: gone },
    ] as const;
    await this.#outbox.noteOwn(this.#context, wrong, this.#isClusterGone ? last : []);
    await this.#outbox.deliver(this.#context, undefined, signal);
  }

  async #settleMs(): Promise<number> {
    const { spec, fleet } = this.#context;
    const open = await Promise.all(providerNames(spec).map((name) => fleet.open(name)));
    return Math.max(...open.map(({ plugin }) => plugin.pace.settleMs ?? 0));
  }

  /** The spec plus the extras that exist, still have a node, were requested, or are named in `more`. */
  #specWithExtras({ machines, nodes = [] }: Observed, { attempts }: SharedRecord, more: readonly string[] = []) {
    const requested = Object.entries(attempts).flatMap(([name, { action }]) => (isCreation(action) ? name : []));
    const there = machines.flatMap(({ name, machine }) => (machine ? name : []));
    const names = new Set([...there, ...nodes.map(machineNameOf), ...requested, ...more]);
    const extras = new Set(this.#context.spec.extras?.flatMap(({ name }) => (names.has(name) ? name : [])));
    return { spec: withExtras(this.#context.spec, extras), extras };
  }

  /** Healing comes before scaling. */
  async #decide(observed: Observed, record: SharedRecord, signal: AbortSignal): Promise<Decision> {
    const { watch, extras = [] } = this.#context.spec;
    if (!watch) return { watched: [], due: [], waits: [], alerts: new Map(), lasting: [] };
    const { workload } = this.#survey;
    const situation = {
      ...this.#specWithExtras(observed, record),
      watch,
      observed,
      record,
      runsOn: this.#options.runsOn,
      settleMs: await this.#settleMs(),
      backupsOf: (name: string) => this.#volumeBackups.advice(name),
      isEmpty: (node: SwarmNode) => isSeenEmpty(node, workload.history),
      faultsOf: this.#faultsOf,
      isStalled: (name: string) => this.#survey.isStalled(name),
      pulseOf: this.#healsOutside ? this.#survey.pulses.of : undefined,
    };
    const healing = decide(situation, this.#timers);
    if (extras.length === 0 || [...healing.alerts.keys()].some((key) => key.startsWith("hold "))) return healing;
    const scaling = decideScaling(situation, healing.watched.filter(isOfSwarm), workload, this.#timers);
    const {
      repair,
      alerts,
      lasting = [],
    } = await affordable({ ...this.#context, spec: situation.spec }, scaling, observed, signal);
    const waits = [...healing.waits, ...alerts.map(([, text]) => text)];
    return {
      watched: healing.watched,
      due: [...healing.due, ...(repair ? [repair] : [])],
      waits,
      alerts: new Map([...healing.alerts, ...alerts]),
      lasting: [...healing.lasting, ...lasting],
    };
  }

  #currentProblems(decision: Decision, { observed, record, nowMs, busy, isOwnWork }: Round, hindrance: string): Wrong {
    const flapping = this.#flapping;
    this.#alertTimers.advance(this.#roundMs);
    flapping.see(decision.watched, this.#roundMs, busy !== "");
    const living = livingWatchers(record, nowMs);
    // Watchers poll at different times, so each resolves only its own alerts. Machine alerts are shared: all see the same state.
    const ofOthers = Object.entries(record.owners).flatMap(([subject, id]) =>
      id !== this.#id && living.includes(id) && !subject.startsWith("machine ") ? subject : [],
    );
    const attempted = Object.entries(record.attempts).map(
      ([name, { action }]) => `${action === "remove" ? "extra" : "machine"} ${name}`,
    );
    const { workload, unfit } = this.#survey;
    const mayMove = this.#context.spec.drain.localVolumes === "move";
    const moved = mayMove ? [] : movedServices({ ...workload, nodes: observed.nodes ?? [] });
    const moves = this.#volumeBackups.unfinishedMoves(observed);
    const known = {
      health: this.#survey.conditions,
      faultsOf: this.#faultsOf,
      listError: this.#list.error,
      hindrance,
      more: [
        ...flapping.conditions,
        ...this.#upkeep.failures,
        ...this.#volumeBackups.failures(this.#context),
        ...moves.filter(([key]) => (!busy || isOwnWork) && this.#alertTimers.ageMs(key) >= alertAfterMs),
        ...moved,
        ...unfit.conditions,
      ],
      lasting: [
        ...flapping.lasting,
        ...ofOthers,
        ...attempted,
        ...moves.map(([key]) => key),
        ...this.#upkeep.unknown,
        ...this.#volumeBackups.lasting,
        ...unfit.lasting,
      ],
    };
    return wrongIn(decision, known, this.#alertTimers);
  }

  /** Records the heartbeat and the alerts, and drops outdated entries. Under an operator's lock, only urgent alerts begin. */
  async #keepRecord(
    { manager, record, nowMs, busy, isOwnWork }: Round,
    { watched, wrong, isStale }: Pick<Decision, "watched"> & { readonly wrong: Wrong; readonly isStale: boolean },
    signal: AbortSignal,
  ): Promise<SharedRecord> {
    const { deps, spec } = this.#context;
    const timers = this.#timers;
    for (const node of busy ? [] : startedAgain(watched, timers)) {
      const { [stoppedLabel]: _, ...labels } = node.labels;
      await manager.nodes.update(node, { labels }, signal);
    }
    const forgetMs = 2 * (spec.watch?.restartAfterMs ?? 0);
    const change = (before: SharedRecord) => {
      // If the record's attempts changed after this round's observation, the observation is too old to act on.
      const isCurrent = isDeepStrictEqual([before.tries, before.attempts], [record.tries, record.attempts]);
      // Under a watcher's lock, problems still begin. A repair tells of its machines itself.
      const isRepaired = (key: string): boolean =>
        Object.keys(before.attempts).some((name) => subjectOf(key).endsWith(` ${name}`));
      const isTold = ({ key, state }: News): boolean =>
        !busy || (state === "begins" && (isOwnWork ? !isRepaired(key) : wrong.urgent?.has(key) === true));
      return {
        ...withHeartbeat(before, { id: this.#id, who: `${deps.username} on ${deps.hostname}`, nowMs }),
        ...(isCurrent && !busy && settled(before, watched, { timers, forgetMs })),
        ...(isCurrent && !busy && this.#healsOutside && !this.#list.error && seenOutside(before, watched, timers)),
        news: isCurrent ? newsOf(before, wrong).filter(isTold) : [],
      };
    };
    const { news, ...rest } = change(record);
    const isSame = !isStale && news.length === 0 && isDeepStrictEqual({ ...record, ...rest }, record);
    return isSame ? record : await this.#outbox.note(this.#context, manager, change, signal);
  }

  async #repair(decided: Repair, turn: Omit<Turn, "decideAgain">, outer: AbortSignal): Promise<void> {
    const decideAgain: Turn["decideAgain"] = async (seen, record, signal) => {
      const manager = seen.leader.managers;
      await this.#survey.readWorkload(manager, signal);
      if (!isOfSwarm(decided)) await this.#survey.pulses.refresh(turn.context, seen, signal);
      const { workload } = this.#survey;
      const { machine, node } = seen.machines.find(({ name }) => name === decided.desired.name) ?? {};
      // Check an extra's data and containers once more before removing it.
      const isAsked = decided.action === "remove" && machine && node;
      const now = isAsked && (await noteData(turn.context, { machine, node, manager, ...workload }, signal));
      const observed = !now
        ? seen
        : {
            ...seen,
            nodes: seen.nodes.map((one) => (one === node ? now : one)),
            machines: seen.machines.map((view) => (view.node === node ? { ...view, node: now } : view)),
          };
      const isCurrent = record.revision?.digest === this.#digest && !record.pausedBy;
      const { due } = await this.#decide(observed, record, signal);
      return {
        due: isCurrent ? due : [],
        workload,
        spec: this.#specWithExtras(observed, record, namesOf(decided)).spec,
      };
    };
    this.#progress.hasRepaired = true;
    try {
      await this.#repairer.attempt(decided, { ...turn, decideAgain }, outer);
    } finally {
      this.#list.expire();
      this.#survey.expire();
      if (decided.node) this.#timers.forget(lowKey(decided.node));
    }
  }
}
