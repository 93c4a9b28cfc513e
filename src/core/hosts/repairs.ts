import { hostSpecFor } from "../../config/schema/host-settings.ts";
import type { Machine } from "../../providers/provider.ts";
import type { ClusterContext } from "../context.ts";
import type { Change, ChangeAction } from "../plan/planned.ts";
import { hostFirewallOf } from "./firewall/host-firewall.ts";
import { dataPathPortOf } from "./run-steps.ts";
import { firewall } from "./steps/firewall.ts";
import { forwarding } from "./steps/forwarding.ts";
import { hook } from "./steps/hooks.ts";
import { hostSettings } from "./steps/host-settings.ts";
import { registryLogins } from "./steps/registry-logins.ts";
import type { InspectContext, Step } from "./steps/step.ts";
import { swarmPorts } from "./steps/swarm-ports.ts";

/** The steps that change a host beside its engine, and what a plan calls each. */
const steps: readonly (readonly [Step, ChangeAction])[] = [
  [swarmPorts, "firewall"],
  [firewall, "firewall"],
  [hostSettings, "tune"],
  [hook("afterReach"), "tune"],
  [forwarding, "tune"],
  [registryLogins, "bootstrap"],
  [hook("beforeJoin"), "tune"],
];

interface Inspected extends Pick<Change, "role"> {
  readonly host: InspectContext;
  /** What its engine needs without a restart, each as a phrase after "would". */
  readonly ofEngine: readonly string[];
  /** The cluster's machines, if belt manages this host's firewall. */
  readonly members: readonly Machine[] | undefined;
}

/** What `up` would change on a host that is in service, apart from restarting its engine. Changes nothing. */
export async function repairsOn(
  context: Pick<ClusterContext, "journal" | "sessions" | "spec">,
  { host, role, ofEngine, members }: Inspected,
  signal: AbortSignal,
): Promise<readonly Change[]> {
  const { name: machine, group } = host.machine;
  const looking = {
    ...host,
    hostSpec: hostSpecFor(context.spec, group),
    dataPathPort: dataPathPortOf(context),
    hostFirewall: members && hostFirewallOf(context, host.machine, async () => members),
  };
  const change = (action: ChangeAction, phrases: readonly string[], mayCut = false): readonly Change[] => {
    const reason = `the host differs from the file: ${phrases.join("; ")}`;
    const risk = mayCut ? "cuts-traffic" : "none";
    return phrases.length > 0 ? [{ action, machine, group, role, reason, risk, inspected: true }] : [];
  };
  const found = steps.map(async ([step, action]) => {
    if (step.isDue?.(looking) === false) return [];
    // The file's rules close every port that was opened by hand.
    return change(action, (await step.look(looking, signal)).changes, step === firewall && !!context.spec.firewall);
  });
  return [...change("bootstrap", ofEngine), ...(await Promise.all(found)).flat()];
}
