import { answerDeadlineMs, emit, type LiveCluster, reach } from "../../core/context.ts";
import { endRedirection, redirectGossip } from "../../core/hosts/redirect-managers.ts";
import { observeSwarm } from "../../core/observe/observe.ts";
import { until } from "../../core/run/node-wait.ts";
import type { Machine } from "../../providers/provider.ts";
import { findIngress, localIngress } from "../../swarm/ingress.ts";
import { hostIn } from "../../swarm/ports.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";

/** An engine looks for its lost peers at least once a minute. */
const reunionMs = 90_000;
const maxAtOnce = 32;

/**
 * Makes sure that all ready nodes gossip with the manager that the swarm was started from. An engine that kept running looks only
 * for its former peers, so its overlay networks would stay apart although its node is ready.
 *
 * @throws BeltError `swarm.unverified`
 */
export async function reuniteOverlays(context: LiveCluster, manager: Machine, signal: AbortSignal): Promise<void> {
  const ready = (await observeSwarm(context, signal)).machines.filter(({ node }) => node?.status === "ready");
  const to = hostIn(ready.find(({ name }) => name === manager.name)?.node?.manager?.address ?? "");
  const others = ready.flatMap(({ name, machine }) => (name !== manager.name && machine) || []);
  if (others.length === 0) return;
  // Every node is a member of the ingress network.
  const { id = "ingress" } = (await findIngress((await reach(context, manager, signal)).calls, signal)) ?? {};
  const peersOf = async (machine: Machine, inner = signal): Promise<readonly string[]> => {
    const asked = reach(context, machine, inner, answerDeadlineMs).then(({ calls }) => localIngress(calls, id, inner));
    return (await asked.catch(() => void inner.throwIfAborted()))?.peers ?? [];
  };
  const known = await peersOf(manager);
  const unasked: string[] = [];
  const strays = new Set<Machine>();
  await mapBounded(others, maxAtOnce, async (machine) => {
    const peers = known.includes(to) ? await peersOf(machine) : [];
    if (peers.length === 0) unasked.push(machine.name);
    else if (!peers.includes(to)) {
      strays.add(machine);
      const { connection } = await reach(context, machine, signal);
      await redirectGossip(connection, { living: [...known, ...peers], to }, signal);
    }
  });
  signal.throwIfAborted();
  if (unasked.length > 0) {
    const message = `cannot tell whether overlay networks connect ${manager.name} with ${compressNames(unasked)}. To test them: belt doctor`;
    emit(context, { event: "note", message });
  }
  const names = (): string => compressNames([...strays].map(({ name }) => name));
  const apart = (): string => `overlay networks do not connect ${manager.name} with ${names()}`;
  const haveMet = async (inner: AbortSignal): Promise<boolean> => {
    await mapBounded([...strays], maxAtOnce, async (machine) => {
      if (!(await peersOf(machine, inner)).includes(to)) return;
      strays.delete(machine);
      await endRedirection((await reach(context, machine, inner)).connection, inner);
    });
    return strays.size === 0;
  };
  await until(context, apart(), signal, haveMet, { ms: reunionMs, everyMs: 1000 }).catch((error: unknown) => {
    if (!isBeltError(error, "timeout")) throw error;
    const hint = `An engine finds the others when it starts: ${belt("restart --engine", names())}`;
    throw new BeltError("swarm.unverified", apart(), { hint });
  });
}
