import { answerDeadlineMs, type EngineContext, emit, reach } from "../../core/context.ts";
import { bindAgain } from "../../core/hosts/inspect/taken-ports.ts";
import type { Managers } from "../../core/observe/managers.ts";
import type { Machine } from "../../providers/provider.ts";
import { findIngress, isMeshUsed, type LocalIngress, localIngress, outsideMesh } from "../../swarm/ingress.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** How long after it is ready a node may take to gossip, in milliseconds. */
const startMs = 15_000;
const maxAtOnce = 48;

/**
 * Asks the engines of ready nodes whether they gossip: one that does lists at least itself as a peer in the ingress network. Returns
 * the errors of those that do not, by name, and notes those that give no clear answer. Rejects only if the signal aborts.
 */
export async function gossipErrors(
  context: EngineContext,
  { machines, managers }: { readonly machines: readonly Machine[]; readonly managers: Managers },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, BeltError>> {
  const errors = new Map<string, BeltError>();
  if (machines.length === 0) return errors;
  const { deps } = context;
  const finding = findIngress(managers.calls, signal);
  let isUsed: Promise<boolean> | undefined;
  // One end for all nodes, so that their waits do not add up.
  const endMs = deps.clock.elapsed() + Math.max(startMs, context.sessions.patienceMs(machines));
  const doubts = new Map<string, string>();
  await mapBounded(machines, maxAtOnce, async (machine) => {
    const { name } = machine;
    try {
      const ingress = await finding;
      if (!ingress) return void doubts.set(name, "the swarm has no ingress network to ask about");
      let last: LocalIngress | undefined;
      const what = `the engine on ${name} lists no peers in the ingress network`;
      const wait = { ms: Math.max(0, endMs - deps.clock.elapsed()), everyMs: 500, what };
      const gossips = await poll(deps, wait, signal, async () => {
        last = await ask(context, machine, ingress.id, signal);
        return last.peers.length > 0;
      });
      if (gossips) return;
      if (last?.hasEndpoint) return void errors.set(name, unfit(name, `${what}, so it cannot use overlay networks`));
      // Other networks may still work, as when this one has no free address.
      isUsed ??= isMeshUsed(managers.calls, ingress, signal);
      if (await isUsed) errors.set(name, unfit(name, outsideMesh(name)));
      else doubts.set(name, "the ingress network is missing there");
    } catch (error) {
      doubts.set(name, messageOf(error));
    }
  });
  signal.throwIfAborted();
  for (const [why, some] of Map.groupBy(machines, ({ name }) => doubts.get(name))) {
    if (why === undefined) continue;
    const names = compressNames(some.map(({ name }) => name));
    const message = `cannot tell whether overlay networks work on ${names}: ${why}. To test them: belt doctor`;
    emit(context, { event: "note", message });
  }
  return errors;
}

function unfit(name: string, message: string): BeltError {
  return new BeltError("host.unfit", message, { hint: `An engine tries again when it starts: ${bindAgain(name)}` });
}

function ask(context: EngineContext, machine: Machine, id: string, signal: AbortSignal): Promise<LocalIngress> {
  const late = { ms: answerDeadlineMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([machine]) };
  return withDeadline(late, context.deps.clock, signal, async (inner) =>
    localIngress((await reach(context, machine, inner)).calls, id, inner),
  );
}
