import type { LiveCluster } from "../../core/context.ts";
import { readKnownManagers, readNodeCertificate } from "../../core/hosts/swarm-state.ts";
import type { Machine } from "../../providers/provider.ts";
import { hostIn } from "../../swarm/ports.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";

/** How long a worker may take to answer, in milliseconds, and how many are asked at a time. */
const asking = { ms: 10_000, atOnce: 32 };

/**
 * The workers of the cluster file that have been promoted, by their own certificates or by the managers that the others know. Their
 * disks are asked: an engine may be locked, or wait for a leader.
 */
export async function promotedWorkers(
  { deps, journal, sessions, spec }: LiveCluster,
  machines: ReadonlyMap<string, Machine>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const workers = spec.machines.flatMap(({ name, role }) => (role === "worker" && machines.get(name)) || []);
  const ask = async (machine: Machine, inner: AbortSignal): Promise<readonly Machine[]> => {
    const connection = await sessions.connect(machine, asking.ms, inner);
    const { managers, rootFolder } = await readKnownManagers(connection, inner);
    const certificate = await readNodeCertificate(connection, rootFolder, inner);
    if (!certificate || certificate.swarmId !== journal.state.swarmId) return [];
    const hosts: readonly (string | undefined)[] = managers.map(hostIn);
    const known = workers.filter((one) => hosts.includes(one.privateAddress) || hosts.includes(one.publicAddress));
    return certificate.isManager ? [machine, ...known] : known;
  };
  const running = workers.filter(({ state }) => state.kind === "running");
  const answers = await mapBounded(running, asking.atOnce, (machine) =>
    withDeadline({ ms: asking.ms, what: `${machine.name} did not answer` }, deps.clock, signal, (inner) =>
      ask(machine, inner),
    ),
  );
  signal.throwIfAborted();
  return [...new Set(answers.flatMap((one) => (one.status === "fulfilled" ? one.value.map(({ name }) => name) : [])))];
}
