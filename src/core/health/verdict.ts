import { steadyMs } from "../../swarm/tasks/crash-loop.ts";
import type { Ending } from "../../swarm/tasks/endings.ts";
import { isShort, type Lack } from "../../swarm/tasks/judge.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { answerDeadlineMs, type ClusterContext, emit, machinesByName } from "../context.ts";
import { observedFrom } from "../observe/observe.ts";
import type { Observed } from "../observe/observed.ts";
import { querySwarm } from "../observe/query-swarm.ts";
import { Changes, type Comparison, type Damage, nodeDamage, requested } from "./damage.ts";
import { type Picture, takePicture } from "./picture.ts";
import { longestMonitorMs, ServiceWatch } from "./service-damage.ts";
import { restoreNodes } from "./take-back.ts";
import type { TrafficDamage, TrafficWatch } from "./traffic-damage.ts";

/** How long something may be on its way back, and how long it may keep failing once nothing else is, in milliseconds. */
export const recoveryMs = 300_000;
const graceMs = 30_000;

/** How long a wait uses one answer of a cloud's balancer or a DNS service, in milliseconds: they limit their calls. */
const reuseMs = 5000;

/** How many damages a message names. */
const mostNamed = 10;

/** A wait for what worked in an earlier picture. */
export interface Recovery {
  readonly before: Picture;
  /**
   * `drained`: tasks have left their nodes, and only services count. `step`: a rollout's machines are back, and everything gets
   * {@link recoveryMs}. `edit`: the balancer has new settings, and only traffic counts. `end`: the command is done.
   */
  readonly stage: "drained" | "step" | "edit" | "end";
  /** How many tasks must run again, by service id, if not those of the picture. */
  readonly ran?: ReadonlyMap<string, number>;
  /** How long everything must work without a break, and the longest wait, in milliseconds. */
  readonly holdMs?: number;
  readonly ms?: number;
  /** Gets each picture with the services that lack tasks by the command's fault, and may throw to end the wait. */
  readonly onPicture?: (now: Picture, lacks: readonly Lack[]) => Promise<void>;
}

/** How a wait has ended. */
export interface Judgement extends Comparison {
  /** What the command has broken. */
  readonly damages: readonly Damage[];
  readonly excused: readonly Damage[];
}

/** Judges one command by what works after it, compared with the picture before its first change. */
export class ChangeVerdict {
  readonly changes = new Changes();
  readonly #context: ClusterContext;
  readonly #command: string;
  readonly #endings = new Map<string, Ending>();
  /** The subjects of damage that was found not to be the command's. */
  readonly #mentioned = new Set<string>();
  readonly #turns = new Mutex();
  #before: Promise<Picture | undefined> | undefined;
  #traffic: TrafficWatch | undefined;
  #failure: BeltError | undefined;
  #isOutageAllowed: boolean;

  constructor(context: ClusterContext, command: string) {
    this.#context = context;
    this.#command = command;
    this.#isOutageAllowed = context.deps.allowOutage ?? false;
  }

  /** Takes the first picture, unless there is one. A swarm that has not answered this command has nothing that is known to work. */
  async begin(signal: AbortSignal): Promise<void> {
    const { lock, spec } = this.#context;
    this.#before ??= lock.hasManager || spec.balancer || spec.dns ? this.#first(signal) : Promise.resolve(undefined);
    await this.#before;
  }

  async #first(signal: AbortSignal): Promise<Picture> {
    const [picture, records] = await Promise.all([
      this.picture(this.#context.lock.hasManager, signal),
      this.#records(0, signal),
    ]);
    if (picture.balancer || records)
      this.#traffic = new (await import("./traffic-damage.ts")).TrafficWatch(this.#context);
    await this.#traffic?.begin(picture, signal);
    return { ...picture, records };
  }

  async #records(maxAgeMs: number, signal: AbortSignal): Promise<Picture["records"]> {
    const { dns } = this.#context.spec;
    return dns && (await import("./records.ts")).recordsStatus(this.#context, dns, maxAgeMs, signal);
  }

  /** Does without a verdict, because no machine will be left to ask. */
  waive(): void {
    this.#before = Promise.resolve(undefined);
  }

  /** From now on, damage is only reported. */
  allowOutage(): void {
    this.#isOutageAllowed = true;
  }

  /** Unlike `observe`, it leaves the lock in the swarm alone, and spares the providers. */
  async picture(withSwarm: boolean, signal: AbortSignal, balancer?: Picture["balancer"]): Promise<Picture> {
    const context = this.#context;
    const machines = context.fleet.lastList ?? (await machinesByName(context, signal));
    const answer = withSwarm ? await querySwarm(context, machines, signal) : undefined;
    const { nodes, by, leaderNowMs } = answer?.kind === "answered" ? answer : {};
    const observed: Observed = {
      ...(await observedFrom(context, machines, { nodes })),
      ...(by && { by: by.machine.name, leaderNowMs }),
      ...(answer?.kind === "none" && { swarmError: answer.why }),
      at: context.deps.clock.now(),
      timeoutMs: answerDeadlineMs,
    };
    return await takePicture(
      context,
      observed,
      { endings: this.#endings, balancer: Promise.resolve(balancer) },
      signal,
    );
  }

  /** Takes the pictures of one wait. The records follow the machines, and so count only at the end. */
  #camera({ before, stage }: Pick<Recovery, "before" | "stage">, signal: AbortSignal): () => Promise<Picture> {
    const { deps, spec } = this.#context;
    let last: { readonly atMs: number; readonly picture: Picture } | undefined;
    return async () => {
      const recent = last && deps.clock.elapsed() - last.atMs < reuseMs ? last.picture : undefined;
      const known = stage === "drained" ? before : spec.balancer?.on === undefined ? recent : undefined;
      const [picture, records] = await Promise.all([
        this.picture(before.observed.nodes !== undefined, signal, known?.balancer),
        stage === "end" && before.records?.names.length ? this.#records(last ? reuseMs : 0, signal) : undefined,
      ]);
      if (!recent) last = { atMs: deps.clock.elapsed(), picture };
      return { ...picture, records };
    };
  }

  /** Waits until all that the command may have broken works again and has stayed so, or until it is clear that it does not. */
  async recovery({ before, stage, ran, holdMs = 0, ms, onPicture }: Recovery, signal: AbortSignal): Promise<Judgement> {
    const { deps } = this.#context;
    const isStep = stage === "step";
    const services = new ServiceWatch(before, ran);
    const startMs = deps.clock.elapsed();
    let last: Judgement = { before, now: before, changes: this.changes, isStep, damages: [], excused: [] };
    let [calmMs, wholeMs] = [startMs, startMs];
    const look = this.#camera({ before, stage }, signal);
    const isDecided = async (): Promise<boolean> => {
      const comparison = { ...last, now: await look() };
      const nowMs = deps.clock.elapsed();
      const ofServices = services.see(comparison, nowMs);
      const counts = ({ excuse, finding }: Damage): boolean =>
        !excuse && (isStep || stage === "edit" || !this.#mentioned.has(finding.subject));
      const excused = new Set(ofServices.flatMap((one) => (counts(one) ? [] : one.finding.subject)));
      const ofTraffic: readonly TrafficDamage[] =
        (stage !== "drained" && (await this.#traffic?.see(comparison, excused, signal))) || [];
      const all = stage === "edit" ? ofTraffic : [...nodeDamage(comparison), ...ofServices, ...ofTraffic];
      last = {
        ...comparison,
        damages: all.filter(counts),
        excused: all.filter((one) => !counts(one) && isBroken(one)),
      };
      await onPicture?.(
        last.now,
        ofServices
          .filter(counts)
          .filter(isBroken)
          .map(({ lack }) => lack),
      );
      // Moved tasks may need one that stays down until its machine is back.
      if (stage === "drained" && this.#isRolling && all.some(({ excuse }) => excuse === requested))
        last = { ...last, damages: [] };
      if (ofTraffic.some((one) => one.isFinal && counts(one))) return true;
      const broken = last.damages.filter(isBroken);
      if (broken.some(({ state }) => state === "starting")) calmMs = nowMs;
      wholeMs = broken.length > 0 ? Number.POSITIVE_INFINITY : Math.min(wholeMs, nowMs);
      if (broken.length > 0) return nowMs - startMs >= recoveryMs + holdMs || (!isStep && nowMs - calmMs >= graceMs);
      return last.damages.length === 0 && nowMs - wholeMs >= holdMs;
    };
    const what = (): string => damageText(last.damages) || `services must stay up for ${holdMs / 1000} s`;
    const monitorMs = Math.max(steadyMs, ...before.services.judged.map(({ service }) => service.goal.monitorMs ?? 0));
    const mostMs = ms ?? recoveryMs + holdMs + Math.max(holdMs, Math.min(monitorMs, longestMonitorMs));
    await poll(deps, { ms: mostMs, everyMs: before.balancer || holdMs > 0 ? 1000 : 500, what }, signal, isDecided);
    if (stage !== "drained") this.#mention(last.excused);
    return last;
  }

  /**
   * Waits until the tasks that have left drained nodes work elsewhere, before anything is done that cannot be taken back.
   *
   * @param before the picture before a rollout's step; by default, the first.
   * @throws BeltError `change.harmful`, after opening the nodes again.
   */
  async requireMoved(signal: AbortSignal, before?: Picture): Promise<void> {
    const first = await this.#before;
    if (!first || this.#isOutageAllowed) return;
    await this.#turns.run(() => this.#require({ before: before ?? first, stage: "drained" }, signal));
  }

  /**
   * Waits until an edited balancer has shown that it still serves.
   *
   * @param restore gives it the settings of a picture.
   * @throws BeltError `change.harmful`, after that.
   */
  async requireServed(restore: (before: Picture) => Promise<void>, signal: AbortSignal): Promise<void> {
    const [before, traffic] = [await this.#before, this.#traffic];
    if (!before || !traffic) return;
    if (before.balancer?.kind === "unknown")
      this.#note(`the edit of the balancer was not checked: ${before.balancer.why}`);
    if (this.#isOutageAllowed) return void (await this.recovery({ before, stage: "edit", ms: graceMs }, signal));
    await this.#require({ before, stage: "edit" }, signal, async () => {
      if (!traffic.hasEdit) return [];
      await restore(before);
      return ["the edit of the balancer (the cluster file still has it)"];
    });
    for (const port of traffic.untested)
      this.#note(
        `test port ${port} of the balancer yourself: belt could not, because it got no HTTP or TLS answer there before the edit`,
      );
  }

  /** The verdict on the whole command. @throws BeltError `change.harmful`, after taking back what can be. */
  async end(signal: AbortSignal): Promise<void> {
    const before = await this.#before;
    if (!before) return;
    const { changes } = this;
    if (before.observed.machines.some(({ name, machine }) => machine && changes.has(name, "power", "resize", "remove")))
      await machinesByName(this.#context, signal);
    const { now, damages } = this.#isOutageAllowed
      ? await this.recovery({ before, stage: "end", ms: steadyMs }, signal)
      : await this.#require({ before, stage: "end" }, signal);
    if (damages.some(isBroken)) this.#note(`now ${damageText(damages.filter(isBroken))}`);
    if (before.services.error) this.#note(`the services were not checked: ${before.services.error}`);
    const wereShort = new Set(before.services.judged.filter(isShort).map(({ service }) => service.id));
    const still = now.services.judged.flatMap((one) =>
      isShort(one) && wereShort.has(one.service.id) && !this.#mentioned.has(one.service.name) ? one.service : [],
    );
    if (still.length > 0)
      this.#note(`${serviceNames(still)} already lacked tasks before this command; to see why: belt status`);
  }

  get #isRolling(): boolean {
    return this.changes.subjects.some((name) => this.changes.has(name, "upgrade"));
  }

  /** After one failure, nothing passes: the nodes that were opened again have tasks. */
  async #require(
    recovery: Recovery,
    signal: AbortSignal,
    takeBack?: () => Promise<readonly string[]>,
  ): Promise<Judgement> {
    if (this.#failure) throw this.#failure;
    const judgement = await this.recovery(recovery, signal);
    const damages = judgement.damages.some(isBroken) ? judgement.damages.filter(isBroken) : judgement.damages;
    if (damages.length === 0) return judgement;
    const machines = judgement.before.observed.machines.flatMap(({ name }) => (this.changes.has(name) ? name : []));
    const edits = takeBack && this.#traffic?.edits.join("; ");
    const changed = edits ? `the balancer (${edits})` : compressNames(machines) || this.changes.subjects.join(", ");
    const lines = [`after belt ${this.#command} changed ${changed}, ${damageText(damages)}`];
    const undone = await (takeBack?.() ?? restoreNodes(this.#context, judgement, signal)).catch((error: unknown) => {
      signal.throwIfAborted();
      lines.push(`belt could not take the change back: ${messageOf(error)}`);
      return [];
    });
    if (undone.length > 0) {
      const left = (await this.recovery({ ...recovery, ms: graceMs }, signal)).damages;
      lines.push(
        `belt has taken back ${undone.join(" and ")}, ${left.length > 0 ? `but ${damageText(left)}` : "and that has mended it"}`,
      );
    }
    const anyway = undone.length > 0 ? "To make the change anyway, add --allow-outage. " : "";
    const fix = edits ? "correct balancer in the cluster file, then run belt up" : damages[0]?.finding.fix;
    const hint = `${anyway}Next: ${fix ?? belt("status")}`;
    this.#failure = new BeltError("change.harmful", lines.join("\n"), { hint });
    throw this.#failure;
  }

  #mention(excused: readonly Damage[]): void {
    const fresh = excused.filter(({ finding }) => !this.#mentioned.has(finding.subject));
    for (const { finding } of fresh) this.#mentioned.add(finding.subject);
    for (const [excuse, some] of Map.groupBy(fresh, (one) => one.excuse)) this.#note(`${damageText(some)}; ${excuse}`);
  }

  #note(message: string): void {
    emit(this.#context, { event: "note", message });
  }
}

function isBroken({ state }: Damage): boolean {
  return state !== "unproven";
}

/** The messages of damages in one line. */
export function damageText(damages: readonly Damage[]): string {
  const more = damages.length > mostNamed ? [`and ${damages.length - mostNamed} more`] : [];
  return [...damages.slice(0, mostNamed).map(({ finding }) => finding.message), ...more].join("; ");
}
