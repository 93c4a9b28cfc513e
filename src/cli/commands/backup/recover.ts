import { isIP } from "node:net";
import type { Cluster } from "../../../api/types.ts";
import type { Finding } from "../../../core/plan/planned.ts";
import type { Recovery } from "../../../ops/recovery/plan.ts";
import type { Watching } from "../../../ops/recovery/watch-swarm.ts";
import type { Emit } from "../../../state/events.ts";
import type { Outcome } from "../../../state/result.ts";
import { isBeltError } from "../../../util/errors.ts";
import { compressNames, parseRanges } from "../../../util/ranges/ranges.ts";
import type { Announcement } from "../../announcement.ts";
import { allowBadEngine, trace } from "../../arguments/options.ts";
import { parseDuration } from "../../arguments/units.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { clusterName, clusterNamed, notesTo } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { faultLines } from "../../render/faults.ts";
import type { SummaryTexts } from "../../render/summary.ts";
import { table } from "../../render/table.ts";

/** The options of commands that end by watching the whole swarm. */
export const watchingOptions: readonly OptionSpec[] = [
  { flags: "--verify <time>", summary: "How long to wait at the end for all nodes to be ready (default: 2m)" },
  { flags: "--steady <time>", summary: "How long all nodes must then stay ready (default: 1m; 0 skips this)" },
];

/** How the end of a command is watched. Ctrl-C then ends only the watching. */
export function watchingOf(call: Call, { io }: Pick<CliContext, "io">, emit: Emit): Watching {
  const verifyMs = parseDuration(call.text("--verify") ?? "2m", "--verify");
  const steadyMs = parseDuration(call.text("--steady") ?? "1m", "--steady");
  const onComplete = () => {
    const work = `watch for ${steadyMs / 1000} seconds whether all nodes stay ready; Ctrl-C ends only that`;
    emit({ event: "work-started", at: io.clock.now(), work });
    const held = io.holdInterrupts();
    return {
      signal: held.signal,
      [Symbol.dispose]: () => {
        held[Symbol.dispose]();
        emit({ event: "work-finished", at: io.clock.now(), work, effect: "unchanged" });
      },
    };
  };
  return { verifyMs, steadyMs, onComplete };
}

/** Brings a lost swarm back. */
export const recover: CliCommand = {
  usage: "[cluster]",
  details:
    "Shows what was lost and what it will do, then asks. If enough managers are merely switched off, belt starts them and touches nothing else. If the majority of the managers is lost for good, belt rebuilds the swarm from the best remaining manager, with its services, secrets and nodes; the other managers then join again. Containers on running workers are not touched. If the managers have new addresses, belt moves the swarm there, which restarts every engine. If the command is interrupted, run the same command again.",
  options: [
    {
      flags: "--lost <range>",
      summary: "Continue without these managers, which must stay switched off (repeatable)",
      repeatable: true,
    },
    { flags: "--dry-run", summary: "Show what was lost and the steps, and stop" },
    ...watchingOptions,
    allowBadEngine,
    { flags: "--rebalance", summary: "Afterwards, spread the tasks evenly over the nodes, as belt rebalance does" },
    trace,
  ],
  examples: [
    ["belt recover", "The cluster in use"],
    ["belt recover shop --dry-run", "Only show what was lost, and the steps"],
    ["belt recover --lost 'mg[2:3]'", "Continue without two managers that cannot be started"],
  ],
  seeAlso: [["belt restore", "If all managers are lost, and you have a backup"]],
  json: "lines",
  completes: "clusters",
  run: async (call, context) => {
    const name = clusterNamed(call, context) ?? (await clusterName(context));
    const givenUp = lostIn(call.list("--lost"));
    if (call.flag("--dry-run")) {
      await using cluster = await context.library.open(name, notesTo(context));
      if (cluster.fileError) throw cluster.fileError;
      const recovery = await cluster.planRecovery(givenUp, context.signal);
      if (context.globals.json) printJson(context, { cluster: name, ...recovery });
      else printText(context, recoveryText(name, recovery));
      return exitCodes.done;
    }
    const work = async (cluster: Cluster, intro: Announcement, isFirst = true): Promise<Performed | number> => {
      const recovery = await cluster.planRecovery(givenUp, context.signal);
      say(context, recoveryText(name, recovery).trimEnd());
      const question = { text: "Recover the swarm in these steps?", what: `recovering ${name}` };
      if (recovery.steps.length > 0 && !(await confirm(context, question))) return exitCodes.declined;
      const outcome = await cluster.recover(
        {
          givenUp,
          actions: recovery.steps.map(({ action, name, id = name }) => ({ action, name, id })),
          ...watchingOf(call, context, intro.emit),
          allowBadEngine: call.flag("--allow-bad-engine"),
        },
        context.signal,
      );
      // The harmless repair has been tried, so the next plan does without these engines.
      const isVain = ({ phase, error }: Outcome["failures"][number]) =>
        phase === "power" && isBeltError(error, "engine.unreachable", "swarm.half-joined");
      if (isFirst && outcome.failures.length > 0 && outcome.failures.every(isVain))
        return await work(cluster, intro, false);
      const rebalances = call.flag("--rebalance");
      const isUneven = outcome.kind === "done" && (await couldSpread(cluster, rebalances, context.signal));
      const texts = summaryOf(
        name,
        recovery,
        recovery.moved ? "belt plan" : isUneven ? "belt rebalance" : "belt status",
      );
      if (!isUneven || !rebalances) return { outcome, ...texts };
      const balanced = await cluster.nodes.rebalance({ services: [], atOnce: 1 }, context.signal);
      return { outcome: balanced, ...texts, next: "belt status" };
    };
    return await perform(context, work, name);
  },
};

/** Whether tasks could be spread better. If that was not asked for, no failure to tell hides that the swarm was recovered. */
async function couldSpread({ nodes }: Cluster, isRequested: boolean, signal: AbortSignal): Promise<boolean> {
  try {
    return (await nodes.shifts([], signal)).length > 0;
  } catch (error) {
    if (isRequested) throw error;
    return false;
  }
}

/** Ranges of machines, and the addresses of managers that belt did not create. */
function lostIn(texts: readonly string[]): readonly string[] {
  const words = texts.flatMap((text) => text.match(/(?:\[[^\]]*\]|[^,])+/g) ?? []);
  return [...words.filter((word) => isIP(word)), ...parseRanges(words.filter((word) => !isIP(word)))];
}

function summaryOf(name: string, { situation, moved }: Recovery, next: string): SummaryTexts {
  return {
    done: moved
      ? `The swarm of ${name} works at its new addresses`
      : situation === "rebuild" || situation === "rebuilt"
        ? `The swarm of ${name} was rebuilt and works`
        : `The swarm of ${name} works again`,
    unchanged: `Nothing changed: the swarm of ${name} works`,
    detailed: true,
    next,
  };
}

/** A recovery for people: what was lost, the steps with their machines, what cannot be saved, and how long it takes. */
export function recoveryText(
  cluster: string,
  { situation, moved, lost, steps, unsaved, others, seconds, findings = [] }: Recovery,
): string {
  const title = moved ? `The swarm of ${cluster} must move to its new addresses:` : titles[situation](cluster);
  const parts = [
    `${title}\n${lost.map((line) => `  ${line}\n`).join("")}`,
    faultLines(findings.flatMap((one) => shownOf(one, steps)))
      .map((line) => `${line}\n`)
      .join(""),
    steps.length === 0
      ? ""
      : `${stepsText(steps)}It takes about ${timeText(seconds)}; then belt watches whether all nodes stay ready.\n`,
    unsaved.map((line) => `Cannot be saved: ${line}.\n`).join(""),
    others.map((line) => `${line}\n`).join(""),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

/** What the provider says is among the losses, and a machine with a step needs no other command. */
function shownOf({ fix, ...finding }: Finding, steps: Recovery["steps"]): readonly Finding[] {
  if (finding.rung === "provider") return [];
  const isPlanned = !finding.byHand && steps.some(({ name }) => name === finding.name);
  return [isPlanned || fix === undefined ? finding : { ...finding, fix }];
}

const titles: Readonly<Record<Recovery["situation"], (cluster: string) => string>> = {
  healthy: (cluster) => `The swarm of ${cluster} works: there is nothing to recover.`,
  rebuilt: (cluster) =>
    `The swarm of ${cluster} works: an interrupted recovery has rebuilt it. Its remaining steps are done now.`,
  off: (cluster) => `Machines of ${cluster} only have to be started, restarted or unlocked:`,
  repair: (cluster) => `The swarm of ${cluster} works, but lacks managers:`,
  rebuild: (cluster) => `The swarm of ${cluster} has lost the majority of its managers:`,
};

/** One row for each kind of step with its machines. */
function stepsText(steps: Recovery["steps"]): string {
  const groups = Map.groupBy(steps, ({ action, how }) => `${action} ${how}`);
  const rows = [...groups.values()].map((some) => [
    some[0]?.action ?? "",
    compressNames(some.map(({ name }) => name)),
    some[0]?.how ?? "",
  ]);
  return table(["STEP", "MACHINES", "HOW"], rows);
}

/** Rounded: nobody knows it better. */
function timeText(seconds: number): string {
  return seconds <= 90 ? `${Math.ceil(seconds / 10) * 10} seconds` : `${Math.round(seconds / 60)} minutes`;
}
