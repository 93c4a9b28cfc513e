import { type ClusterContext, reach } from "../core/context.ts";
import { mayKeepData } from "../core/data/holdings.ts";
import type { Picture } from "../core/health/picture.ts";
import { machinesIn, type Observed } from "../core/observe/observed.ts";
import { readOnce } from "../core/observe/shared-reads.ts";
import { coverageFindings } from "../ops/volumes/backup/coverage.ts";
import { verificationFindings } from "../ops/volumes/backup/verified.ts";
import { readVolumeRecord } from "../ops/volumes/record.ts";
import { machineNameOf } from "../swarm/machine-name.ts";
import { listServices } from "../swarm/stacks/live.ts";
import { withDeadline } from "../util/async/deadline.ts";
import { messageOf } from "../util/errors.ts";
import { belt, type Finding, unknown, warning } from "../util/finding.ts";

interface Asking {
  readonly observed: Observed;
  readonly picture: Promise<Picture>;
  readonly timeoutMs: number;
  /** How late a backup may be, as a factor of the time between two. */
  readonly grace: number;
}

/** What is wrong with the backups of volumes: they are late, leave data out, or have collapsed. */
export async function volumeBackupFindings(
  context: ClusterContext,
  { observed, picture, timeoutMs, grace }: Asking,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { everyMs } = context.spec.backup?.volumes ?? {};
  const manager = machinesIn(observed).get(observed.by ?? "");
  if (!manager) return [];
  const fix = belt("volume backup");
  const late = { ms: timeoutMs, what: "no answer", patienceMs: () => context.sessions.patienceMs([manager]) };
  const { judged, tasks } = (await picture).services;
  const hasData = judged.some(({ service }) => service.hasDump || mayKeepData(service));
  try {
    const [record, listed] = await withDeadline(late, context.deps.clock, signal, async (inner) => {
      const { engine, calls } = await reach(context, manager, inner);
      return await Promise.all([
        readOnce(observed, "volumes", () => readVolumeRecord(engine, inner)),
        hasData ? listServices(calls, {}, inner) : [],
      ]);
    });
    const byId = new Map(listed.map((service) => [service.id, service]));
    const names = new Map(observed.nodes?.map((node) => [node.id, machineNameOf(node)]));
    const services = judged
      .filter(({ service }) => !service.isBackupOff)
      .map(({ service: { id, name }, running }) => {
        const machines = tasks.get(id)?.flatMap(({ isEnding, nodeId }) => (!isEnding && names.get(nodeId)) || []);
        const { spec = {}, updatedMs } = byId.get(id) ?? {};
        return { name, spec, updatedMs, machines: [...new Set(machines)], running };
      });
    const gaps = [...coverageFindings(context.spec, services, record), ...verificationFindings(context, record)];
    const { backedUpAt } = record;
    if (everyMs === undefined) return gaps;
    if (backedUpAt === undefined)
      return [
        warning("backup.volumes-missing", "volumes", "no backup of all volumes has passed yet", fix),
        ...gaps.filter(({ code }) => code !== "backup.volumes-pending" || record.backups.length > 0),
      ];
    const isLate = context.deps.clock.now() - Date.parse(backedUpAt) > everyMs * grace;
    const message = `the last backup of all volumes is from ${backedUpAt.slice(0, 19)}Z`;
    return isLate ? [warning("backup.volumes-overdue", "volumes", message, fix), ...gaps] : gaps;
  } catch (error) {
    signal.throwIfAborted();
    const message = `cannot tell how old the backups of volumes are: ${messageOf(error)}`;
    return [(everyMs === undefined ? warning : unknown)("backup.unknown", "volumes", message, fix)];
  }
}
