/** One Raft member as the others currently see it. */
export interface ManagerState {
  /** The node's id, which identifies it. */
  readonly id: string;
  /** The name shown to users. */
  readonly name: string;
  readonly reachable: boolean;
  readonly leader: boolean;
  /** What may bring it back if it does not answer: a command, or where to look. */
  readonly wayBack?: string | undefined;
}

/**
 * A planned change to a manager. `demote` and `remove` take it out of the managers, `resize` and `upgrade` for a
 * moment. With `stop` and `restart` it stays a manager but does not answer; with `restart-engine` for a few seconds only, and with
 * `pause-engine` for less time than the others take to notice. `promote` adds a running node that is not a manager yet.
 */
export interface ManagerChange {
  readonly kind:
    | "demote"
    | "remove"
    | "stop"
    | "restart"
    | "restart-engine"
    | "pause-engine"
    | "resize"
    | "upgrade"
    | "promote";
  readonly manager: Pick<ManagerState, "id" | "name">;
}

/** How many managers may fail before the swarm can no longer decide anything; negative if that is already the case. */
export interface FaultTolerance {
  readonly before: number;
  readonly after: number;
}

/**
 * The guard's verdict. `ask` is for changes that work but leave no tolerance for a failure. `offer` is a safer alternative, if
 * there is one.
 */
export type Verdict =
  | { readonly kind: "allowed"; readonly tolerance: FaultTolerance; readonly reason: string }
  | {
      readonly kind: "ask";
      readonly tolerance: FaultTolerance;
      readonly reason: string;
      readonly offer: string | undefined;
    }
  | {
      readonly kind: "refused";
      readonly tolerance: FaultTolerance;
      readonly reason: string;
      readonly offer: string | undefined;
    };

/** How many of `count` managers must answer for the swarm to decide anything: more than half. Source: Raft, section 5. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** How many of these managers may still fail; negative if the majority is lost. */
export function faultToleranceOf(managers: readonly ManagerState[]): number {
  return managers.filter(({ reachable }) => reachable).length - majorityOf(managers.length);
}

/**
 * Judges one change to one manager, based on the current state of all of them. It never allows a change that would lose the
 * majority, or any change while the majority is lost. If a change leaves no tolerance for a failure, the user decides.
 */
export function judge(managers: readonly ManagerState[], change: ManagerChange): Verdict {
  const after = stateAfter(managers, change);
  const tolerance = { before: faultToleranceOf(managers), after: after.length === 0 ? -1 : faultToleranceOf(after) };
  const reason = reasonFor(change, managers, tolerance);
  const offer = offerFor(change, managers);
  // If all managers answer, a pause of seconds ends by itself, even if the swarm cannot decide anything until then: the user
  // decides. One of less than a second always ends by itself.
  const isShort = change.kind === "pause-engine" && tolerance.before >= 0;
  const pauses = change.kind === "restart-engine" || (change.kind === "upgrade" && after.length === 0);
  const isPause = isShort || (pauses && managers.every(({ reachable }) => reachable));
  if (isPause && tolerance.after < 0) return { kind: "ask", tolerance, reason, offer };
  const isHasty = change.kind === "upgrade" && after.some(({ reachable }) => !reachable);
  if (tolerance.before < 0 || tolerance.after < 0 || isHasty) return { kind: "refused", tolerance, reason, offer };
  if (tolerance.after === 0 && !isShort && change.kind !== "promote") return { kind: "ask", tolerance, reason, offer };
  return { kind: "allowed", tolerance, reason };
}

/** The order in which to remove managers, one at a time: unreachable ones first, the leader last. */
export function removalOrder(managers: readonly ManagerState[]): readonly ManagerState[] {
  const rank = ({ reachable, leader }: ManagerState): number => (leader ? 2 : reachable ? 1 : 0);
  return [...managers].sort((left, right) => rank(left) - rank(right));
}

function stateAfter(managers: readonly ManagerState[], { kind, manager }: ManagerChange): readonly ManagerState[] {
  const others = managers.filter(({ id }) => id !== manager.id);
  switch (kind) {
    case "demote":
    case "remove":
    case "resize":
    case "upgrade":
      return others;
    case "promote":
      return [...others, { id: manager.id, name: manager.name, reachable: true, leader: false }];
    case "stop":
    case "restart":
    case "restart-engine":
    case "pause-engine":
      return managers.map((one) => (one.id === manager.id ? { ...one, reachable: false } : one));
  }
}

function reasonFor(
  { kind, manager: { name } }: ManagerChange,
  managers: readonly ManagerState[],
  tolerance: FaultTolerance,
): string {
  const silent = managers.filter(({ reachable }) => !reachable).map((one) => one.name);
  const now = `${managers.length - silent.length} of ${managers.length} managers answer`;
  if (tolerance.before < 0) return `the quorum is already lost: ${now}, ${majorityOf(managers.length)} are needed`;
  if (kind === "pause-engine" && tolerance.after < 0)
    return `the swarm cannot make changes while the engine of ${name} is paused, for about a second`;
  if (kind === "restart-engine" && tolerance.after < 0 && silent.length === 0)
    return `the swarm cannot make changes until the engine of ${name} is back: ${now}, ${majorityOf(managers.length)} are needed`;
  if (managers.length === 1 && kind === "upgrade")
    return `${name} is the only manager: the swarm cannot make changes until its engine is back`;
  if (managers.length === 1 && kind !== "promote") return `${name} is the only manager: without it there is no swarm`;
  const past = {
    demote: "demoted",
    remove: "removed",
    stop: "stopped",
    restart: "restarted",
    "restart-engine": "restarted",
    "pause-engine": "paused",
    resize: "resized",
    upgrade: "upgraded",
    promote: "promoted",
  };
  if (tolerance.after < 0)
    return `with ${name} ${past[kind]} the swarm loses its quorum: ${now}${silent.length > 0 ? ` (not ${silent.join(", ")})` : ""}`;
  if (kind === "upgrade" && silent.some((one) => one !== name))
    return `${name} can only be upgraded while all other managers answer: ${now} (not ${silent.join(", ")})`;
  return `manager failures that the swarm can tolerate: ${tolerance.before} now, ${tolerance.after} with ${name} ${past[kind]}`;
}

/** What to do first: bring back an unreachable manager, or add a new one before removing one. */
function offerFor({ kind, manager }: ManagerChange, managers: readonly ManagerState[]): string | undefined {
  if (kind === "promote") return undefined;
  const silent = managers.filter(({ id, reachable }) => !reachable && id !== manager.id);
  const [first] = silent;
  if (first)
    return `Bring ${silent.map(({ name }) => name).join(", ")} back first: ${first.wayBack ?? "belt status shows why"}`;
  if (kind === "restart-engine" || kind === "pause-engine" || kind === "upgrade") return undefined;
  const isAway = kind === "stop" || kind === "restart"; // it still counts
  if (isAway && managers.length > 2) return undefined;
  return `${isAway ? "Scale to three managers" : "Add another manager"} first, then ${kind} ${manager.name}.`;
}
