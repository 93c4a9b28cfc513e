import type { Machine } from "../machine.ts";
import type { PlannedMachine } from "../provider-spec.ts";
import type { ResourcePrice, ResourceProblem } from "./resource.ts";

/** What identifies a disk: it belongs to a machine's name in one cluster, whichever machine has that name. */
export interface DiskOwner {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly machine: string;
  /** Its key under `disks` in the cluster file: at most 15 lowercase letters and digits. */
  readonly name: string;
}

/** A disk that beltkit made. */
export interface Disk extends DiskOwner {
  /** The provider's own id. */
  readonly id: string;
  readonly sizeGiB: number;
  /** Where a machine must be to get it, spelled as {@link Machine.region} and {@link Machine.zone}. */
  readonly region: string;
  readonly zone?: string | undefined;
  /** The {@link Machine.id} of what holds it, also while it is being attached or detached. That may be somebody else's machine. */
  readonly attachedTo: string | undefined;
  /** The UUID of its file system, which was chosen before the disk was made. */
  readonly uuid: string;
  /** Whether it still bears the mark "new". No other disk is ever formatted. */
  readonly isNew: boolean;
  /** Whether its unwritten blocks read as noise instead of zeros, as those of an encrypted volume do. */
  readonly readsAsNoise?: boolean;
  /** Why it can neither grow nor leave its machine until somebody repairs it, if that is so. */
  readonly fault?: { readonly message: string; readonly hint: string };
}

/** A disk that the cluster file asks for. */
export interface DiskWish {
  readonly planned: PlannedMachine;
  readonly name: string;
  readonly sizeGiB: number;
}

/** One make of disk. Every method that changes something is idempotent, and resolves when the change is in effect. */
export interface DiskDriver {
  /** The disks of all clusters of this name, also of those that are gone. A list that cannot be read is an error. */
  list(clusterName: string, signal: AbortSignal): Promise<readonly Disk[]>;
  /** Why these disks cannot be made, such as their size or their number on one machine. Changes nothing. */
  check(wishes: readonly DiskWish[], signal: AbortSignal): Promise<readonly ResourceProblem[]>;
  /** What so many GiB cost; `undefined` if disks are free. */
  price(sizeGiB: number, signal: AbortSignal): Promise<ResourcePrice | undefined>;
  /** Makes a blank, detached disk with the mark "new" where this machine is. A lost reply makes no twin. */
  create(disk: DiskOwner & Pick<Disk, "sizeGiB" | "uuid">, beside: Machine, signal: AbortSignal): Promise<Disk>;
  /**
   * Refuses a disk that another machine holds.
   *
   * @returns the paths by which the machine may find this disk and no other, the likeliest first.
   */
  attach(disk: Disk, machine: Machine, signal: AbortSignal): Promise<readonly string[]>;
  /** Detaches it from `disk.attachedTo` alone, and never by force. */
  detach(disk: Disk, signal: AbortSignal): Promise<void>;
  /** Removes the mark "new". */
  markUsed(disk: Disk, signal: AbortSignal): Promise<void>;
  grow(disk: Disk, sizeGiB: number, signal: AbortSignal): Promise<void>;
  /** Deletes a disk with its data; refuses one that is attached. Neither a machine's removal nor a cluster's may delete a disk. */
  remove(disk: Disk, signal: AbortSignal): Promise<void>;
  /** The options of a machine, changed so that it is made where this disk is, and falls back to no other place. */
  placeBeside(disk: Disk, options: unknown): unknown;
}
