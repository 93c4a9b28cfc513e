import type { MachineState } from "../../providers/provider.ts";
import { isAlive, isMember, membersOf } from "../../swarm/members.ts";
import { faultToleranceOf, majorityOf } from "../../swarm/quorum.ts";
import { isBeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import type { MachineView, Observed } from "../observe/observed.ts";
import { nodeName } from "./findings.ts";
import { hasMoved, renumberedManagers } from "./moved-managers.ts";
import type { SwarmHealth } from "./planned.ts";

/** Whether the swarm needs no attention. */
export function isHealthy({ kind }: SwarmHealth): boolean {
  return kind === "healthy" || kind === "none";
}

/** The health of the swarm in what was observed. Pure. */
export function swarmHealth(observed: Observed): SwarmHealth {
  const { nodes, trouble } = observed;
  if (nodes) return healthOf(nodes, observed);
  const managers = observed.machines.filter((view) => view.role === "manager" && view.machine);
  const stopped = managers.filter(({ machine }) => machine?.state.kind === "stopped").map(({ name }) => name);
  const moved = managers.filter(({ machine }) => hasMoved(machine)).map(({ name }) => name);
  const late = managers.filter(({ machine }) => isLate(machine?.state)).map(({ name }) => name);
  const absent = { stopped, moved, ...(late.length > 0 && { late }) };
  switch (trouble?.kind) {
    case "locked":
      // Unlocked, they would still not find each other.
      if (renumberedManagers(observed).length > 0)
        return { kind: "silent", why: `${subject(trouble.machines, "is", "are")} locked`, ...absent };
      return { kind: "locked", machines: trouble.machines };
    case "no-quorum": {
      const [count, answering] = [Math.max(trouble.managers, managers.length), trouble.machines.length];
      // So many can elect a leader.
      if (answering >= majorityOf(count))
        return { kind: "silent", why: `no leader yet on ${compressNames(trouble.machines)}`, ...absent };
      return { kind: "quorum-lost", managers: { count, answering }, ...absent };
    }
    case "expired": {
      const why = `the swarm certificate of ${compressNames(trouble.machines)} has expired`;
      return { kind: "silent", why, ...absent, expired: trouble.machines };
    }
    case "outdated":
      return { kind: "silent", why: observed.swarmError ?? "", ...absent };
    case "slow":
    case "silent":
    case "absent":
      // Also if all managers' machines are gone: there was a swarm.
      return observed.swarmKnown === true && observed.machines.some(({ role }) => role === "manager")
        ? silent(managers, observed, absent)
        : { kind: "none" };
    case undefined:
      return { kind: "none" };
  }
}

/** One line about the swarm for the user; `undefined` if there is none. */
export function healthLine(health: SwarmHealth): string | undefined {
  switch (health.kind) {
    case "none":
      return undefined;
    case "healthy":
    case "degraded": {
      const { managers, nodes, missing } = health;
      const not = (names: readonly string[]): string => (names.length === 0 ? "" : ` (not ${compressNames(names)})`);
      const late = missing.filter((name) => !managers.silent.includes(name));
      const fix = movedText(health.moved) ?? (health.isShort ? ": belt recover" : "");
      return `swarm: ${managers.answering} of ${managers.count} managers answer${not(managers.silent)}, ${managers.mayFail} may fail · ${nodes.ready} of ${nodes.count} nodes ready${not(late)}${fix}`;
    }
    case "quorum-lost": {
      const { managers, stopped, moved, late } = health;
      if (stopped.length === managers.count)
        return `swarm: off, because all its managers are stopped: belt start ${quoteArgument(compressNames(stopped))}`;
      return `swarm: quorum lost (${managers.answering} of ${managers.count} managers answer, ${majorityOf(managers.count)} are needed)${movedText(moved) ?? lateText(late) ?? ": belt recover"}`;
    }
    case "locked":
      return `swarm: locked: ${subject(health.machines, "waits", "wait")} for the unlock key: belt swarm unlock`;
    case "silent":
      if (health.isShutOut) return `swarm: unknown, because belt cannot log in to any manager (${health.why})`;
      if (health.expired) return `swarm: ${health.why}: belt recover`;
      return `swarm: no manager answers (${health.why})${movedText(health.moved) ?? lateText(health.late) ?? "; if this persists: belt recover"}`;
  }
}

function movedText(names: readonly string[] = []): string | undefined {
  if (names.length === 0) return undefined;
  const have = names.length === 1 ? "has a new address" : "have new addresses";
  return `, and ${compressNames(names)} ${have}: belt recover`;
}

function isLate(state: MachineState | undefined): boolean {
  return state?.kind === "failed" && state.waitedMs !== undefined;
}

/** Nothing is recovered before it is known whether they are lost. */
function lateText(names: readonly string[] = []): string | undefined {
  if (names.length === 0) return undefined;
  return `, but ${compressNames(names)} may only be slow. Check again first: belt status. If this persists: belt recover`;
}

function healthOf(nodes: NonNullable<Observed["nodes"]>, observed: Observed): SwarmHealth {
  const members = membersOf(nodes);
  const mayFail = faultToleranceOf(members);
  const answering = members.filter(({ reachable }) => reachable).length;
  if (mayFail < 0)
    return { kind: "quorum-lost", managers: { count: members.length, answering }, stopped: [], moved: [] };
  const late = nodes.filter(({ status }) => status !== "ready");
  const bad = nodes.filter((node) => late.includes(node) || (isMember(node) && !isAlive(node)));
  const namesOf = (some: typeof nodes) => some.map((node) => nodeName(node, observed));
  const moved = renumberedManagers(observed).map(({ name }) => name);
  return {
    kind: bad.length + moved.length === 0 ? "healthy" : "degraded",
    ...(moved.length > 0 && { moved }),
    managers: {
      count: members.length,
      answering,
      mayFail,
      silent: namesOf(bad.filter((node) => !late.includes(node))),
    },
    // A manager without a vote was lost when the swarm was rebuilt.
    isShort:
      moved.length > 0 ||
      answering < members.length ||
      nodes.some((node) => node.role === "manager" && !isMember(node) && node.hostname !== ""),
    nodes: { count: nodes.length, ready: nodes.length - late.length },
    missing: namesOf(bad),
  };
}

function silent(
  managers: readonly MachineView[],
  { swarmError, trouble }: Observed,
  absent: Pick<Extract<SwarmHealth, { kind: "silent" }>, "late" | "moved" | "stopped">,
): SwarmHealth {
  // A stopped manager does not answer: if a majority is stopped, the quorum is lost.
  const count = managers.length;
  const left = count - absent.stopped.length;
  if (count > 0 && left < majorityOf(count))
    return { kind: "quorum-lost", managers: { count, answering: 0 }, ...absent };
  const why = count === 0 ? "their machines no longer exist" : (swarmError ?? "no manager was asked");
  const refuses = ({ name, machine }: MachineView) =>
    machine?.state.kind === "failed"
      ? isBeltError(machine.state.error, "ssh.auth-refused")
      : trouble?.kind === "silent" && trouble.refusing?.includes(name);
  return { kind: "silent", why, ...absent, ...(count > 0 && managers.every(refuses) && { isShutOut: true }) };
}
