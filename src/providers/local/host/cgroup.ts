import path from "node:path";
import { poll } from "../../../util/async/wait.ts";
import { BeltError } from "../../../util/errors.ts";
import { foldersIn, makeFolder, readTextIfThere } from "../../../util/fs/files.ts";
import { removeEmptyFolder, writeValue } from "../../../util/fs/host-files.ts";
import { sendSignal } from "../../../util/process/signals.ts";
import type { Size } from "../../size.ts";
import type { Host } from "./host.ts";

/** One mounted cgroup hierarchy. */
export interface Hierarchy {
  readonly at: string;
  readonly version: 1 | 2;
  /** Version 1 only: the controllers that the mount's options name. */
  readonly controllers: readonly string[];
}

/** How this host groups processes: version 1 (with or without an empty version 2 tree), or version 2 only. */
export interface Cgroups {
  readonly version: 1 | 2;
  readonly hierarchies: readonly Hierarchy[];
}

/** The group above all machines' groups, in every hierarchy. */
const parent = "beltkit";
const cpuPeriodMicros = 100_000;
const v2Controllers = ["cpu", "cpuset", "io", "memory", "pids"];

/** Reads `/proc/self/mounts`; `undefined` if no cgroup hierarchy is mounted. Source: proc(5), cgroups(7). */
export function parseCgroups(mounts: string): Cgroups | undefined {
  const hierarchies = mounts.split("\n").flatMap((line): Hierarchy[] => {
    const [, at = "", type = "", options = ""] = line.split(" ");
    if (type === "cgroup2") return [{ at, version: 2, controllers: [] }];
    return type === "cgroup" ? [{ at, version: 1, controllers: options.split(",") }] : [];
  });
  if (hierarchies.length === 0) return undefined;
  return { version: hierarchies.some((one) => one.version === 1) ? 1 : 2, hierarchies };
}

/** How this host groups processes. @throws BeltError `provider.requirements` if no hierarchy is mounted. */
export async function hostCgroups(): Promise<Cgroups> {
  const cgroups = parseCgroups((await readTextIfThere("/proc/self/mounts")) ?? "");
  if (cgroups) return cgroups;
  throw new BeltError("provider.requirements", "no cgroup hierarchy is mounted on this host", {
    hint: "Mount one with: mount -t cgroup2 none /sys/fs/cgroup",
  });
}

/** The folders in which a machine's supervisor registers. With version 2 that is a leaf, as only leaves hold processes. */
export function entryFolders(cgroups: Cgroups, id: string): readonly string[] {
  return machineFolders(cgroups, id).map((folder) =>
    cgroups.version === 2 ? path.join(folder, "supervisor") : folder,
  );
}

/** The version 2 folder in which each run of a machine has its own group; `undefined` with version 1. */
export function runsFolder(cgroups: Cgroups, id: string): string | undefined {
  return cgroups.version === 2 ? machineFolders(cgroups, id)[0] : undefined;
}

/** Creates a machine's groups, with its limits. */
export async function makeCgroup(cgroups: Cgroups, id: string, size: Size): Promise<void> {
  for (const hierarchy of cgroups.hierarchies) {
    const above = path.join(hierarchy.at, parent);
    await makeFolder(above);
    if (cgroups.version === 2) await delegate([hierarchy.at, above]);
    if (hierarchy.controllers.includes("cpuset")) await openCpuset(hierarchy.at, above);
    await makeFolder(path.join(above, id));
  }
  await limitCgroup(cgroups, id, size);
  for (const folder of entryFolders(cgroups, id)) await makeFolder(folder);
}

/** Changes the limits of a machine's groups, also while it runs; limits that are no longer set are removed. */
export async function limitCgroup(cgroups: Cgroups, id: string, size: Size): Promise<void> {
  for (const hierarchy of cgroups.hierarchies)
    for (const [file, value] of limits(cgroups, hierarchy, size))
      await writeValue(path.join(hierarchy.at, parent, id, file), value);
}

/**
 * The memory of a machine that the kernel cannot free by dropping caches, in bytes. Source: cgroup-v2, memory.stat; cgroup-v1,
 * memory.
 */
export async function pinnedBytes(cgroups: Cgroups, id: string): Promise<number> {
  const text = (await readTextIfThere(path.join(folderOf(cgroups, id, "memory"), "memory.stat"))) ?? "";
  const pinned = cgroups.version === 1 ? /^total_(?:rss|shmem) (\d+)$/gm : /^(?:anon|shmem) (\d+)$/gm;
  return [...text.matchAll(pinned)].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

/** Whether any process runs in a machine's group. */
export async function isOccupied(cgroups: Cgroups, id: string): Promise<boolean> {
  const folder = leadingFolder(cgroups, id);
  if (cgroups.version === 1) return ((await readTextIfThere(path.join(folder, "cgroup.procs"))) ?? "") !== "";
  return /^populated 1$/m.test((await readTextIfThere(path.join(folder, "cgroup.events"))) ?? "");
}

/** The ids of all processes of a machine, at every depth. */
export async function processesIn(cgroups: Cgroups, id: string): Promise<readonly number[]> {
  return await processesBelow(leadingFolder(cgroups, id));
}

/** Kills everything in a machine's group, and waits until it is gone. @throws BeltError `machine.failed` if processes remain. */
export async function killCgroup(host: Host, cgroups: Cgroups, id: string, signal: AbortSignal): Promise<void> {
  const isEmpty = await poll(
    host,
    { ms: 20_000, everyMs: 10, what: `processes of the machine ${id} are still running` },
    signal,
    async () => {
      const pids = await processesIn(cgroups, id);
      for (const pid of pids) sendSignal(pid, "SIGKILL");
      if (pids.length > 0 && cgroups.version === 1) await thaw(folderOf(cgroups, id, "freezer"));
      return pids.length === 0;
    },
  );
  if (isEmpty) return;
  throw new BeltError("machine.failed", `processes of the machine ${id} do not exit, even when killed`, {
    hint: "They are blocked in the kernel, usually on disk I/O. Try again later.",
    retryable: true,
  });
}

/** Removes a machine's groups, if they still exist. */
export async function removeCgroup(cgroups: Cgroups, id: string): Promise<void> {
  for (const folder of machineFolders(cgroups, id)) await removeTree(folder);
}

/** Removes the parent group of all machines, if it is empty. */
export async function removeParentCgroup(cgroups: Cgroups): Promise<void> {
  for (const { at } of cgroups.hierarchies) {
    const folder = path.join(at, parent);
    if ((await foldersIn(folder)).length === 0) await removeEmptyFolder(folder);
  }
}

function machineFolders(cgroups: Cgroups, id: string): readonly string[] {
  return cgroups.hierarchies.map(({ at }) => path.join(at, parent, id));
}

/** The hierarchy used to find the processes in a group: every process is in the same group in each of them. */
function leadingFolder(cgroups: Cgroups, id: string): string {
  return folderOf(cgroups, id, "pids");
}

/** A machine's group in the hierarchy with a controller, or in the first one. */
function folderOf({ hierarchies }: Cgroups, id: string, controller: string): string {
  const found = hierarchies.find(({ controllers }) => controllers.includes(controller)) ?? hierarchies[0];
  return path.join(found?.at ?? "", parent, id);
}

async function processesBelow(folder: string): Promise<readonly number[]> {
  const own = ((await readGone(path.join(folder, "cgroup.procs"))) ?? "").split("\n").filter(Boolean).map(Number);
  const below = await Promise.all((await foldersIn(folder)).map((name) => processesBelow(path.join(folder, name))));
  return [...own, ...below.flat()];
}

/** With version 1, the processes of a paused container get no signal, not even SIGKILL. */
async function thaw(folder: string): Promise<void> {
  const state = path.join(folder, "freezer.state");
  if ((await readGone(state))?.startsWith("FR")) await writeValue(state, "THAWED");
  for (const name of await foldersIn(folder)) await thaw(path.join(folder, name));
}

/** A group that is removed while being read returns ENODEV. */
async function readGone(file: string): Promise<string | undefined> {
  try {
    return await readTextIfThere(file);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENODEV") return undefined;
    throw error;
  }
}

async function removeTree(folder: string): Promise<void> {
  for (const name of await foldersIn(folder)) await removeTree(path.join(folder, name));
  await removeEmptyFolder(folder);
}

/** A new version 1 cpuset has no processor and no memory, and accepts no process, until its parent's are copied into it. */
async function openCpuset(at: string, above: string): Promise<void> {
  for (const file of ["cpuset.cpus", "cpuset.mems"])
    await writeValue(path.join(above, file), (await readTextIfThere(path.join(at, file))) ?? "");
  await writeValue(path.join(above, "cgroup.clone_children"), "1");
}

/** Delegates the controllers that the host has to the groups below. */
async function delegate(folders: readonly string[]): Promise<void> {
  for (const folder of folders) {
    const there = ((await readTextIfThere(path.join(folder, "cgroup.controllers"))) ?? "").trim().split(" ");
    const desired = v2Controllers.filter((name) => there.includes(name)).map((name) => `+${name}`);
    if (desired.length > 0) await writeValue(path.join(folder, "cgroup.subtree_control"), desired.join(" "));
  }
}

function limits(cgroups: Cgroups, hierarchy: Hierarchy, size: Size): readonly (readonly [string, string])[] {
  const quota = size.cpus === undefined ? undefined : Math.round(size.cpus * cpuPeriodMicros);
  const none = cgroups.version === 2 ? "max" : "-1";
  const has = (controller: string): boolean => cgroups.version === 2 || hierarchy.controllers.includes(controller);
  const memory = cgroups.version === 2 ? "memory.max" : "memory.limit_in_bytes";
  return [
    ...(has("memory") ? [[memory, size.memoryBytes === undefined ? none : String(size.memoryBytes)] as const] : []),
    ...(has("cpu") ? cpuLimit(cgroups.version, quota === undefined ? none : String(quota)) : []),
  ];
}

function cpuLimit(version: 1 | 2, quota: string): readonly (readonly [string, string])[] {
  if (version === 2) return [["cpu.max", `${quota} ${cpuPeriodMicros}`]];
  return [
    ["cpu.cfs_period_us", String(cpuPeriodMicros)],
    ["cpu.cfs_quota_us", quota],
  ];
}
