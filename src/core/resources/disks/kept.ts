import type { Machine } from "../../../providers/provider.ts";
import type { Disk } from "../../../providers/resources/disk.ts";
import { diskName, disksFor } from "../../../providers/resources/disk-plan.ts";
import type { ResourcePrice } from "../../../providers/resources/resource.ts";
import { BeltError } from "../../../util/errors.ts";
import { naturalCompare } from "../../../util/ranges/natural-compare.ts";
import { answerDeadlineMs, emit, type LiveCluster, machinesByName, providerNames } from "../../context.ts";
import { mustRunScript } from "../../hosts/steps/script.ts";
import { type DiskContext, disksAt } from "./find.ts";
import { forgetScript } from "./scripts.ts";

/** A disk of this cluster, or of another one of its name. */
export interface ListedDisk extends Disk {
  readonly provider: string;
  /** Its mount point, if the cluster file asks for this disk. */
  readonly mount: string | undefined;
  /** `undefined` if it is free. */
  readonly price: ResourcePrice | undefined;
}

/** The disks of all clusters of this name, at the providers that the cluster has or had. */
export async function listDisks(context: DiskContext, signal: AbortSignal): Promise<readonly ListedDisk[]> {
  const { id, spec, journal } = context;
  const former = [...journal.state.places.values()].flatMap((place) => (place.at === "provider" ? place.provider : []));
  const all: ListedDisk[] = [];
  for (const provider of new Set([...providerNames(spec), ...former])) {
    const { driver, listed = [] } = (await disksAt(context, provider, signal)) ?? {};
    for (const [sizeGiB, disks] of Map.groupBy(listed, (disk) => disk.sizeGiB)) {
      const price = await driver?.price(sizeGiB, signal);
      for (const disk of disks) {
        const wishes = spec.machines.find((one) => one.name === disk.machine && one.provider === provider)?.disks;
        const wish = wishes?.find((one) => disksFor([disk], { ...disk, clusterId: id }, one).length > 0);
        all.push({ ...disk, provider, mount: wish?.mount, price });
      }
    }
  }
  return all.sort((a, b) => naturalCompare(diskName(a), diskName(b)));
}

/** Such as `4.40 EUR a month`. Providers count a month as 730 hours. */
export function monthlyText(price: ResourcePrice | undefined): string {
  if (!price) return "free";
  return price.hourly === undefined
    ? "billed, price unknown"
    : `${(price.hourly * 730).toFixed(2)} ${price.currency} a month`;
}

/** Names the disks that these machines have left, or else all that no machine has. Resolves with their number. */
export async function reportKept(
  context: LiveCluster,
  names: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<number> {
  const kept = (await listDisks(context, signal))
    .filter(({ clusterId, attachedTo }) => clusterId === context.id || attachedTo === undefined)
    .filter(({ machine }) => names?.includes(machine) ?? true);
  for (const disk of kept) {
    const next =
      names && disk.mount ? ` for the next ${disk.machine}` : `. To delete it: belt disk rm ${diskName(disk)}`;
    const message = `kept the disk ${diskName(disk)} (${disk.sizeGiB} GiB, ${monthlyText(disk.price)})${next}`;
    emit(context, { event: "note", message });
  }
  return kept.length;
}

/** A disk that may be deleted, and the machine of this cluster that still holds it. */
interface Deletion {
  readonly disk: ListedDisk;
  readonly holder: Machine | undefined;
}

/** The disks with these names or ids. @throws BeltError `usage.invalid`, `guard.data` for one that is in use. */
export async function planDeletion(
  context: DiskContext,
  names: readonly string[],
  signal: AbortSignal,
): Promise<readonly Deletion[]> {
  const listed = await listDisks(context, signal);
  const disks = [...new Set(names.map((name) => pick(listed, name)))];
  const machines = disks.some(({ attachedTo }) => attachedTo)
    ? [...(await machinesByName(context, signal)).values()]
    : [];
  return disks.map((disk) => {
    const holder = machines.find(({ id }) => id === disk.attachedTo);
    if (disk.attachedTo === undefined || (holder && disk.mount === undefined)) return { disk, holder };
    throw new BeltError("guard.data", `the disk ${diskName(disk)} is attached to ${holder?.name ?? disk.attachedTo}`, {
      hint: holder
        ? `First remove the key disks.${disk.name} from the cluster file, or the machine: belt rm ${holder.name}`
        : "That machine is not of this cluster. Unmount the disk there, and detach it at the provider.",
    });
  });
}

function pick(listed: readonly ListedDisk[], name: string): ListedDisk {
  const [disk, ...others] = listed.filter((one) => one.id === name || diskName(one) === name);
  if (disk && others.length === 0) return disk;
  const message = disk
    ? `${others.length + 1} disks are called ${name}; name one by its id`
    : `there is no disk ${name}`;
  throw new BeltError("usage.invalid", message, { reason: "not-found", hint: "List the disks: belt disk ls" });
}

/** Deletes a disk with its data. Its holder unmounts it first, and refuses if anything uses it. */
export async function deleteDisk(context: LiveCluster, { disk, holder }: Deletion, signal: AbortSignal): Promise<void> {
  const { driver } = (await disksAt(context, disk.provider, signal)) ?? {};
  if (holder) {
    const connection = await context.sessions.connect(holder, answerDeadlineMs, signal);
    await mustRunScript(connection, forgetScript(disk.name), signal);
    await driver?.detach(disk, signal);
  }
  await driver?.remove({ ...disk, attachedTo: undefined }, signal);
}
