import type { LiveCluster } from "../../core/context.ts";
import { emit } from "../../core/context.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { hostOf, noSuchVolume, refuseMoving, type Survey, servicesOn, survey } from "./survey.ts";
import { copyLabels, describeAll, serviceIdOf } from "./volume-host.ts";

/** One volume; `node` is needed only if several machines have that name. */
export interface NamedVolume {
  readonly name: string;
  readonly node?: string | undefined;
}

/** Finds the machine of each volume, and describes it beside its other copies. Throws what {@link removeVolumes} would refuse. */
export async function planRemoval(
  context: LiveCluster,
  volumes: readonly NamedVolume[],
  signal: AbortSignal,
): Promise<readonly NamedVolume[]> {
  const seen = await survey(context, signal);
  const named = volumes.map((volume) => ({ name: volume.name, node: unusedOn(seen, volume) }));
  const unasked = compressNames(seen.silent.map((one) => one.name));
  for (const { name, node } of named) {
    const host = hostOf(seen, node);
    const original = Object.values(copyLabels).flatMap((label) => host.get(name)?.labels[label] ?? [])[0] ?? name;
    const others = seen.hosts.filter(
      (one) => one.get(original) && !named.some((going) => going.node === one.name && going.name === original),
    );
    const [own, staying] = await Promise.all([host.describe(name, signal), describeAll(others, original, signal)]);
    const backup = seen.record.backups.find((one) => one.volume === name && one.node === node);
    const rest = staying
      ? `stays: ${staying}`
      : `no other copy was found on the machines${unasked && `, but ${unasked} could not be asked`}`;
    const stored = backup ? `; its last backup is from ${backup.at.slice(0, 19)}Z` : "";
    emit(context, { event: "note", message: `to be deleted: ${own}; ${rest}${stored}` });
  }
  return named;
}

/** Deletes volumes that nothing uses, with their files. @throws BeltError `guard.data` before the first. */
export async function removeVolumes(
  context: LiveCluster,
  volumes: readonly NamedVolume[],
  signal: AbortSignal,
): Promise<Outcome> {
  const results = new RunResults(context);
  const seen = await survey(context, signal);
  for (const [name, node] of volumes.map((one) => [one.name, unusedOn(seen, one)] as const)) {
    await context.lock.assertHeld();
    await hostOf(seen, node).remove(name, signal);
    results.changed = true;
  }
  return conclude(context, results, [], "belt volume ls");
}

function unusedOn(seen: Survey, { name, node }: NamedVolume): string {
  const asked = node === undefined ? seen.hosts : [hostOf(seen, node)];
  const holders = asked.filter(({ volumes }) => volumes.some((one) => one.name === name));
  const [host] = holders;
  if (!host) throw noSuchVolume(node === undefined ? seen : { ...seen, hosts: asked, silent: [] }, name);
  if (holders.length > 1)
    throw new BeltError(
      "usage.invalid",
      `${compressNames(holders.map((one) => one.name))} each have a volume ${name}`,
      { reason: "ambiguous", hint: "Compare them with belt volume ls, and name one: --node NODE" },
    );
  refuseMoving(seen, [name]);
  // A service without tasks needs one copy, and the user has said which one it does not.
  const hasTwin = seen.hosts.some(
    (other) => other !== host && other.get(name) && servicesOn(seen, other, [name]).length > 0,
  );
  const [user] = [
    ...servicesOn(seen, host, host.get(name) ? [name] : []).filter(({ tasks }) => tasks.length > 0 || !hasTwin),
    ...host.usersOf([name]).filter((one) => one.isRunning || serviceIdOf(one) === undefined),
  ];
  if (!user) return host.name;
  throw new BeltError("guard.data", `${user.name} uses the volume ${name} on ${host.name}`, {
    hint: `Remove ${user.name} or its mount first.`,
  });
}
