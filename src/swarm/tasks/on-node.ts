import type { NodeId } from "../../util/names.ts";

/** The tasks of each list by their nodes, for as long as the list is in use. */
const indexes = new WeakMap<object, ReadonlyMap<string, readonly unknown[]>>();

/** The tasks of a list that are on a node. Asking for every node of a swarm reads the list once, so the list must not change. */
export function tasksOnNode<Task extends { readonly nodeId: NodeId }>(
  tasks: readonly Task[],
  id: string,
): readonly Task[] {
  const index = indexes.getOrInsertComputed(tasks, () => Map.groupBy(tasks, ({ nodeId }) => nodeId));
  return (index.get(id) ?? []) as readonly Task[];
}
