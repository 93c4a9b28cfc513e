import { findingLine } from "../../../util/finding.ts";
import { titleOf } from "../packages/systems.ts";
import type { Step } from "../steps/step.ts";
import { closedInput } from "../steps/swarm-ports.ts";
import type { HostFacts } from "./facts.ts";
import { remarks, requireFit } from "./fitness.ts";
import { loadModules, peekHostFacts, readHostFacts } from "./host-facts.ts";

/** Reads the facts that later steps need. To run it also loads kernel modules; a look does not. */
export const readHost: Step = {
  phase: "inspect",
  title: "Host",
  look: async (context, signal) => {
    context.facts = await peekHostFacts(context.connection, context.clock, signal);
    return { detail: summary(context.facts), changes: [] };
  },
  run: async (context, signal) => {
    const { connection, clock, factsBefore } = context;
    const facts = factsBefore ?? (await readHostFacts(connection, clock, signal));
    context.facts = facts.hasUnloadedModules
      ? { ...facts, missingModules: await loadModules(connection, signal), hasUnloadedModules: false }
      : facts;
    return { effect: "unchanged", detail: summary(context.facts) };
  },
};

/**
 * {@link readHost} for a host that gets an engine: reports the limitations of a new host, and refuses a host on which the later
 * steps cannot succeed.
 *
 * @throws BeltError `host.unsupported`, `host.unfit`, `engine.unfit`.
 */
export const inspectHost: Step = {
  ...readHost,
  look: async (context, signal) => {
    const seen = await readHost.look(context, signal);
    requireFit(context.machine.name, context.facts, context.engineSpec);
    return seen;
  },
  run: async (context, signal) => {
    const result = await readHost.run(context, signal);
    requireFit(context.machine.name, context.facts, context.engineSpec);
    // The command that first reached it may have been killed before it got here.
    if (context.isNew || (context.isNode && !context.facts.swarmState)) {
      for (const remark of remarks(context.facts)) context.note(remark, "host");
      for (const found of closedInput(context)) context.note(findingLine(found), "host");
    }
    return result;
  },
};

function summary(facts: HostFacts): string {
  const engine = facts.engineVersion === undefined ? "no engine" : `Docker Engine ${facts.engineVersion}`;
  return `${titleOf(facts)} ${facts.architecture}, ${engine}`;
}
