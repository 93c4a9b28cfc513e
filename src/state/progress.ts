import type { BeltEvent, NodeState, Phase } from "./events.ts";

type Event<Name extends BeltEvent["event"]> = Extract<BeltEvent, { event: Name }>;

/** A command's progress so far: all that a viewer who arrives late needs. Plain data that can be sent as JSON. Times are the events'. */
export interface Progress {
  readonly started?: Event<"started">;
  /** In the order of their first events. */
  readonly machines: readonly MachineProgress[];
  /** How many machines started, finished and failed each phase. One that goes through a phase again counts once. */
  readonly phases: Readonly<Partial<Record<Phase, PhaseCount>>>;
  /** The work on the whole cluster that is under way. */
  readonly works: readonly { readonly work: string; readonly since: number }[];
  /** Each distinct note once, with the machines that reported it. */
  readonly notes: readonly Note[];
  readonly verified?: Event<"verified">["nodes"];
  readonly finished?: Event<"finished">;
}

/** One machine. What has not happened is absent. */
export interface MachineProgress {
  readonly name: string;
  /** When its first phase started. */
  readonly since?: number;
  readonly state?: NodeState;
  readonly atWork?: { readonly phase: Phase; readonly since: number } | undefined;
  /** How each phase ended that it has begun; `begun` while it is in it. */
  readonly phases?: Readonly<Partial<Record<Phase, keyof PhaseCount>>>;
  readonly waiting?: Pick<Event<"waiting">, "owes" | "until"> | undefined;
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
  readonly machines: readonly string[];
}

/** The progress before the first event. */
export const nothingYet: Progress = { machines: [], phases: {}, works: [], notes: [] };

/** The progress after one more event. Pure. */
export function progressAfter(before: Progress, event: BeltEvent): Progress {
  switch (event.event) {
    case "started":
      return { ...before, started: event };
    case "phase-started": {
      const { machine: name, phase, at } = event;
      const since = machineIn(before, name)?.since ?? at;
      const machine = { name, since, atWork: { phase, since: at }, waiting: undefined };
      return counted(changed(before, machine), name, phase, "begun");
    }
    case "phase-finished": {
      const effect = event.effect === "changed" ? { changed: true } : {};
      return counted(
        changed(before, { name: event.machine, atWork: undefined, ...effect }),
        event.machine,
        event.phase,
        "done",
      );
    }
    case "phase-failed": {
      const { machine: name, phase, code, message, hint } = event;
      const failure = { phase, code, message, ...(hint === undefined ? {} : { hint }) };
      return counted(changed(before, { name, atWork: undefined, failure }), name, phase, "failed");
    }
    case "machine-state":
      return changed(before, { name: event.machine, state: event.state });
    case "waiting":
      return changed(before, { name: event.machine, waiting: { owes: event.owes, until: event.until } });
    case "sending": {
      const { machine: name, image, sentBytes, totalBytes } = event;
      return changed(before, { name, sending: { image, sentBytes, totalBytes } });
    }
    case "machine-ready":
      return changed(before, { name: event.machine, readyAt: event.at });
    case "machine-removed":
      return changed(before, { name: event.machine, removedAt: event.at, released: event.released === true });
    case "work-started":
      return { ...before, works: [...without(before.works, event.work), { work: event.work, since: event.at }] };
    case "work-finished":
      return { ...before, works: without(before.works, event.work) };
    case "note":
      return { ...before, notes: noted(before.notes, event) };
    case "verified":
      return { ...before, verified: event.nodes };
    case "finished":
      return { ...before, finished: event };
    case "file-changed":
      return before;
  }
}

/** A machine's progress; `undefined` before its first event. */
export function machineIn({ machines }: Progress, name: string): MachineProgress | undefined {
  return machines.find((one) => one.name === name);
}

function changed(before: Progress, change: MachineProgress): Progress {
  const { machines } = before;
  const index = machines.findIndex(({ name }) => name === change.name);
  // An array, because copying one costs next to nothing, even with thousands of machines.
  const after = index < 0 ? [...machines, change] : machines.with(index, { ...machines[index], ...change });
  return { ...before, machines: after };
}

function counted(before: Progress, name: string, phase: Phase, now: keyof PhaseCount): Progress {
  const own = machineIn(before, name)?.phases;
  const earlier = own?.[phase];
  const count = { begun: 0, done: 0, failed: 0, ...before.phases[phase] };
  if (earlier === undefined) count.begun += 1;
  else if (earlier !== "begun") count[earlier] -= 1;
  if (now !== "begun") count[now] += 1;
  const after = changed(before, { name, phases: { ...own, [phase]: now } });
  return { ...after, phases: { ...before.phases, [phase]: count } };
}

function without(works: Progress["works"], work: string): Progress["works"] {
  return works.filter((one) => one.work !== work);
}

function noted(notes: readonly Note[], { message, machine, about }: Event<"note">): readonly Note[] {
  const index = notes.findIndex((one) => one.message === message);
  const machines = notes[index]?.machines ?? [];
  const all = machine === undefined || machines.includes(machine) ? machines : [...machines, machine];
  const note = { message, machines: all, ...(about === undefined ? {} : { about }) };
  return index < 0 ? [...notes, note] : notes.with(index, note);
}
