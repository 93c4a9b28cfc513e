import { answerDeadlineMs, type LiveCluster } from "../../core/context.ts";
import { swarmAddresses } from "../../core/hosts/advertise.ts";
import { readdressed } from "../../core/hosts/engine/configuration.ts";
import type { HostFacts } from "../../core/hosts/inspect/facts.ts";
import { readHostFacts } from "../../core/hosts/inspect/host-facts.ts";
import { hasSecondEngine } from "../../core/hosts/second-engine.ts";
import { readKnownManagers, readNodeCertificate } from "../../core/hosts/swarm-state.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { hasMoved, renumberedManagers } from "../../core/plan/moved-managers.ts";
import { isPresent, type PresentView } from "../../core/plan/pick.ts";
import { isRebuild } from "../../core/run/interrupted.ts";
import type { Machine } from "../../providers/provider.ts";
import { isAlive } from "../../swarm/members.ts";
import { hostIn } from "../../swarm/ports.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames, subject } from "../../util/ranges/ranges.ts";
import { expiredAs } from "../membership/expired.ts";
import { readRaftPosition } from "./inspect.ts";
import { byLog, joinStep, laterText, type RaftPosition, type Recovery, type RecoveryStep } from "./plan.ts";
import { missingManagers } from "./repair.ts";

/** A node of the swarm, as its disk describes it: its engine may be unable to. */
export interface MovingNode extends PresentView {
  readonly rootFolder: string;
  readonly facts: HostFacts;
  readonly isManager: boolean;
  readonly isExpired: boolean;
  /** Whether an interrupted move has left its second engine there, which may hold the swarm. */
  readonly isRenewing: boolean;
  /** Whether its engine still advertises its former address. */
  readonly isStale: boolean;
  /** Where it looks for managers, each `host:port`. */
  readonly managers: readonly string[];
  readonly log: RaftPosition | undefined;
}

/** How a swarm gets to its new addresses. */
export interface Move {
  /** The manager to start from; absent if the swarm already has a leader at the right address. */
  readonly lead: MovingNode | undefined;
  /** The nodes that must be told where the leader is. */
  readonly followers: readonly MovingNode[];
  /** The managers that were given up. */
  readonly lost: readonly Machine[];
}

/**
 * Plans the move of a renumbered swarm, or what is left of one: the rest of an interrupted run, or nodes that were away during it.
 * Changes nothing.
 *
 * @returns `undefined` if there is nothing to move, or no manager's state to move it with.
 * @throws BeltError `guard.quorum` if a manager does not answer, `host.unfit` if a host lacks its address in the file.
 */
export async function planMove(
  context: LiveCluster,
  observed: Observed,
  givenUp: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<{ readonly recovery: Recovery; readonly move: Move } | undefined> {
  const { open, rebuilt } = context.journal.state;
  const all = observed.machines.filter(isPresent).filter(({ role, node }) => role ?? node);
  const views = all.filter(({ name }) => !givenUp.has(name));
  const running = views.filter(({ machine }) => machine.state.kind === "running");
  const isStranded = renumberedManagers(observed).length > 0;
  const isBegun = open.some(isRebuild) && views.some(({ role, machine }) => role === "manager" && hasMoved(machine));
  if (!isStranded && !observed.nodes) return undefined;
  const asked = running.filter(
    ({ machine, node }) => isStranded || isBegun || hasMoved(machine) || (machine.given && node?.status !== "ready"),
  );
  const read = await forAll(asked, (view) =>
    readNode(context, view, signal).catch((error: unknown) => {
      // A node that cannot be read must not stop another kind of recovery.
      if (isStranded || isBegun || signal.aborted) throw error;
      return undefined;
    }),
  );
  // A manager that a restore gave up runs a swarm of its own.
  const nodes = read.flatMap((one) => (!one || (rebuilt?.restored && rebuilt.outdated.has(one.name)) ? [] : one));
  const sources = nodes.filter(
    ({ name, isManager, log }) => isManager && log?.index !== 0 && !rebuilt?.outdated.has(name),
  );
  const lead = nodes.find(({ isRenewing }) => isRenewing) ?? (isStranded ? sources.toSorted(byLog)[0] : undefined);
  if (isStranded && !lead) return undefined;
  if (!observed.nodes && !isBegun && nodes.every(hasArrived)) return undefined;
  const silent = views.filter((view) => !running.includes(view));
  if (lead) requireManagersHeard(silent, givenUp);
  const present = (observed.nodes ?? []).filter(isAlive).map(({ manager }) => manager?.address);
  const isAstray = ({ node, former, managers, isStale }: MovingNode): boolean =>
    (node ?? former) !== undefined &&
    ((managers.length > 0 && !managers.some((at) => present.includes(at))) ||
      (isBegun && (isStale || node?.status !== "ready")));
  const followers = nodes.filter(
    (one) => one !== lead && one.facts.swarmState && !one.isExpired && (lead || isAstray(one)),
  );
  if (!lead && !isBegun && followers.length === 0) return undefined;
  const lost = all.flatMap(({ name, machine }) => (givenUp.has(name) ? machine : []));
  const move = { lead, followers, lost };
  const recovery = describe(move, nodes, silent);
  const joins = missingManagers(context.spec, observed, givenUp).flatMap(({ name }) =>
    recovery.steps.some((step) => step.name === name) ? [] : joinStep(name),
  );
  return { move, recovery: { ...recovery, steps: [...recovery.steps, ...joins] } };
}

/** Whether a node has nothing left of its former address, as after a move from another folder. */
function hasArrived({ machine, facts, isStale, isRenewing, managers }: MovingNode): boolean {
  return (
    facts.swarmState && !isStale && !isRenewing && managers.every((at) => hostIn(at) !== machine.given?.formerAddress)
  );
}

/** `undefined` for a machine that is no node of this swarm. */
async function readNode(context: LiveCluster, view: PresentView, signal: AbortSignal): Promise<MovingNode | undefined> {
  const { machine } = view;
  const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
  const { rootFolder, managers } = await readKnownManagers(connection, signal);
  const certificate = await readNodeCertificate(connection, rootFolder, signal);
  if (!certificate || certificate.swarmId !== context.journal.state.swarmId) return undefined;
  const { isManager } = certificate;
  const [facts, expired, isRenewing, log] = await Promise.all([
    readHostFacts(connection, context.deps.clock, signal),
    expiredAs(context, machine, signal),
    hasSecondEngine(connection, rootFolder, signal),
    isManager ? readRaftPosition(connection, signal) : undefined,
  ]);
  const former = machine.given?.formerAddress;
  const present = () => swarmAddresses(context.spec.swarm, machine, facts);
  const isStale = former !== undefined && readdressed(facts, former, present) !== undefined;
  return {
    ...view,
    rootFolder,
    managers,
    facts,
    isManager,
    isExpired: expired !== undefined,
    isRenewing,
    isStale,
    log,
  };
}

function requireManagersHeard(silent: readonly PresentView[], givenUp: ReadonlySet<string>): void {
  const names = silent.flatMap(({ name, role }) => (role === "manager" ? name : []));
  if (names.length === 0) return;
  const without = quoteCommand(["belt", "recover", "--lost", compressNames([...givenUp, ...names])]);
  throw new BeltError(
    "guard.quorum",
    `${subject(names, "does", "do")} not answer, and may hold the swarm's latest state`,
    {
      hint: `Write every new address into the cluster file, and run belt recover again. Or switch ${compressNames(names)} off, and run: ${without}`,
    },
  );
}

function describe(
  { lead, followers, lost }: Move,
  nodes: readonly MovingNode[],
  silent: readonly PresentView[],
): Recovery {
  const moved = nodes.filter((one) => hasMoved(one.machine) || followers.includes(one));
  const how = "restarts the swarm at its present address; a copy of its state is set aside";
  const steps: readonly RecoveryStep[] = [
    ...(lead ? [{ action: "lead", name: lead.name, how } as const] : []),
    ...followers.map(
      ({ name, isManager }): RecoveryStep => ({
        action: isManager ? "join" : "restart",
        name,
        how: "its engine restarts with the new addresses; the node keeps its ID and labels",
      }),
    ),
  ];
  const away = compressNames(silent.map(({ name }) => name));
  return {
    situation: lead ? "rebuild" : "rebuilt",
    moved: moved.map(({ name }) => name),
    lost: moved.map(({ name, machine }) =>
      hasMoved(machine)
        ? `${name} has moved from ${machine.given?.formerAddress} to ${machine.privateAddress}`
        : `${name} knows the managers at their former addresses`,
    ),
    steps,
    unsaved: steps.length > 0 ? ["the anonymous volumes of tasks, which end when their engine restarts"] : [],
    others: [
      ...(away ? [`${away}: does not answer; once it does at its address in the cluster file: belt recover`] : []),
      ...(lost.length > 0 ? [laterText(lost.map(({ name }) => name))] : []),
    ],
    seconds: (lead ? 60 : 0) + 20 * followers.filter(({ isManager }) => isManager).length + 30,
  };
}
