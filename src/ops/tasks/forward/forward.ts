import type { Socket } from "node:net";
import type { LiveCluster } from "../../../core/context.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import { type Clock, noLongerNeeded } from "../../../util/async/clock.ts";
import { waitFor } from "../../../util/async/wait.ts";
import { BeltError, hasErrno, isBeltError, messageOf } from "../../../util/errors.ts";
import { reset, type ServedPort, servedAddress, servePort } from "../../../util/net/serve-port.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { checkPorts, portRefused } from "./ports.ts";
import type { Relay } from "./relay.ts";
import { pollMs, Tracker } from "./tracker.ts";
import type { ForwardEvent, ForwardedPort, TaskForward, TaskForwardOptions } from "./types.ts";

/** How long a new connection waits for a task. */
const waitMs = 60_000;
const retryMs = 200;
/** How long a refused connection is tried again. A server that is being stopped refuses before a manager has been asked. */
const refusedMs = 2 * pollMs;
/** How long the server of a later task may take to listen: without a health check, a task counts as running before that. */
const warmUpMs = 30_000;

/** Listens on the local ports, enters a task, and follows its service in the background. */
export async function forwardToTask(
  context: LiveCluster,
  swarm: OpenSwarm,
  options: TaskForwardOptions & { readonly name: string },
  outer: AbortSignal,
): Promise<TaskForward> {
  checkPorts(options.ports);
  const closing = new AbortController();
  const signal = AbortSignal.any([outer, closing.signal]);
  const forwarder = new Forwarder(context, swarm, options, signal);
  const close = (): void => {
    closing.abort(noLongerNeeded);
    forwarder.close();
  };
  try {
    for (const pair of options.ports) await forwarder.listen(pair);
    const first = await forwarder.tracker.begin(options.name, signal);
    const ended = forwarder.tracker
      .follow(options.name, first, signal)
      .catch((error: unknown) => {
        if (!signal.aborted) throw error;
      })
      .finally(close);
    const settled = ended.catch(() => {}); // the caller need not wait for `ended`
    const dispose = async (): Promise<void> => {
      close();
      await settled;
    };
    return { ports: forwarder.ports, ended, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    close();
    throw error;
  }
}

/** Hands each local connection to the tracker's current relay. */
class Forwarder {
  readonly tracker: Tracker;
  readonly ports: ForwardedPort[] = [];
  readonly #clock: Clock;
  readonly #name: string;
  readonly #emit: (event: ForwardEvent) => void;
  readonly #signal: AbortSignal;
  readonly #served: ServedPort[] = [];
  /** The last problem that was reported for each of the task's ports: clients retry, and each try would repeat it. */
  readonly #problems = new Map<number, string>();
  #warmUntilMs = 0;

  constructor(
    context: LiveCluster,
    swarm: OpenSwarm,
    { name, onEvent = () => {} }: TaskForwardOptions & { readonly name: string },
    signal: AbortSignal,
  ) {
    this.#clock = context.deps.clock;
    this.#name = name;
    this.#emit = onEvent;
    this.#signal = signal;
    this.tracker = new Tracker(context, swarm, {
      onAttached: (relay, isFirst) => this.#attached(relay, isFirst),
      onDetached: (why) => {
        const message = `${why}; new connections wait up to ${waitMs / 1000} s for a running task of ${name}`;
        onEvent({ event: "suspended", message });
      },
    });
  }

  /** @throws BeltError `usage.local-port` */
  async listen({ remote, local = remote }: TaskForwardOptions["ports"][number]): Promise<void> {
    const served = await servePort(local, (socket) => void this.#carry(socket, remote)).catch((cause: unknown) => {
      const inUse = hasErrno(cause, "EADDRINUSE") && "the port is already in use";
      const denied = hasErrno(cause, "EACCES") && "your user is not allowed to use the port";
      const free = quoteCommand(["belt", "forward", this.#name, `0:${remote}`]);
      const why = inUse || denied || messageOf(cause);
      throw new BeltError("usage.local-port", `cannot listen on ${servedAddress}:${local}: ${why}`, {
        hint: `Put another local port before the colon, or 0 for a free one: ${free}`,
        cause,
      });
    });
    this.#served.push(served);
    this.ports.push({ address: servedAddress, local: served.port, remote });
  }

  close(): void {
    for (const served of this.#served.splice(0)) served[Symbol.dispose]();
  }

  #attached({ task, listening }: Relay, isFirst: boolean): void {
    this.#problems.clear();
    this.#emit({ event: "forwarding", task: task.name, taskId: task.id, node: task.nodeName, ports: this.ports });
    if (!isFirst) this.#warmUntilMs = this.#clock.elapsed() + warmUpMs;
    else
      for (const { remote } of this.ports)
        if (!listening.includes(remote)) this.#report(remote, portRefused(task, remote, { listening, error: "" }));
  }

  async #carry(socket: Socket, port: number): Promise<void> {
    const clock = this.#clock;
    const left = new AbortController();
    socket.once("close", () => left.abort(noLongerNeeded));
    const signal = AbortSignal.any([this.#signal, left.signal]);
    const wait = {
      ms: waitMs,
      everyMs: retryMs,
      what: `no task of ${this.#name} accepted a connection to port ${port}`,
      hint: `See why: ${quoteCommand(["belt", "ps", this.#name])}`,
    };
    let refused: { readonly by: Relay; readonly untilMs: number } | undefined;
    try {
      await waitFor({ clock }, wait, signal, async (inner) => {
        const { relay } = this.tracker;
        if (!relay) return false;
        const attempt = await relay.join(socket, port, inner);
        if (typeof attempt === "string") return attempt === "joined";
        if (refused?.by !== relay)
          refused = { by: relay, untilMs: Math.max(clock.elapsed() + refusedMs, this.#warmUntilMs) };
        if (clock.elapsed() < refused.untilMs) return false;
        throw portRefused(relay.task, port, attempt);
      });
      this.#problems.delete(port);
    } catch (error) {
      if (!signal.aborted) this.#report(port, error);
      reset(socket);
    }
  }

  #report(port: number, error: unknown): void {
    const message = messageOf(error);
    if (this.#problems.get(port) === message) return;
    this.#problems.set(port, message);
    this.#emit({ event: "refused", port, message, hint: (isBeltError(error) && error.hint) || null });
  }
}
