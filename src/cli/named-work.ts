import type { Cluster } from "../api/types.ts";
import type { JudgedChange } from "../core/plan/guards.ts";
import type { GuardReport } from "../core/plan/planned.ts";
import type { Overrides } from "../core/run/overrides.ts";
import type { EvacuationPlan } from "../ops/drain/evacuate.ts";
import type { Departure, Move } from "../swarm/tasks/moves.ts";
import type { Announcement } from "./announcement.ts";
import { count } from "./arguments/units.ts";
import { selectNames } from "./arguments/values.ts";
import type { CliContext } from "./context.ts";
import { wouldDo } from "./dry-run.ts";
import { exitCodes } from "./exit-code.ts";
import { say } from "./output.ts";
import { type Performed, perform } from "./perform.ts";
import { confirm } from "./prompts/prompt.ts";
import { type Copies, guardLines, moveLines, shortageLines } from "./render/forecast.ts";

/** Work on existing machines that the user named. */
export interface NamedWork {
  readonly ranges: readonly string[];
  /** The machines that are meant if the user names none. */
  unnamed?(cluster: Cluster): readonly string[];
  /** Announced with the expanded list: "Draining". */
  readonly doing: string;
  /** The same for a dry run: "drain". */
  readonly would: string;
  /** What the quorum guard checks beforehand: the user decides on changes after which no manager may fail. */
  readonly guard?: JudgedChange;
  /** Asks any further questions once the machines are known, after it printed the announcement; `false` if the user does not agree. */
  agree?(cluster: Cluster, names: readonly string[], intro: Pick<Announcement, "print">): Promise<boolean>;
  /** Whether tasks leave the machines, or how: services that will be short of replicas are listed beforehand. */
  readonly movesTasks?: boolean | Departure;
  /** More lines to announce. */
  foresee?(cluster: Cluster, names: readonly string[]): Promise<readonly string[]>;
  run(cluster: Cluster, names: readonly string[], accepted: Accepted): Promise<Performed>;
}

/** What the user accepted when the guard asked, and no more. */
export type Accepted = Pick<Overrides, "acceptNoSpare">;

/** Finds the machines, announces the work with their count and expanded list, asks if needed, and does it. */
export async function workOnNamed(context: CliContext, work: NamedWork): Promise<number> {
  return await perform(context, async (cluster, intro) => {
    const ranges = work.ranges.length > 0 ? work.ranges : (work.unnamed?.(cluster) ?? []);
    const names = await selectNames(cluster, ranges, context.signal);
    const machines = `${count(names.length, "machine")} of cluster ${cluster.name}: ${names.join(" ")}`;
    wouldDo(context, `${work.would} ${machines}`);
    if (!context.globals.dryRun) intro.add(`${work.doing} ${machines}`);
    intro.add(...((await work.foresee?.(cluster, names)) ?? []));
    const how = typeof work.movesTasks === "string" ? work.movesTasks : undefined;
    if (work.movesTasks) intro.add(...(await shortageLines(context, cluster, { names, how, emit: intro.emit })));
    const agreed = work.agree === undefined || (await work.agree(cluster, names, intro));
    const accepted = agreed && (await settleGuard(context, cluster, names, work.guard, intro));
    return accepted ? await work.run(cluster, names, accepted) : exitCodes.declined;
  });
}

/** For a dry run of work that also takes machines outside the swarm: what it means for the tasks of the others, if there are any. */
export async function planForNodes(
  cluster: Cluster,
  names: readonly string[],
  signal: AbortSignal,
): Promise<EvacuationPlan | undefined> {
  const { machines } = await cluster.observe({ swarm: true }, signal);
  const nodes = machines.filter(({ name, node }) => node && names.includes(name)).map(({ name }) => name);
  return nodes.length > 0 ? await cluster.nodes.planEvacuation(nodes, signal) : undefined;
}

/** Asks about machines by name or count. */
export async function confirmNamed(context: CliContext, ask: string, names: readonly string[]): Promise<boolean> {
  const text = `${ask} ${names.length === 1 ? names[0] : `these ${count(names.length, "machine")}`}?`;
  return await confirm(context, { text, what: `"${text}"` });
}

/**
 * Announces the guard's verdict, and asks as {@link acceptNoSpare} does. The library throws refusals.
 * `undefined` if the user does not agree.
 */
export async function settleGuard(
  context: CliContext,
  cluster: Cluster,
  names: readonly string[],
  guard: JudgedChange | undefined,
  intro: Announcement,
): Promise<Accepted | undefined> {
  if (guard === undefined) return { acceptNoSpare: false };
  const report = await cluster.nodes.judge(names, guard, context.signal);
  intro.add(...guardLines(report));
  if (report.verdict === "ask") intro.print();
  return (await acceptNoSpare(context, report)) ? acceptedBy(report) : undefined;
}

/** What the user accepts by agreeing to this report. */
export function acceptedBy({ verdict }: GuardReport): Accepted {
  return { acceptNoSpare: verdict !== "allowed" };
}

/** Shows the guard's verdict, and asks as {@link acceptNoSpare} does. */
export async function confirmGuard(context: CliContext, report: GuardReport): Promise<boolean> {
  for (const line of guardLines(report)) say(context, line);
  return await acceptNoSpare(context, report);
}

/** Asks if no manager may fail afterwards, or if all services stop. */
export async function acceptNoSpare(context: CliContext, { verdict, isOutage }: GuardReport): Promise<boolean> {
  if (verdict !== "ask") return true;
  if (isOutage) return await acceptOutage(context);
  const text = "After this, no manager may fail. Continue?";
  return await confirm(context, { text, what: "leaving no manager that may fail" });
}

/** Asks if all services may stop. */
export async function acceptOutage(context: CliContext): Promise<boolean> {
  return await confirm(context, { text: "Stop all services?", what: "stopping all services" });
}

/**
 * For commands that empty nodes: announces what happens to each service there, and asks if no other node takes tasks. `asDone` adapts the
 * moves of an evacuation to how the command does it.
 */
export function emptying(
  context: CliContext,
  asDone: (moves: readonly Move[], cluster: Cluster) => readonly Move[] = (moves) => moves,
  copying?: (cluster: Cluster, names: readonly string[]) => Promise<Copies>,
): Pick<NamedWork, "foresee" | "agree"> {
  let isOutage = false;
  return {
    foresee: async (cluster, names) => {
      const plan = await cluster.nodes.planEvacuation(names, context.signal);
      ({ isOutage } = plan);
      const { lines = [], stays = () => true } = (await copying?.(cluster, names)) ?? {};
      return [...moveLines(asDone(plan.moves, cluster).filter(stays)), ...lines];
    },
    agree: async (_cluster, _names, intro) => {
      if (!isOutage) return true;
      intro.print();
      return await acceptOutage(context);
    },
  };
}
