import type { Effect, NodeState, Phase } from "../../state/events.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import type { MachineName } from "../../util/names.ts";
import { noteFailure } from "../../util/read-only.ts";
import { type ClusterContext, emit } from "../context.ts";
import { stateBy } from "../observe/node-state.ts";

/** A machine that could not be brought up: the phase, and the error. */
export interface MachineFailure {
  readonly machine: MachineName;
  readonly phase: Phase;
  readonly error: BeltError;
}

/** The result of one phase on one machine. */
export interface PhaseResult {
  readonly effect: Effect;
  readonly detail?: string;
}

/** Returns the error to report for a machine's failure. */
export type Explain = (machine: MachineName, error: BeltError) => Promise<BeltError>;

type Recording = Pick<ClusterContext, "deps" | "journal">;

/**
 * Collects the results of one command: the duration of each phase on the slowest machine, whether anything changed, and failures.
 */
export class RunResults {
  readonly #context: Recording;
  readonly #explain: Explain;
  readonly #startedAt: number;
  readonly #phasesMs = new Map<Phase, number>();
  readonly #states = new Map<string, NodeState>();
  readonly #failed = new Set<string>();
  readonly failures: MachineFailure[] = [];
  changed = false;

  constructor(context: Recording, explain: Explain = async (_, error) => error) {
    this.#context = context;
    this.#explain = explain;
    this.#startedAt = context.deps.clock.elapsed();
  }

  get durationMs(): number {
    return this.#context.deps.clock.elapsed() - this.#startedAt;
  }

  /** The names of the machines that have failed so far. The set grows with later failures. */
  get failed(): ReadonlySet<string> {
    return this.#failed;
  }

  get phasesMs(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#phasesMs);
  }

  /** Runs one phase of one machine and emits its events. A failure is reported, recorded, and rethrown. */
  async phase<T extends PhaseResult>(machine: MachineName, phase: Phase, work: () => Promise<T>): Promise<T> {
    const { clock } = this.#context.deps;
    const from = clock.elapsed();
    emit(this.#context, { event: "phase-started", machine, phase });
    this.#enter(machine, stateBy(phase, "begun"));
    try {
      const result = await work();
      const { effect, detail } = result;
      if (effect === "changed") this.changed = true;
      this.#phasesMs.set(phase, Math.max(this.#phasesMs.get(phase) ?? 0, clock.elapsed() - from));
      emit(this.#context, {
        event: "phase-finished",
        machine,
        phase,
        effect,
        ...(detail === undefined ? {} : { detail }),
      });
      this.#enter(machine, stateBy(phase, "done"));
      return result;
    } catch (thrown) {
      throw await this.#fail(machine, phase, thrown);
    }
  }

  /** Reports a failure that was found outside of any phase. */
  async fail(machine: MachineName, phase: Phase, error: unknown): Promise<void> {
    await this.phase(machine, phase, () => Promise.reject(error)).catch(() => {});
  }

  /** Reports a failure of work on a machine. Unlike {@link fail}, it does not record the machine itself as failed. */
  report(machine: MachineName, phase: Phase, error: BeltError): void {
    this.failures.push({ machine, phase, error });
    this.#failed.add(machine);
    noteFailure(error);
    const hint = error.hint === undefined ? {} : { hint: error.hint };
    emit(this.#context, { event: "phase-failed", machine, phase, code: error.code, message: error.message, ...hint });
  }

  /** Marks a machine as ready, and records in the journal that it has recovered if it had failed before. */
  async ready(machine: MachineName): Promise<void> {
    const { journal } = this.#context;
    if (journal.state.failures.has(machine)) await journal.record({ kind: "recovered", machine });
    this.#enter(machine, "ready");
    emit(this.#context, { event: "machine-ready", machine });
  }

  #enter(machine: MachineName, state: NodeState | undefined): void {
    if (state === undefined || this.#states.get(machine) === state) return;
    this.#states.set(machine, state);
    emit(this.#context, { event: "machine-state", machine, state });
  }

  async #fail(machine: MachineName, phase: Phase, thrown: unknown): Promise<BeltError> {
    const error =
      thrown instanceof BeltError
        ? await this.#explain(machine, thrown)
        : new BeltError("internal", messageOf(thrown), { cause: thrown });
    // An interrupt by the user is not a failure of the machine.
    if (error.code !== "interrupted") {
      this.report(machine, phase, error);
      const record = { kind: "failure", machine, phase, code: error.code } as const;
      await this.#context.journal.record(record).catch(() => {}); // the original error is reported, and matters more
    }
    return error;
  }
}
