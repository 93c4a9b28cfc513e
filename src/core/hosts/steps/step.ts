import type { HostSpec } from "../../../config/schema/host-settings.ts";
import type { EngineSpec } from "../../../config/types.ts";
import type { Authority } from "../../../pki/authority.ts";
import type { FirewallSpec } from "../../../providers/firewall-spec.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { Connection } from "../../../ssh/connection.ts";
import type { Effect, Phase } from "../../../state/events.ts";
import type { ClusterEngine } from "../../../state/journal/state.ts";
import type { Engine, ManagerAddresses } from "../../../swarm/engine.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { inspecting } from "../../../util/read-only.ts";
import type { Surroundings } from "../../plan/bridge-pools.ts";
import type { HostFacts } from "../inspect/facts.ts";
import type { Script } from "./script.ts";

/** The firewall of a host that only beltkit protects. */
export interface HostFirewallSpec {
  /** The firewall of the cluster file; if it has none, beltkit's firewall is removed from the host. */
  readonly spec: FirewallSpec | undefined;
  /** The source addresses of the cluster's machines. Resolves once every new machine has one. */
  members(signal: AbortSignal): Promise<readonly string[]>;
  /** Opens another connection to the host. @throws BeltError `ssh.*` */
  reconnect(signal: AbortSignal, deadlineMs: number): Promise<Connection>;
}

/** What a step needs to inspect a connected machine without changing it. */
export interface InspectContext {
  readonly machine: Machine;
  readonly connection: Connection;
  readonly engineSpec: EngineSpec;
  /** `host` of the cluster file. */
  readonly hostSpec?: HostSpec | undefined;
  /** The cluster's certificate authority. Without one, as before the first `up`, any intact certificate is accepted. */
  readonly authority?: Authority;
  /** What the first step found. A step that learns or changes one of these facts updates it. */
  facts: HostFacts;
  /** Whether the machine is to be a node of the swarm. */
  readonly isNode?: boolean | undefined;
  /** Whether it is a manager that `belt recover` brings back if its swarm state is damaged. */
  readonly canRecover?: boolean | undefined;
  /** The UDP port of the swarm's overlay traffic, if it is not Docker's default. */
  readonly dataPathPort?: number | undefined;
  /** The addresses or names of the file's other existing hosts; absent if there is no file. */
  readonly otherHosts?: readonly string[] | undefined;
  /** What the cluster file says of the network; absent if there is no file. */
  readonly surroundings?: Surroundings | undefined;
  /** Whether new engines rotate container logs; true by default, false in clusters that predate log rotation. */
  readonly rotatesLogs?: (() => Promise<boolean>) | undefined;
  /** The addresses that the engine should advertise to the swarm; needed when the host's address has changed. */
  readonly swarmAddresses?: ((facts: HostFacts) => ManagerAddresses) | undefined;
  /** Absent if the machine needs no firewall of its own. */
  readonly hostFirewall?: HostFirewallSpec | undefined;
  readonly clock: Clock;
}

/** The engine that all machines of a cluster get. */
export interface EngineChoice {
  /** The cluster's engine; `undefined` if none has been chosen yet. */
  known(): Promise<ClusterEngine | undefined>;
  /** Proposes an engine for the cluster. The first proposal wins; resolves with the winner once it is recorded. */
  settle(engine: ClusterEngine): Promise<ClusterEngine>;
}

/** What a step needs to change a connected machine. */
export interface StepContext extends InspectContext {
  readonly authority: Authority;
  /** The Engine API of this machine, over the same connection; opened at first use. */
  readonly engine: Engine;
  /** The facts that were read while the host was being adopted, which saves reading them again. */
  readonly factsBefore?: HostFacts | undefined;
  /** Whether this is the first contact with the host: its limitations are reported then, and on each run until it has joined. */
  readonly isNew: boolean;
  /** Whether each change is named in a note before it is made: no plan may have inspected this host. */
  readonly announces?: boolean | undefined;
  /** Absent if the machine picks its engine version independently of the cluster. */
  readonly engineChoice?: EngineChoice | undefined;
  readonly random: () => number;
  /** Must be called before anything on the machine is changed: it writes the intent to disk. */
  readonly beforeChange: () => Promise<void>;
  /** Must be called before a running engine is restarted. @throws BeltError `guard.changed` if the restart was not approved. */
  readonly beforeRestart?: (() => void) | undefined;
  /**
   * Runs work that restarts a node's engine when it is its turn: one node at a time, managers under the quorum guard. Absent if
   * no other node is affected.
   */
  readonly rolling?: ((work: () => Promise<void>, signal: AbortSignal) => Promise<void>) | undefined;
  /** Runs work that changes a running node: on one canary node first, and on the others once the canary is healthy. */
  readonly inPlace?: ((work: () => Promise<void>, signal: AbortSignal) => Promise<void>) | undefined;
  /** Shows a note to the user. With `about: "host"` it states a lasting fact about the host, not progress. */
  readonly note: (message: string, about?: "host") => void;
}

/** Whether a step changed anything, and the resulting state in a few words. */
export interface StepResult {
  readonly effect: Effect;
  readonly detail: string;
}

/** What a step found on a machine. */
export interface Inspection {
  /** The state that the step leaves behind, in a few words. */
  readonly detail: string;
  /** What the step would change, each as a phrase after "would"; empty if the machine is as it should be. */
  readonly changes: readonly string[];
  /** Whether these changes restart a running engine. */
  readonly restarts?: boolean;
  /** Applies the changes without inspecting again; absent if there is nothing to do. */
  readonly act?: (context: StepContext, signal: AbortSignal) => Promise<StepResult>;
}

/** One idempotent step on a machine: it inspects before it acts, so a second run changes nothing. */
export interface Step {
  readonly phase: Phase;
  /** The title shown to the user: "Docker Engine". */
  readonly title: string;
  /** Whether the step applies to this machine, judging by its facts; if not, it is skipped. By default it applies. */
  readonly isDue?: (context: InspectContext) => boolean;
  /** The read-only script that `look` runs. It is sent with the first step's script, which saves a round trip. */
  readonly reads?: Script;
  /** Inspects the machine and changes nothing. @throws BeltError for a machine on which the step cannot succeed. */
  look(context: InspectContext, signal: AbortSignal): Promise<Inspection>;
  /** Makes the change if needed. */
  run(context: StepContext, signal: AbortSignal): Promise<StepResult>;
}

/** Builds a step whose `run` calls `look`, then the `act` that `look` returned, if any. */
export function inspectingFirst(step: Omit<Step, "run">): Step {
  const run: Step["run"] = async (context, signal) => {
    const { act, detail, changes, restarts } = await inspecting(() => step.look(context, signal));
    // A restart needs approval, so a plan has shown it.
    if (context.announces && changes.length > 0 && !restarts) context.note(`needs belt to ${changes.join("; ")}`);
    return act ? await act(context, signal) : { effect: "unchanged", detail };
  };
  return { ...step, run };
}

/** An inspection result whose `act` writes the intent to the journal, then runs `work`. */
export function changing(
  detail: string,
  changes: readonly string[],
  work: (context: StepContext, signal: AbortSignal) => Promise<void>,
): Inspection {
  const act: Inspection["act"] = async (context, signal) => {
    await context.beforeChange();
    await work(context, signal);
    return { effect: "changed", detail };
  };
  return { detail, changes, act };
}
