import type { Connection } from "../../ssh/connection.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { BeltError } from "../../util/errors.ts";
import type { Session } from "../sessions.ts";
import type { HostFacts } from "./inspect/facts.ts";
import { type HostReading, readingAhead, withExec } from "./read-ahead.ts";
import type { Script } from "./steps/script.ts";
import type { InspectContext, StepContext } from "./steps/step.ts";

/** Inputs to bootstrapping, in addition to a session. */
export interface BootstrapOptions
  extends Omit<StepContext, keyof Session | "clock" | "random" | "note" | "facts" | "factsBefore" | "isNew"> {
  readonly deps: Dependencies;
  /** Called when a command on the machine has begun, before it gets its input; see `ExecOptions`. */
  readonly mayGoOn?: () => Promise<void>;
  /** See {@link StepContext}; false by default. */
  readonly isNew?: boolean;
  /** What the steps will read from the host: it is sent along with the first script. */
  readonly reads?: readonly Script[];
  /** What was read from the host a moment ago, when it was adopted. */
  readonly before?: HostReading | undefined;
}

/** The context of one machine's bootstrap steps. */
export function bootstrapContext(
  { deps, beforeChange, mayGoOn, isNew = false, reads = [], before, ...options }: BootstrapOptions,
  session: Session,
): StepContext {
  const { machine, engine } = session;
  const own = mayGoOn ? fenced(session.connection, mayGoOn) : session.connection;
  const { connection, forget } = readingAhead(own, reads, before?.answers);
  const { clock, random, emit } = deps;
  const note: StepContext["note"] = (message, about) =>
    emit({ event: "note", at: clock.now(), machine: machine.name, message, ...(about === undefined ? {} : { about }) });
  return awaitingFacts({
    ...options,
    machine,
    connection,
    engine,
    clock,
    random,
    beforeChange: async () => {
      forget();
      await beforeChange();
    },
    isNew,
    note,
    factsBefore: before?.facts,
  });
}

/**
 * A connection whose commands get their input only if they still may: a process that was stopped, as by a laptop's sleep, could
 * otherwise send a script long after another command has taken the lock.
 */
function fenced(connection: Connection, beforeInput: () => Promise<void>): Connection {
  return withExec(connection, (argv, options) => connection.exec(argv, { ...options, beforeInput }));
}

/** A context for steps: the first one sets the facts, which cannot be read before. */
export function awaitingFacts<T extends Omit<InspectContext, "facts">>(context: T): T & Pick<InspectContext, "facts"> {
  let facts: HostFacts | undefined;
  return {
    ...context,
    get facts() {
      if (facts) return facts;
      throw new BeltError("internal", `${context.machine.name} was not inspected before it was worked on`);
    },
    set facts(found) {
      facts = found;
    },
  };
}
