/** Tells apart the backups of volumes that have one name on several machines. Pure. */
import { isBackupOf } from "../../../core/data/backup-names.ts";
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { constraintsOf, haltOf, namesNode } from "../../../swarm/tasks/data-spec.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import type { Catalog } from "./catalog.ts";
import { seriesIn } from "./history.ts";
import { isOn, uses } from "./owners.ts";
import type { VolumeBackup } from "./restic.ts";

type Wish = Readonly<Partial<Record<"as" | "backup" | "node", string | undefined>>>;

/** Whether something ran with the volume when it was backed up. */
export function wasInUse({ method }: VolumeBackup): boolean {
  return method !== "idle";
}

/** The facts by which an operator tells a backup from its twin. */
export function describeBackup(one: VolumeBackup): string {
  return `${one.node} (${bytesText(one.bytes)}, ${one.at.slice(0, 19)}Z, ${wasInUse(one) ? "in use" : "not in use"})`;
}

/**
 * Which backups of a volume are meant, given those of the chosen run. A service that waits knows where its data was.
 *
 * @throws BeltError `usage.invalid` if that might be a twin of the volume with the data.
 */
export function meantAmong(
  { seen, backups }: Pick<Catalog, "backups" | "seen">,
  run: readonly VolumeBackup[],
  { node, as, backup: id }: Wish,
): readonly VolumeBackup[] {
  const [first] = run;
  if (!first || (id !== undefined && run.length === 1)) return run;
  const history = id ? run : backups.filter((one) => one.volume === first.volume && one.cluster === first.cluster);
  const owners = seen.services.filter((one) => uses(one, first));
  const halts = as ? [] : owners.flatMap(({ spec }) => haltOf(spec) ?? []);
  const lacking = halts.flatMap(({ lacks = [] }) => lacks.filter((data) => isBackupOf(first, data)));
  const machines = node === undefined ? [...new Set(lacking.map(({ machine }) => machine))] : [node];
  const newestOf = (some: readonly VolumeBackup[]) =>
    machines.flatMap((name) => some.find((one) => one.node === name) ?? []);
  const isHome = ({ node: name }: VolumeBackup): boolean => {
    const host = seen.hosts.find((one) => one.name === name);
    const isTied = ({ spec }: (typeof owners)[number]) =>
      host?.node && constraintsOf(spec).some(namesNode) && fitsOn(spec, host.node);
    return owners.some((one) => isTied(one) || (host && isOn(one, host)));
  };
  const used = history.find(wasInUse);
  const isDoubtful = (one: VolumeBackup): boolean => {
    if (wasInUse(one)) return node === undefined && run.length > 1 && one.shrunkFrom !== undefined;
    if (!used || used.node === one.node) return false;
    // No service follows it to that machine.
    if (node === one.node && (as || owners.every(({ tasks }) => tasks.length > 0))) return false;
    // Only a volume that a move or a restore has made can be the successor of the used one.
    const wasBeside = history.some(({ machineId, at }) => machineId === one.machineId && at === used.at);
    return wasBeside || (owners.length > 0 && !isHome(one));
  };
  // Each node of such a service has data of its own, and the lost one may have missed the last runs.
  const isSpread = lacking.length > 0 && halts.some((halt) => halt.node === "");
  const ofRun = run.length === 1 ? run : newestOf(run);
  const meant = isSpread ? newestOf(history) : ofRun;
  if (meant.length > 0 && (isSpread || !meant.some(isDoubtful))) return meant;
  const flags = [...(node ? ["--node", node] : []), ...(as ? ["--as", as] : ["--replace"])];
  const commands = seriesIn(history)
    .flatMap((series) => series.slice(0, 1))
    .map((one) => `From ${describeBackup(one)}: ${belt("volume restore", one.volume, "--backup", one.id, ...flags)}`);
  throw new BeltError("usage.invalid", `${first.volume} was backed up from several machines`, {
    reason: "ambiguous",
    hint: commands.join("\n"),
  });
}
