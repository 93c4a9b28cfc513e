import type { ClusterSpec, NodeSpec } from "../config/types.ts";
import type { Machine } from "../providers/provider.ts";
import type { KnownHosts } from "../ssh/known-hosts.ts";
import type { Dependencies, SpecSource } from "../state/dependencies.ts";
import type { BeltEvent } from "../state/events.ts";
import type { ClusterFolder, Home } from "../state/home/home.ts";
import type { Journal } from "../state/journal/journal.ts";
import type { Given } from "../state/journal/state.ts";
import type { Keyring } from "../state/keys/keyring.ts";
import type { ClusterKeys } from "../state/keys/keys.ts";
import type { UnlockKeys } from "../state/keys/unlock-keys.ts";
import type { Vault } from "../state/keys/vault.ts";
import type { HeldLock } from "../state/lock/cluster-lock.ts";
import type { MachineName } from "../util/names.ts";
import type { Fleet } from "./fleet.ts";
import { settleDefaults } from "./kept-defaults.ts";
import type { Session, Sessions } from "./sessions.ts";

/** Everything that operations share about one open cluster. Most take only a part of it: see the types below. */
export interface ClusterContext {
  readonly deps: Dependencies;
  readonly id: string;
  readonly spec: ClusterSpec;
  readonly source: SpecSource;
  /** The `--set` values and variables that the file was read with. */
  readonly given: Given;
  /** The error from reading the cluster file. If set, `spec` is the journal's copy of the last applied file. */
  readonly stale: Error | undefined;
  readonly home: Home;
  readonly folder: ClusterFolder;
  readonly journal: Journal;
  /** The cluster's private key files, which may be encrypted. */
  readonly vault: Vault;
  /** The keys that unlock the managers of an autolocked swarm after a restart. */
  readonly unlockKeys: UnlockKeys;
  /** The current and the replaced keys, and the record of rotations. */
  readonly keyring: Keyring;
  /** Finishes rotations on the machines that a command has reached; called under the lock, after the command's work. */
  readonly catchUp: (context: this, signal: AbortSignal) => Promise<void>;
  /** The cluster's keys; created at first use if there are none. */
  readonly keys: () => Promise<ClusterKeys>;
  /** The public keys that may log in on every machine: the cluster's own, then the operators'. */
  readonly authorizedKeys: () => Promise<readonly string[]>;
  /** Only the operators' public keys. Unlike `authorizedKeys`, this creates no key. @throws BeltError `usage.invalid` */
  readonly operatorsKeys: () => Promise<readonly string[]>;
  /** The pinned host keys of machines, by machine name. */
  readonly knownHosts: KnownHosts;
  /** The cluster's providers. */
  readonly fleet: Fleet;
  /** The SSH connections, one per machine. */
  readonly sessions: Sessions;
  readonly lock: HeldLock;
  /** Called right before a machine joins the swarm; throws to prevent the join. */
  readonly beforeJoin?: (machine: NodeSpec, session: Session, signal: AbortSignal) => Promise<void>;
}

/** The context for querying machines and their engines. */
export type EngineContext = Pick<ClusterContext, "deps" | "sessions">;

/** The context for querying the swarm through the managers named in the cluster file. */
export type SwarmContext = EngineContext & Pick<ClusterContext, "journal" | "keyring" | "spec">;

/** The context for changing the swarm through a manager: under the cluster's lock, and recorded in the journal. */
export type SwarmChanger = SwarmContext & Pick<ClusterContext, "journal" | "lock" | "unlockKeys">;

/** The context for observing and changing both the swarm and the machines at their providers. */
export type LiveCluster = SwarmChanger & Pick<ClusterContext, "fleet" | "id" | "knownHosts">;

/** The context for turning the machines of the cluster file into requests to their providers. */
export type ProviderScope = Pick<ClusterContext, "authorizedKeys" | "deps" | "fleet" | "id" | "journal" | "spec">;

/** The context for issuing the certificates of hosts and computing their expected settings. */
export type HostKeeper = Pick<ClusterContext, "folder" | "keyring" | "keys" | "vault">;

/** An event without its time, which is added when it is emitted. */
export type Happening = BeltEvent extends infer E ? (E extends { at: number } ? Omit<E, "at"> : never) : never;

/** Emits an event. */
export function emit(context: Pick<ClusterContext, "deps">, event: Happening): void {
  context.deps.emit({ ...event, at: context.deps.clock.now() });
}

/** The names of the cluster's providers. */
export function providerNames(spec: ClusterSpec): readonly string[] {
  return [...new Set([spec.provider, ...spec.machines.map((machine) => machine.provider)])];
}

/** Whether the cluster file has `disks`, or had them. No other cluster asks for disks, or loads their code. */
export function mayHaveDisks({ spec, journal }: Pick<ClusterContext, "journal" | "spec">): boolean {
  return spec.hasDisks ?? journal.state.places.values().some((place) => "key" in place && place.key === "disks");
}

/** Whether a machine's provider can switch it off and on. That of existing hosts cannot. */
export async function hasPowerSwitch({ fleet }: Pick<ClusterContext, "fleet">, machine: Machine): Promise<boolean> {
  return (await fleet.open(machine.provider)).provider.power !== undefined;
}

/** All existing machines of the cluster by name, as their providers list them. Also settles the cluster's provider defaults. */
export async function machinesByName(
  context: Pick<ClusterContext, "fleet" | "journal" | "spec" | "id">,
  signal: AbortSignal,
): Promise<ReadonlyMap<MachineName, Machine>> {
  const machines = await context.fleet.list(providerNames(context.spec), context.id, signal);
  settleDefaults(context, machines);
  // A machine that had no data when it was stopped may have some now, if someone else has started it.
  for (const { name, state } of machines)
    if (state.kind === "running" && context.journal.state.emptyStops.has(name))
      context.journal.assume({ kind: "met", machine: name });
  context.fleet.lastList = new Map(machines.map((machine) => [machine.name, machine]));
  return context.fleet.lastList;
}

/** How long to wait for a running machine to answer; a booting machine gets {@link bootDeadlineMs}. */
export const answerDeadlineMs = 20_000;

/** How long a machine may take from power on to a working SSH login. */
export const bootDeadlineMs = 180_000;

/** Opens a session with a machine that should be running. */
export function reach(
  context: Pick<ClusterContext, "sessions">,
  machine: Machine,
  signal: AbortSignal,
  deadlineMs: number = answerDeadlineMs,
): Promise<Session> {
  return context.sessions.open(machine, deadlineMs, signal);
}

/**
 * Returns the context if its cluster file could be read: changes must follow the file, not the journal's copy.
 *
 * @throws the error of reading the file
 */
export function requireFresh<Context extends Pick<ClusterContext, "stale">>(context: Context): Context {
  if (context.stale) throw context.stale;
  return context;
}
