import { type ClusterContext, machinesByName } from "../../core/context.ts";
import {
  type FirewallKeeper,
  hostFirewallOf,
  keepFirewall,
  keepFirewallsOf,
  type Membership,
} from "../../core/hosts/firewall/host-firewall.ts";
import type { HostFirewallSpec } from "../../core/hosts/steps/step.ts";
import type { Task } from "../../core/machines/task.ts";
import { hasHostFirewall, hostFirewallProviders } from "../../core/observe/host-firewall-providers.ts";
import type { RunResults } from "../../core/run/results.ts";
import type { Session } from "../../core/sessions.ts";
import type { Machine } from "../../providers/provider.ts";
import { once } from "../../util/async/concurrency.ts";

/** The firewalls that beltkit manages on one command's hosts. */
export interface Firewalls {
  /** The firewall for a machine's bootstrap; `undefined` if beltkit does not manage one on the machine. */
  around(machine: Machine): HostFirewallSpec | undefined;
  /** Updates only the firewall of a machine. */
  keepOnly(session: Session, signal: AbortSignal): Promise<undefined>;
  /** Resolves once the cluster's other hosts accept the new machines, which cannot join before. */
  others(signal: AbortSignal): Promise<void>;
}

/**
 * The firewalls for a command's machines, and its tasks, changed so that each machine is requested only once, however many
 * callers wait for it: a firewall that lists members waits for the addresses of all machines.
 */
export async function firewallsFor(
  context: FirewallKeeper & Pick<ClusterContext, "id">,
  results: RunResults,
  requested: readonly Task[],
): Promise<{ readonly firewalls: Firewalls; readonly tasks: readonly Task[] }> {
  const providers = await hostFirewallProviders(context);
  if (providers.size === 0) return { firewalls: noFirewalls, tasks: requested };
  const tasks = requested.map((task) => ({ ...task, machine: once(task.machine) }));
  let known: ReturnType<Membership> | undefined;
  const membership: Membership = (signal) => {
    known ??= membersAfter(context, tasks, signal);
    return known;
  };
  let kept: Promise<void> | undefined;
  const around = (machine: Machine) =>
    hasHostFirewall(machine, providers) ? hostFirewallOf(context, machine, membership) : undefined;
  const firewalls: Firewalls = {
    around,
    keepOnly: async (session, signal) => {
      const { machine } = session;
      if (!around(machine)) return;
      await results.phase(machine.name, "firewall", () => keepFirewall(context, session, membership, signal));
    },
    others: (signal) => {
      kept ??= keepOthers(context, { tasks, membership, results }, signal);
      return kept;
    },
  };
  return { firewalls, tasks };
}

const noFirewalls: Firewalls = {
  around: () => undefined,
  keepOnly: async () => undefined,
  others: async () => {},
};

async function membersAfter(
  context: Pick<ClusterContext, "fleet" | "id" | "journal" | "spec">,
  tasks: readonly Task[],
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const made = await Promise.allSettled(tasks.map((task) => task.machine()));
  signal.throwIfAborted();
  const all = new Map(await machinesByName(context, signal));
  for (const one of made) if (one.status === "fulfilled") all.set(one.value.machine.name, one.value.machine);
  return [...all.values()];
}

async function keepOthers(
  context: FirewallKeeper,
  {
    tasks,
    membership,
    results,
  }: { readonly tasks: readonly Task[]; readonly membership: Membership; readonly results: RunResults },
  signal: AbortSignal,
): Promise<void> {
  if (!context.spec.firewall) return;
  const members = await membership(signal);
  const names = new Set(tasks.map(({ name }) => name));
  const hosts = members.filter(({ name }) => !names.has(name));
  if (await keepFirewallsOf(context, { members, hosts }, signal)) results.changed = true;
}
