import { type ClusterContext, emit, type SwarmContext } from "../../core/context.ts";
import type { Leader } from "../../core/observe/leader.ts";
import { querySwarm, readingDeadlineMs, type SwarmAnswer } from "../../core/observe/query-swarm.ts";
import { describeChange, settingsToChange } from "../../core/plan/swarm-settings.ts";
import type { Machine } from "../../providers/provider.ts";
import type { SwarmObject, SwarmSettings } from "../../swarm/engine.ts";
import { defaultDataPathPort } from "../../swarm/ports.ts";
import { onlyCopy, rememberUnlockKey } from "./unlock.ts";

/**
 * Reads the settings of the swarm that the machines form, or were found in, before anything is changed. The journal keeps the
 * port of its overlay traffic, so that no firewall closes it.
 *
 * @param answer what the cluster's own swarm answered; absent if none is known.
 */
export async function learnSwarm(
  context: SwarmContext & Pick<ClusterContext, "journal">,
  { machines, answer }: { readonly machines: ReadonlyMap<string, Machine>; readonly answer: SwarmAnswer | undefined },
  signal: AbortSignal,
): Promise<SwarmSettings | undefined> {
  const { spec, journal } = context;
  const mayBeFound = spec.firewall !== undefined && journal.state.swarmId === undefined && machines.size > 0;
  const found = answer ?? (mayBeFound ? await querySwarm(context, machines, signal, readingDeadlineMs) : undefined);
  if (found?.kind !== "answered") return undefined;
  const { settings } = found.swarm;
  await remember(context, settings);
  return settings;
}

async function remember(
  { journal }: Pick<ClusterContext, "journal">,
  { dataPathPort: port }: SwarmSettings,
): Promise<void> {
  if ((journal.state.dataPathPort ?? defaultDataPathPort) !== port) await journal.record({ kind: "data-path", port });
}

/**
 * Changes what the file sets and a running swarm can change, and reports it in a note.
 *
 * @returns the swarm as it was before.
 */
export async function keepSwarmSettings(
  context: Pick<ClusterContext, "deps" | "journal" | "spec" | "unlockKeys">,
  { name, managers }: Leader,
  signal: AbortSignal,
  mayChange = true,
): Promise<{ readonly swarm: SwarmObject; readonly isChanged: boolean }> {
  const swarm = await managers.swarm.inspect(signal);
  const { settings } = swarm;
  await remember(context, settings);
  const change = mayChange ? settingsToChange(context.spec.swarm, settings) : {};
  const changes = describeChange(settings, change);
  if (changes.length > 0) await context.journal.around("update", name, () => managers.swarm.configure(change, signal));
  if (change.autolock ?? settings.autolock) await rememberUnlockKey(context, managers, signal);
  if (changes.length === 0) return { swarm, isChanged: false };
  emit(context, { event: "note", message: `changed the swarm's settings: ${changes.join("; ")}` });
  if (change.autolock) emit(context, { event: "note", message: onlyCopy });
  return { swarm, isChanged: true };
}
