import { emit, type LiveCluster } from "../../core/context.ts";
import { observe } from "../../core/observe/observe.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { checkSwarmLock } from "../../core/run/check-swarm-lock.ts";
import { cautious } from "../../core/run/overrides.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine } from "../../swarm/engine.ts";
import { isMember } from "../../swarm/members.ts";
import { unlabelNodes, unlabelSwarm } from "../../swarm/own-labels.ts";
import { endInterrupted } from "../drain/move-tasks.ts";
import { leaveInOrder } from "./leave-in-order.ts";

/**
 * Lets go of the swarm, before all of its machines leave the cluster. It ends with them, unless the cluster file only named its nodes:
 * then it goes on without beltkit, with its services and nodes as they were before an interrupted command, and without our labels. The
 * machines that beltkit had joined to it leave it first, and keep its quorum; failures go to the results.
 *
 * @returns whether the machines may leave the cluster now.
 * @throws BeltError `guard.lock` if another command is changing the cluster.
 */
export async function leaveAll(
  context: LiveCluster,
  machines: ReadonlyMap<string, Machine>,
  results: RunResults,
  signal: AbortSignal,
): Promise<boolean> {
  const answer = await checkSwarmLock(context, machines, signal);
  const staying = new Map([...machines].filter(([, { given }]) => given?.taken === false));
  let manager: Engine | undefined;
  if (staying.size > 0 && answer?.kind === "answered") {
    await endInterrupted(context, { manager: answer.by.engine }, signal); // the labels say what to restore
    const going = await goingFrom(context, staying, signal);
    // Whoever ends the cluster has agreed to what its machines do; only the quorum of the others is not theirs.
    const overrides = { ...cautious, acceptNoSpare: true, moveLocalVolumes: true, force: true, among: machines };
    const left = await leaveInOrder(context, going, { overrides, results }, signal);
    if (left.length < going.length) return false;
    const isGone = left.some(({ name }) => name === answer.by.machine.name);
    const after = isGone ? await querySwarm(context, staying, signal) : answer;
    if (after.kind === "answered") manager = after.by.engine;
  }
  if (manager) {
    const asked = manager;
    await context.journal.around("update", asked.name, () => unlabelNodes(asked, signal));
  } else if (staying.size > 0 && answer)
    emit(context, { event: "note", message: "no manager answers, so labels that begin with belt. stay on the nodes" });
  context.lock.leaveSwarm();
  if (manager) await unlabelSwarm(manager, signal);
  return true;
}

/** The machines that leave a swarm of others, which has managers beside them; none if it ends with its last managers. */
async function goingFrom(
  context: LiveCluster,
  staying: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<readonly PresentView[]> {
  const { machines, nodes = [] } = await observe(context, true, signal);
  const going = machines.filter(isPresent).filter(({ name, node }) => node && !staying.has(name));
  const ids = new Set(going.map(({ node }) => node?.id));
  return nodes.some((node) => isMember(node) && !ids.has(node.id)) ? going : [];
}
