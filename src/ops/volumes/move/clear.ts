/** `--copy-volumes`: moves the volumes off machines that are removed or evacuated. The data guard then checks what is left. */

import { emit, type LiveCluster } from "../../../core/context.ts";
import { describeHolding, type Holding } from "../../../core/data/holdings.ts";
import { describeCopy } from "../../../core/data/twins.ts";
import type { Overrides } from "../../../core/run/overrides.ts";
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { unpinnedSpec } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { isSameSpec } from "../../../swarm/tasks/previous-spec.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { dataAtRisk, type Leaving } from "../../drain/data-guard.ts";
import { architectureOf, warnOfArchitecture } from "../architecture.ts";
import type { Move } from "../record.ts";
import { usualStartMs } from "../services.ts";
import { hostOf, type Survey, servicesOn, survey } from "../survey.ts";
import { copyLabels, originLabel, roleOf, type VolumeHost } from "../volume-host.ts";
import { type MovedVolumes, Mover, moveOf } from "./carry.ts";
import { type Load, loadOf, obstacleAt } from "./check.ts";

/** Machines that leave, and whether data that is no volume may be lost. */
type Clearing = Leaving & Pick<Overrides, "allowDataLoss">;

/**
 * What {@link clearVolumes} would move. Throws what it would refuse, and changes nothing.
 *
 * @param clearing with `othersCome`, no node needs to have room yet.
 */
export async function checkClearing(
  context: LiveCluster,
  clearing: Clearing & { readonly othersCome?: boolean },
  signal: AbortSignal,
): Promise<readonly Pick<Move, "volumes" | "from" | "services">[]> {
  if (clearing.targets.length === 0) return [];
  const seen = await survey(context, signal);
  const begun = begunOn(seen, clearing);
  if (begun.length > 0) return begun;
  const { loads } = await loadsOn(context, seen, clearing, signal);
  if (!clearing.othersCome) await assign(context, seen, { loads, clearing }, signal);
  return loads.map(({ volumes, from, services }) => ({
    volumes,
    from: from.name,
    services: services.map(({ name }) => name),
  }));
}

/** Moves the volumes that these machines would lose or leave behind. @throws BeltError `guard.data` before the first move. */
export async function clearVolumes(context: LiveCluster, clearing: Clearing, signal: AbortSignal): Promise<void> {
  if (clearing.targets.length === 0) return;
  let seen = await survey(context, signal);
  const begun = begunOn(seen, clearing);
  const moved: MovedVolumes[] = [];
  for (const move of begun) moved.push(await new Mover(context, seen, move, usualStartMs).run(signal));
  await removeOldCopies(context, seen, { moved, clearing }, signal);
  if (begun.length > 0) seen = await survey(context, signal);
  const { loads, spares } = await loadsOn(context, seen, clearing, signal);
  for (const [load, to] of await assign(context, seen, { loads, clearing }, signal))
    moved.push(await new Mover(context, seen, moveOf(context, load, to), usualStartMs).run(signal));
  await removeOldCopies(context, seen, { moved: moved.slice(begun.length), clearing }, signal);
  for (const spare of spares) await removeSpare(context, spare, signal);
}

/** A copy that may go with its machine, and the volume that has its data. */
interface Spare {
  readonly host: VolumeHost;
  readonly copy: Holding;
  readonly successor: string;
}

async function removeSpare(context: LiveCluster, { host, copy, successor }: Spare, signal: AbortSignal): Promise<void> {
  await host.remove(copy.name, signal);
  const message = `removed the spare copy ${describeCopy(copy, host.name)}, whose data is in ${successor}`;
  emit(context, { event: "note", message });
}

/** What this command has just copied and compared is spare, unless its service has emptied the new volume. */
async function removeOldCopies(
  context: LiveCluster,
  seen: Survey,
  { moved, clearing }: { readonly moved: readonly MovedVolumes[]; readonly clearing: Clearing },
  signal: AbortSignal,
): Promise<void> {
  for (const { from, to, volumes, oldCopies } of moved.filter((one) => isDestroyed(clearing, one.from)))
    for (const [index, name] of volumes.entries()) {
      const host = hostOf(seen, from);
      const [copy, next] = await Promise.all([
        host.inspect(oldCopies[index] ?? "", signal),
        hostOf(seen, to).inspect(name, signal),
      ]);
      if (copy && next && !next.isEmpty)
        await removeSpare(context, { host, copy, successor: describeCopy(next, to) }, signal);
    }
}

function isDestroyed({ removed, targets }: Clearing, name: string): boolean {
  return removed === true && targets.some((one) => one.name === name && !one.machine?.given);
}

function begunOn({ record }: Survey, { targets }: Clearing): readonly Move[] {
  return record.moves.filter(({ from, to }) => targets.some(({ name }) => name === from || name === to));
}

/**
 * The volume that makes an earlier copy spare: the very one that a move made from it, or the source of an unfinished copy. It must be no
 * smaller, and have a file as old as the copy's oldest, which one that was emptied and filled again has not.
 */
async function successorOf(
  { hosts }: Survey,
  host: VolumeHost,
  copy: Holding,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { labels = {} } = host.get(copy.name) ?? {};
  const role = roleOf({ labels });
  if ((role !== "moved" && role !== "incoming") || copy.bytes === undefined || copy.oldestMs === undefined)
    return undefined;
  const name = labels[copyLabels[role]] ?? "";
  for (const other of hosts.filter((one) => role === "incoming" || one.get(name)?.labels[originLabel] === copy.name)) {
    const next = await other.inspect(name, signal);
    if (next?.oldestMs && next.oldestMs <= copy.oldestMs && (next.bytes ?? 0) >= copy.bytes)
      return describeCopy(next, other.name);
  }
  return undefined;
}

async function loadsOn(
  context: LiveCluster,
  seen: Survey,
  clearing: Clearing,
  signal: AbortSignal,
): Promise<{ readonly loads: readonly Load[]; readonly spares: readonly Spare[] }> {
  const [loads, spares]: [Load[], Spare[]] = [[], []];
  const add = async (from: VolumeHost, volume: string): Promise<void> => {
    if (!loads.some((load) => load.from === from && load.volumes.includes(volume)))
      loads.push(await loadOf(seen, from, volume, signal));
  };
  for (const { name, data, unknown } of await dataAtRisk(context, clearing, signal)) {
    const fixed = data.filter(
      ({ kind, users }) => kind === "bind" || (kind === "anonymous" && users.some(({ isRunning }) => isRunning)),
    );
    if ((unknown !== undefined || fixed.length > 0) && !clearing.allowDataLoss)
      throw new BeltError(
        "guard.data",
        `cannot copy the data of ${name}: ${unknown ?? `only named volumes move, and it has ${fixed.map(describeHolding).join(", ")}`}`,
        {
          hint: `${unknown === undefined ? "Copy those files into a named volume." : "Start or repair the machine."} To move what can move, and lose the rest, add --allow-data-loss`,
        },
      );
    for (const copy of data.filter((one) => !fixed.includes(one))) {
      const host = hostOf(seen, name);
      const successor = await successorOf(seen, host, copy, signal);
      if (successor === undefined) await add(host, copy.name);
      else if (isDestroyed(clearing, name)) spares.push({ host, copy, successor });
    }
  }
  // belt's pin must follow even while the volume is empty, or its service would fit nowhere.
  for (const host of seen.hosts.filter(
    ({ name }) => context.spec.pinToData && clearing.targets.some((one) => one.name === name),
  ))
    for (const { name } of host.volumes.filter((one) => one.driver === "local" && !one.options["device"]))
      if (servicesOn(seen, host, [name]).some(({ spec }) => !isSameSpec(unpinnedSpec(spec), spec)))
        await add(host, name);
  return { loads: loads.toSorted((a, b) => b.size.bytes - a.size.bytes), spares };
}

/** Finds a node for each load: the one that its services name, or else one of the same architecture and group, with the most room. */
async function assign(
  context: LiveCluster,
  seen: Survey,
  { loads, clearing }: { readonly loads: readonly Load[]; readonly clearing: Clearing },
  signal: AbortSignal,
): Promise<ReadonlyMap<Load, VolumeHost>> {
  const assigned = new Map<Load, VolumeHost>();
  if (loads.length === 0) return assigned;
  // A machine that is not in the file is the next to go.
  const staying = new Set(context.spec.machines.map(({ name }) => name)).difference(
    new Set(clearing.targets.map(({ name }) => name)),
  );
  const open = seen.hosts.filter(({ name, node }) => staying.has(name) && node && isOpen(node));
  const free = new Map(await forAll(open, async (host) => [host, (await host.free(signal)).bytes] as const));
  const comingTo = (host: VolumeHost): readonly Load[] => loads.filter((load) => assigned.get(load) === host);
  const roomOn = (host: VolumeHost): number =>
    comingTo(host).reduce((left, { size }) => left - size.bytes, free.get(host) ?? 0);
  for (const load of loads) {
    const rank = ({ node, session }: VolumeHost): number =>
      4 * Number(load.services.every((one) => node && fitsOn(unpinnedSpec(one.spec), node))) +
      2 * Number(node?.platform?.architecture === load.from.node?.platform?.architecture) +
      Number(session.machine.group === load.from.session.machine.group);
    const reasons: string[] = [];
    for (const to of open.toSorted((a, b) => rank(b) - rank(a) || roomOn(b) - roomOn(a))) {
      const obstacle = await obstacleAt(seen, to, { load, coming: comingTo(to) }, signal);
      if (!obstacle) {
        assigned.set(load, to);
        break;
      }
      reasons.push(obstacle.message);
    }
    if (!assigned.has(load))
      throw new BeltError(
        "guard.data",
        `no node can take ${load.volumes.join(", ")} from ${load.from.name}: ${reasons.slice(0, 5).join("; ") || "no other takes tasks"}`,
        {
          hint: "Correct that for one node, or add one. Then run the same command again.",
        },
      );
  }
  for (const [{ volumes, from }, to] of assigned)
    await warnOfArchitecture(context, { volumes, writtenOn: await architectureOf(from, signal), to }, signal);
  return assigned;
}
