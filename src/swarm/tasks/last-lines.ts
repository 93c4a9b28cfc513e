import type { EngineCalls } from "../api/calls.ts";
import { framesOf } from "../api/frames.ts";
import type { TaskDetails } from "./evidence.ts";

/** How much of a log's end is kept, in characters. */
const longestLog = 8192;

/** The end of a task's log, from the engine of its node. */
export async function lastLinesOf(
  calls: EngineCalls,
  { containerId, hasTerminal }: TaskDetails,
  lines: number,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const path = `/containers/${encodeURIComponent(containerId)}/logs?stdout=1&stderr=1&tail=${lines}`;
  const { body } = await calls.open({ method: "GET", path }, signal);
  let log = "";
  for await (const piece of hasTerminal ? body : framesOf(body))
    log = `${log}${hasTerminal ? piece : piece.data}`.slice(-longestLog);
  return log.split(/\r?\n/).filter(Boolean);
}
