import { type ClusterContext, machinesByName } from "../../core/context.ts";
import { type Loaded, loadState } from "../../core/hosts/load-state.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import type { Backup } from "../../state/bundle.ts";
import { countsOf, countsText, type SwarmCounts, without } from "../../swarm/inventory.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { Secret } from "../../util/secret.ts";

/** What a throwaway engine found in a backup. */
export interface BackupProof {
  /** Where the engine ran. */
  readonly machine: string;
  readonly counts: SwarmCounts;
  /** How long the proof took, in milliseconds. */
  readonly durationMs: number;
  /** The last thing that was made before the backup, if it is not in it. */
  readonly lacks?: string;
}

/**
 * Loads a backup on the first manager that can run a throwaway engine. No other machine is trusted with the swarm's secrets.
 *
 * @throws BeltError `swarm.damaged` if it does not load, or lacks secrets or configs that the swarm had.
 */
export async function proveBackup(
  context: ClusterContext,
  { id, swarm }: Backup,
  signal: AbortSignal,
): Promise<BackupProof | { readonly untried: string }> {
  if (id !== context.id)
    return { untried: `the backup is of a different cluster than the local cluster ${context.spec.name}` };
  const { clock } = context.deps;
  const archive = Buffer.from(swarm.archive, "base64");
  const unlockKeys = swarm.unlockKey === undefined ? [] : [new Secret(swarm.unlockKey)];
  const machines = await machinesByName(context, signal);
  let untried = "no manager is running";
  for (const { name, role } of context.spec.machines) {
    const machine = machines.get(name);
    if (role !== "manager" || machine?.state.kind !== "running") continue;
    const from = clock.elapsed();
    let loaded: Loaded;
    try {
      const connection = await context.sessions.connect(machine, readingDeadlineMs, signal);
      loaded = await loadState(connection, { archive, unlockKeys, clock }, signal);
    } catch (error) {
      signal.throwIfAborted();
      untried = messageOf(error);
      continue;
    }
    if ("fault" in loaded) throw damaged(`does not load in an engine on ${name}: ${loaded.fault}`);
    const lacks = without(swarm.stored ?? [], loaded.items);
    // A backup that no engine opened when it was made may lack the last change before it; see flushLogs.
    if (lacks.length > 1) throw damaged(`lacks ${countsText(countsOf(lacks))}, such as ${lacks[0]?.name}`);
    const proof = { machine: name, counts: countsOf(loaded.items), durationMs: Math.round(clock.elapsed() - from) };
    return lacks[0] ? { ...proof, lacks: `the ${lacks[0].kind} ${lacks[0].name}` } : proof;
  }
  return { untried };
}

function damaged(how: string): BeltError {
  return new BeltError("swarm.damaged", `the swarm's state in this backup ${how}`, {
    hint: "Make a new backup with belt backup, or try an older backup: belt backup ls",
  });
}
