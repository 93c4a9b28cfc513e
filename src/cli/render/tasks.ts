import type { Task } from "../../ops/tasks/list.ts";
import type { TaskPort } from "../../swarm/tasks/evidence.ts";
import { ageText } from "../arguments/units.ts";
import { table } from "./table.ts";

/** The table of `belt ps`. It has the columns PORTS and WHY only if a task fills them. */
export function taskTable(tasks: readonly Task[], nowMs: number, width: number | undefined): string {
  const ofPorts = tasks.some(({ ports }) => ports?.length) && { PORTS: portsText };
  const ofReasons = tasks.some(({ reason }) => reason !== null) && { WHY: ({ reason }: Task) => reason ?? "" };
  const columns = Object.entries({
    TASK: ({ name }) => name,
    ID: ({ id }) => id.slice(0, 12),
    NODE: ({ node }) => node ?? "-",
    STATE: stateText,
    FOR: ({ updatedAt }) => ageText(nowMs - Date.parse(updatedAt)),
    IMAGE: imageText,
    // A terminal wraps the last column; scripts expect WHY right after IMAGE.
    ...(width === undefined ? { ...ofReasons, ...ofPorts } : { ...ofPorts, ...ofReasons }),
  } satisfies Record<string, (task: Task) => string>);
  const headings = columns.map(([heading]) => heading);
  const rows = tasks.map((task) => columns.map(([, cell]) => cell(task)));
  return table(headings, rows, width);
}

/** A task on one line, without its age. */
export function taskLine(task: Task, isGone: boolean): string {
  const rest = isGone ? ["gone"] : [stateText(task), imageText(task), portsText(task), task.reason];
  return [task.name, task.id.slice(0, 12), task.node ?? "-", ...rest].filter(Boolean).join("  ");
}

/** Docker's word, or `stopping`. */
export function stateText({ state, desiredState }: Task): string {
  return state === "running" && desiredState !== "running" ? "stopping" : state;
}

/** Its image without the digest. */
export function imageText({ image }: Task): string {
  return image.replace(/@.*/, "");
}

/** `*:8080->80/tcp` on all nodes, `node1:53->53/udp` on one. Consecutive ports are joined to a range. */
function portsText({ ports = [], node }: Task): string {
  const ranges: { readonly first: TaskPort; more: number }[] = [];
  for (const port of ports) {
    const range = ranges.find(
      ({ first, more }) =>
        first.mode === port.mode &&
        first.protocol === port.protocol &&
        first.published + more + 1 === port.published &&
        first.target + more + 1 === port.target,
    );
    if (range) range.more += 1;
    else ranges.push({ first: port, more: 0 });
  }
  const texts = ranges.map(({ first: { mode, published, target, protocol }, more }) => {
    const span = (from: number): string => (more === 0 ? String(from) : `${from}-${from + more}`);
    return `${mode === "host" ? node : "*"}:${span(published)}->${span(target)}/${protocol}`;
  });
  return texts.join(", ");
}
