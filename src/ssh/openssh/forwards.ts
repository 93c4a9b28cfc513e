import { connect } from "node:net";
import type { Duplex } from "node:stream";
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { startPiped } from "../../util/process/child-processes.ts";
import type { Master } from "./master.ts";

/** How long an engine may take to answer the first question over a new way. */
const answerMs = 5000;

/**
 * Engines' sockets on a host that its sshd connects with ones beside the master's socket: no command starts on the host for each
 * stream. Only root may open such a socket there.
 */
export class Forwards {
  readonly #master: Master;
  readonly #clock: Clock;
  readonly #ways = new Map<string, Promise<string | undefined>>();

  constructor(master: Master, clock: Clock) {
    this.#master = master;
    this.#clock = clock;
  }

  /** Opens a stream to the engine at this path; undefined if none answers this way. */
  async open(path: string, signal: AbortSignal): Promise<Duplex | undefined> {
    const way = this.#ways.getOrInsertComputed(path, () => this.#forward(path, signal));
    const here = await way;
    return here === undefined ? undefined : connect(here);
  }

  async #forward(there: string, signal: AbortSignal): Promise<string | undefined> {
    const { socket, env } = this.#master;
    const here = `${socket}-${this.#ways.size}`;
    const args = ["-F", "none", "-S", socket, "-O", "forward", "-L", `${here}:${there}`, "host"];
    const program = startPiped({ argv: ["ssh", ...args], env });
    const deadline = { ms: answerMs, what: `${there} did not answer`, code: "engine.unreachable" } as const;
    const query = async (inner: AbortSignal): Promise<boolean> =>
      (await program.ended) === 0 && (await isAnswered(here, inner));
    const answers = await withDeadline(deadline, this.#clock, signal, query).catch(() => false);
    program.kill(); // where it has not ended by itself
    return answers ? here : undefined;
  }
}

/** Asks a question that changes nothing: sshd opens its side only when somebody connects, and hangs up if it cannot. */
function isAnswered(path: string, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path, signal });
    probe.on("data", () => {
      resolve(true);
      probe.destroy();
    });
    probe.on("error", () => {}); // it closes next
    probe.on("close", () => resolve(false));
    probe.write("GET /_ping HTTP/1.0\r\n\r\n");
  });
}
