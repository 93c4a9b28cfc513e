/** Carries a move out, from whichever stage it is in. At every moment one copy is whole, and at most one has the volume's name. */

import { emit, type LiveCluster } from "../../../core/context.ts";
import { field } from "../../../core/hosts/steps/script.ts";
import { BeltError, isBeltError, messageOf } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { runJob } from "../job.ts";
import { type Move, moveCommand, updateVolumeRecord } from "../record.ts";
import { ServiceGroup } from "../services.ts";
import { hostOf, type Survey } from "../survey.ts";
import { copyLabels, incomingName, oldName, originLabel, type VolumeHost } from "../volume-host.ts";
import type { Load } from "./check.ts";
import { Copier } from "./rsync.ts";

/** A move that has finished. The times are those of this command, in milliseconds. */
export interface MovedVolumes extends Pick<Move, "volumes" | "from" | "to" | "services"> {
  /** The volumes on `from` that have the old copies. */
  readonly oldCopies: readonly string[];
  /** The first copy and its comparison, while the services ran. */
  readonly copyMs: number;
  readonly compareMs: number;
  /** From the order to stop until the new tasks ran; absent if none ran, or an earlier command stopped them. */
  readonly pauseMs?: number | undefined;
}

/** A move that has yet to begin. */
export function moveOf({ deps }: LiveCluster, { from, volumes, services }: Load, to: VolumeHost): Move {
  return {
    volumes,
    from: from.name,
    to: to.name,
    machineIds: Object.fromEntries([from, to].map(({ name, session }) => [name, session.machine.id])),
    services: services.map(({ name }) => name),
    running: services.flatMap(({ name, running, desired }) => (running > 0 && running === desired ? name : [])),
    atMs: deps.clock.now(),
    stage: "copying",
  };
}

/** One move, under the cluster's lock. */
export class Mover {
  readonly #context: LiveCluster;
  readonly #seen: Survey;
  readonly #timeoutMs: number;
  readonly #services: ServiceGroup;
  readonly #times = { copyMs: 0, compareMs: 0 };
  #move: Move;
  /** Whether the swarm has a record of it, as it does from just before the services stop. */
  #isRecorded: boolean;
  #haltedAtMs: number | undefined;

  constructor(context: LiveCluster, seen: Survey, move: Move, timeoutMs: number) {
    [this.#context, this.#seen, this.#move, this.#timeoutMs] = [context, seen, move, timeoutMs];
    this.#services = new ServiceGroup(context, seen.managers, move.services);
    this.#isRecorded = seen.record.moves.includes(move);
  }

  /** @throws BeltError `volume.failed`, which says where the volumes and services are then. */
  async run(signal: AbortSignal): Promise<MovedVolumes> {
    try {
      return await this.#forward(signal);
    } catch (cause) {
      if (signal.aborted || !this.#isRecorded || isBeltError(cause, "guard.lock")) throw cause;
      const { from, volumes } = this.#move;
      throw new BeltError("volume.failed", `the move of ${volumes.join(", ")} has not finished: ${messageOf(cause)}`, {
        hint: `To finish it: ${moveCommand(this.#move)}. To go back: ${moveCommand({ volumes, to: from })}`,
        cause,
      });
    }
  }

  /** Gives the old copies their names back, and starts the services on them. Resolves with why those do not run, if they do not. */
  async callOff(signal: AbortSignal): Promise<string | undefined> {
    const { volumes, from, to, stage, running } = this.#move;
    const source = hostOf(this.#seen, from);
    const target = this.#seen.hosts.find(({ name }) => name === to);
    // Until the record says so, a repeated command must find the target's copies where it would put them.
    for (const name of stage === "copying" || !target ? [] : volumes)
      await target?.rename(name, incomingName(name), { [copyLabels.incoming]: name }, signal);
    await this.#record({ stage: "copying" }, signal);
    await this.#putBack(source, signal);
    await this.#services.startOn(source, signal);
    const verdict = await this.#services.judge(running, this.#timeoutMs, signal);
    await this.#record(undefined, signal);
    return typeof verdict === "string" ? verdict : undefined;
  }

  /** Takes a move back whose services have started on the target, with whatever they have written there. */
  async goBack(why: string, signal: AbortSignal): Promise<string | undefined> {
    const { volumes, from, to } = this.#move;
    const target = hostOf(this.#seen, to);
    await this.#services.halt(target, { volumes, command: moveCommand(this.#move) }, signal);
    if (!(await this.#wereWritten(target, signal))) {
      await this.#record({ stage: "switching" }, signal);
      return await this.callOff(signal);
    }
    this.#note(
      `files were written on ${to}, so they are copied back; ${this.#oldNames().join(", ")} on ${from} stays as it was before the move`,
    );
    await this.#record(
      { from: to, to: from, atMs: this.#context.deps.clock.now(), stage: "copying", returns: why },
      signal,
    );
    const verdict = await this.#arrive(signal);
    await this.#record(undefined, signal);
    return typeof verdict === "string" ? verdict : undefined;
  }

  async #forward(signal: AbortSignal): Promise<MovedVolumes> {
    const { volumes, from, to, services, running, returns } = this.#move;
    const verdict = await this.#arrive(signal);
    if (typeof verdict === "string" && returns === undefined) {
      this.#note(`on ${to}, ${verdict}; going back to ${from}`);
      const there = await this.goBack(verdict, signal);
      throw this.#failed(`on ${to}, ${verdict}`, { node: from, there });
    }
    await this.#record(undefined, signal);
    if (typeof verdict === "string") throw this.#failed(`on ${from}, ${returns}`, { node: to, there: verdict });
    const pauseMs =
      this.#haltedAtMs === undefined || running.length === 0 ? undefined : Math.round(verdict - this.#haltedAtMs);
    const took = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
    const times = `copied in ${took(this.#times.copyMs)}, compared in ${took(this.#times.compareMs)}`;
    if (this.#times.copyMs > 0) this.#note(`${volumes.join(", ")}: ${times}`);
    if (pauseMs !== undefined) this.#note(`${running.join(", ")}: running on ${to} after a pause of ${took(pauseMs)}`);
    return { volumes, from, to, services, oldCopies: this.#oldNames(), ...this.#times, pauseMs };
  }

  /** Goes through the stages that are left, and judges the services. */
  async #arrive(signal: AbortSignal): Promise<string | number> {
    const { volumes, to, running } = this.#move;
    const target = hostOf(this.#seen, to);
    if (this.#move.stage === "copying") await this.#copyOrStay(target, signal);
    if (this.#move.stage === "switching") {
      for (const name of volumes)
        await target.rename(
          incomingName(name),
          name,
          { [copyLabels.incoming]: undefined, [originLabel]: oldName(name, this.#move.atMs) },
          signal,
        );
    }
    for (const name of volumes) target.pathOf(name); // a successor of the machine has none of them
    await this.#record({ stage: "starting" }, signal);
    await this.#services.startOn(target, signal);
    return await this.#services.judge(running, this.#timeoutMs, signal);
  }

  async #copyOrStay(target: VolumeHost, signal: AbortSignal): Promise<void> {
    const { from, volumes, returns } = this.#move;
    try {
      await this.#copy(hostOf(this.#seen, from), target, signal);
    } catch (cause) {
      if (returns !== undefined || isBeltError(cause, "guard.lock")) throw cause;
      // Also after Ctrl-C: the services must not stay down.
      const there = this.#isRecorded ? await this.callOff(new AbortController().signal) : undefined;
      signal.throwIfAborted();
      // What has arrived spares the next try its work, unless it has filled the disk.
      if (/No space left|quota exceeded/.test(messageOf(cause)))
        for (const name of volumes) await target.remove(incomingName(name), signal).catch(() => {});
      throw this.#failed(messageOf(cause), { node: from, there });
    }
    await this.#record({ stage: "switching" }, signal);
  }

  async #copy(source: VolumeHost, target: VolumeHost, signal: AbortSignal): Promise<void> {
    const { volumes, services, atMs, to } = this.#move;
    const { clock } = this.#context.deps;
    await Promise.all([source.install("rsync", signal), target.install("rsync", signal)]);
    await this.#context.lock.assertHeld();
    if (this.#isRecorded) await this.#putBack(source, signal);
    await using copier = new Copier(this.#context, { from: source, to: target, volumes });
    await this.#timed("copyMs", `Copy ${volumes.join(", ")} to ${to}`, async () => {
      for (const name of volumes) await target.receive(name, source.get(name)?.labels ?? {}, signal);
      await copier.open(signal);
      for (const name of volumes) await copier.copy(name, signal);
    });
    await this.#timed("compareMs", `Compare ${volumes.join(", ")} on ${to}`, async () => {
      for (const name of volumes) await copier.compare(name, signal);
    });
    const isFirst = !this.#isRecorded;
    await this.#record({ stage: "copying" }, signal);
    if (services.length > 0) this.#note(`stopping ${services.join(", ")} to copy the rest`);
    if (isFirst) this.#haltedAtMs = clock.elapsed();
    await this.#services.halt(source, { volumes, command: moveCommand(this.#move) }, signal);
    // Before the last copy, so that no task can write what that would miss.
    for (const name of volumes) {
      const isOwn = !Object.values(copyLabels).some((label) => source.get(name)?.labels[label]);
      await source.rename(name, oldName(name, atMs), { [copyLabels.moved]: name }, signal);
      if (isOwn) await source.markMoved(name, to, signal);
    }
    for (const name of volumes) await copier.finish(name, oldName(name, atMs), signal);
  }

  async #putBack(source: VolumeHost, signal: AbortSignal): Promise<void> {
    for (const name of this.#move.volumes) {
      await source.rename(oldName(name, this.#move.atMs), name, { [copyLabels.moved]: undefined }, signal);
      source.pathOf(name);
    }
  }

  /** Whether anything has changed since the volumes got their names, which was the last change of the folders around them. */
  async #wereWritten(target: VolumeHost, signal: AbortSignal): Promise<boolean> {
    const text = `for folder in ${this.#move.volumes.map((name) => quoteArgument(target.pathOf(name))).join(" ")}; do
  found=$(find "$folder" \\( -newer "$folder/.." -o ! -samefile "$folder" -cnewer "$folder/.." \\) -printf yes -quit) || exit 1
  [ -z "$found" ] || say written yes
done`;
    const { fields } = await runJob(
      this.#context,
      target.session.connection,
      { title: "look for new files", text },
      signal,
    );
    return field(fields, "written") !== "";
  }

  /** Notes the next stage in the swarm, or without one that the move is over. */
  async #record(change: Partial<Move> | undefined, signal: AbortSignal): Promise<void> {
    const { journal } = this.#context;
    const move = { ...this.#move, ...change };
    const on = `volume ${move.volumes[0]}`;
    const others = (moves: readonly Move[]) => moves.filter(({ volumes }) => volumes[0] !== move.volumes[0]);
    await journal.around("update", on, () =>
      updateVolumeRecord(
        this.#seen.managers,
        ({ moves }) => ({ moves: change ? [...others(moves), move] : others(moves) }),
        signal,
      ),
    );
    await journal.closeOpen((intent) => intent.on === on); // of interrupted commands
    [this.#move, this.#isRecorded] = [move, change !== undefined];
  }

  async #timed(key: "copyMs" | "compareMs", work: string, run: () => Promise<void>): Promise<void> {
    const { clock } = this.#context.deps;
    const fromMs = clock.elapsed();
    emit(this.#context, { event: "work-started", work });
    await run();
    this.#times[key] = Math.round(clock.elapsed() - fromMs);
    emit(this.#context, { event: "work-finished", work, effect: "changed" });
  }

  #failed(why: string, { node, there }: { readonly node: string; readonly there: string | undefined }): BeltError {
    const message = `${why}. The data of ${this.#move.volumes.join(", ")} is on ${node}${there ? `, where ${there}` : ", as before"}`;
    return new BeltError("volume.failed", message, { hint: "Correct the cause, then run the same command again." });
  }

  #oldNames(): readonly string[] {
    return this.#move.volumes.map((name) => oldName(name, this.#move.atMs));
  }

  #note(message: string): void {
    emit(this.#context, { event: "note", message });
  }
}
