import type { LiveCluster } from "../../core/context.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import { livingWatchers, readRecord } from "../../core/shared/record.ts";

/** Tells for which services a watcher may still add machines: one lives, is not paused, and has not said that it will not. */
export async function mayGrowFor(
  { spec, deps }: Pick<LiveCluster, "deps" | "spec">,
  managers: OpenSwarm,
  signal: AbortSignal,
): Promise<(service: string) => boolean> {
  if (!spec.extras?.length) return () => false;
  const [record, { nowMs = deps.clock.now() }] = await Promise.all([
    readRecord(managers, signal),
    managers.info(signal),
  ]);
  // One that is creating a machine sends no heartbeat meanwhile.
  const isAdding = Object.values(record.attempts).some(({ action, failure }) => action === "add" && !failure);
  const isAtWork = !record.pausedBy && livingWatchers(record, nowMs).length > 0;
  const isHindered = Object.keys(record.alerts).some((key) => /^(?:price|provider|hold .*)$/.test(key));
  return (service) => isAdding || (isAtWork && !isHindered && !(`growth ${service}` in record.alerts));
}
