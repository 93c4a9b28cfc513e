import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { namesNode } from "../../swarm/tasks/data-spec.ts";
import { tasksOnNode } from "../../swarm/tasks/on-node.ts";
import { fits } from "../../swarm/tasks/placement.ts";
import { Semaphore } from "../../util/async/concurrency.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import type { ClusterContext, EngineContext } from "../context.ts";
import { type Holding, keptMounts, mayKeepData, titleOf } from "../data/holdings.ts";
import { dataOn, maxQueriesAtOnce } from "../data/local-volumes.ts";
import { isSourceOf } from "../data/mounts.ts";
import { type Copy, describeCopies, mayBeOwn, movedFindings, nodesToSearch, twinFinding } from "../data/twins.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";
import type { Picture } from "./picture.ts";

/** The services that run away from their data, or could. Their machines are asked, unless a constraint leaves them only one. */
export async function strayFindings(
  context: EngineContext & Pick<ClusterContext, "spec">,
  { observed, services: { judged, tasks } }: Picture,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { nodes = [], machines, timeoutMs = 0 } = observed;
  const services = judged.map(({ service }) => service);
  const free = services.filter((one) => one.isReplicated && mayKeepData(one) && !one.constraints.some(namesNode));
  const slots = new Semaphore(maxQueriesAtOnce);
  const silent = new Set<SwarmNode>();
  const copiesOn = async (node: SwarmNode, service: SwarmService): Promise<readonly Copy[]> => {
    const { machine } = machines.find((view) => view.node?.id === node.id) ?? {};
    const mounts = keptMounts(service).filter(({ source }) => source !== "");
    const only = ({ name }: Holding): boolean => mounts.some((mount) => isSourceOf(mount, name));
    const query = { node, services, only, deadlineMs: Math.max(timeoutMs, readingDeadlineMs) };
    const found = await slots.run(signal, async () =>
      machine && node.status === "ready" && !silent.has(node)
        ? await dataOn(context, { ...query, machine }, signal)
        : undefined,
    );
    if (!found || found.unknown !== undefined) silent.add(node);
    return found?.data.map((holding) => ({ ...holding, node })) ?? [];
  };
  const findingsOf = async (service: SwarmService): Promise<readonly Finding[]> => {
    const { id, name, goal, constraints } = service;
    const history = tasks.get(id) ?? [];
    const live = history.filter(({ isEnding }) => !isEnding);
    const fitting = nodes.filter((node) => constraints.every((one) => fits(one, node)));
    const [on] = fitting.filter((node) => tasksOnNode(live, node.id).length > 0);
    if (!on || fitting.length === 1) return [];
    const vacant = nodesToSearch(fitting, history).filter((node) => tasksOnNode(live, node.id).length === 0);
    // Among several replicas, only a slot's own history tells whose a copy is.
    const asked = goal.replicas > 1 ? vacant.filter((node) => tasksOnNode(history, node.id).length > 0) : vacant;
    const answers = await Promise.all(asked.map((node) => copiesOn(node, service)));
    const left = answers.flat().filter((copy) => mayBeOwn(copy, history));
    if (left.length > 0 && goal.replicas > 1)
      return [
        warning("services.left-data", name, `a task of ${name} has moved without its data: ${describeCopies(left)}`),
      ];
    const twin = left.length > 0 && twinFinding(name, on, [...left, ...(await copiesOn(on, service))]);
    if (twin) return [twin];
    const unasked = nodes.filter((node) => silent.has(node) || !asked.includes(node));
    const remembered = movedFindings({ services: [service], history, nodes: unasked });
    if (remembered.length > 0 || !context.spec.pinToData || goal.replicas > 1) return remembered;
    const volumes = (await copiesOn(on, service)).filter(({ kind, disk }) => kind === "volume" || disk);
    const message = `${name} is not pinned, and could start on another node without ${volumes.map(titleOf).join(", ")}`;
    return volumes.length > 0
      ? [warning("services.unpinned", name, message, belt("service pin", name, machineNameOf(on)))]
      : [];
  };
  return context.spec.drain.localVolumes === "move" ? [] : (await Promise.all(free.map(findingsOf))).flat();
}
