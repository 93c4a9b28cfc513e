import type { ClusterSpec } from "../config/types.ts";
import type { Machine } from "../providers/provider.ts";
import { connectWithin } from "../ssh/connect-within.ts";
import type { Connection, Target } from "../ssh/connection.ts";
import type { OwnHost } from "../ssh/openssh/own-host.ts";
import type { OnWaiting } from "../ssh/waiting.ts";
import type { Dependencies } from "../state/dependencies.ts";
import { overSsh } from "../swarm/api/dial.ts";
import type { Engine } from "../swarm/engine.ts";
import type { Clock } from "../util/async/clock.ts";
import { BeltError } from "../util/errors.ts";
import type { Secret } from "../util/secret.ts";
import { addressFromHere, jumpTo } from "./way-to.ts";

/** A connected machine: its only connection, and its engine's API over that connection. */
export interface Session {
  readonly machine: Machine;
  readonly connection: Connection;
  readonly engine: Engine;
}

/** Opens a connection before a deadline, retrying while the machine boots. */
export type Reach = (target: Target, deadlineMs: number, signal: AbortSignal) => Promise<Connection>;

/** The real {@link Reach}. */
export function reachWith({ connect, clock, random, emit }: Reaching): Reach {
  const onWaiting = reportWaiting({ clock, emit });
  return (target, deadlineMs, signal) =>
    connectWithin(connect, target, { deadlineMs, clock, random, onWaiting }, signal);
}

type Reaching = Pick<Dependencies, "connect" | "clock" | "random" | "emit">;

/** Emits events for machines that belt waits for. */
export function reportWaiting({ clock, emit }: Pick<Dependencies, "clock" | "emit">): OnWaiting {
  return (waiting) => emit({ event: "waiting", at: clock.now(), ...waiting });
}

/** The real login as the operator, which starts their OpenSSH only when needed. */
export function operatorLogin(deps: Pick<Dependencies, "clock" | "env" | "emit">): SessionsOptions["asOperator"] {
  const context = { clock: deps.clock, env: deps.env, onWaiting: reportWaiting(deps) };
  return async ({ name, user }, host, signal) => {
    const { connectAsOperator } = await import("../ssh/openssh/connect-as-operator.ts");
    return await connectAsOperator({ name, host, user, hostKeys: "strict" }, context, signal);
  };
}

interface SessionsOptions {
  readonly reach: Reach;
  readonly privateKey: () => Promise<Secret>;
  /** The pinned host keys of a machine, by its name. */
  readonly hostKeys: (name: string) => Promise<readonly string[]>;
  readonly clock: Clock;
  /** Logs in with the operator's own SSH, on a host without the cluster's key. */
  readonly asOperator: (machine: Machine, way: OwnHost, signal: AbortSignal) => Promise<Connection>;
  /** Which address machines are reached at, and the jump hosts on the way to private ones. */
  readonly ssh: Pick<ClusterSpec["ssh"], "jump" | "reach">;
}

/** One connection per machine, opened at first use, shared within the command, and closed at its end. */
export class Sessions implements AsyncDisposable {
  readonly #options: SessionsOptions;
  readonly #connections: Attempts<Connection> = new Map();
  readonly #sessions: Attempts<Session> = new Map();
  /** Aborts pending connections when the command ends. */
  readonly #closing = new AbortController();

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /**
   * The connection alone, for what needs no engine.
   *
   * @throws BeltError `ssh.*` naming the machine, `machine.stopped`, `machine.missing`.
   */
  connect(machine: Machine, deadlineMs: number, signal: AbortSignal): Promise<Connection> {
    const patience = { deadlineMs, signal };
    return shared(this.#connections, machine.id, patience, () => this.#reach(machine, deadlineMs, signal));
  }

  /** The connection with the machine's engine. @throws BeltError like `connect`. */
  open(machine: Machine, deadlineMs: number, signal: AbortSignal): Promise<Session> {
    return shared(this.#sessions, machine.id, { deadlineMs, signal }, async () => {
      const connection = await this.connect(machine, deadlineMs, signal);
      const { openEngine } = await import("../swarm/api/client.ts");
      const dial = overSsh(connection);
      return { machine, connection, engine: openEngine({ name: machine.name, dial, clock: this.#options.clock }) };
    });
  }

  /**
   * Opens a separate connection, to prove that new connections work. The caller must close it.
   *
   * @throws BeltError like `connect`.
   */
  fresh(machine: Machine, deadlineMs: number, signal: AbortSignal): Promise<Connection> {
    return this.#reach(machine, deadlineMs, signal);
  }

  /** Forgets a machine's connection, because it was powered off or removed. */
  async drop({ id }: Pick<Machine, "id">): Promise<void> {
    const session = this.#sessions.get(id)?.made;
    const connection = this.#connections.get(id)?.made;
    this.#sessions.delete(id);
    this.#connections.delete(id);
    await (await session?.catch(() => undefined))?.engine[Symbol.asyncDispose]();
    await (await connection?.catch(() => undefined))?.[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new BeltError("ssh.closed", "the command has ended"));
    await Promise.all([...this.#connections.keys()].map((id) => this.drop({ id })));
  }

  async #reach(machine: Machine, deadlineMs: number, caller: AbortSignal): Promise<Connection> {
    const signal = AbortSignal.any([caller, this.#closing.signal]);
    const address = addressFromHere(this.#options.ssh, machine);
    if (machine.state.kind === "stopped")
      throw new BeltError("machine.stopped", `${machine.name} is stopped`, {
        hint: `Start it: belt start ${machine.name}`,
      });
    if (machine.given && !machine.given.taken)
      return await this.#options.asOperator(machine, machine.given.way, signal);
    if (!address) throw new BeltError("machine.missing", `${machine.name} has no address yet`, { retryable: true });
    const pinned = await this.#options.hostKeys(machine.name);
    const target: Target = {
      name: machine.name,
      address,
      port: machine.port,
      user: machine.user,
      privateKey: await this.#options.privateKey(),
      // A host key from the provider is as reliable as one pinned at creation, and survives a lost folder.
      hostKeys: pinned.length > 0 || machine.hostKey === undefined ? pinned : [machine.hostKey],
      way: machine.given?.way ?? this.#jumpTo(machine, address),
      settings: machine.given?.settings,
    };
    return await this.#options.reach(target, deadlineMs, signal);
  }

  #jumpTo(machine: Machine, address: string): OwnHost | undefined {
    const jump = jumpTo(this.#options.ssh, machine);
    return jump === undefined ? undefined : { address, user: machine.user, port: machine.port, jump };
  }
}

/** A caller's deadline, in milliseconds, and its signal. */
interface Patience {
  readonly deadlineMs: number;
  readonly signal: AbortSignal;
}

/** Existing or pending connections by machine id (another machine may have the name after a replacement), with the patience of the caller that started them. */
type Attempts<T> = Map<string, Patience & { readonly made: Promise<T> }>;

/**
 * Returns the existing or pending value for a machine, or starts a new one. Failures are not kept: later callers try again, and so
 * does a caller whose deadline is longer than that of the failed attempt.
 */
async function shared<T>(attempts: Attempts<T>, id: string, patience: Patience, start: () => Promise<T>): Promise<T> {
  const there = attempts.get(id);
  if (!there) {
    const made = start();
    attempts.set(id, { ...patience, made });
    made.catch(() => attempts.get(id)?.made === made && attempts.delete(id));
    return await made;
  }
  try {
    return await there.made;
  } catch (error) {
    const gaveUpEarly = there.signal.aborted || there.deadlineMs < patience.deadlineMs;
    if (patience.signal.aborted || !gaveUpEarly) throw error;
    return await shared(attempts, id, patience, start);
  }
}
