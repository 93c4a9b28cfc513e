import type { HostSpec } from "../../config/schema/host-settings.ts";
import type { EngineSpec } from "../../config/types.ts";
import type { Authority } from "../../pki/authority.ts";
import type { Connection } from "../../ssh/connection.ts";
import type { Dependencies } from "../../state/dependencies.ts";
import { BeltError } from "../../util/errors.ts";
import type { Session } from "../sessions.ts";
import type { HostFacts } from "./inspect/facts.ts";
import { type HostReading, readingAhead, withExec } from "./read-ahead.ts";
import type { Script } from "./steps/script.ts";
import type { HostFirewallSpec, InspectContext, StepContext } from "./steps/step.ts";

/** Inputs to bootstrapping, in addition to a session. */
export interface BootstrapOptions {
  readonly deps: Dependencies;
  readonly engineSpec: EngineSpec;
  readonly hostSpec?: HostSpec | undefined;
  readonly authority: Authority;
  /** Called before anything is changed on the machine. */
  readonly beforeChange: () => Promise<void>;
  /** Called when a command on the machine has begun, before it gets its input; see `ExecOptions`. */
  readonly mayGoOn?: () => Promise<void>;
  /** See {@link StepContext}; false unless given. */
  readonly isNew?: boolean;
  readonly isNode?: boolean | undefined;
  readonly canRecover?: boolean | undefined;
  /** See {@link InspectContext}. */
  readonly dataPathPort?: number | undefined;
  readonly otherHosts?: InspectContext["otherHosts"];
  readonly swarmAddresses?: InspectContext["swarmAddresses"];
  readonly wall?: HostFirewallSpec | undefined;
  /** See {@link StepContext}. */
  readonly beforeRestart?: StepContext["beforeRestart"];
  readonly engineChoice?: StepContext["engineChoice"];
  readonly inTurn?: StepContext["inTurn"];
  readonly inPlace?: StepContext["inPlace"];
  /** What the steps will read from the host: it is sent along with the first script. */
  readonly reads?: readonly Script[];
  /** What was read from the host a moment ago, when it was adopted. */
  readonly before?: HostReading | undefined;
}

/** The context of one machine's bootstrap steps. */
export function bootstrapContext(
  {
    deps,
    engineSpec,
    hostSpec,
    authority,
    beforeChange,
    mayGoOn,
    isNew = false,
    isNode,
    canRecover,
    dataPathPort,
    otherHosts,
    swarmAddresses,
    wall,
    beforeRestart,
    engineChoice,
    inTurn,
    inPlace,
    reads = [],
    before,
  }: BootstrapOptions,
  session: Session,
): StepContext {
  const { machine, engine } = session;
  const own = mayGoOn ? askingFirst(session.connection, mayGoOn) : session.connection;
  const { connection, forget } = readingAhead(own, reads, before?.answers);
  const { clock, random, emit } = deps;
  const note: StepContext["note"] = (message, about) =>
    emit({ event: "note", at: clock.now(), machine: machine.name, message, ...(about === undefined ? {} : { about }) });
  return awaitingFacts({
    machine,
    connection,
    engine,
    engineSpec,
    hostSpec,
    authority,
    clock,
    random,
    beforeChange: async () => {
      forget();
      await beforeChange();
    },
    isNew,
    isNode,
    canRecover,
    dataPathPort,
    otherHosts,
    swarmAddresses,
    wall,
    inTurn,
    inPlace,
    note,
    beforeRestart,
    engineChoice,
    factsBefore: before?.facts,
  });
}

/**
 * A connection whose commands get their input only if they still may: a process that was stopped, as by a laptop's sleep, could
 * otherwise send a script long after another command has taken the lock.
 */
function askingFirst(connection: Connection, beforeInput: () => Promise<void>): Connection {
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
