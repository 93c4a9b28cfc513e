import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import type { NamedTask } from "../select.ts";

/** Whether a task runs, has passed its health check, and is meant to stay. */
export function isServing({ state, desiredState, containerId }: NamedTask): boolean {
  return state === "running" && desiredState === "running" && containerId !== "";
}

/**
 * The tasks that a forward may begin with, out of those that its name matches: at least one, all of one service.
 *
 * @throws BeltError `task.not-running`, `usage.ambiguous-task` for a stack of several services.
 */
export function firstCandidates(name: string, matched: readonly NamedTask[]): readonly NamedTask[] {
  // A service and a stack may have the same name.
  const own = matched.filter(({ service }) => service.name === name);
  const tasks = own.length > 0 ? own : matched;
  const services = [...new Set(tasks.map(({ service }) => service.name))];
  if (services.length > 1)
    throw new BeltError("usage.ambiguous-task", `the stack ${name} has several services: ${services.join(", ")}`, {
      hint: `Name one of them, such as ${services[0]}`,
    });
  const serving = tasks.filter(isServing);
  if (serving.length > 0) return serving;
  if (tasks.some(({ desiredState }) => desiredState !== "remove"))
    throw new BeltError("task.not-running", `no task of ${name} is running`, {
      hint: `See why: ${quoteCommand(["belt", "ps", name])}`,
    });
  const scale = quoteCommand(["belt", "service", "scale", `${services[0] ?? name}=1`]);
  throw new BeltError("task.not-running", `${name} has no tasks`, {
    hint: `If it is scaled to 0, start one: ${scale}`,
  });
}

/** Which tasks may take the place of the first one: any of a service, or those of the slot or the node that was named. */
export function successorsOf(name: string, first: NamedTask): (task: NamedTask) => boolean {
  const [, place] = name.split(".");
  const isById = name !== first.service.name && first.id.startsWith(name);
  return (task) => {
    if (task.service.name !== first.service.name) return false;
    if (place === undefined) return !isById || task.name === first.name;
    return place === String(first.slot) ? task.slot === first.slot : task.nodeName === first.nodeName;
  };
}
