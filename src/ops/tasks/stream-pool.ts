import { type EngineContext, reach } from "../../core/context.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { EngineCalls } from "../../swarm/api/calls.ts";
import { overSsh } from "../../swarm/api/dial.ts";

/** One connection, and how many long streams it carries. */
interface Carrier {
  readonly opened: Promise<{ readonly connection: Connection; readonly calls: EngineCalls }>;
  streams: number;
}

/** What `ssh/link.ts` allows, less some for short calls. Other users than root may need one of sshd's few sessions for each stream. */
const mostStreams = { root: 56, other: 3 };

/** Finds room for any number of long streams to an engine: on the machine's shared connection, then on further ones. */
export class StreamPool implements AsyncDisposable {
  readonly #context: EngineContext;
  readonly #signal: AbortSignal;
  /** By machine id. */
  readonly #carriers = new Map<string, Set<Carrier>>();
  readonly #own = new Set<Connection>();

  /** The signal must abort before disposal. */
  constructor(context: EngineContext, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
  }

  /** The calls with which to open one stream, which counts until the result is disposed. @throws BeltError `ssh.*` */
  async take(machine: Machine): Promise<{ readonly calls: EngineCalls } & Disposable> {
    const carriers = this.#carriers.getOrInsertComputed(machine.id, () => new Set());
    const most = machine.user === "root" ? mostStreams.root : mostStreams.other;
    const carrier = [...carriers].find(({ streams }) => streams < most) ?? this.#add(machine, carriers);
    carrier.streams += 1;
    const release = (): void => {
      carrier.streams -= 1;
    };
    return { calls: (await carrier.opened).calls, [Symbol.dispose]: release };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const all = [...this.#carriers.values()].flatMap((carriers) => [...carriers]);
    await Promise.allSettled(all.map(({ opened }) => opened));
    await Promise.all([...this.#own].map((connection) => connection[Symbol.asyncDispose]()));
  }

  #add(machine: Machine, carriers: Set<Carrier>): Carrier {
    const opened =
      carriers.size === 0 ? reach(this.#context, machine, this.#signal, readingDeadlineMs) : this.#connect(machine);
    const carrier = { opened, streams: 0 };
    const forget = (): void => void carriers.delete(carrier);
    opened.then(({ connection }) => connection.lost?.addEventListener("abort", forget), forget);
    carriers.add(carrier);
    return carrier;
  }

  async #connect(machine: Machine): Carrier["opened"] {
    const { sessions, deps } = this.#context;
    const connection = await sessions.fresh(
      machine,
      Math.max(2 * readingDeadlineMs, sessions.patienceMs([machine])),
      this.#signal,
    );
    this.#own.add(connection);
    return { connection, calls: new EngineCalls({ name: machine.name, dial: overSsh(connection), clock: deps.clock }) };
  }
}
