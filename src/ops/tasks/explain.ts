import type { TaskDetails } from "../../swarm/api/task-details.ts";
import type { SwarmNode, SwarmService } from "../../swarm/engine.ts";
import { whyNoNode } from "../../swarm/tasks/no-node.ts";
import { visibleLine } from "../../util/text/visible.ts";

/** What only the container's own engine knows. */
export interface ContainerFacts {
  readonly isOutOfMemory?: boolean;
  /** Whether it failed its health check often enough to be stopped. */
  readonly isUnhealthy?: boolean;
  /** Whether it runs, and has not passed its health check yet. */
  readonly awaitsHealth?: boolean;
  /** The last output of its health check. */
  readonly healthOutput?: string;
}

/** What a task is explained from. */
export interface TaskSetting {
  readonly service: Pick<SwarmService, "constraints" | "hostPorts" | "maxPerNode" | "reserves">;
  readonly nodes: readonly SwarmNode[];
  readonly container?: ContainerFacts | undefined;
}

/** Why a task waits or has failed, as a sentence without its subject's name; empty if nothing is wrong. Pure. */
export function explainTask(
  { state, error, image, nodeId }: TaskDetails,
  { service, nodes, container }: TaskSetting,
): string {
  if (fitsNowhere(error)) return visibleLine(`no node fits: ${whyNoNode(error, service, nodes)}`);
  if (error !== "") return visibleLine(whyFailed(error, image.replace(/@.*/, ""), container ?? {}));
  // The managers hear of no error if a container exits with 0 when it is stopped for its health.
  if (state === "complete" && container?.isUnhealthy) return visibleLine(whyUnhealthy(container));
  const isLost = state === "running" && nodes.find(({ id }) => id === nodeId)?.status === "down";
  return isLost ? "its node is down" : "";
}

/** {@link explainTask} for many tasks: all nodes are searched only once for the tasks of a service that wait for the same reason. */
export function explainerAmong(
  nodes: readonly SwarmNode[],
): (task: TaskDetails, setting: Omit<TaskSetting, "nodes">) => string {
  const byId = new Map(nodes.map((node) => [node.id, [node]]));
  const known = new Map<string, string>();
  return (task, setting) => {
    if (!fitsNowhere(task.error)) return explainTask(task, { ...setting, nodes: byId.get(task.nodeId) ?? [] });
    const key = `${task.serviceId} ${task.error}`;
    return known.getOrInsertComputed(key, () => explainTask(task, { ...setting, nodes }));
  };
}

function fitsNowhere(error: string): boolean {
  return error.startsWith("no suitable node");
}

function whyFailed(error: string, image: string, container: ContainerFacts): string {
  if (container.isOutOfMemory) return "it ran out of memory, and was killed";
  if (/No such image|pull access denied|manifest unknown/i.test(error))
    return `no such image: ${image} is not on its node, and could not be pulled`;
  if (/unhealthy container/.test(error)) return whyUnhealthy(container);
  if (/port is already allocated|address already in use/.test(error))
    return `port ${/.*[\d\]]:(\d+)\b/.exec(error)?.[1] ?? "that it publishes"} is already in use on its node`;
  if (error === "starting container failed: Address already in use")
    return "another container on its node still had its network address, as can happen in a nearly full network; try again";
  const missing = /exec: "(.*?)": (?:executable file not found|stat .*no such file)/.exec(error)?.[1];
  if (missing !== undefined) return `its image has no command ${missing}`;
  const source = /bind source path does not exist: (.*)/.exec(error)?.[1];
  if (source !== undefined) return `the bind mount source ${source} does not exist on its node`;
  const code = /^task: non-zero exit \((\d+)\)$/.exec(error)?.[1];
  if (code === "137") return "it was killed (exit code 137), perhaps for lack of memory";
  return code === undefined ? error : `it ended with exit code ${code}`;
}

function whyUnhealthy({ healthOutput = "" }: ContainerFacts): string {
  const output = healthOutput.trim().slice(0, 200);
  return `its health check fails${output && `: ${output}`}`;
}
