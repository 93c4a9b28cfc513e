import { answerDeadlineMs, type ClusterContext } from "../../core/context.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Connection } from "../../ssh/connection.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { digest } from "../../util/digest.ts";
import { claimMachine, endClaim } from "./claim-machine.ts";

/** How long the end of a claim may take: it would also end by itself. */
const ending = { ms: 10_000, what: "the claim did not end" };
/** How many machines are reached at a time. */
const atOnce = 16;

/**
 * Keeps commands in other folders, or on other hosts, from recovering or restoring the same swarm, until disposed. Machines that do
 * not answer are left out.
 *
 * @throws BeltError `guard.lock` if one does already.
 */
export async function claimMachines(
  { deps, folder, sessions }: Pick<ClusterContext, "deps" | "folder" | "sessions">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  const { username, hostname } = deps;
  const claimant = { owner: digest([hostname, folder.path]), words: `${username} on ${hostname}` };
  const inTurn = machines.toSorted((a, b) => (a.id < b.id ? -1 : 1)); // of two commands, one is first everywhere
  const reached = await mapBounded(inTurn, atOnce, (machine) => sessions.connect(machine, answerDeadlineMs, signal));
  signal.throwIfAborted();
  const claimed: Connection[] = [];
  const { signal: always } = new AbortController(); // also after Ctrl-C
  const endAll = async (): Promise<void> => {
    for (const connection of claimed.toReversed())
      await withDeadline(ending, deps.clock, always, (inner) => endClaim(connection, inner)).catch(() => {});
  };
  try {
    for (const one of reached) {
      if (one.status === "rejected") continue;
      await claimMachine(one.value, claimant, signal);
      claimed.push(one.value);
    }
  } catch (error) {
    await endAll(); // a claim that is refused ends the others
    throw error;
  }
  return { [Symbol.asyncDispose]: endAll };
}
