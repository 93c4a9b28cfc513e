import type { Machine } from "../../providers/provider.ts";
import type { Engine, SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isTransient } from "../../swarm/managers.ts";
import { type LiveCluster, machinesByName, type SwarmChanger } from "../context.ts";
import { rememberNode } from "./former-node.ts";
import { nodesByMachine } from "./identity.ts";
import { noManager } from "./leader.ts";
import { guardElection } from "./manager-state.ts";
import { querySwarm, readingDeadlineMs } from "./query-swarm.ts";

/** The managers of a swarm: one of them is asked, and another one once that does not answer. */
export type ManagerClient = Pick<Engine, "name" | "nodes" | "services" | "tasks">;

/**
 * The managers among these machines, but not `except` (a name, or nothing): a manager cannot act on the swarm it is leaving. A call
 * that fails is not repeated, but the next one goes to a manager that answers then. A node that is removed is remembered for the
 * next node of that machine. The leader is demoted only if every follower is fit to lead.
 *
 * @throws BeltError `swarm.no-leader` if none answers, now or at a later call.
 */
export async function managerAmong(
  context: SwarmChanger,
  among: ReadonlyMap<string, Machine>,
  except: string,
  signal: AbortSignal,
): Promise<ManagerClient> {
  const machines = new Map(among);
  machines.delete(except);
  let firstSeen: readonly SwarmNode[] | undefined; // before the caller drained any
  const find = async (inner: AbortSignal, deadlineMs?: number): Promise<Engine> => {
    const answer = await querySwarm(context, machines, inner, deadlineMs);
    if (answer.kind === "none") throw noManager(answer.why, except);
    await context.lock.meet(answer.by.engine, inner, answer.swarm);
    firstSeen ??= answer.nodes;
    return answer.by.engine;
  };
  let last = await find(signal);
  let isUnreachable = false;
  const query = async <T>(inner: AbortSignal, call: (manager: Engine) => Promise<T>): Promise<T> => {
    if (isUnreachable) last = await find(inner, readingDeadlineMs); // the caller retries
    isUnreachable = false;
    const asked = last;
    try {
      return await call(asked);
    } catch (error) {
      isUnreachable ||= asked === last && isTransient(error);
      throw error;
    }
  };
  const managers = async (inner: AbortSignal) => {
    const own = nodesByMachine([...among.values()], await query(inner, ({ nodes }) => nodes.list(inner)), new Map());
    return [...among.values()].map((machine) => ({ machine, node: own.get(machine.id) }));
  };
  return {
    get name() {
      return last.name;
    },
    nodes: {
      list: (inner) => query(inner, ({ nodes }) => nodes.list(inner)),
      get: (id, inner) => query(inner, ({ nodes }) => nodes.get(id, inner)),
      update: async (node, change, inner) => {
        if (change.role === "worker") await guardElection(context, [{ node }], () => managers(inner), inner);
        await query(inner, ({ nodes }) => nodes.update(node, change, inner));
      },
      remove: async (id, force, inner) => {
        const node = firstSeen?.find((one) => one.id === id);
        if (node) await rememberNode(context, except || machineNameOf(node), node);
        await query(inner, ({ nodes }) => nodes.remove(id, force, inner));
      },
    },
    services: {
      list: (inner) => query(inner, ({ services }) => services.list(inner)),
      specs: (id, inner) => query(inner, ({ services }) => services.specs(id, inner)),
      replaceSpec: (service, spec, inner) => query(inner, ({ services }) => services.replaceSpec(service, spec, inner)),
    },
    tasks: {
      list: (nodeId, inner) => query(inner, ({ tasks }) => tasks.list(nodeId, inner)),
      listOf: (owners, inner) => query(inner, ({ tasks }) => tasks.listOf(owners, inner)),
      countByNode: (inner) => query(inner, ({ tasks }) => tasks.countByNode(inner)),
      countPending: (inner) => query(inner, ({ tasks }) => tasks.countPending(inner)),
      failed: (inner) => query(inner, ({ tasks }) => tasks.failed(inner)),
      history: (inner) => query(inner, ({ tasks }) => tasks.history(inner)),
      historyOf: (owners, inner) => query(inner, ({ tasks }) => tasks.historyOf(owners, inner)),
      lastError: (id, inner) => query(inner, ({ tasks }) => tasks.lastError(id, inner)),
    },
  };
}

/** All managers of the cluster that exist now. */
export async function managerNow(context: LiveCluster, signal: AbortSignal): Promise<ManagerClient> {
  return await managerAmong(context, await machinesByName(context, signal), "", signal);
}
