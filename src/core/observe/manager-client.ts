import type { Machine } from "../../providers/provider.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { election, noManager } from "../../swarm/managers.ts";
import { retry } from "../../util/async/retry.ts";
import { type LiveCluster, machinesByName, reach, type SwarmChanger, type SwarmContext } from "../context.ts";
import { rememberNode } from "./former-node.ts";
import { nodesByMachine } from "./identity.ts";
import { guardElection } from "./manager-state.ts";
import { type Managers, managersVia } from "./managers.ts";
import { machinesIn, type Observed } from "./observed.ts";
import { querySwarm, readingDeadlineMs } from "./query-swarm.ts";

/**
 * The managers among these machines, but not `except` (a name, or nothing): a manager cannot act on the swarm it is leaving. A node that
 * is removed is remembered for the next node of that machine. The leader is demoted only if every follower is fit to lead.
 *
 * @throws BeltError `swarm.no-leader` if none answers.
 */
export async function managerAmong(
  context: SwarmChanger,
  among: ReadonlyMap<string, Machine>,
  except: string,
  signal: AbortSignal,
): Promise<Managers> {
  const answer = await querySwarm(context, new Map([...among].filter(([name]) => name !== except)), signal);
  if (answer.kind === "none") throw noManager(answer.why, except);
  const managers = managersVia(context, { ...answer, except });
  await context.lock.meet(managers, signal, answer.swarm);
  const { list, get, unclaimed, update, remove } = managers.nodes;
  const views = async (inner: AbortSignal) => {
    const own = nodesByMachine([...among.values()], await list(inner), new Map());
    return [...among.values()].map((machine) => ({ machine, node: own.get(machine.id) }));
  };
  const nodes: Managers["nodes"] = {
    list,
    get,
    unclaimed,
    update: async (node, change, inner) => {
      if (change.role === "worker") await guardElection(context, [{ node }], () => views(inner), inner);
      await update(node, change, inner);
    },
    remove: async (id, force, inner) => {
      const node = answer.nodes.find((one) => one.id === id); // as it was before the caller drained it
      if (node) await rememberNode(context, except || machineNameOf(node), node);
      await remove(id, force, inner);
    },
  };
  return Object.assign(managers, { nodes });
}

/** All managers of the cluster that exist now. */
export async function managerNow(context: LiveCluster, signal: AbortSignal): Promise<Managers> {
  return await managerAmong(context, await machinesByName(context, signal), "", signal);
}

/** {@link managerNow}, for managers that were just restarted. */
export async function managerOnceBack(context: LiveCluster, signal: AbortSignal): Promise<Managers> {
  return await retry(election, context.deps, signal, () => managerNow(context, signal));
}

/** The managers of an observation, for a command that only reports; `undefined` if none has answered. */
export async function observedManagers(
  context: SwarmContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<Managers | undefined> {
  const among = machinesIn(observed);
  const machine = among.get(observed.by ?? "");
  const by = machine && (await reach(context, machine, signal, readingDeadlineMs));
  return by && managersVia(context, { by, among }).withoutWaiting;
}
