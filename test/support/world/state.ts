import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { RecordSet } from "../../../src/providers/dns/dns.ts";
import type { Machine } from "../../../src/providers/provider.ts";
import type { Disk } from "../../../src/providers/resources/disk.ts";
import { advance } from "../swarm/advance.ts";
import { type Host, type Service, type Simulation, type Swarm, withSwarm } from "../swarm/state.ts";
import { deployed, type Replica, replicasOf } from "../swarm/workload.ts";
import type { TrafficTraits, WorldBalancer } from "./balancer.ts";

/** A machine of the world: what its provider keeps of it, and what happened on it. */
export interface WorldMachine extends Host {
  /** The part of its engine that starts no container until it is restarted. */
  readonly stuck?: "containerd" | "dockerd" | undefined;
  /** The signed proof of its host key. */
  readonly proof?: string | undefined;
  readonly machine: Machine;
  /** Whether its data disk cannot be unmounted. */
  readonly isDiskBusy?: boolean;
  /** The size beyond which the file system of its data disk does not grow. */
  readonly growsToGiB?: number;
  /** Whether nobody gets through to it from where belt runs, until it is restarted. */
  readonly isSilent?: boolean;
  /** When its private address gets onto an interface, unless it is restarted before. */
  readonly interfaceAtMs?: number;
  /** What its engine logs whenever it is started, if that fails because of its swarm state. */
  readonly damage?: string | undefined;
  readonly authorizedKeys: readonly string[];
  /** Whether it refuses keys that are not among these. */
  readonly checksKeys?: boolean;
  readonly configured: boolean;
  /** The installed version of the engine's package, unless it is {@link engines}' first. */
  readonly engine?: string;
  /** The other packages that apt would upgrade: the kernel, unless it says so. */
  readonly outdated?: readonly string[];
  /** Whether those are known to restart nothing. */
  readonly restartsNothing?: boolean;
  /** Whether updates wait for its first reboot. */
  readonly awaitsReboot?: boolean;
  /** The digest of the settings of the host that were applied last. */
  readonly settings?: string;
  /** Whether its kernel refuses all settings. */
  readonly isStubborn?: boolean;
  /** Who else recovers its swarm. */
  readonly claimedBy?: string;
  /** How often it was booted, unless it was never rebooted. */
  readonly boots?: number;
  /** Whether its engine does not start with other settings. */
  readonly isEngineBroken?: boolean;
  /** Whether its apt can install nothing. */
  readonly isAptBroken?: boolean;
  /** Its files that scripts wrote, by path, in base64. */
  readonly files?: Readonly<Record<string, string>>;
  /** What its engine was before a rollout. */
  readonly kept?: {
    readonly rollout: string;
    readonly label: string;
    readonly engine: string;
    readonly files: Readonly<Record<string, string>>;
  };
  /** The last file that was sent to it, in base64. */
  readonly upload?: string;
  /** What an engine makes of its own swarm state, unless that is the leader's: why it does not load, or the secrets that it finds. */
  readonly ownState?: { readonly fault: string } | { readonly secrets: readonly string[] } | undefined;
  /** Whether its disk has no room for a throwaway engine. */
  readonly isDiskFull?: boolean;
  /** Whether a copy of its swarm's state lies beside that. */
  readonly hasCopy?: boolean;
  /** The state of a swarm that was put on it, and when that was copied. */
  readonly restored?: { readonly at: string; readonly copy: SwarmCopy };
  /** What its engine lists beside the containers and volumes of its tasks, in the words of the API. */
  readonly containers?: readonly object[];
  readonly volumes?: readonly object[];
  /** The images in its engine; all, if not given. */
  readonly images?: readonly string[];
  /** What registries answer its engine: `found`, or the text of an error. They are out of reach if not given. */
  readonly registry?: string;
  /** Its paths that exist. One without a size has no file; one of size `slow` is too large to measure. */
  readonly paths?: Readonly<
    Record<
      string,
      {
        readonly type?: string;
        readonly disk?: string;
        readonly kiB?: number | "slow";
        readonly written?: number;
        readonly created?: number;
      }
    >
  >;
}

/** The versions of the engine's package that apt knows on all machines. */
export const engines = ["26.1.5+dfsg1-9", "26.1.9+dfsg1-9"] as const;

/** A manager's state on its disk. Here it is the swarm as the world keeps it, in place of certificates and a Raft log. */
export interface SwarmCopy {
  readonly nodeId: string;
  readonly swarmId: string;
  readonly swarm: Swarm;
}

/** Everything outside of belt, as it stands on the disk: it outlives every belt that acts on it. */
export interface World extends Simulation {
  readonly machines: Readonly<Record<string, WorldMachine>>;
  /** The private address that each name was last given. */
  readonly leases?: Readonly<Record<string, string>>;
  readonly shared: readonly string[];
  /** What hosts report of their networks, by machine name, also for those that are yet to be made: `link`, `route`, `client`, `dns`. */
  readonly networks?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** What the swarm runs, in short. A change that sets this or the next deploys it, in place of all that ran. */
  readonly tasks: readonly Replica[];
  /** The swarm's services, by id. */
  readonly services: Readonly<Record<string, Service>>;
  /** Where engines come from, if not all images have the usual one. Versions are as Docker counts them. */
  readonly archives?: { readonly image?: string; readonly distro: string; readonly docker: readonly string[] };
  /** The size of the newest Raft snapshot on each manager. */
  readonly snapshotBytes?: number;
  readonly encryptedNetworks?: readonly string[];
  readonly balancer?: WorldBalancer | undefined;
  readonly records?: readonly RecordSet[];
  readonly traffic?: TrafficTraits;
  /** The names of the swarm's secrets. */
  readonly secrets?: readonly string[];
  /** Every change that took effect, in order: `create node1`, `join node1`, … */
  readonly ledger: readonly string[];
  readonly disks?: readonly Disk[];
  /** Every call that only looked, by its kind. */
  readonly looks: Readonly<Record<string, number>>;
  /** Whether managers without a leader do not know that yet, and let reads wait for it. */
  readonly hasJustLostLeader?: boolean;
  /** Whether swarms take the lock of every command. Otherwise that of the most common ones is only in the folder, which saves calls. */
  readonly hasSwarmLabels?: boolean;
}

const empty: World = { nowMs: 0, machines: {}, swarms: {}, shared: [], tasks: [], services: {}, ledger: [], looks: {} };

/** The worlds that only this process acts on, by their folders: there are ten changes to a call, and disks are slow. */
const held = new Map<string, World>();

/** Keeps a world in memory until this is disposed; then it is on the disk again. */
export function holdWorld(folder: string): Disposable {
  if (held.has(folder)) return { [Symbol.dispose]: () => {} };
  held.set(folder, readWorld(folder));
  return {
    [Symbol.dispose]: () => {
      saveWorld(folder);
      held.delete(folder);
    },
  };
}

/** Keeps a new world in memory alone, under a name in place of a folder, until {@link dropWorld}. */
export function keepWorld(name: string, world: Partial<World>): void {
  held.set(name, { ...empty, ...world });
}

export function dropWorld(name: string): void {
  held.delete(name);
}

/** Writes a world that is in memory to the disk, for whoever looks there. */
export function saveWorld(folder: string): void {
  const world = held.get(folder);
  if (world) writeFileSync(fileOf(folder), JSON.stringify(world));
}

/** The world as it is now. */
export function readWorld(folder: string): World {
  const world = held.get(folder);
  if (world) return world;
  const file = fileOf(folder);
  return existsSync(file) ? { ...empty, ...JSON.parse(readFileSync(file, "utf8")) } : empty;
}

/** Changes the world at one stroke: a process that is killed has changed it wholly or not at all. */
export function changeWorld(folder: string, change: (world: World) => Partial<World>): void {
  const before = readWorld(folder);
  const { nowMs, ...changed } = { ...before, ...change(before) };
  const world = advance(withWorkload({ ...changed, nowMs: before.nowMs }, before), nowMs);
  const [, swarm] = newestSwarm(world) ?? [];
  const isSame = swarm?.tasks === newestSwarm(before)?.[1].tasks;
  const tasks = isSame && world.tasks === before.tasks ? world.tasks : swarm ? replicasOf(swarm) : [];
  putWorld(folder, { ...world, tasks, services: swarm?.services ?? {} });
}

function withWorkload(world: World, before: World): World {
  const { tasks, services, nowMs } = world;
  const [id, swarm] = newestSwarm(world) ?? [];
  if (!id || !swarm || (tasks === before.tasks && services === before.services)) return world;
  return withSwarm(world, id, deployed(swarm, tasks, services, nowMs));
}

function newestSwarm({ swarms }: World): readonly [string, Swarm] | undefined {
  return Object.entries(swarms).at(-1);
}

function putWorld(folder: string, world: World): void {
  if (held.has(folder)) {
    held.set(folder, world);
    return;
  }
  const file = fileOf(folder);
  writeFileSync(`${file}.new`, JSON.stringify(world));
  renameSync(`${file}.new`, file);
}

function fileOf(folder: string): string {
  return path.join(folder, "world.json");
}

/** Notes that somebody looked at something. */
export function countLook(folder: string, kind: string): void {
  const world = readWorld(folder);
  putWorld(folder, { ...world, looks: { ...world.looks, [kind]: (world.looks[kind] ?? 0) + 1 } });
}

/** What a world is surrounded by: its time, and who watches each call of belt on it. */
export interface Around {
  /** Whether belt runs on one of the machines. SSH then reaches only private addresses, and otherwise only public ones. */
  readonly isInside?: boolean;
  /** Milliseconds since the epoch. */
  readonly now: () => number;
  /** Is told of each call: before it takes effect, and once it has, before it is answered. */
  readonly watch?: (moment: "before" | "after", call: string) => void;
}

/** One call on the world: time has moved on, it takes effect, it is answered. */
export async function handled<T>(
  folder: string,
  around: Around,
  call: string,
  effect: () => T | Promise<T>,
): Promise<T> {
  const nowMs = around.now();
  if (nowMs > readWorld(folder).nowMs) changeWorld(folder, () => ({ nowMs }));
  around.watch?.("before", call);
  try {
    return await effect();
  } finally {
    around.watch?.("after", call);
  }
}
