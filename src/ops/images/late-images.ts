import { emit } from "../../core/context.ts";
import type { Leader } from "../../core/observe/leader.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Session } from "../../core/sessions.ts";
import { messageOf } from "../../util/errors.ts";
import { pushedLabel, pushedTo, withPushed } from "./pushed-label.ts";
import type { Relay, RelayContext } from "./relay.ts";

/**
 * Gives pushed images to the machines that one command joins to an existing swarm. They get them before they join, so no task can come
 * first. Without pushed images, all of them together cost one list of the nodes.
 */
export class LateImages implements AsyncDisposable {
  readonly #context: RelayContext;
  readonly #results: RunResults;
  readonly #signal: AbortSignal;
  readonly #paths = new Map<string, readonly string[]>();
  #relay: Promise<Relay | undefined> | undefined;

  constructor(context: RelayContext, results: RunResults, signal: AbortSignal) {
    this.#context = context;
    this.#results = results;
    this.#signal = signal;
  }

  /** What fails is a note: the swarm may need this machine more than it needs an image there. */
  async bringTo(session: Session, leader: Leader): Promise<void> {
    const { name } = session.machine;
    this.#relay ??= this.#open(leader);
    const relay = await this.#relay;
    if (!relay) return;
    const { paths } = await this.#results.phase(name, "images", () => relay.bringTo(session));
    this.#paths.set(name, paths);
  }

  /** The node label for what a machine has got. */
  labelsOf(name: string): Readonly<Record<string, string>> {
    const paths = this.#paths.get(name) ?? [];
    return paths.length === 0 ? {} : { [pushedLabel]: withPushed({ labels: {} }, paths) };
  }

  async #open(leader: Leader): Promise<Relay | undefined> {
    const [context, signal] = [this.#context, this.#signal];
    try {
      const holders = (await leader.managers.nodes.list(signal)).filter((node) => pushedTo(node).length > 0);
      if (holders.length === 0) return undefined;
      return await (await import("./relay.ts")).openRelay(context, { leader, holders }, signal);
    } catch (error) {
      signal.throwIfAborted();
      emit(context, {
        event: "note",
        message: `could not check whether the new nodes need images that were sent with belt push: ${messageOf(error)}`,
      });
      return undefined;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#relay?.catch(() => undefined))?.[Symbol.asyncDispose]();
  }
}
