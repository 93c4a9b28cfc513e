import { isBeltError } from "../../util/errors.ts";
import { type Finding, problemOf } from "../../util/finding.ts";
import { awaitingFacts } from "./bootstrap-context.ts";
import { readHost } from "./inspect/inspect-host.ts";
import { type HostReading, readingAhead } from "./read-ahead.ts";
import { bootstrapSteps } from "./steps/index.ts";
import type { InspectContext, Step } from "./steps/step.ts";

/** What bootstrapping a host would do. */
export interface Ahead extends HostReading {
  /** Each as a phrase after "would". */
  readonly changes: readonly string[];
  /** Whether its running engine would be restarted. */
  readonly restarts: boolean;
  /** Why a step would refuse the host: problems, each with its way out. */
  readonly obstacles: readonly Finding[];
}

/**
 * Looks at a host with every step of a bootstrap, and changes nothing. `along` are more steps, whose reads are only sent along.
 *
 * @throws BeltError `ssh.*`, and `host.unsupported` for a host of which nothing else can be told.
 */
export async function previewBootstrap(
  { along = [], ...host }: Omit<InspectContext, "facts"> & { readonly along?: readonly Step[] | undefined },
  signal: AbortSignal,
): Promise<Ahead> {
  const reads = [...bootstrapSteps, ...along].flatMap((step) => step.reads ?? []);
  const { connection, answers } = readingAhead(host.connection, reads);
  const context = awaitingFacts({ ...host, connection });
  await readHost.look(context, signal);
  const changes: string[] = [];
  const obstacles = new Map<string, Finding>();
  let restarts = false;
  for (const step of bootstrapSteps.slice(1)) {
    if (step.isDue?.(context) === false) continue;
    try {
      const seen = await step.look(context, signal);
      changes.push(...seen.changes);
      restarts ||= seen.restarts === true && context.facts.engineActive;
    } catch (error) {
      signal.throwIfAborted();
      if (!isBeltError(error) || error.code.startsWith("ssh.")) throw error;
      obstacles.set(error.message, problemOf(host.machine.name, error));
    }
  }
  return { facts: context.facts, answers, changes, restarts, obstacles: [...obstacles.values()] };
}
