import type { MapMachine, MapService, MapTask, SwarmMap } from "../src/ops/overview/types.ts";
import { roleOf, standingOf } from "./words.ts";

/** A machine with the tasks on it. */
export interface Column {
  readonly machine: MapMachine;
  readonly tasks: readonly MapTask[];
}

/** What a filter leaves of a map. */
export interface Filtered {
  readonly columns: readonly Column[];
  /** The tasks without a machine. */
  readonly unplaced: readonly MapTask[];
  readonly services: readonly MapService[];
}

/** Keeps the tasks for which each word is found in the task or its machine, and the machines that match or have such a task. */
export function filtered({ machines, tasks, services }: SwarmMap, query: string): Filtered {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const unmet = (some: readonly string[], texts: readonly (string | undefined)[]): readonly string[] => {
    const text = some.length === 0 ? "" : texts.join(" ").toLowerCase();
    return some.filter((word) => !text.includes(word));
  };
  const byMachine = Map.groupBy(tasks, ({ machine }) => machine);
  const tasksOn = (name: string | undefined, some: readonly string[]): readonly MapTask[] =>
    (byMachine.get(name) ?? []).filter((task) => unmet(some, [task.name, task.state, task.image]).length === 0);
  const columns = machines.flatMap((machine) => {
    const { name, group, role, address, zone, node } = machine;
    const labels = Object.entries(node?.labels ?? {}).map((label) => label.join("="));
    const left = unmet(words, [name, group, role, address, zone, roleOf(machine), standingOf(machine).word, ...labels]);
    const own = tasksOn(name, left);
    return left.length === 0 || own.length > 0 ? [{ machine, tasks: own }] : [];
  });
  const unplaced = tasksOn(undefined, words);
  const shown = new Set([...unplaced, ...columns.flatMap((column) => column.tasks)].map(({ service }) => service));
  return {
    columns: columns.toSorted((left, right) => rankOf(left.machine) - rankOf(right.machine)),
    unplaced,
    services: services.filter(({ name }) => shown.has(name) || unmet(words, [name]).length === 0),
  };
}

function rankOf({ role }: MapMachine): number {
  return ["manager", "worker", undefined].indexOf(role);
}
