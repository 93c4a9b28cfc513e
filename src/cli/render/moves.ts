import type { Move } from "../../swarm/tasks/moves.ts";
import { jobReason } from "../../swarm/tasks/moving.ts";
import { table } from "./table.ts";

/** What happens to each service when nodes are evacuated, as a table without a heading. Empty if nothing runs there. */
export function moveLines(moves: readonly Move[]): readonly string[] {
  const rows = moves.map(({ service, tasks, of, how, why }) => [
    `  ${service}`,
    `${tasks} of ${of}`,
    why === jobReason ? `run to their end: ${why}` : why === "" ? words[how] : `${words[how]}: ${why}`,
  ]);
  if (rows.length === 0) return [];
  const rollbacks = moves
    .filter(({ endsRollback }) => endsRollback)
    .map(({ service }) => `  Afterwards, belt rollback ${service} takes the place of docker service rollback.`);
  return [...table(["  SERVICE", "TASKS", "WHAT HAPPENS"], rows).trimEnd().split("\n"), ...rollbacks];
}

const words: Readonly<Record<Move["how"], string>> = {
  "starts-first": "start elsewhere before they stop",
  "stops-first": "stop before they start elsewhere",
  ends: "stop",
};
