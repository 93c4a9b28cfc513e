import type { State } from "../../api/state.ts";
import type { Cluster } from "../../api/types.ts";
import type { Change, GuardReport } from "../../core/plan/planned.ts";
import type { ScalePlan } from "../../ops/apply/scale-plan.ts";
import type { Emit } from "../../state/events.ts";
import type { StepKind } from "../../state/journal/rollouts.ts";
import type { Departure, Move, Shortage } from "../../swarm/tasks/moves.ts";
import { jobReason } from "../../swarm/tasks/moving.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { count, durationText } from "../arguments/units.ts";
import type { Call } from "../command.ts";
import type { CliContext } from "../context.ts";
import { briefNames, fewMachines, fewServices, gather } from "./many.ts";
import { table } from "./table.ts";

/** The guard's reasons, one line for each manager; the library reports refusals itself. */
export function guardLines({ verdict, reasons, offer }: GuardReport): readonly string[] {
  if (verdict === "refused") return [];
  return [...reasons, ...(verdict === "ask" && offer !== undefined ? [`Safer: ${offer}`] : [])];
}

/** The machines to create, those to finish, those to remove and why, and the guard's verdict on each manager to remove, one per line. */
export function scaleLines(plan: ScalePlan): readonly string[] {
  const { coming, unfinished, going, replaced, guard, shortages } = plan;
  const made = coming.filter((name) => !unfinished.includes(name));
  return [
    ...(made.length > 0 ? [`New: ${count(made.length, "machine")} (${briefNames(made)})`] : []),
    ...(unfinished.length > 0
      ? [`Set up: ${count(unfinished.length, "existing machine")} (${briefNames(unfinished)})`]
      : []),
    ...removalLines(going),
    ...replaced.map((group) => `All machines of ${group} would be replaced by new ones.`),
    ...shortages.map(shortageLine),
    ...guardLines(guard),
  ];
}

function removalLines(going: ScalePlan["going"]): readonly string[] {
  if (going.length <= fewMachines) return going.map(({ name, why }) => `Remove: ${name} (${why})`);
  return gather(going, ({ name, why }) => ({ name, text: why })).map(
    ({ first, names, equal }) =>
      `Remove: ${briefNames(names)} (${equal ? "" : `${first.name}, for example: `}${first.why})`,
  );
}

/** What happens to a service when nodes are removed. */
export function shortageLine({ service, says }: Shortage): string {
  return `Service ${service} ${says}`;
}

/** The same as the JSON document of `belt scale --dry-run --json`, without its version. */
export function scaleJson(cluster: string, plan: ScalePlan): Readonly<Record<string, unknown>> {
  const { coming, unfinished, going, replaced, guard, bound, shortages, file } = plan;
  const { verdict, reasons, offer = null } = guard;
  const { copied: _, ...change } = file.change;
  const machines = { coming, unfinished, going, replaced };
  return { cluster, ...machines, bound, shortages, file: change, guard: { verdict, reasons, offer } };
}

/** What `--copy-volumes` moves, and a filter for the services that it does not. */
export interface Copies {
  readonly lines: readonly string[];
  readonly stays: (one: { readonly service: string }) => boolean;
}

const noCopies: Copies = { lines: [], stays: () => true };

/** Asks what `--copy-volumes` would move, if it is given. Throws what that would refuse. */
export async function copyForecast(
  context: CliContext,
  call: Call,
  { volumes }: Cluster,
  { names, ...fate }: { readonly names: readonly string[]; readonly removed?: boolean; readonly othersCome?: boolean },
): Promise<Copies> {
  if (!call.flag("--copy-volumes")) return noCopies;
  const moves = await volumes.planCopy(
    names,
    { ...fate, allowDataLoss: call.flag("--allow-data-loss") },
    context.signal,
  );
  return {
    lines: moves.map(
      (one) =>
        `Move from ${one.from}: ${one.volumes.join(", ")}${one.services.map((name) => `; ${name} pauses`).join("")}`,
    ),
    stays: ({ service }) => moves.every(({ services }) => !services.includes(service)),
  };
}

/** The services that will be short of replicas, one per line; with `--json`, they are emitted as notes instead. */
export async function shortageLines(
  context: CliContext,
  cluster: Cluster,
  {
    names,
    emit,
    how,
    copies = noCopies,
  }: {
    readonly names: readonly string[];
    readonly emit: Emit;
    readonly copies?: Copies;
    readonly how?: Departure | undefined;
  },
): Promise<readonly string[]> {
  const lines = [
    ...(await cluster.nodes.shortages(names, context.signal, how)).filter(copies.stays).map(shortageLine),
    ...copies.lines,
  ];
  if (!context.globals.json) return lines;
  for (const message of lines) emit({ event: "note", at: context.io.clock.now(), message });
  return [];
}

/** What happens to each service when nodes are evacuated, as a table without a heading. Empty if nothing runs there. */
export function moveLines(moves: readonly Move[]): readonly string[] {
  if (moves.length === 0) return [];
  const isMany = moves.length > fewServices;
  const happens = ({ how, why }: Move): string =>
    why === jobReason ? `run to their end: ${why}` : why === "" ? moveTexts[how] : `${moveTexts[how]}: ${why}`;
  const groups = Map.groupBy(moves, (move) => (isMany ? happens(move) : move.service));
  const rows = [...groups.values()].map((some) => {
    const total = (key: "tasks" | "of"): number => some.reduce((sum, move) => sum + move[key], 0);
    const names = some.map(({ service }) => service);
    // Services that will lack tasks are all named.
    const who = some[0]?.how === "starts-first" ? briefNames(names, true) : compressNames(names);
    return [`  ${who}`, `${total("tasks")} of ${total("of")}`, some[0] ? happens(some[0]) : ""];
  });
  const ending = moves.flatMap(({ endsRollback, service }) => (endsRollback ? service : []));
  const rollbackLine = (who: string, service: string): string =>
    `  To roll ${who} back afterwards, use belt rollback ${service} instead of docker service rollback.`;
  const rollbacks =
    isMany && ending.length > 1
      ? [rollbackLine(`one of ${briefNames(ending, true)}`, "SERVICE")]
      : ending.map((service) => rollbackLine(service, service));
  return [...table(["  SERVICE", "TASKS", "WHAT HAPPENS"], rows).trimEnd().split("\n"), ...rollbacks];
}

const moveTexts: Readonly<Record<Move["how"], string>> = {
  "starts-first": "start elsewhere before they stop",
  "stops-first": "stop before they start elsewhere",
  ends: "stop",
};

/** How long machines will take one after another, going by the last rollout of each kind; no line if one of them is the first. */
export function stepTimeLines(
  state: Pick<State, "stepMs">,
  kinds: readonly (StepKind & { readonly machines: number })[],
): readonly string[] {
  const times = kinds
    .filter(({ machines }) => machines > 0)
    .map((kind) => (state.stepMs(kind) ?? Number.NaN) * kind.machines);
  const ms = times.reduce((sum, one) => sum + one, 0);
  return ms > 0 ? [`This takes about ${durationText(ms)}, based on the last rollout.`] : [];
}

/** {@link stepTimeLines} for the machines whose engines `up` restarts, and those that it replaces. */
export function upTimeLines(state: Pick<State, "stepMs">, changes: readonly Change[]): readonly string[] {
  const count = (action: Change["action"]): number => changes.filter((change) => change.action === action).length;
  return stepTimeLines(state, [
    { kind: "apply", replaces: false, machines: count("restart-engine") },
    { kind: "apply", replaces: true, machines: count("replace") },
  ]);
}
