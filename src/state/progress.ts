import { type BeltEvent, type NodeState, type Phase, phases } from "./events.ts";

type Event<Name extends BeltEvent["event"]> = Extract<BeltEvent, { event: Name }>;

/** One machine. What has not happened is absent. */
export interface MachineProgress {
  readonly name: string;
  /** When its first phase started. */
  readonly since?: number;
  readonly state?: NodeState;
  readonly atWork?: { readonly phase: Phase; readonly since: number } | undefined;
  /** How each phase ended that it has begun; `begun` while it is in it. */
  readonly phases?: Readonly<Partial<Record<Phase, keyof PhaseCount>>>;
  readonly waiting?: Pick<Event<"waiting">, "found" | "owes" | "until"> | undefined;
  readonly sending?: Pick<Event<"sending">, "image" | "sentBytes" | "totalBytes"> | undefined;
  readonly failure?: Pick<Event<"phase-failed">, "phase" | "code" | "message" | "hint">;
  readonly readyAt?: number;
  readonly removedAt?: number;
  /** Whether it keeps running after its removal from the cluster. */
  readonly released?: boolean;
  /** Whether any of its phases changed something. */
  readonly changed?: boolean;
}

export interface PhaseCount {
  readonly begun: number;
  readonly done: number;
  readonly failed: number;
}

export interface Note {
  readonly message: string;
  readonly about?: "host";
  readonly machines: ReadonlySet<string>;
}

/** A command's progress so far. An event costs the same however many machines there are. Times are the events'. */
export class Progress {
  readonly #machines = new Map<string, MachineProgress>();
  readonly #phases = new Map<Phase, PhaseCount>();
  readonly #works = new Map<string, number>();
  readonly #notes = new Map<string, Note & { readonly machines: Set<string> }>();
  #announced: ReadonlySet<string> = new Set();
  /** How many of the announced machines have each value of {@link stepsOf}. */
  #bySteps: number[] = [];
  /** By name, in the order of their first events. */
  readonly machines: ReadonlyMap<string, MachineProgress> = this.#machines;
  /** How many machines started, finished and failed each phase. One that goes through a phase again counts once. */
  readonly phases: ReadonlyMap<Phase, PhaseCount> = this.#phases;
  /** The work on the whole cluster that is under way, and since when. */
  readonly works: ReadonlyMap<string, number> = this.#works;
  /** Each distinct note by its message, with the machines that reported it. */
  readonly notes: ReadonlyMap<string, Note> = this.#notes;
  verified: Event<"verified">["nodes"] | undefined;

  /** How many machines the command named when it started. */
  get announced(): number {
    return this.#announced.size;
  }

  /** How many of these may still come to a phase. */
  comingTo(phase: Phase): number {
    return this.#bySteps.slice(0, phases.indexOf(phase) + 1).reduce((sum, count) => sum + count, 0);
  }

  apply(event: BeltEvent): void {
    switch (event.event) {
      case "started":
        this.#announced = new Set(event.machines);
        this.#bySteps = [];
        for (const name of this.#announced) this.#tally(this.#machines.get(name) ?? { name }, 1);
        break;
      case "phase-started": {
        const { machine: name, phase, at } = event;
        const since = this.#machines.get(name)?.since ?? at;
        this.#count({ name, since, atWork: { phase, since: at }, waiting: undefined }, phase, "begun");
        break;
      }
      case "phase-finished": {
        const effect = event.effect === "changed" ? { changed: true } : {};
        this.#count({ name: event.machine, atWork: undefined, ...effect }, event.phase, "done");
        break;
      }
      case "phase-failed": {
        const { machine: name, phase, code, message, hint } = event;
        const failure = { phase, code, message, ...(hint === undefined ? {} : { hint }) };
        this.#count({ name, atWork: undefined, waiting: undefined, failure }, phase, "failed");
        break;
      }
      case "machine-state":
        this.#change({ name: event.machine, state: event.state });
        break;
      case "waiting":
        this.#change({
          name: event.machine,
          waiting: { owes: event.owes, until: event.until, ...(event.found && { found: event.found }) },
        });
        break;
      case "sending": {
        const { machine: name, image, sentBytes, totalBytes } = event;
        this.#change({ name, sending: { image, sentBytes, totalBytes } });
        break;
      }
      case "machine-ready":
        this.#change({ name: event.machine, readyAt: event.at });
        break;
      case "machine-removed":
        this.#change({ name: event.machine, removedAt: event.at, released: event.released === true });
        break;
      case "work-started":
        this.#works.set(event.work, event.at);
        break;
      case "work-finished":
        this.#works.delete(event.work);
        break;
      case "note":
        this.#note(event);
        break;
      case "verified":
        this.verified = event.nodes;
        break;
      case "finished":
      case "file-changed":
        break;
    }
  }

  #change(change: MachineProgress): void {
    const { name } = change;
    const before = this.#machines.get(name) ?? { name };
    const after = { ...before, ...change };
    this.#machines.set(name, after);
    if (!this.#announced.has(name)) return;
    this.#tally(before, -1);
    this.#tally(after, 1);
  }

  #tally(machine: MachineProgress, by: number): void {
    const steps = stepsOf(machine);
    this.#bySteps[steps] = (this.#bySteps[steps] ?? 0) + by;
  }

  #count(change: MachineProgress, phase: Phase, now: keyof PhaseCount): void {
    const own = this.#machines.get(change.name)?.phases;
    const earlier = own?.[phase];
    const count = { begun: 0, done: 0, failed: 0, ...this.#phases.get(phase) };
    if (earlier === undefined) count.begun += 1;
    else if (earlier !== "begun") count[earlier] -= 1;
    if (now !== "begun") count[now] += 1;
    this.#phases.set(phase, count);
    this.#change({ ...change, phases: { ...own, [phase]: now } });
  }

  #note({ message, machine, about }: Event<"note">): void {
    const machines = this.#notes.get(message)?.machines ?? new Set<string>();
    if (machine !== undefined) machines.add(machine);
    this.#notes.set(message, { message, machines, ...(about === undefined ? {} : { about }) });
  }
}

/** How many phases a machine has begun or passed by; all of them once it has ended. */
function stepsOf({ phases: own = {}, readyAt, removedAt, failure }: MachineProgress): number {
  if ((readyAt ?? removedAt ?? failure) !== undefined) return phases.length;
  return phases.findLastIndex((phase) => own[phase]) + 1;
}
