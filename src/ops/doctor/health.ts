import type { ClusterContext } from "../../core/context.ts";
import { diskMountsOf } from "../../core/data/holdings.ts";
import type { BalancerStatus } from "../../core/health/balancer.ts";
import { dataFindings } from "../../core/health/data.ts";
import { MeshCheck } from "../../core/health/mesh.ts";
import type { Picture } from "../../core/health/picture.ts";
import { serviceFindings } from "../../core/health/services.ts";
import { expiriesInFolder, expiriesInLabels, judgeExpiries } from "../../core/hosts/certificate-expiry.ts";
import { diskScript, diskSeconds, disksIn, judgeDisks } from "../../core/hosts/disks.ts";
import { containerdLines } from "../../core/hosts/engine/containerd.ts";
import { needsRebootIn, rebootLines } from "../../core/hosts/packages/reboot.ts";
import { mustRunScript } from "../../core/hosts/steps/script.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { sharesReads } from "../../core/observe/shared-reads.ts";
import { healthLine, swarmHealth } from "../../core/plan/swarm-health.ts";
import type { Machine } from "../../providers/provider.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { type Finding, problem } from "../../util/finding.ts";
import { keyFindings } from "./keys.ts";
import { diagnose } from "./ladder/diagnose.ts";
import { type Diagnosing, isStuck, unfinished } from "./ladder/symptoms.ts";
import { judgeReboots } from "./machine-findings.ts";

type Context = Diagnosing & Pick<ClusterContext, "folder" | "stale" | "unlockKeys">;

/** How thoroughly a cluster's health is read. */
export interface HealthOptions {
  /** Whether to ask all nodes for their disks, containerd, routing mesh and due reboots, with a connection to each. By default, only where tasks are stuck, or failed for lack of space. */
  readonly allDisks?: boolean;
  /** The answer of a call of `Cluster.balancer` that is under way, so that the balancer is not asked twice. */
  readonly balancer?: Promise<BalancerStatus | undefined>;
  /** For callers that poll: how old the list of DNS records may be, in milliseconds. By default, the DNS service is asked. */
  readonly dnsAgeMs?: number;
}

/** The same, for a caller that has its own questions for the machines. */
export interface HealthReading extends HealthOptions {
  /** Machines to diagnose even without a symptom. */
  readonly suspects?: readonly string[];
  /** Runs after a machine's disks were read, while it is still connected. Must not reject. */
  readonly visit?: ((machine: Machine) => Promise<void>) | undefined;
}

/** How many machines are asked for their disks at a time. */
const maxAtOnce = 32;

/** What is wrong with the managers, nodes, services, disks and certificates of an observed cluster. Changes nothing. */
export async function healthOf(
  context: Context,
  observed: Observed,
  { allDisks = false, suspects = [], visit, picture }: HealthReading & { readonly picture: Promise<Picture> },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const mesh = allDisks ? new MeshCheck(context, observed, signal) : undefined;
  const [faults, { services }, data] = await Promise.all([
    diagnose(context, observed, suspects, signal),
    picture,
    picture.then((seen) => dataFindings(context, seen, signal)),
  ]);
  const history = [...services.tasks.values()].flat();
  const askMore = async (machine: Machine): Promise<void> => {
    await Promise.all([mesh?.ask(machine), visit?.(machine)]);
  };
  const { disks, stalled } = await hostFindingsOf(
    context,
    observed,
    { history: allDisks ? undefined : history, visit: askMore },
    signal,
  );
  // A node whose disks cannot be read, or whose containerd is silent, has a fault that the swarm does not see.
  const told = new Set(faults.flatMap(({ machines = [] }) => machines));
  const unread = [
    ...stalled,
    ...disks.flatMap(({ severity, machines = [] }) => (severity === "unknown" ? machines : [])),
  ];
  const hasUndiagnosed = unread.some((name) => !told.has(name));
  const found = hasUndiagnosed ? await diagnose(context, observed, [...suspects, ...unread], signal) : faults;
  const closed = new Set(found.flatMap(({ machines = [] }) => machines));
  const diskFindings = disks.filter(
    ({ severity, machines = [] }) => severity !== "unknown" || !machines.some((name) => closed.has(name)),
  );
  const expiries = [...(await expiriesInFolder(context.folder)), ...expiriesInLabels(observed)];
  return [
    ...managerFindings(observed),
    ...unfinished(observed, context.journal.state),
    ...found,
    ...(await serviceFindings(context, await picture, signal)),
    ...data,
    ...diskFindings,
    ...(mesh?.findings(found) ?? []),
    ...judgeExpiries(expiries, context.deps.clock.now()),
    ...(await keyFindings(context, observed, signal)),
  ];
}

function managerFindings(observed: Observed): readonly Finding[] {
  const health = swarmHealth(observed);
  if (health.kind === "none" || health.kind === "healthy") return [];
  if (health.kind === "degraded" && !health.isShort && health.managers.silent.length === 0) return [];
  return [problem(`managers.${health.kind}`, "managers", healthLine(health) ?? "")];
}

/** Full disks and due reboots. The swarm remembers failed tasks long after their cause is gone, so `history` only tells which nodes to ask. */
async function hostFindingsOf(
  context: Context,
  observed: Observed,
  { history, visit }: Pick<HealthReading, "visit"> & { readonly history: readonly TaskDetails[] | undefined },
  signal: AbortSignal,
): Promise<{ readonly disks: readonly Finding[]; readonly stalled: readonly string[] }> {
  const { machines, timeoutMs = readingDeadlineMs, leaderNowMs = context.deps.clock.now() } = observed;
  const ready = new Set(machines.flatMap(({ node }) => (node?.status === "ready" ? node.id : [])));
  const waiting = (history ?? []).filter((task) => ready.has(task.nodeId) && isStuck(task, leaderNowMs));
  const stuck = [...new Set(waiting.map(({ nodeId }) => nodeId))].slice(0, maxAtOnce);
  const stalled: string[] = [];
  const full = history && new Set(history.flatMap(({ error, nodeId }) => (/no space left/i.test(error) ? nodeId : [])));
  // A task may run on without its data disk, so `status` waits for no symptom.
  const hasData = (name: string): boolean => sharesReads(observed) && diskMountsOf(context.spec, name).length > 0;
  const asked = machines.flatMap(({ name, machine, node }) =>
    machine && node?.status === "ready" && (!full || full.has(node.id) || stuck.includes(node.id) || hasData(name))
      ? [machine]
      : [],
  );
  const results = await mapBounded(asked, maxAtOnce, async (machine) => {
    const connection = await context.sessions.connect(machine, Math.max(timeoutMs, readingDeadlineMs), signal);
    const script = diskScript(connection, rebootLines + containerdLines(diskSeconds(connection)));
    const fields = await mustRunScript(connection, script, signal);
    if (fields.has("containerd")) stalled.push(machine.name);
    else await visit?.(machine);
    return { name: machine.name, disks: disksIn(fields), needsReboot: needsRebootIn(fields) };
  });
  signal.throwIfAborted();
  const others = sharesReads(observed) ? await readByStatus(context, observed, signal) : [];
  const read = results.map((result, index) =>
    result.status === "fulfilled" ? result.value : { name: asked[index]?.name ?? "", disks: [], needsReboot: false },
  );
  const found = read.flatMap(({ name, disks }) => judgeDisks(name, disks));
  return { disks: [...found, ...judgeReboots([...read, ...others])], stalled };
}

/** The answers of the hosts that `belt status` asks in any case: the managers, and those with belt's firewall. */
async function readByStatus(context: Context, observed: Observed, signal: AbortSignal) {
  const [{ readManagerHosts }, { readWalledHosts }] = await Promise.all([
    import("../../core/hosts/disk-risks.ts"),
    import("../../core/hosts/firewall/faults.ts"),
  ]);
  return (
    await Promise.all([readManagerHosts(context, observed, false, signal), readWalledHosts(context, observed, signal)])
  ).flat();
}
