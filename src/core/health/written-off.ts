import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import type { Picture } from "./picture.ts";

/** The tasks that were last seen running on down nodes whose machines run, by machine. They may well still serve. */
export function writtenOff(
  { machines }: Picture["observed"],
  tasks: readonly TaskDetails[] = [],
): ReadonlyMap<string, readonly TaskDetails[]> {
  const running = tasks.filter(({ state }) => state === "running");
  return new Map(
    machines.flatMap(({ name, machine, node }) => {
      const isSilent = machine?.state.kind === "running" && node?.status === "down";
      const there = isSilent ? running.filter(({ nodeId }) => nodeId === node.id) : [];
      return there.length > 0 ? [[name, there]] : [];
    }),
  );
}
