import type { Connection } from "../../ssh/connection.ts";
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { remarks } from "./inspect/fitness.ts";
import { peekHostFacts } from "./inspect/host-facts.ts";

const deadline = { ms: 10_000, what: "the host did not report its limits" };

/** The limitations of a host, in a few words each; `undefined` if it cannot be asked. Changes nothing on the host. */
export async function limitsOf(
  connect: (signal: AbortSignal) => Promise<Connection>,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  try {
    return await withDeadline(deadline, clock, signal, async (inner) =>
      remarks(await peekHostFacts(await connect(inner), clock, inner)),
    );
  } catch {
    signal.throwIfAborted();
    return undefined; // what the provider and the swarm know is still shown
  }
}
