import { rolloutOf } from "../../config/types.ts";
import { type HostKeeper, type LiveCluster, reach } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { type Baseline, markUnhealthy, readBaseline, requireHealthy, untilConverged, untilHealthy } from "./health.ts";
import { keepBefore } from "./packages.ts";
import { namesOf, type RolloutKind, Runner } from "./runner.ts";
import { publishRollout } from "./status.ts";

/** What the user accepted about restarts. */
export interface RestartOptions {
  /** Whether managers' engines may be restarted even if no other manager may fail meanwhile. */
  readonly acceptPause?: boolean | undefined;
  /** Whether tasks may leave their data; the rollout is resumed with it. */
  readonly moveLocalVolumes?: boolean | undefined;
  /** The ids of machines whose engines must not be restarted, because the restart was not confirmed. */
  readonly unasked?: ReadonlySet<string> | undefined;
  /** Whether engines may be restarted outside of the window of the cluster file. */
  readonly outsideWindow?: boolean | undefined;
  /** The names of machines that get the pinned version of the engine later: their window is closed. */
  readonly waiting?: ReadonlySet<string> | undefined;
  /** The names of machines that are about to be replaced: only the new ones get the pinned version. */
  readonly replaced?: ReadonlySet<string> | undefined;
}

type Work = () => Promise<void>;

/**
 * The rollout of settings and certificates. Only a machine's bootstrap finds out whether its engine must restart, so each one hands
 * its restart to the runner here, and waits for its step.
 */
export class SettingsRollout {
  readonly #context: LiveCluster & HostKeeper;
  readonly #options: RestartOptions;
  readonly #signal: AbortSignal;
  readonly #runner: Runner;
  readonly #steps = new Mutex();
  /** The restarts that wait for their step, by name. */
  readonly #due = new Map<string, { readonly machine: Machine; readonly work: Work }>();
  /** Those that may still need a restart before all others: workers, and machines that an earlier change left unhealthy. */
  readonly #early: Map<string, PromiseWithResolvers<void>>;
  readonly #unhealthy: ReadonlySet<string>;
  /** The machines whose engines stay as they are, because the rollout was paused. */
  readonly left = new Set<string>();
  #hasBegun = false;
  #canary: Canary | undefined;

  constructor(
    context: LiveCluster & HostKeeper,
    options: RestartOptions & { readonly early: readonly string[]; readonly results: RunResults },
    signal: AbortSignal,
  ) {
    this.#context = context;
    this.#options = options;
    this.#signal = signal;
    this.#early = new Map(options.early.map((name) => [name, Promise.withResolvers<void>()]));
    this.#unhealthy = new Set(context.journal.state.lacking.keys());
    const kind: RolloutKind = {
      change: { kind: "apply", replaces: false },
      guard: "restart-engine",
      holds: "canaries", // all get the same settings
      isDataGuarded: true,
      method: () => "move",
      prepare: async () => {
        // A node that was interrupted may need no restart any more, and would stay without new tasks until the end.
        if (!this.#hasBegun) await endInterrupted(context, { manager: await managerNow(context, signal) }, signal);
        this.#hasBegun = true;
      },
      apply: async (view) => {
        await keepBefore(context, view, signal);
        await this.#due.get(view.name)?.work();
        return "";
      },
    };
    const { acceptPause = false, outsideWindow = false, moveLocalVolumes = false, results } = options;
    const overrides = { ...cautious, acceptNoSpare: acceptPause, outsideWindow, moveLocalVolumes };
    this.#runner = new Runner(context, kind, overrides, results);
  }

  /** Reports that a machine's engine needs no further restart, or that its changes failed. */
  passed(name: string): void {
    this.#early.get(name)?.resolve();
    if (this.#canary?.name === name) this.#canary.proven.reject(skipped(name, name)); // too late once it is proven
  }

  /** Ends the rollout once all bootstraps have. Resolves with the pause, if there was one. */
  async end(): Promise<Paused | undefined> {
    if (this.#hasBegun || this.left.size > 0) await publishRollout(this.#context, this.#signal);
    const by = this.#runner.pausedBy;
    return by === undefined ? undefined : { by, left: this.left, error: this.#runner.pausedError([...this.left]) };
  }

  /** Whether a machine keeps the version of its engine, for good or until its window opens. */
  async keepsVersion({ name }: Machine): Promise<boolean> {
    if (this.#options.replaced?.has(name)) return true;
    if (!this.#options.waiting?.has(name)) return false;
    await this.#runner.enlist([name], this.#signal);
    if (!(await this.#steps.run(() => this.#runner.mayStart(this.#groupOf(name), this.#signal)))) this.left.add(name);
    return this.left.has(name);
  }

  /** Refuses a restart that the approved plan did not name. @throws BeltError `guard.changed` */
  requireApproved({ id, name }: Machine): void {
    if (!this.#options.unasked?.has(id)) return;
    const message = `the engine of ${name} would restart, which was not confirmed: it was not in the plan`;
    throw new BeltError("guard.changed", message, {
      hint: "Run the same command again to see and confirm the restarts.",
    });
  }

  /**
   * Runs work that restarts the engine of a machine, in its step. After a pause, the engine is left as it is.
   *
   * @throws BeltError `guard.*` before anything is done; `engine.unreachable` after another one has failed.
   */
  async restart(machine: Machine, work: Work): Promise<void> {
    const runner = this.#runner;
    const { name } = machine;
    await runner.enlist([name], this.#signal);
    await this.#earlier(name);
    this.#due.set(name, { machine, work });
    const isOver = (one: string): boolean => runner.failed.has(one) || namesOf(runner.done).includes(one);
    await this.#steps.run(async () => {
      try {
        while (!isOver(name) && !runner.isHalted && runner.pausedBy === undefined) {
          const due = [...this.#due.values()].map((one) => one.machine).filter((one) => !isOver(one.name));
          await runner.step(due, this.#signal);
        }
      } finally {
        this.#due.delete(name);
      }
    });
    if (runner.failed.has(name)) throw runner.failed.get(name);
    if (isOver(name)) return;
    if (runner.isHalted) throw skipped(name, [...runner.failed.keys()].join(", "));
    this.left.add(name);
  }

  /**
   * Runs work that changes a node while its engine runs: on a canary first, and on the others once {@link prove} has passed.
   *
   * @throws BeltError `guard.unhealthy` before anything is done, `engine.unreachable` if the canary failed.
   */
  async inPlace({ name }: Machine, work: Work): Promise<void> {
    await this.#earlier(name);
    if (!this.#canary) {
      const proven = Promise.withResolvers<void>();
      proven.promise.catch(() => {}); // there may be no others
      const baseline = requireHealthy(this.#context, [name], this.#signal).then(() =>
        readBaseline(this.#context, false, this.#signal),
      );
      this.#canary = { name, proven, baseline };
    }
    const { proven, baseline, name: canary } = this.#canary;
    await baseline; // if it refuses, it does so for all
    if (canary !== name)
      await proven.promise.catch(() => {
        this.#signal.throwIfAborted();
        throw skipped(name, canary);
      });
    await work();
  }

  /** Whether the others wait for {@link prove} of this machine. */
  isCanary(name: string): boolean {
    return this.#canary?.name === name;
  }

  /** Waits until the canary, which has all its changes, is healthy, and all services have run as before for the hold. */
  async prove(machine: Machine): Promise<void> {
    if (!this.#canary) return;
    const { name } = machine;
    const { holdMs } = rolloutOf(this.#context.spec, this.#groupOf(name));
    await markUnhealthy(this.#context, name);
    await untilHealthy(this.#context, machine, this.#signal);
    const { nodeId } = (await (await reach(this.#context, machine, this.#signal)).engine.info(this.#signal)).swarm;
    await untilConverged(this.#context, { name, nodeId, baseline: await this.#canary.baseline, holdMs }, this.#signal);
    this.#canary.proven.resolve();
  }

  /** Waits for the machines that are changed before this one: workers before managers, and first of all one that is not healthy. */
  async #earlier(name: string): Promise<void> {
    const others = this.#unhealthy.has(name) ? [] : [...this.#unhealthy];
    const names = this.#early.has(name) ? others : [...this.#early.keys()];
    await Promise.all(names.map((one) => this.#early.get(one)?.promise));
  }

  #groupOf(name: string): string {
    return this.#context.spec.machines.find((one) => one.name === name)?.group ?? "";
  }
}

/** A pause: who asked for it, the machines that are left, and the error that ends the command. */
export interface Paused {
  readonly by: string;
  readonly left: ReadonlySet<string>;
  readonly error: BeltError;
}

/** The first machine that is changed in place. */
interface Canary {
  readonly name: string;
  readonly baseline: Promise<Baseline>;
  /** Settled once all others may follow, or must not. */
  readonly proven: PromiseWithResolvers<void>;
}

function skipped(name: string, failed: string): BeltError {
  return new BeltError("engine.unreachable", `${name}: skipped, because the same change failed on ${failed}`, {
    hint: `Fix ${failed} first, then run the same command again.`,
    retryable: true,
  });
}
