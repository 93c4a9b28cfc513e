import type { Operation } from "../../state/journal/records.ts";
import type { OpenIntent } from "../../state/journal/state.ts";
import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isAlive } from "../../swarm/members.ts";
import { belt, type Finding, problem, unknown } from "../../util/finding.ts";
import { type Picture, whyUnseen } from "./picture.ts";

/** Something that worked before a change, and is not known to work now. */
export interface Damage {
  readonly finding: Finding;
  /** `unproven` works, but not for long enough. `starting` is on its way. `failing` has failed, and gets only a short grace. */
  readonly state: "unproven" | "starting" | "failing";
  /** How soon it may be proven, in milliseconds. */
  readonly provenInMs?: number;
  /** Why it does not count against the command. */
  readonly excuse?: string | undefined;
}

/** The excuse for what must follow from the user's own request. */
export const requested = "as requested, a node that ran it is out of service";

/** Two pictures, and what the command did between them. */
export interface Comparison {
  readonly before: Picture;
  readonly now: Picture;
  readonly changes: Changes;
  /** Whether the machines of a rollout's step are back, so that nothing may be missing for their sake. */
  readonly isStep: boolean;
}

/** What a command has changed, from its intents in the journal. A subject is a machine, a resource's owner, or `service NAME`. */
export class Changes {
  /** The nodes' machines that a rollout gave new settings or packages. A restart or an undo is not such a change. */
  readonly rolledOut = new Set<string>();
  /** The tasks that the swarm had written off, and that had long been running when the command came to their machine, by id. */
  readonly stillServed = new Set<string>();
  readonly #operations = new Map<string, Operation[]>();

  add({ operation, on }: Pick<OpenIntent, "on" | "operation">): void {
    this.#operations.set(on, [...(this.#operations.get(on) ?? []), operation]);
  }

  get subjects(): readonly string[] {
    return [...this.#operations.keys()];
  }

  /** Whether the subject had one of these operations; any, if none is named. */
  has(subject: string, ...operations: readonly Operation[]): boolean {
    const done = this.#operations.get(subject);
    return done !== undefined && (operations.length === 0 || operations.some((one) => done.includes(one)));
  }

  /** Whether the machine was removed, and not made again. */
  hasRemoved(machine: string): boolean {
    return this.has(machine, "remove") && !this.has(machine, "create");
  }

  /** Whether the machine itself was changed, and not only its node's entry in the swarm. */
  hasDisturbed(machine: string): boolean {
    return this.#operations.get(machine)?.some((one) => one !== "update") ?? false;
  }

  /** How many operations the subject has had so far. */
  count(subject: string): number {
    return this.#operations.get(subject)?.length ?? 0;
  }
}

/** The ids of the nodes that the command has taken out of service for good. */
export function retiredNodes({ before, now, changes, isStep }: Comparison): ReadonlySet<string> {
  const present = new Map(now.observed.nodes?.map((node) => [node.id, node]));
  const isRetired = (node: SwarmNode): boolean => {
    const [name, later] = [machineNameOf(node), present.get(node.id)];
    if (!later) return changes.has(name, "leave", "remove");
    return changes.has(name, "remove") || (changes.has(name) && later.availability === "drain" && !isStep);
  };
  return new Set(before.observed.nodes?.filter(isRetired).map(({ id }) => id));
}

/** The nodes and managers that were lost, or the whole swarm. Pure. */
export function nodeDamage(comparison: Comparison): readonly Damage[] {
  const { before, now, changes, isStep } = comparison;
  const earlier = (before.observed.nodes ?? []).filter((node) => !changes.has(machineNameOf(node), "leave", "remove"));
  const why = whyUnseen(now);
  if (why !== undefined) {
    if (!earlier.some(isAlive)) return [];
    const isInvolved = before.observed.nodes?.some((node) => changes.has(machineNameOf(node)));
    const finding = unknown("services.unknown", "services", `no manager answers: ${why}`, belt("status"));
    return [{ finding, state: "starting", excuse: isInvolved ? undefined : "no node was changed" }];
  }
  if (isStep) return []; // a rollout waits for its nodes itself, and others of the batch may still be away
  const present = new Map(now.observed.nodes?.map((node) => [node.id, node]));
  return earlier.flatMap((node): readonly Damage[] => {
    const [name, later] = [machineNameOf(node), present.get(node.id)];
    const isDisturbed = changes.hasDisturbed(name);
    // After an election, every node is unknown for a moment.
    if (!later || node.status !== "ready" || (later.status === "unknown" && !isDisturbed)) return [];
    if (later.status === "ready" && (isAlive(later) || !isAlive(node) || later.role === "worker")) return [];
    const message = later.status === "ready" ? `the other managers cannot reach ${name}` : `${name} is ${later.status}`;
    const finding = problem("swarm.unverified", [name], message, belt("status"));
    return [{ finding, state: "starting", excuse: isDisturbed ? undefined : "its machine was not changed" }];
  });
}

/** Whether it is more than a wait for proof. */
export function isBroken({ state }: Damage): boolean {
  return state !== "unproven";
}

/** How many damages a message names. */
const mostNamed = 10;

/** The messages of damages in one line. */
export function damageText(damages: readonly Damage[]): string {
  const more = damages.length > mostNamed ? [`and ${damages.length - mostNamed} more`] : [];
  return [...damages.slice(0, mostNamed).map(({ finding }) => finding.message), ...more].join("; ");
}
