/** Finds the machine that a backup is restored to, if none is named, and the tasks that it cannot reach. Pure. */
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { haltOf, resumedSpec } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { type Mounter, type Survey, servicesOn } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { isOn, isWaiting, uses } from "./owners.ts";
import type { VolumeBackup } from "./restic.ts";

/**
 * The machine that has the volume now, or else the one that the backup is from.
 *
 * @param as the volume's new name.
 * @throws BeltError `usage.invalid` if several may be meant; `guard.data` if its service runs on one that does not answer.
 */
export function homeOf(seen: Survey, backup: VolumeBackup, as: string | undefined): VolumeHost {
  // The volume of another service, as of a staging database, is replaced where that service has it.
  const isOthers = as !== undefined && seen.services.some((one) => uses(one, { volume: as }));
  const data = isOthers ? { volume: as } : backup;
  const { volume } = data;
  const owners = seen.services.filter((one) => uses(one, data));
  const isVolume = !volume.includes(":");
  const halts = owners.flatMap(({ spec }) => haltOf(spec) ?? []);
  // A namesake on another machine is a twin, or has the data of another task.
  const isLacked = halts.some(({ lacks }) => lacks?.some(({ machine }) => machine === backup.node));
  const hasOne = (host: VolumeHost) => (isVolume ? host.get(volume) : owners.some((one) => isOn(one, host)));
  const holders = isLacked ? [] : seen.hosts.filter(hasOne);
  const used = holders.filter((host) => servicesOn(seen, host, [volume]).length > 0);
  const own = seen.hosts.filter(({ name }) => name === backup.node);
  const fitting = seen.hosts
    .filter(({ node }) => node && isOpen(node) && owners.every(({ spec }) => fitsOn(resumedSpec(spec), node)))
    .filter((host) => !hasOne(host));
  const isGone = !seen.silent.some(({ name }) => name === backup.node);
  const fresh = owners.some(isWaiting) && isGone ? fitting.slice(0, 1) : [];
  const [host] =
    [used, holders, ...(holders.length === 0 || (as && !isOthers) ? [own, fresh] : [])].find(
      (some) => some.length === 1,
    ) ?? [];
  const isSure = isLacked || (as !== undefined && !isOthers) || (host?.name === backup.node && used.includes(host));
  if (host && !isSure) refuseUnseen(seen, owners, volume);
  if (host) return host;
  const why =
    holders.length > 0
      ? `${compressNames(holders.map(({ name }) => name))} each have one`
      : `${backup.node} is gone, or does not answer`;
  const example = (holders[0] ?? fitting[0] ?? seen.hosts[0])?.name ?? "NODE";
  throw new BeltError("usage.invalid", `it is not clear where to restore ${volume}: ${why}`, {
    reason: "ambiguous",
    hint: `Name a machine, for example: ${belt("volume restore", backup.volume, "--backup", backup.id, "--node", example, ...(as ? ["--as", as] : []), ...(as && !isOthers ? [] : ["--replace"]))}`,
  });
}

/** Warnings of the services that may still serve a volume's former data from a node that is down. */
export function stillServing({ services }: Survey, volume: string, home: string): readonly string[] {
  return services.flatMap((one) => {
    const others = uses(one, { volume }) ? compressNames(one.writtenOffOn.filter((name) => name !== home)) : "";
    return others
      ? `${one.name} was last seen running on ${others}, which the swarm lists as down. It may still serve its former data there. Once you have repaired or removed ${others}, check where it runs: ${belt("ps", one.name)}`
      : [];
  });
}

/** A machine that cannot be asked has the volume if one of its services runs there. */
function refuseUnseen({ silent, managers }: Survey, owners: readonly Mounter[], volume: string): void {
  for (const { name, why } of silent) {
    const node = managers.observed.machines.find((one) => one.name === name)?.node;
    const owner =
      node?.status !== "down" && owners.find(({ tasks }) => tasks.some(({ nodeId }) => nodeId === node?.id));
    if (owner)
      throw new BeltError("guard.data", `${owner.name} uses ${volume} on ${name}, which cannot be asked: ${why}`, {
        hint: `Repair ${name} and run the same command again, or choose another machine with --node, which leaves ${owner.name} on its present data. See what is wrong: belt status`,
      });
  }
}
