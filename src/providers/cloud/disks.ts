import { z } from "zod";
import { Mutex } from "../../util/async/concurrency.ts";
import { type Waiter, waitFor } from "../../util/async/wait.ts";
import { digest } from "../../util/digest.ts";
import { BeltError, isBeltError } from "../../util/errors.ts";
import type { Machine, PlannedMachine } from "../provider.ts";
import type { Disk, DiskDriver, DiskOwner, DiskWish } from "../resources/disk.ts";
import type { ResourceProblem } from "../resources/resource.ts";

type Labels = Readonly<Record<string, string>>;

/** Clouds price disks by the month; this is an average one. */
export const hoursPerMonth = 730;

/** A disk to be made. */
export type DiskOrder = Parameters<DiskDriver["create"]>[0];

/** A block device as a cloud shows it, whoever made it. */
export interface CloudDisk
  extends Pick<Disk, "id" | "sizeGiB" | "region" | "zone" | "attachedTo" | "readsAsNoise" | "fault"> {
  /** All its labels or tags, among them those of {@link diskLabels} if beltkit made it. */
  readonly labels: Labels;
  /** Whether the cloud shows that it is still working on the disk. */
  readonly isBusy: boolean;
  /** Its paths on the machine that holds it. */
  readonly devices: readonly string[];
}

/** One cloud's calls for disks. They need not check anything first, be idempotent, or wait for their effect. */
export interface DiskApi extends Pick<DiskDriver, "price" | "placeBeside"> {
  /** The cloud's name in messages. */
  readonly name: string;
  readonly sizes: { readonly leastGiB: number; readonly mostGiB: number };
  /** Whether a disk is busy as soon as `grow` resolves. One that is then idle at its old size has failed to grow. */
  readonly showsGrowthAtOnce?: true;
  /** How many disks a machine takes. */
  slots(planned: PlannedMachine, signal: AbortSignal): Promise<number>;
  /** May also return disks of others. */
  list(clusterName: string, signal: AbortSignal): Promise<readonly CloudDisk[]>;
  find(id: string, signal: AbortSignal): Promise<CloudDisk | undefined>;
  /** A second call for the same owner may fail, but must neither make a second disk nor change the first. */
  create(order: DiskOrder, beside: Machine, doing: string, signal: AbortSignal): Promise<unknown>;
  attach(disk: CloudDisk, machine: Machine, doing: string, signal: AbortSignal): Promise<unknown>;
  detach(disk: CloudDisk, doing: string, signal: AbortSignal): Promise<unknown>;
  /** Gets the disk with the labels that it is to keep. */
  markUsed(disk: CloudDisk, doing: string, signal: AbortSignal): Promise<unknown>;
  grow(disk: CloudDisk, sizeGiB: number, doing: string, signal: AbortSignal): Promise<unknown>;
  remove(disk: CloudDisk, doing: string, signal: AbortSignal): Promise<unknown>;
  /** Removes what only a deleted disk needed. */
  cleanUp?(disk: Disk, signal: AbortSignal): Promise<void>;
}

/** The labels of disks. They differ from those of machines, by which a cluster's removal finds what to delete. */
export const diskKeys = {
  clusterId: "belt-disk-cluster-id",
  clusterName: "belt-disk-cluster",
  machine: "belt-disk-machine",
  name: "belt-disk-name",
  uuid: "belt-disk-uuid",
  isNew: "belt-disk-new",
} as const;

const identitySchema = z.object({
  clusterId: z.string(),
  clusterName: z.string(),
  machine: z.string(),
  name: z.string(),
  uuid: z.string(),
});
const identityFields = identitySchema.keyof().options;

/** The labels that identify a disk. */
export function diskLabels(disk: DiskOwner & Pick<Disk, "uuid">, isNew = true): Labels {
  const labels = Object.fromEntries(identityFields.map((field) => [diskKeys[field], disk[field]]));
  return isNew ? { ...labels, [diskKeys.isNew]: "true" } : labels;
}

/** A disk's name at the cloud: at most 40 lowercase letters, digits and hyphens. It follows from the owner, so a twin would clash. */
export function diskName({ clusterId, machine, name }: DiskOwner): string {
  const readable = `${machine}-${name}`.toLowerCase().slice(0, 18);
  return `belt-${readable}-${digest({ clusterId, machine, name })}`.replace(/[^a-z0-9]+/g, "-");
}

/** A driver from a cloud's calls. Before each call it reads the disk anew, and checks its owner and who holds it. */
export function cloudDisks(waiter: Waiter, api: DiskApi): DiskDriver {
  const change = (disk: Disk, signal: AbortSignal, goal: Goal<CloudDisk>): Promise<CloudDisk> =>
    reach(waiter, api, goal, signal, async (inner) => {
      const now = await findOwn(api, disk, inner);
      if (now) return now;
      throw refusal(`${titleOf(disk)} no longer exists at ${api.name}`);
    });
  // Two attachments at the same time would compete for one device name.
  const turns = new Map<string, Mutex>();
  return {
    price: api.price,
    placeBeside: api.placeBeside,
    check: (wishes, signal) => findProblems(api, wishes, signal),
    list: async (clusterName, signal) => {
      const byId = new Map((await api.list(clusterName, signal)).map((one) => [one.id, diskOf(one)]));
      return [...byId.values()].flatMap((disk) => (disk?.clusterName === clusterName ? disk : []));
    },
    create: async (order, beside, signal) => {
      const goal: Goal<CloudDisk | undefined> = {
        doing: `create ${titleOf(order)}`,
        isReached: (now) => now !== undefined,
        call: (_, doing, inner) => api.create(order, beside, doing, inner),
      };
      const made = await reach(waiter, api, goal, signal, async (inner) =>
        (await api.list(order.clusterName, inner)).find((one) => belongsTo(order, one)),
      );
      return (made && diskOf(made)) as Disk; // only a disk with this owner's labels reaches the goal
    },
    attach: async (disk, machine, signal) => {
      const turn = turns.getOrInsertComputed(machine.id, () => new Mutex());
      const goal: Goal<CloudDisk> = {
        doing: `attach ${titleOf(disk)}`,
        isReached: ({ attachedTo }) => attachedTo === machine.id,
        call: (now, doing, inner) => api.attach(mustBeFree(now, doing), machine, doing, inner),
      };
      return (await turn.run(() => change(disk, signal, goal))).devices;
    },
    detach: async (disk, signal) => {
      await change(disk, signal, {
        doing: `detach ${titleOf(disk)}`,
        isReached: ({ attachedTo }) => attachedTo === undefined || attachedTo !== disk.attachedTo,
        call: (now, doing, inner) => api.detach(mustBeSound(now, doing), doing, inner),
      });
    },
    markUsed: async (disk, signal) => {
      await change(disk, signal, {
        doing: `mark ${titleOf(disk)} as used`,
        isReached: ({ labels }) => !(diskKeys.isNew in labels),
        call: ({ labels: { [diskKeys.isNew]: _, ...labels }, ...now }, doing, inner) =>
          api.markUsed({ ...now, labels }, doing, inner),
      });
    },
    grow: async (disk, sizeGiB, signal) => {
      await change(disk, signal, {
        doing: `grow ${titleOf(disk)} to ${sizeGiB} GiB`,
        isReached: (now) => now.sizeGiB >= sizeGiB,
        call: (now, doing, inner) => api.grow(mustBeSound(now, doing), sizeGiB, doing, inner),
        checkAccepted: (now, doing) => {
          mustBeSound(now, doing);
          if (api.showsGrowthAtOnce)
            throw refusal(
              `cannot ${doing}: ${api.name} accepted the request, but then left the disk at ${now.sizeGiB} GiB`,
              `Ask the cloud's operator why, or set the disk's size back to ${now.sizeGiB} in the cluster file.`,
            );
        },
      });
    },
    remove: async (disk, signal) => {
      const goal: Goal<CloudDisk | undefined> = {
        doing: `delete ${titleOf(disk)}`,
        isReached: (now) => now === undefined,
        call: async (now, doing, inner) => now && (await api.remove(mustBeFree(now, doing), doing, inner)),
      };
      await reach(waiter, api, goal, signal, (inner) => findOwn(api, disk, inner));
      await api.cleanUp?.(disk, signal);
    },
  };
}

/** Whether a block device has the labels of this owner's disk. */
export function belongsTo({ clusterId, machine, name }: DiskOwner, found: CloudDisk): boolean {
  const disk = diskOf(found);
  return disk?.clusterId === clusterId && disk.machine === machine && disk.name === name;
}

/** A state of a disk, and the call that leads there. */
interface Goal<T> {
  /** The end of "Azure did not …". */
  readonly doing: string;
  isReached(now: T): boolean;
  call(now: T, doing: string, signal: AbortSignal): Promise<unknown>;
  /** Gets an idle disk that is not in the state although the call was accepted, and throws if waiting is pointless. */
  checkAccepted?(now: T, doing: string): void;
}

/** How long one change may take, and how often it is looked at. */
export const diskWait = { timeoutMs: 10 * 60_000, everyMs: 2000 } as const;
/** How long a call is repeated that fails for a passing reason, such as another action on the machine. */
const retryMs = 90_000;

/** A failed call may have taken effect, or may be the repeat of one that did. So its error counts only after another look. */
async function reach<T extends CloudDisk | undefined>(
  waiter: Waiter,
  { name }: DiskApi,
  { doing, isReached, call, checkAccepted }: Goal<T>,
  signal: AbortSignal,
  look: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { clock } = waiter;
  const lastRetryMs = clock.elapsed() + retryMs;
  let outcome: "accepted" | BeltError | undefined;
  const round = async (inner: AbortSignal): Promise<{ readonly now: T } | false> => {
    const now = await look(inner);
    if (now?.isBusy) return false;
    if (isReached(now)) return { now };
    if (outcome === "accepted") {
      checkAccepted?.(now, doing);
      return false;
    }
    if (outcome && (!outcome.retryable || clock.elapsed() > lastRetryMs)) throw outcome;
    try {
      await call(now, doing, inner);
    } catch (error) {
      if (!isBeltError(error)) throw error;
      outcome = error;
      return false;
    }
    outcome = "accepted";
    return await round(inner);
  };
  const hint = `${name} may still finish the change. Check with belt disk ls, then run the same command again.`;
  const wait = { ms: diskWait.timeoutMs, everyMs: diskWait.everyMs, what: `${name} did not ${doing}`, hint };
  return (await waitFor(waiter, wait, signal, round)).now;
}

/** The disk as it is now. The UUID tells it from a later disk, where an id is only a name. */
async function findOwn(api: DiskApi, disk: Disk, signal: AbortSignal): Promise<CloudDisk | undefined> {
  const now = await api.find(disk.id, signal);
  if (!now || (belongsTo(disk, now) && now.labels[diskKeys.uuid] === disk.uuid)) return now;
  throw refusal(`${disk.id} is no longer marked as ${titleOf(disk)}, so belt does not change it`);
}

function mustBeFree(disk: CloudDisk, doing: string): CloudDisk {
  if (disk.attachedTo === undefined) return disk;
  throw refusal(
    `cannot ${doing}: it is attached to the machine with the id ${disk.attachedTo}`,
    "Unmount the disk on that machine and detach it, then run the same command again.",
  );
}

function mustBeSound(disk: CloudDisk, doing: string): CloudDisk {
  if (disk.fault) throw refusal(`cannot ${doing}: ${disk.fault.message}`, disk.fault.hint);
  return disk;
}

function diskOf({ labels, id, sizeGiB, region, zone, attachedTo, readsAsNoise, fault }: CloudDisk): Disk | undefined {
  const { data } = identitySchema.safeParse(
    Object.fromEntries(identityFields.map((field) => [field, labels[diskKeys[field]]])),
  );
  const traits = { ...(readsAsNoise !== undefined && { readsAsNoise }), ...(fault && { fault }) };
  return (
    data && { ...data, ...traits, id, sizeGiB, region, zone, attachedTo, isNew: labels[diskKeys.isNew] === "true" }
  );
}

async function findProblems(
  api: DiskApi,
  wishes: readonly DiskWish[],
  signal: AbortSignal,
): Promise<readonly ResourceProblem[]> {
  const { leastGiB, mostGiB } = api.sizes;
  const byMachine = Map.groupBy(wishes, ({ planned }) => planned.name);
  const problems = new Map<string, ResourceProblem>();
  for (const { planned, name, sizeGiB } of wishes) {
    const key = ["groups", planned.group, "disks"];
    if (sizeGiB < leastGiB || sizeGiB > mostGiB)
      problems.set(`${planned.group} ${name}`, {
        key: [...key, name, "size"],
        message: `${api.name} has no disks of ${sizeGiB} GiB`,
        hint: `Choose a size from ${leastGiB} to ${mostGiB} GiB.`,
      });
    const [count, slots] = [byMachine.get(planned.name)?.length ?? 0, await api.slots(planned, signal)];
    if (count > slots)
      problems.set(planned.group, {
        key,
        message: `the machines of ${planned.group} take at most ${slots} disks at ${api.name}, not ${count}`,
        hint: "Use fewer and larger disks.",
      });
  }
  return [...problems.values()];
}

function titleOf({ name, machine }: DiskOwner): string {
  return `the disk ${name} of ${machine}`;
}

function refusal(message: string, hint = "See which disks exist with: belt disk ls"): BeltError {
  return new BeltError("provider.refused", message, { hint });
}
