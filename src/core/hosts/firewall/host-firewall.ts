import type { Machine, RemoveOutcome } from "../../../providers/provider.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { messageOf } from "../../../util/errors.ts";
import { answerDeadlineMs, type ClusterContext, emit, reach } from "../../context.ts";
import { hasHostFirewall, hostFirewallProviders } from "../../observe/host-firewall-providers.ts";
import type { PhaseResult } from "../../run/results.ts";
import type { Session } from "../../sessions.ts";
import { dataPathPortOf, runSteps } from "../run-steps.ts";
import { firewallSteps } from "../steps/index.ts";
import type { HostFirewallSpec } from "../steps/step.ts";
import { removeFirewall } from "./scripts.ts";

/** How many other hosts are updated at a time, in addition to the command's own. */
const concurrency = 16;

/** Resolves with the cluster's machines once all new ones have an address. */
export type Membership = (signal: AbortSignal) => Promise<readonly Machine[]>;

/** Updates the firewalls of hosts. */
export type FirewallKeeper = Pick<ClusterContext, "deps" | "fleet" | "journal" | "keys" | "sessions" | "spec">;

/** The firewall of one host, for its bootstrap. */
export function hostFirewallOf(
  context: Pick<ClusterContext, "journal" | "sessions" | "spec">,
  machine: Machine,
  membership: Membership,
): HostFirewallSpec {
  const { spec } = context;
  return {
    spec: spec.firewall && { ...spec.firewall, dataPathPort: dataPathPortOf(context) },
    members: async (signal) => memberAddresses(spec.swarm.advertise, await membership(signal)),
    reconnect: (signal, deadlineMs) => context.sessions.fresh(machine, deadlineMs, signal),
  };
}

/** Updates only the firewall of a host: for hosts that get no engine from beltkit, or already have it. */
export async function keepFirewall(
  context: FirewallKeeper,
  session: Session,
  membership: Membership,
  signal: AbortSignal,
): Promise<PhaseResult> {
  const hostFirewall = hostFirewallOf(context, session.machine, membership);
  const { last } = await runSteps(context, { session, operation: "firewall", hostFirewall }, firewallSteps, signal);
  return last;
}

/**
 * Updates the firewalls of the cluster's other hosts to its current members. A host that does not answer is reported in a note;
 * the next `up` updates it.
 *
 * @returns whether anything was changed.
 */
export async function keepFirewallsOf(
  context: FirewallKeeper,
  { members, hosts: candidates }: { readonly members: readonly Machine[]; readonly hosts: readonly Machine[] },
  signal: AbortSignal,
): Promise<boolean> {
  if (!context.spec.firewall) return false;
  const walled = await hostFirewallProviders(context);
  const hosts = candidates.filter((machine) => machine.state.kind === "running" && hasHostFirewall(machine, walled));
  const membership: Membership = async () => members;
  const results = await mapBounded(hosts, concurrency, async (machine) => {
    const session = await reach(context, machine, signal);
    return await keepFirewall(context, session, membership, signal);
  });
  signal.throwIfAborted();
  results.forEach((result, index) => {
    if (result.status === "fulfilled") return;
    const message = `could not update its firewall; the next belt up tries again: ${messageOf(result.reason)}`;
    emit(context, { event: "note", machine: hosts[index]?.name ?? "", message });
  });
  return results.some((result) => result.status === "fulfilled" && result.value.effect === "changed");
}

/** Removes beltkit's firewall from hosts that are about to be released. Returns those on which it failed. */
export async function removeFirewalls(
  context: Pick<ClusterContext, "sessions">,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly RemoveOutcome[]> {
  const results = await mapBounded(machines, concurrency, async (machine) => {
    const connection = await context.sessions.connect(machine, answerDeadlineMs, signal);
    await removeFirewall(connection, signal);
  });
  signal.throwIfAborted();
  return machines.flatMap((machine, index): readonly RemoveOutcome[] => {
    const result = results[index];
    if (result?.status !== "rejected") return [];
    const { reason } = result;
    return [{ kind: "failed", machine, error: reason instanceof Error ? reason : new Error(messageOf(reason)) }];
  });
}

/** The addresses of a machine. */
type Addressed = Pick<Machine, "publicAddress" | "privateAddress">;

/**
 * The source addresses of traffic between a cluster's machines, sorted: those that `swarm.advertise` selects if every machine has
 * one, else all of them, because machines reach one with a single kind of address from the same kind. With an interface's name,
 * all addresses count.
 */
export function memberAddresses(advertise: string, machines: readonly Addressed[]): readonly string[] {
  const key = ({ private: "privateAddress", public: "publicAddress" } as const)[advertise];
  const chosen = key && machines.map((machine) => machine[key]).filter(isAddress);
  const all = machines.flatMap((machine) => [machine.privateAddress, machine.publicAddress]).filter(isAddress);
  return [...new Set(chosen?.length === machines.length ? chosen : all)].sort();
}

function isAddress(text: string | undefined): text is string {
  return text !== undefined && /^(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-f:]*:[0-9a-f:.]*)$/i.test(text);
}
