import { BeltError } from "../../util/errors.ts";
import { expiredPattern, type Membership } from "./membership.ts";

/** The error for a machine that is in another swarm than the expected one. */
export function foreign(machine: string, reason: string, isJoining = false): BeltError {
  return new BeltError("swarm.foreign", `${machine} is not in this cluster's swarm: ${reason}`, {
    hint: `${isJoining ? "" : "belt does not take machines out of another swarm. "}${leavingHint(machine, isJoining)}`,
  });
}

/**
 * The error for a machine that is half in a swarm, and that may not or cannot be repaired without asking.
 *
 * @param canRecover whether `belt recover` brings it back if its swarm state is damaged.
 */
export function halfJoined(
  machine: string,
  found: Extract<Membership, { kind: "half-joined" }>,
  canRecover = false,
): BeltError {
  if (found.cause === "locked")
    return new BeltError("swarm.locked", `${machine} is a locked manager: ${found.reason}`, {
      hint: "Unlock all locked managers: belt swarm unlock",
    });
  if (expiredPattern.test(found.reason))
    return new BeltError("swarm.half-joined", `the swarm certificate of ${machine} has expired`, {
      hint: `If it is a manager of this cluster: belt recover. Otherwise, on ${machine}, ${settingAside}`,
    });
  if (found.cause === "failed" && canRecover)
    return new BeltError("swarm.half-joined", `${machine} cannot use its swarm state: ${found.reason}`, {
      hint: "Recover the manager: belt recover",
    });
  const restart = found.isManager ? `belt ssh ${machine} --sudo -- systemctl restart docker && ` : "";
  // Only managers that answer can tell that a node was dropped, and they have the swarm's state.
  const hint =
    found.cause === "dropped"
      ? `To let the machine join again: ${restart}belt ssh ${machine} --sudo -- docker swarm leave --force`
      : `If it is a manager of this cluster: belt recover. Otherwise, on ${machine}, ${settingAside}`;
  return new BeltError("swarm.half-joined", `${machine} has an incomplete swarm membership: ${found.reason}`, { hint });
}

/** Without `--force`, an engine refuses to leave as a manager, whose state may be the last copy of its swarm's. */
export function leavingHint(machine: string, isJoining = false): string {
  const when = isJoining
    ? "To cancel that join"
    : "If the machine may leave that swarm, and is a worker there (demote a manager first)";
  return `${when}: belt ssh ${machine} --sudo -- docker swarm leave`;
}

/** The way out for an engine that cannot tell whether it is a manager: leaving would delete its state. */
export const settingAside =
  "stop the engine, rename the folder swarm in its data-root (keep it: it may be the last copy of a swarm's state), and start the engine again";
