import type { LiveCluster } from "../../core/context.ts";
import { describeHolding, type Holding, keepsData, mayKeepData } from "../../core/data/holdings.ts";
import { dataOn, type FoundData, maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { isCurrentCopy } from "../../core/data/twins.ts";
import type { Observed } from "../../core/observe/observed.ts";
import type { Overrides } from "../../core/run/overrides.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { noManager } from "../../swarm/managers.ts";
import type { SwarmWork } from "../../swarm/tasks/moving.ts";
import { isOpen, type PlacementNode, suits } from "../../swarm/tasks/placement.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { type Finding, problem, refusal } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { managerOf } from "./data-guard.ts";
import { readWorkload } from "./move-tasks.ts";

/** Nodes that get other labels or roles, and those that join, all as they will be. */
interface Relabelling {
  readonly observed: Observed;
  readonly changed: readonly PlacementNode[];
  readonly joining?: readonly PlacementNode[];
}

/**
 * Refuses a change of labels or roles after which the swarm would evict a task from its data. It passes if every node that the task
 * could go to has a current copy.
 *
 * @throws BeltError `guard.data`; `change.harmful` if a running service would fit on no node.
 */
export async function guardEvictions(
  context: LiveCluster,
  { observed, changed, joining = [] }: Relabelling,
  { allowDataLoss }: Pick<Overrides, "allowDataLoss">,
  signal: AbortSignal,
): Promise<void> {
  if (changed.length === 0 || allowDataLoss || context.spec.drain.localVolumes === "move") return;
  const manager = await managerOf(context, observed, signal);
  if (!manager) throw noManager("it is unknown whether a service would leave its data");
  const { services, tasks, nodes: present } = await readWorkload(context, manager, signal);
  const nodes = [...present.map((node) => changed.find(({ id }) => id === node.id) ?? node), ...joining];
  if (!context.deps.allowOutage) refuseHomeless({ services, tasks, nodes: present }, nodes);
  const dataOf = async (service: SwarmService, nodeId: string): Promise<FoundData> => {
    const { machine, node } = observed.machines.find((view) => view.node?.id === nodeId) ?? {};
    const only = ({ users }: Holding): boolean => users.some((one) => one.serviceId === service.id && keepsData(one));
    const query = { node, services: [{ ...service, constraints: [] }], only };
    return machine ? await dataOn(context, { ...query, machine }, signal) : { data: [] };
  };
  const refusals: Finding[] = [];
  for (const service of services.filter((one) => one.isReplicated && mayKeepData(one))) {
    const isFit = (node: PlacementNode): boolean => suits(service, node);
    const places = nodes.filter((node) => isOpen(node) && isFit(node));
    const runsOn = ({ id }: PlacementNode): boolean =>
      tasks.some((task) => task.serviceId === service.id && task.nodeId === id && !task.isEnding);
    for (const node of places.length > 0 ? changed.filter((one) => !isFit(one) && runsOn(one)) : []) {
      const { data, unknown } = await dataOf(service, node.id);
      if (data.length === 0 && unknown === undefined) continue;
      const copies = await forAll(places, ({ id }) => dataOf(service, id), maxQueriesAtOnce);
      const lacking = places.filter(
        (_, index) => unknown || data.some((own) => !copies[index]?.data.some((copy) => isCurrentCopy(copy, own))),
      );
      if (lacking.length === 0) continue;
      const what =
        unknown === undefined ? data.map(describeHolding).join(", ") : `the data that it may have (${unknown})`;
      const to = compressNames(lacking.map(machineNameOf));
      const message = `${service.name} would no longer fit on ${machineNameOf(node)}, and could start on ${to} without ${what}`;
      refusals.push(problem("data.left", service.name, message));
    }
  }
  if (refusals.length === 0) return;
  throw refusal("guard.data", refusals, {
    after: [
      "To keep the data, bring it to that node first. For a named volume: belt volume move VOLUME NODE",
      "For a folder: stop the service, and copy it with owners and times, as rsync -a does.",
      "To continue and accept the loss: --allow-data-loss",
    ],
  });
}

/** The verdict would take such a change back, but only after the outage. */
function refuseHomeless({ services, tasks, nodes }: SwarmWork, after: readonly PlacementNode[]): void {
  const homeless = services.flatMap(({ id, name, isReplicated, ...service }): readonly Finding[] => {
    const isFit = (node: PlacementNode): boolean => suits(service, node);
    if (!isReplicated || after.some(isFit)) return [];
    const busy = new Set(
      tasks.flatMap((task) => (task.serviceId === id && task.state === "running" ? task.nodeId : [])),
    );
    if (!nodes.some((node) => busy.has(node.id) && isOpen(node) && isFit(node))) return [];
    return [
      problem("placement.no-node", name, `${name} would stop: no node would satisfy ${service.constraints.join(", ")}`),
    ];
  });
  const ways = ["Keep the label or role, or change the service first. To make the change anyway, add --allow-outage."];
  if (homeless.length > 0) throw refusal("change.harmful", homeless, { after: ways });
}
