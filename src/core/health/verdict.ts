import type { OpenIntent } from "../../state/journal/state.ts";
import { steadyMs } from "../../swarm/tasks/crash-loop.ts";
import { isShort, type Judged } from "../../swarm/tasks/judge.ts";
import { serviceNames } from "../../swarm/tasks/service-names.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { emit, type LiveCluster, machinesByName } from "../context.ts";
import { runningTasks } from "../observe/running-tasks.ts";
import { Changes, type Damage, damageText, isBroken } from "./damage.ts";
import { evictedFromData } from "./data.ts";
import { lastingMs } from "./own-crashes.ts";
import type { Picture, PictureContext } from "./picture.ts";
import { PictureSource } from "./picture-source.ts";
import { awaitRecovery, graceMs, type Judgement, type Recovery } from "./recovery.ts";
import { unprovenText } from "./relapses.ts";
import { restoreNodes, roleFix } from "./take-back.ts";
import type { TrafficWatch } from "./traffic-damage.ts";
import { writtenOff } from "./written-off.ts";

/** Judges one command by what works after it, compared with the picture before its first change. */
export class ChangeVerdict {
  readonly changes = new Changes();
  readonly pictures: PictureSource;
  readonly #context: LiveCluster & PictureContext;
  readonly #command: string;
  /** The subjects of damage that was found not to be the command's. */
  readonly #mentioned = new Set<string>();
  readonly #turns = new Mutex();
  #before: Promise<Picture | undefined> | undefined;
  #traffic: TrafficWatch | undefined;
  #failure: BeltError | undefined;
  #isOutageAllowed: boolean;

  constructor(context: LiveCluster & PictureContext, command: string) {
    this.#context = context;
    this.#command = command;
    this.pictures = new PictureSource(context, this.changes);
    this.#isOutageAllowed = context.deps.allowOutage ?? false;
  }

  /** Takes the first picture, unless there is one. A swarm that has not answered this command has nothing that is known to work. */
  async begin(signal: AbortSignal): Promise<void> {
    const { lock, spec } = this.#context;
    this.#before ??= lock.hasManager || spec.balancer || spec.dns ? this.#first(signal) : Promise.resolve(undefined);
    await this.#before;
  }

  /** Before a machine is first disturbed, asks it whether the tasks that the swarm has written off there, and still lacks, are running. */
  async approach({ on, operation }: Pick<OpenIntent, "on" | "operation">, signal: AbortSignal): Promise<void> {
    await this.begin(signal);
    const before = await this.#before;
    if (!before || operation === "update" || this.changes.hasDisturbed(on)) return;
    const { observed, services } = before;
    const view = observed.machines.find(({ name }) => name === on);
    if (!view?.machine || view.node?.status !== "down") return;
    const leastMs = new Map(
      services.judged.filter(isShort).flatMap(({ service: { id, goal } }) => {
        const tasks = writtenOff(observed, services.tasks.get(id)).get(on) ?? [];
        return tasks.map((task) => [task.id, lastingMs(goal, 0)] as const);
      }),
    );
    if (leastMs.size === 0) return;
    for (const { id, upMs } of await runningTasks(this.#context, [view.machine], signal))
      if (upMs >= (leastMs.get(id) ?? Number.POSITIVE_INFINITY)) this.changes.stillServed.add(id);
  }

  async #first(signal: AbortSignal): Promise<Picture> {
    const [picture, records] = await Promise.all([
      this.pictures.baseline(this.#context.lock.hasManager, signal),
      this.pictures.records(0, signal),
    ]);
    if (picture.balancer || records)
      this.#traffic = new (await import("./traffic-damage.ts")).TrafficWatch(this.#context);
    await this.#traffic?.begin(picture, /^(stack|service|rollback)\b/.test(this.#command), signal);
    return { ...picture, records };
  }

  /** Does without a verdict, because no machine will be left to ask. */
  waive(): void {
    this.#before = Promise.resolve(undefined);
  }

  /** From now on, damage is only reported. */
  allowOutage(): void {
    this.#isOutageAllowed = true;
  }

  /** Waits until all that the command may have broken works again and has stayed so, or until it is clear that it does not. */
  async recovery(recovery: Recovery, signal: AbortSignal): Promise<Judgement> {
    const { changes, pictures } = this;
    const known = { changes, pictures, traffic: this.#traffic, mentioned: this.#mentioned };
    const judgement = await awaitRecovery(this.#context, { ...recovery, ...known }, signal);
    if (recovery.stage !== "drained") this.#mention(judgement.excused);
    return judgement;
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
    const { services, observed } = before ?? first;
    const error = services.error ?? observed.swarmError;
    if (error !== undefined)
      throw new BeltError("guard.unhealthy", `belt cannot tell whether the drain has harmed a service: ${error}`, {
        hint: "The node stays in the swarm, drained. Check with belt status, then run the same command with --allow-outage.",
      });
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
    if (before.observed.machines.some(({ name, machine }) => machine && changes.has(name, "power", "resize")))
      await machinesByName(this.#context, signal);
    const { now, damages } = this.#isOutageAllowed
      ? await this.recovery({ before, stage: "end", ms: steadyMs }, signal)
      : await this.#require({ before, stage: "end" }, signal);
    if (damages.some(isBroken)) this.#note(`now ${damageText(damages.filter(isBroken))}`);
    this.#mentionRelapses(before, now);
    for (const message of evictedFromData({ before, now })) this.#note(message);
    for (const port of damages.length > 0 ? [] : (this.#traffic?.gaps ?? []))
      this.#note(
        `port ${port} of the balancer failed requests after the new tasks had started; with a health check, an update waits for each task`,
      );
    for (const port of this.#traffic?.unjudged(before, now) ?? [])
      this.#note(`test port ${port} of the balancer yourself: belt has no earlier result to compare it with`);
    const unseen = before.services.error ?? before.observed.swarmError;
    if (unseen) this.#note(`the services were not checked: ${unseen}`);
    await this.#mentionOldLacks(before, now, signal);
  }

  /** Names the crashes that came too late, or after too young a task, to be held against the command. */
  #mentionRelapses({ ownCrashes }: Picture, { services, relapses }: Picture): void {
    for (const { id, name } of services.judged.map(({ service }) => service)) {
      const lives = relapses?.get(id)?.map(({ lifeMs }) => lifeMs);
      if (lives && !ownCrashes?.has(id)) this.#note(unprovenText(name, Math.max(...lives)));
    }
  }

  /** Names the services that lacked tasks before and still do. Under a frozen engine, such tasks may have served until now. */
  async #mentionOldLacks(before: Picture, last: Picture, signal: AbortSignal): Promise<void> {
    const wereShort = new Set(before.services.judged.filter(isShort).map(({ service }) => service.id));
    const stillIn = ({ services }: Picture): readonly Judged[] =>
      services.judged.filter(
        (one) => isShort(one) && wereShort.has(one.service.id) && !this.#mentioned.has(one.service.name),
      );
    const endedOn = ({ service }: Judged): string => {
      const machines = writtenOff(before.observed, before.services.tasks.get(service.id)).keys();
      return compressNames([...machines].filter((name) => this.changes.hasDisturbed(name)));
    };
    const returning = stillIn(last).filter(
      (one) => endedOn(one) !== "" && (one.state !== "unplaced" || one.isOverlooked),
    );
    const ran = new Map(returning.map(({ service, desired }) => [service.id, desired]));
    const now = ran.size > 0 ? (await this.recovery({ before, stage: "end", ran, ms: graceMs }, signal)).now : last;
    for (const [machines, some] of Map.groupBy(stillIn(now), endedOn)) {
      const names = serviceNames(some.map(({ service }) => service));
      const found =
        machines === ""
          ? "already lacked tasks before this command"
          : `may have served on ${machines} until this command, unseen by the swarm, and tasks are missing now`;
      this.#note(`${names} ${found}; to see why: belt status`);
    }
  }

  /** Names what is broken after an interrupted command, whose first picture is lost. Without that, there is no evidence for blame. */
  async reviewInterrupted(signal: AbortSignal): Promise<void> {
    if (!this.#context.lock.hasManager || (this.#before && !(await this.#before))) return;
    const now = await this.pictures.take(true, signal);
    const traffic = now.balancer && new (await import("./traffic-damage.ts")).TrafficWatch(this.#context);
    const short = now.services.judged.filter(isShort).map(({ service }) => service);
    const faults = [
      ...(short.length > 0 ? [`tasks of ${serviceNames(short)} are missing`] : []),
      ...((await traffic?.deadPorts(now, signal)) ?? []),
    ];
    if (faults.length > 0)
      this.#note(`${faults.join("; ")}. An interrupted command never checked its changes; for details: belt status`);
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
      // The scheduler gives a node up only after five failures there.
      const left = (await this.recovery({ ...recovery, ms: 2 * graceMs }, signal)).damages;
      lines.push(
        `belt has taken back ${undone.join(" and ")}, ${left.length > 0 ? `but ${damageText(left)}` : "and that has mended it"}`,
      );
    }
    const anyway = undone.length > 0 ? "\nTo make the change anyway, add --allow-outage." : "";
    const fix = edits
      ? "correct balancer in the cluster file, then run belt up"
      : (roleFix(judgement) ?? damages[0]?.finding.fix);
    const hint = `${fix ?? belt("status")}${anyway}`;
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
