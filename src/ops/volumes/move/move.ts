import type { LiveCluster } from "../../../core/context.ts";
import { emit, hasPowerSwitch } from "../../../core/context.ts";
import { conclude } from "../../../core/run/outcome.ts";
import { RunResults } from "../../../core/run/results.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { Outcome } from "../../../state/result.ts";
import { BeltError } from "../../../util/errors.ts";
import { refusal } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { architectureOf, warnOfArchitecture } from "../architecture.ts";
import { type Move, moveCommand } from "../record.ts";
import { usualStartMs } from "../services.ts";
import { hostOf, noSuchVolume, refuseMoving, type Survey, survey } from "../survey.ts";
import type { VolumeHost } from "../volume-host.ts";
import { describeAll } from "../volume-host.ts";
import { type MovedVolumes, Mover, moveOf } from "./carry.ts";
import { loadOf, obstacleAt } from "./check.ts";

/** Which volume is to go where. */
export interface VolumeMove {
  readonly volume: string;
  /** The names of machines. `from` is needed only if several have a volume of that name, and not exactly one is in use. */
  readonly to: string;
  readonly from?: string | undefined;
  /** How long the services may take to run on the new node, in milliseconds; 5 minutes by default. */
  readonly timeoutMs?: number | undefined;
  /** Whether an unfinished move may go back to its old copy, although the services have started on a machine that is now off or gone. */
  readonly allowDataLoss?: boolean | undefined;
}

/** What a move would do. */
export interface VolumeMovePlan extends Pick<Move, "volumes" | "from" | "to" | "services"> {
  /** What the files take; absent for a move that has begun. */
  readonly bytes?: number | undefined;
}

/** The result of a move; `moved` is absent if the volume was there already, or an unfinished move was called off. */
export interface VolumeMoveOutcome extends Outcome {
  readonly moved?: MovedVolumes | undefined;
}

/** What {@link moveVolume} would do; `undefined` if nothing. Throws what it would refuse. */
export async function planMove(
  context: LiveCluster,
  wish: VolumeMove,
  signal: AbortSignal,
): Promise<VolumeMovePlan | undefined> {
  const { move, bytes } = await decide(context, await survey(context, signal), wish, signal);
  return (
    move && {
      volumes: move.volumes,
      services: move.services,
      from: move.to === wish.to ? move.from : move.to,
      to: wish.to,
      bytes,
    }
  );
}

/** Moves a volume with its services and their other volumes, or takes an unfinished move to either of its ends. */
export async function moveVolume(
  context: LiveCluster,
  wish: VolumeMove,
  signal: AbortSignal,
): Promise<VolumeMoveOutcome> {
  const results = new RunResults(context);
  const seen = await survey(context, signal);
  const { move } = await decide(context, seen, wish, signal);
  const mover = move && new Mover(context, seen, move, wish.timeoutMs ?? usualStartMs);
  const moved = move?.to === wish.to ? await mover?.run(signal) : undefined;
  if (mover && !moved) {
    const mayHaveRun = move.stage === "starting" && holdsAll(seen, move);
    const why = await (mayHaveRun ? mover.goBack("the move was called off", signal) : mover.callOff(signal));
    if (why !== undefined)
      throw new BeltError("volume.failed", `${wish.volume} is on ${wish.to} again, but ${why}`, {
        hint: "See its tasks: belt ps",
      });
  }
  for (const [index, name] of moved?.volumes.entries() ?? []) {
    const source = seen.hosts.find((host) => host.name === moved?.from);
    const copies = [
      hostOf(seen, wish.to).describe(name, signal),
      source?.describe(moved?.oldCopies[index] ?? "", signal),
    ];
    const [now, old = "unknown"] = await Promise.all(copies.map((one) => one?.catch(() => "unknown")));
    emit(context, { event: "note", message: `in use: ${now}; old copy: ${old}` });
  }
  await context.journal.closeOpen(({ on }) => on === `volume ${wish.volume}`);
  results.changed = move !== undefined;
  return { ...conclude(context, results, [], moveCommand({ volumes: [wish.volume], to: wish.to })), moved };
}

async function decide(
  context: LiveCluster,
  seen: Survey,
  wish: VolumeMove,
  signal: AbortSignal,
): Promise<{ readonly move?: Move; readonly bytes?: number }> {
  const { volume } = wish;
  const begun = seen.record.moves.find(
    ({ volumes, from, to }) => volumes.includes(volume) && [from, to].includes(wish.to),
  );
  if (begun?.from === wish.to && begun.stage === "starting" && !holdsAll(seen, begun))
    await requireGivenUp(context, seen, begun, wish);
  if (begun) return { move: begun };
  refuseMoving(seen, [volume]);
  const [to, from] = [hostOf(seen, wish.to), await sourceOf(seen, wish, signal)];
  if (from === to) return {};
  const load = await loadOf(seen, from, volume, signal);
  const obstacle = await obstacleAt(seen, to, { load }, signal);
  if (obstacle) throw refusal("guard.data", [obstacle], { title: `cannot move ${volume}: ` });
  await warnOfArchitecture(
    context,
    { volumes: load.volumes, writtenOn: await architectureOf(from, signal), to },
    signal,
  );
  return { move: moveOf(context, load, to), bytes: load.size.bytes };
}

function holdsAll({ hosts }: Survey, { to, volumes }: Move): boolean {
  return hosts.some((host) => host.name === to && volumes.every((name) => host.get(name)));
}

/** A machine that only does not answer may still run the services. */
async function requireGivenUp(
  context: LiveCluster,
  { managers, silent }: Survey,
  { to, from, volumes }: Move,
  { allowDataLoss }: VolumeMove,
): Promise<void> {
  const { machine } = managers.observed.machines.find(({ name }) => name === to) ?? {};
  const mayRun = machine?.state.kind !== "stopped" && silent.some(({ name }) => name === to);
  if (allowDataLoss && !mayRun) return;
  const anyway = `${mayRun && machine ? `${await wayToEnd(context, machine)} && ` : ""}${moveCommand({ volumes, to: from })} --allow-data-loss`;
  throw new BeltError(
    "guard.data",
    `the newest data of ${volumes.join(", ")} may be on ${to}, where belt cannot read it`,
    {
      hint: `Bring ${to} back. To go back to the old copy, without what was written since: ${anyway}`,
    },
  );
}

/** Without a power switch, belt never sees that a machine is off: only that it is gone. */
async function wayToEnd(context: LiveCluster, machine: Machine): Promise<string> {
  const { name, given } = machine;
  if (given) return `switch ${name} off, then run belt release ${name} --force --allow-data-loss`;
  return (await hasPowerSwitch(context, machine)) ? `belt stop ${name}` : `belt rm ${name} --allow-data-loss`;
}

async function sourceOf(seen: Survey, { volume, from, to }: VolumeMove, signal: AbortSignal): Promise<VolumeHost> {
  if (volume.includes("/"))
    throw new BeltError("usage.invalid", "belt moves named volumes, not bind mounts", {
      reason: "unsupported",
      hint: "Stop the service, and copy its folder with owners and times, as rsync -a does. Then deploy it with a constraint for the new node.",
    });
  const asked = from === undefined ? seen.hosts : [hostOf(seen, from)];
  const holders = asked.filter((host) => host.get(volume));
  // The same command again, after the move.
  if (holders.length === 0 && asked[0]?.volumes.some(({ name }) => name === volume) && hostOf(seen, to).get(volume))
    return hostOf(seen, to);
  const inUse = holders.filter((host) => host.usersOf([volume]).some(({ isRunning }) => isRunning));
  const isClear = inUse.length === 1 && (inUse[0]?.name !== to || holders.length === 1);
  const [source] = isClear ? inUse : holders;
  if (!source) throw noSuchVolume(from === undefined ? seen : { ...seen, hosts: asked, silent: [] }, volume);
  const doubtful = [...holders, ...(from === undefined ? seen.silent : [])].map(({ name }) => name);
  if (isClear || doubtful.length === 1) return source;
  const have = doubtful.length > holders.length ? "may each have" : "each have";
  throw new BeltError(
    "usage.invalid",
    `${compressNames(doubtful)} ${have} a volume ${volume}: ${await describeAll(holders, volume, signal)}`,
    { reason: "ambiguous", hint: "Name the one to move: --from NODE" },
  );
}
