import type { Machine } from "../../providers/provider.ts";
import { isBeltError } from "../../util/errors.ts";
import { type Finding, problemOf } from "../../util/finding.ts";
import { peekHostFacts } from "./inspect/host-facts.ts";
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

interface Previewed extends Omit<InspectContext, "facts" | "machine"> {
  readonly machine: Machine | Promise<Machine>;
  /** More steps, whose reads are only sent along. */
  readonly along?: readonly Step[] | undefined;
}

/**
 * Looks at a host with every step of a bootstrap, and changes nothing.
 *
 * @throws BeltError `ssh.*`, and `host.unsupported` for a host of which nothing else can be told.
 */
export async function previewBootstrap({ along = [], ...host }: Previewed, signal: AbortSignal): Promise<Ahead> {
  const reads = [...bootstrapSteps, ...along].flatMap((step) => step.reads ?? []);
  const { connection, answers } = readingAhead(host.connection, reads);
  const facts = await peekHostFacts(connection, host.clock, signal);
  const context: InspectContext = { ...host, connection, facts, machine: await host.machine };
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
      obstacles.set(error.message, problemOf(context.machine.name, error));
    }
  }
  return { facts: context.facts, answers, changes, restarts, obstacles: [...obstacles.values()] };
}
