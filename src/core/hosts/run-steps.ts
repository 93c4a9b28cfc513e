import { hostSpecFor } from "../../config/schema/host-settings.ts";
import type { ClusterSpec } from "../../config/types.ts";
import type { ClusterContext } from "../context.ts";
import { surroundingsOf, withHosts } from "../plan/bridge-pools.ts";
import type { Session } from "../sessions.ts";
import { type BootstrapOptions, bootstrapContext } from "./bootstrap-context.ts";
import type { HostFacts } from "./inspect/facts.ts";
import type { Step, StepResult } from "./steps/step.ts";

/** A host to run steps on. */
export interface HostAtWork
  extends Pick<
    BootstrapOptions,
    | "isNew"
    | "announces"
    | "isNode"
    | "canRecover"
    | "swarmAddresses"
    | "hostFirewall"
    | "beforeRestart"
    | "rolling"
    | "inPlace"
    | "before"
    | "engineChoice"
    | "rotatesLogs"
  > {
  readonly session: Session;
  /** What the journal calls the work. */
  readonly operation: "bootstrap" | "firewall";
  /** Runs each step, for example as a phase of a command; by default, just runs it. */
  readonly through?: (step: Step, work: () => Promise<StepResult>) => Promise<StepResult>;
  /** Called with what is known of the host after each step, which fails if this throws. */
  readonly learned?: (facts: HostFacts) => void;
}

/**
 * Runs steps on a host, one after another, from the first, which reads its facts. The journal gets an intent before the first
 * change, and none if nothing changes.
 *
 * @returns what is known of the host afterwards, and the result of the last step.
 */
export async function runSteps(
  context: Pick<ClusterContext, "deps" | "journal" | "keys" | "spec">,
  { session, operation, through = (_, work) => work(), learned, ...options }: HostAtWork,
  steps: readonly Step[],
  signal: AbortSignal,
): Promise<{ readonly facts: HostFacts; readonly last: StepResult }> {
  const { deps, journal, spec } = context;
  const { authority } = await context.keys();
  const { beforeChange, mayGoOn, close } = journal.intendLate(operation, session.machine.name);
  const otherHosts = otherHostsIn(spec, session.machine.name);
  const hostSpec = hostSpecFor(spec, session.machine.group);
  const settings = { engineSpec: spec.engine, hostSpec, otherHosts, surroundings: surroundingsOf(spec) };
  const reads = steps.flatMap((step) => step.reads ?? []);
  const state = bootstrapContext(
    { ...settings, dataPathPort: dataPathPortOf(context), reads, deps, authority, beforeChange, mayGoOn, ...options },
    session,
  );
  let last: StepResult = { effect: "unchanged", detail: "nothing to do" };
  try {
    for (const step of steps) {
      if (!(step.isDue?.(state) ?? true)) continue;
      last = await through(step, async () => {
        const result = await step.run(state, signal);
        learned?.(state.facts);
        return result;
      });
    }
  } catch (error) {
    await close(error);
    throw error;
  }
  await close();
  return { facts: state.facts, last };
}

/** The port of the running swarm counts: it may be older than the file. */
export function dataPathPortOf({ journal, spec }: Pick<ClusterContext, "journal" | "spec">): number | undefined {
  return journal.state.dataPathPort ?? spec.swarm.dataPathPort;
}

/** The existing hosts that the file has beside one, as the others reach them. */
export function otherHostsIn({ machines }: Pick<ClusterSpec, "machines">, name: string): readonly string[] {
  return withHosts(machines).flatMap((one) =>
    one.host && one.name !== name ? [one.host.privateAddress ?? one.host.address] : [],
  );
}
