import type { ClusterSpec } from "../../config/types.ts";
import { rolloutOf } from "../../config/types.ts";
import { type LiveCluster, reach } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { observe } from "../../core/observe/observe.ts";
import { enforce, judgeChange } from "../../core/plan/guards.ts";
import { type PresentView, pickAgain } from "../../core/plan/pick.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { withTasksStopped } from "../drain/stop-tasks.ts";
import { holdUnlockKey, unlockAgain } from "../membership/unlock.ts";
import { requireConverged, servicesBefore, untilWell } from "./converged.ts";
import { keepBefore } from "./keep-before.ts";
import { type Pause, type Paused, whoPauses } from "./pauses.ts";
import { untilBack, withTasksMoved } from "./spare-tasks.ts";

/** How long to wait until the quorum allows a restart, and how often to check. */
const quorumMs = { deadline: 60_000, poll: 2_000 };

/** What the user accepted about restarts. */
export interface RestartOptions {
  /** Whether managers' engines may be restarted even if no other manager may fail meanwhile. */
  readonly acceptPause?: boolean | undefined;
  /** The ids of machines whose engines must not be restarted, because the restart was not confirmed. */
  readonly unasked?: ReadonlySet<string> | undefined;
  /** Whether engines may be restarted outside of the window of the cluster file. */
  readonly outsideWindow?: boolean | undefined;
  /** The names of machines that get the pinned version of the engine later: their window is closed. */
  readonly waiting?: ReadonlySet<string> | undefined;
  /** The names of machines that are about to be replaced: only the new ones get the pinned version. */
  readonly replaced?: ReadonlySet<string> | undefined;
}

/**
 * The engine restarts of one command: one at a time, each node back in the swarm and all services running again before the next,
 * managers last, so that a broken setting does not cost a manager. After one that failed, no other engine is restarted.
 */
export class EngineRestarts {
  readonly #context: LiveCluster;
  readonly #word: RestartOptions;
  readonly #turn = new Mutex();
  /** Those that may still need a restart before all others. */
  readonly #early: Map<string, PromiseWithResolvers<void>>;
  #lost: string | undefined;
  #pause: Pause | undefined;
  readonly #done: string[] = [];
  readonly #left = new Set<string>();
  #hasBegun = false;
  #restarted = 0;
  #first: FirstInPlace | undefined;
  #waitUntil: number | undefined;

  constructor(context: LiveCluster, word: RestartOptions, early: readonly string[]) {
    this.#context = context;
    this.#word = word;
    this.#early = new Map(early.map((name) => [name, Promise.withResolvers<void>()]));
  }

  /** Reports that a machine's engine needs no further restart, or that its changes failed. */
  passed(name: string): void {
    this.#early.get(name)?.resolve();
    if (this.#first?.name === name) this.#first.proven.reject(notAfter(name, name)); // too late once it is proven
  }

  /** What was paused, once all have had their turn; `undefined` if nothing was. */
  get paused(): Paused | undefined {
    return this.#pause && { ...this.#pause, done: this.#done, left: [...this.#left] };
  }

  /** Whether a machine keeps the version of its engine. If that is only for now, see {@link paused}. */
  async keepsVersion(machine: Machine, signal: AbortSignal): Promise<boolean> {
    if (this.#word.replaced?.has(machine.name)) return true;
    if (!this.#word.waiting?.has(machine.name)) return false;
    await this.#context.journal.record({ kind: "rollout", machines: [machine.name], flags: [] });
    return await this.#turn.run(() => this.#isLeft(machine, signal));
  }

  /** Refuses a restart that the confirmed plan did not name. @throws BeltError `guard.changed` */
  requireAgreed({ id, name }: Machine): void {
    if (this.#word.unasked?.has(id)) throw notAgreed(name);
  }

  /**
   * Runs work that restarts the engine of a machine, once its turn has come and the guard allows it. After a pause, and outside of
   * the window of the cluster file, the engine is left as it is: see {@link paused}.
   *
   * @throws BeltError `guard.quorum`, `guard.no-spare`, `guard.unhealthy` before anything is done;
   *   `engine.unreachable` after one that failed.
   */
  async run(machine: Machine, work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.#context.journal.record({ kind: "rollout", machines: [machine.name], flags: [] });
    await this.#earlier(machine.name);
    await this.#turn.run(async () => {
      signal.throwIfAborted();
      if (this.#lost !== undefined) throw notAfter(machine.name, this.#lost);
      if (await this.#isLeft(machine, signal)) return;
      await requireConverged(this.#context, [machine.name], signal);
      // A node that was interrupted may need no restart any more, and would stay without new tasks until the end.
      if (!this.#hasBegun)
        await endInterrupted(this.#context, { manager: await managerNow(this.#context, signal) }, signal);
      this.#hasBegun = true;
      const view = await this.#judged(machine, signal);
      await holdUnlockKey(this.#context, view ?? { machine }, signal);
      try {
        const restart = async () => {
          if (!view) return await work();
          await keepBefore(this.#context, view, signal);
          await (view.node ? this.#restart({ view, node: view.node, work }, signal) : work());
        };
        await this.#context.journal.around("upgrade", machine.name, restart);
        this.#done.push(machine.name);
      } catch (error) {
        if (isBeltError(error, "engine.unfit")) throw error; // refused before the restart: the engine still runs
        this.#lost = machine.name;
        if (isBeltError(error, "engine.unreachable"))
          await this.#context.journal.record({ kind: "lacking", machine: machine.name, tasks: {}, unhealthy: true });
        throw error;
      }
    });
  }

  /**
   * Runs work that changes a node while its engine runs. All such work is done on one node first, and on the others once that has
   * proven itself: see {@link prove}.
   *
   * @throws BeltError `guard.unhealthy` before anything is done, `engine.unreachable` if the first one failed.
   */
  async inPlace({ name }: Machine, work: () => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.#earlier(name);
    if (!this.#first) {
      const proven = Promise.withResolvers<void>();
      proven.promise.catch(() => {}); // there may be no others
      this.#first = { name, proven, before: this.#servicesFor(name, signal) };
    }
    const { proven, before, name: first } = this.#first;
    await before; // if it refuses, it does so for all
    if (first !== name)
      await proven.promise.catch(() => {
        signal.throwIfAborted();
        throw notAfter(name, first);
      });
    await work();
  }

  /** Whether the others wait for {@link prove} of this machine. */
  isFirst(name: string): boolean {
    return this.#first?.name === name;
  }

  /** Waits until the first machine, which has all its changes, is healthy, and all services have run as before for a while. */
  async prove(machine: Machine, signal: AbortSignal): Promise<void> {
    const group = groupOf(this.#context.spec, machine.name);
    const { holdMs } = rolloutOf(this.#context.spec, group);
    await untilWell(this.#context, { machine, group }, { before: (await this.#first?.before) ?? [], holdMs }, signal);
    this.#first?.proven.resolve();
  }

  /** Whether an engine is left as it is, because the restarts were paused. */
  async #isLeft({ name }: Machine, signal: AbortSignal): Promise<boolean> {
    const { outsideWindow = false } = this.#word;
    this.#pause ??= await whoPauses(this.#context, groupOf(this.#context.spec, name), { outsideWindow }, signal);
    if (this.#pause) this.#left.add(name);
    return this.#pause !== undefined;
  }

  async #servicesFor(name: string, signal: AbortSignal): Promise<readonly SwarmService[]> {
    await requireConverged(this.#context, [name], signal);
    return await servicesBefore(this.#context, await managerNow(this.#context, signal), signal);
  }

  /** Waits for the machines that are changed before this one: workers before managers, and first of all one that is not healthy. */
  async #earlier(name: string): Promise<void> {
    const { lacking } = this.#context.journal.state;
    const others = lacking.has(name) ? [] : [...lacking.keys()];
    const names = this.#early.has(name) ? others : [...this.#early.keys()];
    await Promise.all(names.map((one) => this.#early.get(one)?.promise));
  }

  /** Restarts the engine of a node. Resolves once it is back, and all services run as before. */
  async #restart({ view, node, work }: NodeRestart, signal: AbortSignal): Promise<void> {
    const restart = async () => {
      await work();
      const { engine } = await reach(this.#context, view.machine, signal);
      if (view.node?.role === "manager") await unlockAgain(this.#context, engine, signal);
      await untilBack(this.#context, view, signal);
    };
    const stopFirst = () => withTasksStopped(this.#context, { targets: [view] }, restart, signal);
    const before = await withTasksMoved(this.#context, node, stopFirst, signal);
    const { holdMs, canary } = rolloutOf(this.#context.spec, view.group);
    // All get the same settings: once those have proven themselves, nothing has to be watched for long.
    await untilWell(this.#context, view, { before, holdMs: this.#restarted < canary ? holdMs : 0 }, signal);
    this.#restarted += 1;
  }

  /**
   * The machine's current state, if the swarm can afford that its engine is off for a moment. Another manager of the same command
   * may have to come up first: this waits for it, once for all restarts.
   */
  async #judged(machine: Machine, signal: AbortSignal): Promise<PresentView | undefined> {
    const { clock } = this.#context.deps;
    for (;;) {
      const observed = await observe(this.#context, true, signal);
      const targets = pickAgain([machine], observed.machines);
      const report = judgeChange("restart-engine", targets, observed);
      this.#waitUntil ??= report.verdict === "refused" ? clock.elapsed() + quorumMs.deadline : undefined;
      if (report.verdict !== "refused" || clock.elapsed() >= (this.#waitUntil ?? 0)) {
        enforce(report, this.#word.acceptPause ?? false);
        return targets[0];
      }
      await clock.sleep(quorumMs.poll, signal);
    }
  }
}

/** The first machine that is changed in place. */
interface FirstInPlace {
  readonly name: string;
  /** The services as they ran before that. */
  readonly before: Promise<readonly SwarmService[]>;
  /** Settled once all others may follow, or must not. */
  readonly proven: PromiseWithResolvers<void>;
}

interface NodeRestart {
  readonly view: PresentView;
  readonly node: SwarmNode;
  readonly work: () => Promise<void>;
}

/** Only machines of the file are brought up; its group decides. */
function groupOf({ machines }: ClusterSpec, name: string): string {
  return machines.find((one) => one.name === name)?.group ?? "";
}

function notAgreed(name: string): BeltError {
  const message = `the engine of ${name} would restart, which was not confirmed: it was not in the plan`;
  return new BeltError("guard.changed", message, {
    hint: "Run the same command again to see and confirm the restarts.",
  });
}

function notAfter(name: string, lost: string): BeltError {
  return new BeltError("engine.unreachable", `${name}: skipped, because the same change failed on ${lost}`, {
    hint: `Fix ${lost} first, then run the same command again.`,
    retryable: true,
  });
}
