import { isNodeSpec, type NodeSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { observedManagers } from "../../core/observe/manager-client.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { opensPort } from "../../core/plan/open-ports.ts";
import { availabilityToSet, keysToDrop, wasCordoned } from "../../core/plan/owned-labels.ts";
import type { Change } from "../../core/plan/planned.ts";
import { namesWith, type Proposal } from "../../core/plan/proposal.ts";
import type { Approval } from "../../core/run/approval.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { isTransient } from "../../swarm/managers.ts";
import { isOwnerUpdating } from "../../swarm/tasks/moving.ts";
import { fits, isOpen, type PlacementNode } from "../../swarm/tasks/placement.ts";
import { belt, type Finding, warning } from "../../util/finding.ts";
import { serviceShortages } from "../drain/shortages.ts";

/** The services that a plan leaves short of tasks, and its changes with the risk that follows. Asks only if a node may lose tasks. */
export async function shortagesAhead(
  context: ClusterContext,
  { changes, observed, copyVolumes }: Proposal & Pick<Approval, "copyVolumes">,
  signal: AbortSignal,
): Promise<{ readonly changes: readonly Change[]; readonly findings: readonly Finding[] }> {
  const leaving = namesWith(
    changes.filter(({ risk }) => risk === "moves-work"),
    "drain",
    "availability",
  );
  const relabelled = namesWith(changes, "label", "promote", "demote");
  if (leaving.size + relabelled.size === 0) return { changes, findings: [] };
  const targets = observed.machines.filter(({ name }) => leaving.has(name));
  const { changed, joining } = nodesAhead(context, { changes, observed });
  const shortages = await serviceShortages(context, { observed, targets, joining, changed, copyVolumes }, signal);
  const hosts = new Set(shortages.flatMap(({ nodes }) => nodes));
  const losing = new Set(observed.machines.flatMap(({ name, node }) => (node && hosts.has(node.hostname) ? name : [])));
  const evicts = ({ action, machine }: Change): boolean =>
    (action === "label" || action === "promote") && losing.has(machine) && !leaving.has(machine);
  return {
    changes: changes.map((change) => (evicts(change) ? { ...change, risk: "moves-work" } : change)),
    findings: shortages.map(({ service, says }) => warning("services.short", service, `the service ${says}`)),
  };
}

/** The nodes whose entries a plan changes, as they will be, and the machines that it joins. Pure. */
export function nodesAhead(
  context: Pick<ClusterContext, "spec">,
  { changes, observed }: Pick<Proposal, "changes" | "observed">,
): { readonly changed: readonly PlacementNode[]; readonly joining: readonly NodeSpec[] } {
  const desired = new Map(context.spec.machines.filter(isNodeSpec).map((one) => [one.name, one]));
  const started = namesWith(changes, "start");
  const updated = namesWith(changes, "label", "promote", "demote", "start", "availability");
  const changed = observed.machines.flatMap(({ name, node }): readonly PlacementNode[] => {
    const wish = desired.get(name);
    if (!node || !wish || !updated.has(name)) return [];
    const kept = Object.entries(node.labels).filter(([key]) => !keysToDrop(wish, node).includes(key));
    const labels = { ...Object.fromEntries(kept), ...wish.labels };
    const availability = availabilityToSet(wish, node) ?? node.availability;
    return [{ ...node, labels, availability, role: wish.role, status: started.has(name) ? "ready" : node.status }];
  });
  const joining = [...namesWith(changes, "join")].flatMap((name) => desired.get(name) ?? []);
  return { changed, joining };
}

/** The services whose own spec `up` gives back. Without `always`, a manager is asked only if a command is known to be unfinished. */
export async function leftoversAhead(
  context: ClusterContext,
  observed: Observed,
  always: boolean,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { nodes = [] } = observed;
  if (!always && context.journal.state.open.length === 0 && !nodes.some(wasCordoned)) return [];
  return (await servicesIn(context, observed, signal)).flatMap((service) => {
    const isBack = service.waitsFor?.every((name) => nodes.some((node) => node.hostname === name && isOpen(node)));
    if (!isBack && (service.note === "none" || isOwnerUpdating(service))) return [];
    const what = "the service still has the temporary spec of an unfinished command, and will get its own back";
    return [{ ...warning("interrupted", service.name, what, belt("up")), byUp: true }];
  });
}

/** The published ports that new rules for the hosts' firewalls keep closed. */
export async function closedAhead(
  context: ClusterContext,
  { changes, observed }: Proposal,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!context.spec.firewall || namesWith(changes, "firewall").size === 0) return [];
  return (await servicesIn(context, observed, signal)).flatMap(({ name, constraints, hostPorts, meshPorts = [] }) => {
    const groups = observed.machines.flatMap(({ node, group }) =>
      node && constraints.every((one) => fits(one, node)) ? group : [],
    );
    const closed = [...hostPorts, ...meshPorts].filter((text) => {
      const [port, protocol = ""] = text.split("/");
      return !opensPort(context.spec, { port: Number(port), protocol }, hostPorts.includes(text) ? groups : []);
    });
    const what = `the service publishes ${closed.join(", ")}, which the new firewall rules do not open`;
    return closed.length > 0
      ? warning("stack.port-closed", name, what, "if clients need it, add it to firewall.publish")
      : [];
  });
}

async function servicesIn(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly SwarmService[]> {
  try {
    return (await (await observedManagers(context, observed, signal))?.services.list(signal)) ?? [];
  } catch (error) {
    if (signal.aborted || !isTransient(error)) throw error;
    return []; // this run may be what repairs the managers
  }
}
