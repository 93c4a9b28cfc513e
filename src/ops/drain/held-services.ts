import { emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { diskMountsOf } from "../../core/data/holdings.ts";
import { nodesByMachine } from "../../core/observe/identity.ts";
import type { Machine } from "../../providers/provider.ts";
import type { Engine, SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { awaitedMachines, machineNameOf } from "../../swarm/machine-name.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { judgeAll } from "../../swarm/tasks/judge.ts";
import { type Hold, holdingSpec, keepingPrevious, releasedSpec } from "../../swarm/tasks/temporary-spec.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type Recorder, restoreSpecs, rewriteAll } from "./service-specs.ts";

/** How long a node that was switched on may take to report to the managers and to start its tasks. */
const returnMs = 90_000;

type Manager = Pick<Engine, "nodes" | "services" | "tasks">;

/** Services that are to wait for the nodes with their data, and a manager to ask. */
export interface Holds {
  readonly manager: Manager;
  readonly holds: ReadonlyMap<SwarmService, Hold>;
}

/**
 * Ties services to the nodes with their data before those stop. No task is replaced, and the note is in the service itself, so
 * {@link releaseReturned} works for any operator.
 *
 * @throws BeltError `guard.changed` if someone has just updated one of them.
 */
export async function holdServices(context: Recorder, { manager, holds }: Holds, signal: AbortSignal): Promise<void> {
  for (const [service, hold] of holds) {
    const changing = { manager, services: [service] };
    const written = await rewriteAll(context, changing, (now) => holdingSpec(keepingPrevious(now), hold), signal);
    if (written.length === 0)
      throw new BeltError(
        "guard.changed",
        `${service.name} was just updated by someone else, so no machine was stopped`,
        {
          hint: "Run the same command again.",
        },
      );
    const message = `${service.name} keeps data on ${compressNames(hold.machines ?? hold.homes)}, and will start again only there`;
    emit(context, { event: "note", message });
  }
}

/** Gives held services their own specs back, wherever their tasks are. Resolves with whether one was changed. */
export async function releaseServices(
  context: Recorder,
  { manager, services }: { readonly manager: Manager; readonly services: readonly SwarmService[] },
  signal: AbortSignal,
): Promise<boolean> {
  if (services.length === 0) return false;
  const written = await rewriteAll(context, { manager, services }, (now) => releasedSpec(keepingPrevious(now)), signal);
  await restoreSpecs(context, { manager }, signal); // or a rollback would bring the hold back
  return written.length > 0;
}

/** A node that a service waits for. */
interface Home {
  readonly node: SwarmNode;
  readonly machine: Machine | undefined;
}

/**
 * Releases the held services that are back on their data, and waits for those that are on their way. The others get a note. A node that
 * the swarm no longer lists is not waited for, unless its successor gets a disk.
 *
 * @returns whether a service was changed.
 */
export async function releaseReturned(context: LiveCluster, manager: Manager, signal: AbortSignal): Promise<boolean> {
  const listHeld = async () => (await manager.services.list(signal)).filter(({ waitsFor }) => waitsFor);
  let held = await listHeld();
  if (held.length === 0) return false;
  const machines = [...(await machinesByName(context, signal)).values()];
  let homes: readonly Home[] = [];
  const homesOf = ({ waitsFor }: SwarmService) => homes.filter(({ node }) => waitsFor?.includes(node.hostname));
  const awaitsDisk = (service: SwarmService): boolean =>
    awaitedMachines(service).some(
      (name) => diskMountsOf(context.spec, name).length > 0 && !homes.some(({ node }) => machineNameOf(node) === name),
    );
  let abandoned: readonly TaskDetails[] = [];
  // Whoever starts such a service again expects it on its data.
  const isGivenUp = (service: SwarmService): boolean =>
    homesOf(service).some(({ node }) =>
      abandoned.some((task) => task.serviceId === service.id && task.nodeId === node.id),
    );
  let isChanged = false;
  /** Resolves with whether nothing is left to wait for. */
  const releaseDue = async (isLate: boolean): Promise<boolean> => {
    const owners = { services: held.map(({ id }) => id) };
    const [nodes, all] = await Promise.all([manager.nodes.list(signal), manager.tasks.historyOf(owners, signal)]);
    const nodeOf = nodesByMachine(machines, nodes, new Map());
    const machineOf = new Map(machines.map((machine) => [nodeOf.get(machine.id)?.id, machine]));
    homes = nodes.map((node) => ({ node, machine: machineOf.get(node.id) }));
    abandoned = judgeAll({ services: held, tasks: all, nodes }).flatMap(({ down, good }) =>
      down.filter(({ mayBeLast, nodeId }) => mayBeLast && !good.some((task) => task.nodeId === nodeId)),
    );
    const services: SwarmService[] = [];
    for (const service of held.filter((one) => !awaitsDisk(one) && !isGivenUp(one))) {
      // With those that have ended and await their successors: until then, the swarm lists no other task in their slots.
      const tasks = all.filter(({ serviceId, isEnding }) => serviceId === service.id && !isEnding);
      if (await isBack(context, { homes: homesOf(service), tasks, isLate }, signal)) services.push(service);
    }
    if (await releaseServices(context, { manager, services }, signal)) isChanged = true;
    held = await listHeld();
    return held.every((service) => awaitsDisk(service) || isGivenUp(service) || homesOf(service).some(isAway));
  };
  const what = () =>
    `these services are not running on the nodes with their data yet: ${held.map(({ name }) => name).join(", ")}`;
  if (!(await poll(context.deps, { ms: returnMs, everyMs: 1000, what }, signal, () => releaseDue(false))))
    await releaseDue(true);
  for (const service of held)
    emit(context, { event: "note", message: waitingText(service, homesOf(service), isGivenUp(service)) });
  return isChanged;
}

/** Whether a task has a node and should run there, but does not yet. */
export function isUnderWay({ nodeId, state, isEnding }: TaskDetails): boolean {
  return !isEnding && nodeId !== "" && state !== "running";
}

/** Whether a node takes no tasks until someone does something. */
function isAway({ node, machine }: Home): boolean {
  return node.availability === "drain" || (machine ? machine.state.kind !== "running" : node.status !== "ready");
}

/**
 * Whether a service's tasks stay on their nodes without the hold. After a restart the managers may still list the old task as running,
 * and would replace it anywhere, so each machine is asked too. Once it `isLate` their list is current, and decides alone.
 */
async function isBack(
  context: LiveCluster,
  { homes, tasks, isLate }: { homes: readonly Home[]; tasks: readonly TaskDetails[]; isLate: boolean },
  signal: AbortSignal,
): Promise<boolean> {
  if (homes.some((home) => isAway(home) || home.node.status !== "ready")) return false;
  const byNode = Map.groupBy(tasks, ({ nodeId }) => nodeId);
  if (byNode.has("") && !homes.every(({ node }) => byNode.has(node.id))) return false;
  if (tasks.some(isUnderWay)) return false;
  for (const { node, machine } of isLate ? [] : homes) {
    const own = byNode.get(node.id);
    if (!own || !machine) continue;
    const containers = await reach(context, machine, signal)
      .then(({ engine }) => engine.storage.containers(signal))
      .catch(() => signal.throwIfAborted());
    const running = containers?.filter(
      ({ isRunning, labels }) => isRunning && labels["com.docker.swarm.service.id"] === own[0]?.serviceId,
    );
    if ((running?.length ?? 0) < own.length) return false;
  }
  return true;
}

function waitingText(service: SwarmService, homes: readonly Home[], isGivenUp: boolean): string {
  const { name } = service;
  const off = homes.flatMap(({ machine }) => (machine?.state.kind === "stopped" ? machine.name : []));
  const next =
    off.length > 0
      ? `To bring the service back: ${quoteCommand(["belt", "start", compressNames(off)])}`
      : isGivenUp && !homes.some(isAway)
        ? `The swarm has given up on a task. To start the service there: ${quoteCommand(["belt", "docker", "service", "update", "--force", name])}`
        : "Once the service runs there, belt up removes this temporary constraint";
  return `${name} may start only on ${compressNames(awaitedMachines(service))}, where its data is. ${next}`;
}
