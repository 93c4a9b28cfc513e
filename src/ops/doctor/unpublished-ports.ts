import type { ClusterContext, EngineContext } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Engine } from "../../swarm/engine.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { type Finding, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { visibleLine } from "../../util/text/visible.ts";

/**
 * Warns of each port on the balancer's targets that no service publishes, or that is published in host mode on only some of them.
 * Empty, without a call, for a cluster that has no balancer in front of swarm nodes; also empty if no manager answers in time.
 */
export async function unpublishedPorts(
  { deps, sessions, spec }: EngineContext & Pick<ClusterContext, "spec">,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { groups = [], ports = [] } = spec.balancer ?? {};
  if (spec.balancer && !spec.machines.some(({ group }) => groups.includes(group))) {
    const message = `the cluster file has no machine in ${groups.join(", ")}, so the balancer has no target and every request fails`;
    const fix = "add machines there, or name another group in balancer.groups";
    return [warning("balancer.empty-groups", "balancer", message, fix)];
  }
  const nodes = spec.machines.filter(
    ({ group, role }) => groups.includes(group) && ["manager", "worker"].includes(role),
  );
  const manager = nodes.length === 0 ? undefined : machinesIn(observed).get(observed.by ?? "");
  if (!manager) return [];
  const names = new Set(nodes.map(({ name }) => name));
  const targets = observed.machines.flatMap(({ name, node }) =>
    names.has(name) && node?.status === "ready" && node.availability === "active" ? [{ name, nodeId: node.id }] : [],
  );
  const needed = [...new Set(ports.flatMap(({ to, check }) => [to, check.port]))];
  const late = { ms: readingDeadlineMs, what: "no answer", patienceMs: () => sessions.patienceMs([manager]) };
  return await withDeadline(late, deps.clock, signal, async (inner) => {
    const { engine } = await sessions.open(manager, readingDeadlineMs, inner);
    return await findingsOf(engine, { ports: needed, targets }, inner);
  }).catch(() => {
    signal.throwIfAborted();
    return []; // the plan already says that the swarm does not answer
  });
}

interface Wish {
  readonly ports: readonly number[];
  readonly targets: readonly { readonly name: string; readonly nodeId: string }[];
}

async function findingsOf(engine: Engine, { ports, targets }: Wish, signal: AbortSignal): Promise<readonly Finding[]> {
  const services = await engine.services.list(signal);
  const outsideMesh = ports
    .filter((port) => !services.some(({ meshPorts }) => meshPorts?.includes(`${port}/tcp`)))
    .map((port) => ({ port, owners: services.filter(({ hostPorts }) => hostPorts.includes(`${port}/tcp`)) }));
  const ids = outsideMesh.flatMap(({ owners }) => owners.map(({ id }) => id));
  const tasks = await engine.tasks.historyOf({ services: ids }, signal);
  return outsideMesh.flatMap(({ port, owners }) => {
    if (owners.length === 0) {
      const message = `no service publishes port ${port}/tcp, on which the balancer reaches its targets`;
      const fix = "deploy a service that publishes it, or change the port under balancer in the cluster file";
      return warning("balancer.port-unpublished", "balancer", message, fix);
    }
    const own = tasks.filter(({ serviceId, isEnding }) => !isEnding && owners.some(({ id }) => id === serviceId));
    const served = new Set(own.flatMap(({ nodeId, state }) => (state === "running" ? nodeId : [])));
    const without = targets.flatMap(({ name, nodeId }) => (served.has(nodeId) ? [] : name));
    if (without.length === 0) return [];
    const who = visibleLine(owners.map(({ name }) => name).join(", "));
    const message = `port ${port}/tcp is published in host mode by ${who}, which runs no task on ${compressNames(without)}`;
    const fix = "run it as a global service on all of the balancer's targets";
    return warning("balancer.port-partly-published", "balancer", message, fix);
  });
}
