import { Gathering } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, type ErrorCode } from "../../util/errors.ts";
import { type ClusterContext, machinesByName } from "../context.ts";
import { upCommand } from "./outcome.ts";
import type { Explain } from "./results.ts";

/** What a machine without power looks like from here. */
const unreachable = new Set<ErrorCode>([
  "ssh.unreachable",
  "ssh.closed",
  "ssh.deadline",
  "engine.unreachable",
  "timeout",
]);
const listingMs = 10_000;

interface Query {
  readonly name: string;
  isStopped?: boolean;
}

/**
 * Explains why a machine does not answer: if its provider lists it as stopped, as after a power failure, that is the error. One list
 * serves all machines that fail together.
 */
export function stoppedInstead(
  context: Pick<ClusterContext, "deps" | "fleet" | "id" | "journal" | "source" | "spec">,
  signal: AbortSignal,
): Explain {
  const limit = { ms: listingMs, what: "the provider did not list the machines" };
  const queries = new Gathering<Query>(async (some) => {
    const machines = await withDeadline(limit, context.deps.clock, signal, (inner) => machinesByName(context, inner));
    for (const query of some) query.isStopped = machines.get(query.name)?.state.kind === "stopped";
  });
  return async (name, error) => {
    if (!unreachable.has(error.code)) return error;
    const query: Query = { name };
    await queries.add([query]).catch(() => {}); // the first error matters more
    if (!query.isStopped) return error;
    const hint = `Start it and continue: ${upCommand(context)}`;
    return new BeltError("machine.stopped", `${name} is stopped`, { hint, cause: error });
  };
}
