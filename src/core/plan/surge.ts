import { type ClusterSpec, isNodeSpec, type MachineSpec, type NodeSpec, rolloutOf } from "../../config/types.ts";
import type { Change } from "./planned.ts";

const ending = "-spare";

/**
 * The additional machine that takes the work of a machine of the file while that one is replaced; `undefined` if `rollout.surge` is 0,
 * or outside of the swarm. One serves a whole group. It begins as a worker.
 */
export function surgeFor(spec: ClusterSpec, wanted: MachineSpec | undefined): NodeSpec | undefined {
  if (!wanted || !isNodeSpec(wanted) || rolloutOf(spec, wanted.group).surge === 0) return undefined;
  const name = `${wanted.group.slice(0, 63 - ending.length)}${ending}`;
  return { ...wanted, name, role: "worker" };
}

/** The spare machines for the replacements of a plan, each in the highest role that it takes. */
export function surgesFor(spec: ClusterSpec, changes: readonly Change[]): readonly MachineSpec[] {
  const replaced = new Set(changes.flatMap(({ action, machine }) => (action === "replace" ? [machine] : [])));
  const spares = spec.machines
    .filter(({ name }) => replaced.has(name))
    .flatMap((wanted) => {
      const spare = surgeFor(spec, wanted);
      return spare ? [{ ...spare, role: wanted.role }] : [];
    });
  return [...new Map(spares.map((spare) => [spare.name, spare])).values()];
}
