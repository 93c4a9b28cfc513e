import { poll } from "../../../util/async/wait.ts";
import { isBeltError } from "../../../util/errors.ts";
import { readHostFacts } from "../inspect/host-facts.ts";
import type { InspectContext, Step } from "./step.ts";

const timing = { ms: 2 * 60_000, everyMs: 2000 };

/**
 * Waits for the private address of a new node: a cloud may attach its network after the machine has booted. If the address does not
 * come, the join says what to do.
 */
export const privateAddress: Step = {
  phase: "inspect",
  title: "Private address",
  isDue: isAwaited,
  look: async () => ({ detail: "not assigned yet", changes: [] }),
  run: async (context, signal) => {
    const { machine, connection, clock, note } = context;
    note(`waiting for its private address ${machine.privateAddress}`);
    const wait = { ...timing, what: `no interface has ${machine.privateAddress}` };
    const came = await poll({ clock, emit: ({ message }) => note(message) }, wait, signal, async () => {
      context.facts = await readHostFacts(connection, clock, signal);
      return !isAwaited(context);
    });
    return {
      effect: "unchanged",
      detail: `${machine.privateAddress} ${came ? "is assigned" : "was not assigned in time"}`,
    };
  },
};

function isAwaited({ machine, facts, swarmAddresses }: InspectContext): boolean {
  if (machine.given || machine.privateAddress === undefined || facts.swarmState) return false;
  if (facts.addresses.some(({ address }) => address === machine.privateAddress)) return false;
  try {
    swarmAddresses?.(facts);
    return false; // the swarm does not need it
  } catch (error) {
    if (!isBeltError(error, "host.unfit")) throw error;
    return true;
  }
}
