import type { HostKeeper, LiveCluster } from "../../core/context.ts";
import { managerNow } from "../../core/observe/manager-client.ts";
import type { Selection } from "../../core/plan/proposal.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import { Mutex } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { keepBefore } from "./packages.ts";
import { type RolloutKind, Runner } from "./runner.ts";
import { publishRollout } from "./status.ts";

/** What the user accepted about restarts. */
export interface RestartOptions extends Pick<Selection, "only"> {
  /** Takes the place of `rollout.hold`. */
  readonly holdMs?: number | undefined;
  /** Whether managers' engines may be restarted even if no other manager may fail meanwhile. */
  readonly acceptPause?: boolean | undefined;
  /** Whether tasks may leave their data; the rollout is resumed with it. */
  readonly allowDataLoss?: boolean | undefined;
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

/** A machine's request for a step. */
interface Request {
  readonly machine: Machine;
  readonly method: "live" | "move";
  readonly work: Work;
  /** Settled once the step is over, or will not come. */
  readonly over: PromiseWithResolvers<void>;
}

/** A step in place that is under way. It lasts for the rest of the machine's bootstrap, or until its engine has to restart. */
interface LiveStep {
  readonly changes: PromiseWithResolvers<void>;
  readonly over: Promise<void>;
  needsRestart?: boolean;
}

/**
 * The rollout of settings and certificates. Only a machine's bootstrap finds out what it lacks, so each one hands its changes to the
 * runner here, and waits for its step.
 */
export class SettingsRollout {
  readonly #context: LiveCluster & HostKeeper;
  readonly #options: RestartOptions;
  readonly #signal: AbortSignal;
  readonly #runner: Runner;
  readonly #steps = new Mutex();
  /** These three are by the machine's name. */
  readonly #due = new Map<string, Request>();
  readonly #live = new Map<string, LiveStep>();
  /** The machines that have had a step; each is resolved once its bootstrap has ended, or requests another. */
  readonly #begun = new Map<string, PromiseWithResolvers<void>>();
  /** Those that may still need a step before all others: workers, and machines that an earlier change left unhealthy. */
  readonly #early: Map<string, PromiseWithResolvers<void>>;
  readonly #unhealthy: ReadonlySet<string>;
  /** The machines that lack changes, because the rollout was paused. */
  readonly left = new Set<string>();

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
    const method = ({ name }: { readonly name: string }) => this.#due.get(name)?.method ?? "move";
    let hasRestarts = false;
    const kind: RolloutKind = {
      change: { kind: "apply", replaces: false },
      guard: "restart-engine",
      holds: "canaries", // all get the same settings
      isDataGuarded: true,
      method,
      prepare: async (next) => {
        if (hasRestarts || !next.map(method).includes("move")) return;
        // A node that was interrupted may need no restart any more, and would stay without new tasks until the end.
        await endInterrupted(context, { manager: await managerNow(context, signal) }, signal);
        hasRestarts = true;
      },
      continues: (view) => method(view) === "live" && this.#live.get(view.name)?.needsRestart === true,
      apply: async (view) => {
        this.#begun.set(view.name, Promise.withResolvers());
        if (method(view) === "move") await keepBefore(context, view, signal);
        await this.#due.get(view.name)?.work();
        return "";
      },
    };
    const { acceptPause = false, outsideWindow = false, allowDataLoss = false, only, holdMs, results } = options;
    const overrides = { ...cautious, acceptNoSpare: acceptPause, outsideWindow, allowDataLoss, only, holdMs };
    this.#runner = new Runner(context, kind, overrides, results);
  }

  /** Reports that a machine needs no further step: its bootstrap has ended, or has failed with this error. */
  passed(name: string, error?: unknown): void {
    this.#live.get(name)?.changes.reject(error); // too late after `finish`
    this.#early.get(name)?.resolve();
    this.#begun.get(name)?.resolve();
  }

  /** Ends the rollout once all bootstraps have. Resolves with the pause, if there was one. */
  async end(): Promise<Paused | undefined> {
    await this.#steps.run(async () => {}); // the step of a machine whose bootstrap has failed may still be ending
    const by = this.#runner.pausedBy;
    // A step in place counts as done, and as the end of a pause, although restarts wait for their window.
    const halfDone = [...this.left].filter((name) => this.#begun.has(name));
    if (halfDone.length > 0) await this.#runner.enlist(halfDone, this.#signal);
    if (by !== undefined && this.#begun.size > 0) await this.#context.journal.record({ kind: "paused", by });
    if (this.#begun.size > 0 || this.left.size > 0) await publishRollout(this.#context, this.#signal);
    return by === undefined ? undefined : { by, left: this.left, error: this.#runner.pausedError([...this.left]) };
  }

  /** Whether a machine keeps the version of its engine, for good or until its window opens. */
  async keepsVersion({ name }: Machine): Promise<boolean> {
    if (this.#options.replaced?.has(name)) return true;
    if (!this.#options.waiting?.has(name)) return false;
    await this.#runner.enlist([name], this.#signal);
    return !(await this.#mayRestart(name));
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
    const live = this.#live.get(machine.name);
    if (live) {
      if (!(await this.#mayRestart(machine.name))) return;
      live.needsRestart = true;
      await this.finish(machine.name);
    }
    await this.#request(machine, "move", work);
  }

  /** The same for work that changes a node while its engine runs. The machine is checked once it has all changes: see {@link finish}. */
  async inPlace(machine: Machine, work: Work): Promise<void> {
    if (!this.#live.has(machine.name)) {
      const [begins, changes] = [Promise.withResolvers<boolean>(), Promise.withResolvers<void>()];
      const over = this.#request(machine, "live", () => {
        begins.resolve(true);
        return changes.promise;
      });
      if (!(await Promise.race([begins.promise, over]))) return;
      this.#live.set(machine.name, { changes, over });
    }
    await work();
  }

  /** Whether a machine is in a step that {@link finish} has to end. */
  hasOpenStep(name: string): boolean {
    return this.#live.has(name);
  }

  /** Ends a machine's changes in place, and waits for the runner's checks. */
  async finish(name: string): Promise<void> {
    const live = this.#live.get(name);
    live?.changes.resolve();
    await live?.over;
    this.#live.delete(name);
  }

  async #mayRestart(name: string): Promise<boolean> {
    const group = this.#context.spec.machines.find((one) => one.name === name)?.group ?? "";
    const mayStart = await this.#runner.mayStart(group, "move", this.#signal);
    if (!mayStart) this.left.add(name);
    return mayStart;
  }

  async #request(machine: Machine, method: Request["method"], work: Work): Promise<void> {
    const { name } = machine;
    await this.#runner.enlist([name], this.#signal, method === "live" || undefined);
    await this.#earlier(name);
    const over = Promise.withResolvers<void>();
    this.#due.set(name, { machine, method, work, over });
    this.#begun.get(name)?.resolve();
    void this.#steps.run(async () => {
      while (this.#due.size > 0) await this.#step();
    });
    await over.promise;
  }

  /** Has the runner take its next step, and answers the requests that this decides. A machine gets all its changes before the next. */
  async #step(): Promise<void> {
    const runner = this.#runner;
    await Promise.all(this.#begun.values().map(({ promise }) => promise));
    const all = [...this.#due.values()];
    const begun = all.filter(({ machine }) => this.#begun.has(machine.name));
    const requests = begun.length > 0 ? begun : all;
    let refusal: unknown;
    try {
      if (!runner.isHalted)
        await runner.step(
          requests.map(({ machine }) => machine),
          this.#signal,
        );
    } catch (error) {
      refusal = error;
    }
    for (const {
      machine: { name },
      method,
      over,
    } of requests) {
      const error = runner.failed.get(name) ?? refusal;
      if (error) over.reject(error);
      else if (runner.done.has(name)) over.resolve();
      else if (runner.isHalted) over.reject(skipped(name, [...runner.failed.keys()].join(", ")));
      else if (runner.isPausedFor(method)) {
        this.left.add(name);
        over.resolve();
      } else continue;
      this.#due.delete(name);
    }
  }

  /** Waits for the machines that are changed before this one: workers before managers, and first of all one that is not healthy. */
  async #earlier(name: string): Promise<void> {
    const others = this.#unhealthy.has(name) ? [] : [...this.#unhealthy];
    const names = this.#early.has(name) ? others : [...this.#early.keys()];
    await Promise.all(names.map((one) => this.#early.get(one)?.promise));
  }
}

/** A pause: who asked for it, the machines that are left, and the error that ends the command. */
export interface Paused {
  readonly by: string;
  readonly left: ReadonlySet<string>;
  readonly error: BeltError;
}

function skipped(name: string, failed: string): BeltError {
  return new BeltError("engine.unreachable", `${name}: skipped, because the same change failed on ${failed}`, {
    hint: `Fix ${failed} first, then run the same command again.`,
    retryable: true,
  });
}
