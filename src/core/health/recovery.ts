import { steadyMs, watchMsOf } from "../../swarm/tasks/crash-loop.ts";
import type { Lack } from "../../swarm/tasks/judge.ts";
import { poll } from "../../util/async/wait.ts";
import type { ClusterContext } from "../context.ts";
import { type Changes, type Comparison, type Damage, damageText, isBroken, nodeDamage, requested } from "./damage.ts";
import type { Picture } from "./picture.ts";
import type { PictureSource } from "./picture-source.ts";
import { ServiceWatch } from "./service-damage.ts";
import type { TrafficDamage, TrafficWatch } from "./traffic-damage.ts";

/** How long something may be on its way back, and how long it may keep failing once nothing else is, in milliseconds. */
export const recoveryMs = 300_000;
export const graceMs = 30_000;

/** A wait for what worked in an earlier picture. */
export interface Recovery {
  readonly before: Picture;
  /**
   * `drained`: tasks have left their nodes, and only services count. `step`: a rollout's machines are back, and everything gets
   * {@link recoveryMs}. `edit`: the balancer has new settings, and only traffic counts. `end`: the command is done.
   */
  readonly stage: "drained" | "step" | "edit" | "end";
  /** How many tasks must run again, by service id, if not those of the picture. */
  readonly ran?: ReadonlyMap<string, number>;
  /** How long everything must work without a break, and the longest wait, in milliseconds. */
  readonly holdMs?: number;
  readonly ms?: number;
  /** Gets each picture with the services that lack tasks by the command's fault, and may throw to end the wait. */
  readonly onPicture?: (now: Picture, lacks: readonly Lack[]) => Promise<void>;
}

/** How a wait has ended. */
export interface Judgement extends Comparison {
  /** What the command has broken. */
  readonly damages: readonly Damage[];
  readonly excused: readonly Damage[];
}

/** What all waits of one command share. */
interface CommandState {
  readonly changes: Changes;
  readonly pictures: PictureSource;
  readonly traffic: TrafficWatch | undefined;
  /** The subjects of damage that an earlier wait has excused. */
  readonly mentioned: ReadonlySet<string>;
}

/** Takes pictures until nothing is damaged, or the damage has lasted too long. */
export async function awaitRecovery(
  { deps }: Pick<ClusterContext, "deps">,
  recovery: Recovery & CommandState,
  signal: AbortSignal,
): Promise<Judgement> {
  const { before, stage, holdMs = 0, changes, pictures, traffic, mentioned } = recovery;
  const isStep = stage === "step";
  const isRolling = changes.subjects.some((name) => changes.has(name, "upgrade"));
  const services = new ServiceWatch(before, holdMs, recovery.ran);
  // The records follow the machines, and so count only at the end.
  const look = pictures.series(before, { balancer: stage !== "drained", records: stage === "end" }, signal);
  const counts = ({ excuse, finding }: Damage): boolean =>
    !excuse && (isStep || stage === "edit" || !mentioned.has(finding.subject));
  let last: Judgement = { before, now: before, changes, isStep, damages: [], excused: [] };

  const judge = async (): Promise<Judgement> => {
    const comparison = { ...last, now: await look() };
    const ofServices = services.see(comparison, deps.clock.elapsed());
    const excused = new Set(ofServices.flatMap((one) => (counts(one) ? [] : one.finding.subject)));
    const ofTraffic = (stage !== "drained" && (await traffic?.see(comparison, excused, signal))) || [];
    const all = stage === "edit" ? ofTraffic : [...nodeDamage(comparison), ...ofServices, ...ofTraffic];
    const lacks = ofServices.flatMap((one) => (counts(one) && isBroken(one) ? one.lack : []));
    await recovery.onPicture?.(comparison.now, lacks);
    // Moved tasks may need one that stays down until its machine is back.
    const isEarly = stage === "drained" && isRolling && all.some(({ excuse }) => excuse === requested);
    const damages = isEarly ? [] : all.filter(counts);
    return { ...comparison, damages, excused: all.filter((one) => !counts(one) && isBroken(one)) };
  };

  const startMs = deps.clock.elapsed();
  let [calmMs, wholeMs] = [startMs, startMs];
  const isDecided = async (): Promise<boolean> => {
    last = await judge();
    const [nowMs, broken] = [deps.clock.elapsed(), last.damages.filter(isBroken)];
    if (broken.some(({ isFinal }: TrafficDamage) => isFinal)) return true;
    if (broken.some(({ state }) => state === "starting")) calmMs = nowMs;
    wholeMs = broken.length > 0 ? Number.POSITIVE_INFINITY : Math.min(wholeMs, nowMs);
    if (broken.length > 0)
      return (
        nowMs - startMs >= recoveryMs + holdMs || (!isStep && recovery.ms === undefined && nowMs - calmMs >= graceMs)
      );
    return last.damages.length === 0 && nowMs - wholeMs >= holdMs;
  };
  const what = (): string => damageText(last.damages) || `services must stay up for ${holdMs / 1000} s`;
  const watchMs = Math.max(steadyMs, ...before.services.judged.map(({ service }) => watchMsOf(service.goal)));
  const ms = recovery.ms ?? recoveryMs + holdMs + Math.max(holdMs, watchMs);
  const pauseMs = before.balancer || holdMs > 0 ? 1000 : 500;
  const proofsMs = (): readonly number[] => last.damages.flatMap(({ provenInMs }) => provenInMs ?? []);
  const everyMs = (): number => Math.min(pauseMs, ...proofsMs());
  const isOver = await poll(deps, { ms, everyMs, what }, signal, isDecided);
  // The proof after a crash is belt's own demand, so tasks that are running get the time for it. From now on, any failure decides.
  if (!isOver && recovery.ms === undefined && proofsMs().length > 0)
    await poll(deps, { ms: Math.max(...proofsMs()) + steadyMs, everyMs, what }, signal, isDecided);
  return last;
}
