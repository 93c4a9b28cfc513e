/** `--copy-volumes`: moves the volumes off machines that are removed or evacuated. The data guard then checks what is left. */
import { emit, type LiveCluster } from "../../../core/context.ts";
import { describeHolding } from "../../../core/data/holdings.ts";
import type { Overrides } from "../../../core/run/overrides.ts";
import { fitsOn } from "../../../swarm/stacks/spec.ts";
import { unpinnedSpec } from "../../../swarm/tasks/data-spec.ts";
import { isOpen } from "../../../swarm/tasks/placement.ts";
import { forAll } from "../../../util/async/concurrency.ts";
import { BeltError } from "../../../util/errors.ts";
import { dataAtRisk, type Leaving } from "../../drain/data-guard.ts";
import type { Move } from "../record.ts";
import { usualStartMs } from "../services.ts";
import { hostOf, type Survey, survey } from "../survey.ts";
import { copyLabels, roleOf, type VolumeHost } from "../volume-host.ts";
import { Mover, moveOf } from "./carry.ts";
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
  const loads = await loadsOn(context, seen, clearing, signal);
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
  for (const move of begun) await new Mover(context, seen, move, usualStartMs).run(signal);
  if (begun.length > 0) seen = await survey(context, signal);
  const loads = await loadsOn(context, seen, clearing, signal);
  for (const [load, to] of await assign(context, seen, { loads, clearing }, signal))
    await new Mover(context, seen, moveOf(context, load, to), usualStartMs).run(signal);
  const destroyed = clearing.targets.filter(({ machine }) => clearing.removed && !machine?.given);
  for (const host of seen.hosts.filter(({ name }) => destroyed.some((one) => one.name === name)))
    for (const { name } of host.volumes.filter((one) => isSpare(seen, host, one.name))) {
      await host.remove(name, signal);
      emit(context, { event: "note", machine: host.name, message: `removed the spare copy ${name}` });
    }
}

function begunOn({ record }: Survey, { targets }: Clearing): readonly Move[] {
  return record.moves.filter(({ from, to }) => targets.some(({ name }) => name === from || name === to));
}

/** Whether a volume is what a move has left behind or has begun, of a volume that still exists. */
function isSpare({ hosts }: Survey, host: VolumeHost, name: string): boolean {
  const { labels = {} } = host.get(name) ?? {};
  const role = roleOf({ labels });
  return (role === "moved" || role === "incoming") && hosts.some((one) => one.get(labels[copyLabels[role]] ?? ""));
}

async function loadsOn(
  context: LiveCluster,
  seen: Survey,
  clearing: Clearing,
  signal: AbortSignal,
): Promise<readonly Load[]> {
  const loads: Load[] = [];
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
    for (const volume of data.flatMap((one) => (fixed.includes(one) ? [] : one.name))) {
      const from = hostOf(seen, name);
      const isLoaded = loads.some((load) => load.from === from && load.volumes.includes(volume));
      if (!isLoaded && !isSpare(seen, from, volume)) loads.push(await loadOf(seen, from, volume, signal));
    }
  }
  return loads.toSorted((a, b) => b.size.bytes - a.size.bytes);
}

/** Finds a node for each load: the one that its services name, or else one of the same group, with the most room. */
async function assign(
  { spec }: LiveCluster,
  seen: Survey,
  { loads, clearing }: { readonly loads: readonly Load[]; readonly clearing: Clearing },
  signal: AbortSignal,
): Promise<ReadonlyMap<Load, VolumeHost>> {
  const assigned = new Map<Load, VolumeHost>();
  if (loads.length === 0) return assigned;
  // A machine that is not in the file is the next to go.
  const staying = new Set(spec.machines.map(({ name }) => name)).difference(
    new Set(clearing.targets.map(({ name }) => name)),
  );
  const open = seen.hosts.filter(({ name, node }) => staying.has(name) && node && isOpen(node));
  const free = new Map(await forAll(open, async (host) => [host, (await host.free(signal)).bytes] as const));
  const comingTo = (host: VolumeHost): readonly Load[] => loads.filter((load) => assigned.get(load) === host);
  const roomOn = (host: VolumeHost): number =>
    comingTo(host).reduce((left, { size }) => left - size.bytes, free.get(host) ?? 0);
  for (const load of loads) {
    const rank = ({ node, session }: VolumeHost): number =>
      2 * Number(load.services.every((one) => node && fitsOn(unpinnedSpec(one.spec), node))) +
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
  return assigned;
}
