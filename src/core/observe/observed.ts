import type { Role } from "../../config/types.ts";
import type { Machine, Problem } from "../../providers/provider.ts";
import type { DiskSpec } from "../../providers/provider-spec.ts";
import type { ResourceProblem, ResourceRisk } from "../../providers/resources/resource.ts";
import type { SwarmNode, SwarmSettings } from "../../swarm/engine.ts";
import type { MachineName, NodeId } from "../../util/names.ts";
import type { ChangedResource } from "../plan/planned.ts";

/** One machine joined with its node, as `ls`, `inspect` and `status` show it. */
export interface MachineView {
  readonly name: MachineName;
  readonly group: string;
  readonly role: Role | undefined;
  readonly provider: string;
  /** Absent if it is in the cluster file but does not exist. */
  readonly machine: Machine | undefined;
  readonly node: SwarmNode | undefined;
  /** The machine's old nodes that are still listed after it left the swarm on its own; absent if there are none. */
  readonly former?: readonly SwarmNode[];
}

/** The state of the cluster as observed by one command. */
export interface Observed {
  /** When the providers had listed the machines, in milliseconds since the epoch. */
  readonly at?: number;
  /** The time on the leader, in milliseconds since the epoch; absent if it was not among the first to answer. */
  readonly leaderNowMs?: number | undefined;
  /** How long each machine had to answer, in milliseconds; absent if the observation waited as a change does. */
  readonly timeoutMs?: number | undefined;
  /** The manager that listed the nodes, by its machine's name; absent if none did. */
  readonly by?: string;
  readonly machines: readonly MachineView[];
  /** Absent if there is no swarm or no manager answered; `swarmError` then says why. */
  readonly nodes: readonly SwarmNode[] | undefined;
  readonly swarmError: string | undefined;
  /** The settings of the swarm; absent if no manager answered, or none was asked. */
  readonly swarm?: SwarmSettings | undefined;
  /** The public key of the new root certificate, while the swarm changes over to it. */
  readonly comingIssuer?: string | undefined;
  /** What is known about the swarm if no manager answers. */
  readonly trouble?: SwarmTrouble;
  /** Whether the journal knows a swarm of this cluster. */
  readonly swarmKnown?: boolean;
  /** Whether there is certainly no swarm: none was ever seen, and the file has no manager. */
  readonly swarmless?: boolean;
  /** What engines reported about themselves, by machine id; absent if none was asked. */
  readonly words?: ReadonlyMap<string, OwnWord>;
  /** The machines that report the node of another machine, by id, each with that node's id. */
  readonly copies?: ReadonlyMap<string, string>;
  /** The file's settings for each machine, by name; absent if the providers were not asked. */
  readonly wanted?: ReadonlyMap<string, WantedMake>;
  /** The providers on whose hosts beltkit manages the firewall; absent if not determined. */
  readonly walled?: ReadonlySet<string>;
  /** Whether a host's own firewall closes what it does not name, by machine name; without hosts that were not asked. */
  readonly filtered?: ReadonlyMap<string, boolean>;
  /** The pending changes to resources; absent if not checked. */
  readonly shared?: readonly SharedChange[];
  /** Why resources cannot be made as the file has them; absent if not checked. */
  readonly resourceProblems?: readonly ResourceProblem[];
  /** What running machines say of their data disks; absent if not checked. */
  readonly mounts?: readonly DiskMount[];
  /** Why resources that the file no longer asks for could not be seen, one sentence each; absent if not checked. */
  readonly unseenResources?: readonly string[];
  /** The problems that providers reported; absent if not checked. */
  readonly requirements?: readonly Requirement[];
  /** What providers advise about the machines to be created; absent if not checked. */
  readonly advice?: readonly Requirement[];
  /**
   * The settings in which machines differ from the file, by name, without machines whose settings are unknown; absent if not
   * checked.
   */
  readonly settings?: ReadonlyMap<string, readonly SettingsPart[]>;
}

/** The `swarmError` of an observation that only listed the machines. */
export const notAsked = "the swarm was not asked";

/**
 * The machines that existed at the time, by name. Enough to find a manager to ask: one that has gone since does not answer.
 */
export function machinesIn({ machines }: Pick<Observed, "machines">): ReadonlyMap<MachineName, Machine> {
  return new Map(machines.flatMap(({ name, machine }) => (machine ? [[name, machine] as const] : [])));
}

/** A host whose firewall was removed or changed from outside beltkit. */
export interface FirewallFault {
  readonly name: string;
  readonly fault: "missing" | "changed";
}

/**
 * What is known about a swarm without an answering manager. `absent`: the machines that answered are not in a swarm. `no-quorum`:
 * managers say that they have no leader. `slow`: their engines answer, but none listed the nodes in time. `locked`: managers wait for
 * the unlock key. `silent`: no manager's engine answers.
 */
export type SwarmTrouble =
  | { readonly kind: "absent" }
  /** `refusing` are the machines that do not accept this folder's SSH key. */
  | { readonly kind: "silent"; readonly refusing?: readonly string[] }
  | { readonly kind: "slow" }
  | { readonly kind: "locked"; readonly machines: readonly string[] }
  /** Managers cannot start because their certificates have expired. */
  | { readonly kind: "expired"; readonly machines: readonly string[] }
  /** Only managers with the swarm from before it was rebuilt answer. */
  | { readonly kind: "outdated"; readonly machines: readonly string[]; readonly current: string }
  /** `managers` is the number of managers known to those that answer. */
  | { readonly kind: "no-quorum"; readonly machines: readonly string[]; readonly managers: number };

/** The cluster file's settings for a machine, in the provider's terms. An empty value accepts anything. */
export interface WantedMake {
  readonly image: string;
  readonly size: string;
  readonly region: string;
  /** The fallback sizes that the file allows as well. */
  readonly otherSizes?: readonly string[];
}

/** The swarm node that a machine's own engine reports; `silent` if it does not answer. */
export type OwnWord =
  | { readonly kind: "node"; readonly nodeId: NodeId }
  | { readonly kind: "none" }
  | {
      readonly kind: "silent";
      readonly why: string;
      /** It shows another host key than the pinned one, as a machine does that was recreated from another folder. */
      readonly hasOtherKey?: boolean;
    };

/** One pending change to a resource: a network, a firewall, a key, a balancer, a DNS record. */
export interface SharedChange {
  /** The provider's name, or the key of the cluster file that asks for the resource. */
  readonly provider: string;
  readonly resource?: ChangedResource;
  readonly risk?: ResourceRisk;
  /** A description for the user: "open 80/tcp to any on workers". */
  readonly what: string;
}

/** A problem, and the provider that reported it. */
export interface Requirement {
  readonly provider: string;
  readonly problem: Problem;
}

/**
 * One part of the settings that `up` maintains on a machine; `version` is the engine's, if the file pins one, `address` its own in
 * the swarm, `engine` any that the engine reads, as found on the machine itself.
 */
export type SettingsPart =
  "version" | "address" | "engine" | "daemon" | "api" | "certificates" | "proxy" | "firewall" | "host" | "registries";

/** A data disk as its machine sees it. */
export interface DiskMount {
  readonly machine: string;
  readonly wish: DiskSpec;
  /** `small` if its file system is smaller than the cluster file says; `unknown` if the machine did not answer. */
  readonly state: "ready" | "small" | "unmounted" | "unknown";
  /** Why it must not be mounted there. */
  readonly obstacle?: string;
}
