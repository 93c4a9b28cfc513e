import type { ClusterContext, SwarmContext } from "../../../core/context.ts";
import { type MachineView, notAsked, type Observed } from "../../../core/observe/observed.ts";
import { looseNodes, nodeName } from "../../../core/plan/findings.ts";
import { stoppedLabel } from "../../../core/plan/owned-labels.ts";
import { isPresent, type PresentView } from "../../../core/plan/pick.ts";
import type { JournalState } from "../../../state/journal/state.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { isAlive, isMember } from "../../../swarm/members.ts";
import type { TaskDetails } from "../../../swarm/tasks/evidence.ts";
import { belt, type Finding } from "../../../util/finding.ts";
import { compressNames, subject } from "../../../util/ranges/ranges.ts";
import { byHand, byUp, doubt, type Explanation, fault } from "./fault.ts";

/*
 * What an observation shows without another question: it decides for which machines the ladder is climbed.
 */

/** What the diagnosis works with. */
export type Diagnosing = SwarmContext & Pick<ClusterContext, "fleet">;

type History = Pick<JournalState, "bootstrapped" | "met">;

/** How a machine that should work is seen to fail; `undefined` if it is not. Its provider's part is in {@link seenFaults}. */
export function symptomOf(view: MachineView, observed: Observed, history: History): string | undefined {
  const { name, role, machine, node, former } = view;
  if (machine?.given && machine.state.kind === "failed") return `${name} does not answer`;
  if (machine?.state.kind !== "running") return undefined;
  if (!observed.nodes) {
    const isExpected =
      role === "manager" &&
      observed.swarmKnown &&
      observed.trouble?.kind !== "outdated" &&
      observed.swarmError !== notAsked;
    return isExpected ? `the manager ${name} does not answer swarm requests` : undefined;
  }
  if (!node) return role && (former || history.bootstrapped.has(name)) ? `${name} is not in the swarm` : undefined;
  if (node.status === "down" || node.status === "disconnected")
    return `the managers list ${name} as ${node.status}${node.message && ` ("${node.message}")`}`;
  return isMember(node) && !isAlive(node) ? `the other managers do not reach ${name}` : undefined;
}

/** How long a task may take to start or stop before its node is asked, and for how long a failure counts; in milliseconds. */
const taskMs = { slow: 10_000, recent: 120_000 };

/** Whether a task is a reason to ask a ready node if it can start containers. `nowMs` is the leader's time. */
export function isStuck({ state, desiredState, isEnding, error, updatedMs }: TaskDetails, nowMs: number): boolean {
  if (/containerd|ttrpc|shim/.test(error) && !/OCI runtime/.test(error)) return nowMs - updatedMs < taskMs.recent;
  const isStarting = state !== desiredState && /^(assigned|accepted|preparing|ready|starting)$/.test(state);
  return (isStarting || (state === "running" && isEnding)) && nowMs - updatedMs > taskMs.slow;
}

/** Whether there is a host to ask. An existing one that failed has its error to show. */
export function mayBeAsked(view: MachineView): view is PresentView {
  return isPresent(view) && (view.machine.state.kind === "running" || view.machine.given !== undefined);
}

/** Whether the last command that restarted a machine's engine saw it fail again: the harmless repair has been tried. */
export function restartFailed({ failures }: Pick<JournalState, "failures">, name: string): boolean {
  return ["engine.unreachable", "swarm.half-joined"].includes(failures.get(name)?.code ?? "");
}

/** Orders machines. */
export function managersFirst(left: MachineView, right: MachineView): number {
  const rank = ({ role, node }: MachineView): number => Number((node?.role ?? role) !== "manager");
  return rank(left) - rank(right);
}

/** The machines of the file that no `up` has finished yet. They lack something, but nothing has failed. */
export function unfinished(observed: Observed, history: History): readonly Finding[] {
  const outside = observed.machines
    .filter(({ machine, role, node }) => machine?.state.kind === "running" && role && observed.nodes && !node)
    .flatMap((view) => (symptomOf(view, observed, history) ? [] : view.name));
  const why = { ...byUp, cause: "belt up has not finished the setup" };
  return [
    ...ofProviders(observed.machines.filter((view) => !hasRun(view, observed, history))),
    ...(outside.length > 0
      ? [fault("membership.not-joined", outside, `${subject(outside, "is", "are")} not in the swarm`, why)]
      : []),
  ];
}

function hasRun({ name, node, machine }: MachineView, { nodes = [] }: Observed, { met }: History): boolean {
  return met.has(name) || node !== undefined || (!machine && nodes.some((one) => machineNameOf(one) === name));
}

/** The faults that the providers' lists and the swarm's own objects show. */
export function seenFaults(observed: Observed, history: History): readonly Finding[] {
  const { machines } = observed;
  const unheard = machines.flatMap(({ name, machine, node }) =>
    machine?.state.kind === "running" && node?.status === "unknown" ? name : [],
  );
  const told = new Set(machines.flatMap(({ name, node }) => (node ? [] : name)));
  const stray = looseNodes(observed).filter((node) => node.status !== "ready" && !told.has(machineNameOf(node)));
  const some = (names: readonly string[], found: () => Finding) => (names.length > 0 ? [found()] : []);
  return [
    ...ofProviders(machines.filter((view) => hasRun(view, observed, history))),
    ...some(unheard, () =>
      doubt(
        "membership",
        unheard,
        `the managers have not heard from ${compressNames(unheard)} since the last leader election`,
        {
          fix: belt("status"),
        },
      ),
    ),
    ...stray.map((node) => {
      const name = nodeName(node, observed);
      const cause = "no machine of the cluster matches this swarm node";
      return fault("provider.no-machine", [name], `${name} is ${node.status}`, { cause, fix: belt("plan") });
    }),
    ...ofRotation(observed),
  ];
}

/** One fault for all machines in the same state. An existing host has no provider to ask. */
function ofProviders(views: readonly MachineView[]): readonly Finding[] {
  const off = views.filter(({ machine }) => !machine || (!machine.given && machine.state.kind !== "running"));
  const alike = Map.groupBy(off, (view) => `${view.machine?.state.kind} ${providerSays(view)}`);
  return [...alike.values()].flatMap((some) => {
    const [first] = some;
    if (!first) return [];
    const names = some.map(({ name }) => name);
    const state = first.machine?.state.kind ?? "missing";
    const cause = providerSays(first);
    return [fault("provider.not-running", names, `${subject(names, "is", "are")} ${state}`, { ...byUp, cause })];
  });
}

/** The cause of a machine that an operator has switched off. */
export const byOperator = "powered off with belt stop";

function providerSays({ machine, node }: MachineView): string {
  if (!machine) return "the provider lists no such machine";
  if (machine.state.kind === "failed") return `the provider says "${machine.state.reason}"`;
  return machine.state.kind === "stopped" && node?.labels[stoppedLabel]
    ? byOperator
    : "the provider reports this state";
}

/** A new root certificate counts only once every node has one from it, also those that are down. */
function ofRotation(observed: Observed): readonly Finding[] {
  const { comingIssuer, nodes = [] } = observed;
  if (comingIssuer === undefined) return [];
  const late = nodes.filter(({ issuer, status }) => issuer !== comingIssuer && status === "down");
  if (late.length === 0) return [];
  const names = late.map((node) => nodeName(node, observed));
  const why: Explanation = {
    cause: `the rotation is waiting for ${compressNames(names)}, which the managers list as down`,
    ...byHand(`bring ${compressNames(names)} back, or remove what is gone for good with belt rm NAME`),
  };
  return [fault("quorum.rotation-stuck", names, "the rotation of the swarm's root certificate does not finish", why)];
}
