import { isNodeSpec, type MachineSpec } from "../../config/types.ts";
import type { LiveCluster } from "../../core/context.ts";
import { nodeToBe } from "../../core/data/homes.ts";
import { managersVia } from "../../core/observe/managers.ts";
import { machinesIn } from "../../core/observe/observed.ts";
import { querySwarm } from "../../core/observe/query-swarm.ts";
import { type Departure, type Shortage, shortagesOf } from "../../swarm/tasks/moves.ts";
import type { PlacementNode } from "../../swarm/tasks/placement.ts";
import { type Leaving, withDataOn } from "./data-guard.ts";
import { followTasks } from "./follow-work.ts";

/** Machines that are about to lose their tasks, and those that join first. */
export interface LeavingAndComing extends Leaving {
  readonly joining?: readonly MachineSpec[];
  /** The nodes that change and stay, as they will be. */
  readonly changed?: readonly PlacementNode[];
  /** As the cluster file says by default. */
  readonly how?: Departure | undefined;
  /** Whether services move with their volumes, which has a forecast of its own. */
  readonly copyVolumes?: boolean | undefined;
}

/** The services that will lack replicas once these machines have lost their tasks. Empty if no manager answers. */
export async function serviceShortages(
  context: LiveCluster,
  { observed, targets, joining = [], changed = [], how = context.spec.drain.how, copyVolumes }: LeavingAndComing,
  signal: AbortSignal,
): Promise<readonly Shortage[]> {
  const leaving = new Set(targets.flatMap(({ node }) => node?.id ?? []));
  if (observed.nodes === undefined || leaving.size + changed.length === 0) return [];
  const answer = await querySwarm(context, machinesIn(observed), signal);
  if (answer.kind === "none") return [];
  const managers = managersVia(context, answer);
  const later = new Map(changed.map((node) => [node.id, node]));
  const readTasks = followTasks(context, managers, { leaving: new Set([...leaving, ...later.keys()]) });
  const listed = managers.services.list(signal);
  const [services, tasks] = await Promise.all([listed, readTasks(listed, signal)]);
  const nodes = [
    ...answer.nodes.map((node) => later.get(node.id) ?? node),
    ...joining.filter(isNodeSpec).map((machine) => nodeToBe(machine, answer.nodes)),
  ];
  const work = { services, tasks, nodes };
  const known = await withDataOn(context, { work, nodes: targets.flatMap(({ node }) => node ?? []) }, signal);
  const copied = known.tasks.filter((task) => copyVolumes && leaving.has(task.nodeId) && task.localVolumes.length > 0);
  const rest = known.tasks.filter((task) => !copied.includes(task));
  return shortagesOf({ ...known, tasks: rest }, leaving, how, new Set(later.keys()));
}
