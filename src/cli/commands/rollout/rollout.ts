import path from "node:path";
import { agreementTo } from "../../../api/approvals.ts";
import type { Cluster, ResumeOptions } from "../../../api/types.ts";
import type { Undoable } from "../../../ops/rollout/history.ts";
import type { RolloutStatus, StoredRollout } from "../../../ops/rollout/status.ts";
import { culprit } from "../../../state/journal/rollouts.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { dryRun, now } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { logsOf } from "../../log/logs-of.ts";
import { acceptedBy, confirmGuard } from "../../named-work.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { planText } from "../../render/plan.ts";
import { table } from "../../render/table.ts";
import { readRun } from "../../report/read-run.ts";
import { restartKind } from "../machines/power.ts";
import { rollingOptions, shownPlan, untilWindow, upgrade, wait } from "./upgrade.ts";

/** Shows the last rollout. */
export const rolloutStatus: CliCommand = {
  usage: "",
  details:
    "A rollout changes machines one after another: belt upgrade, belt restart, belt resize, belt rollout undo, or belt up with other engines, settings or machines. Shows who started it, which machines are done, in progress, failed and left, why it stopped, and the commands that resume and undo it. Every operator sees the same rollout while a manager answers.",
  examples: [["belt rollout status", "Also while it is under way, from another terminal"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context, notesTo(context));
    const rollout = await cluster.state.rollout(context.signal);
    const reported = (rollout?.failed ?? []).map(async (step) => ({
      ...step,
      message: await failureIn(context, cluster.name, { machine: culprit(step), at: step.at }),
    }));
    const failures = await Promise.all(reported);
    if (context.globals.json)
      printJson(context, { cluster: cluster.name, rollout: rollout ? json(rollout, failures) : null });
    else if (rollout) printText(context, forCluster(rolloutText(rollout, failures), context.globals.cluster));
    else say(context, `Cluster ${cluster.name} has had no rollout yet.`);
  },
};

/** Stops the rollout that is under way. */
export const rolloutPause: CliCommand = {
  usage: "",
  details:
    "The rollout finishes its current machine and then exits with 3, even if it runs in another terminal or on another host. All services are running at that point, and no node is left drained.",
  options: [dryRun],
  examples: [["belt rollout pause", "Then continue with belt rollout resume"]],
  json: "none",
  changes: () => true,
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    if (context.globals.dryRun) {
      const rollout = await cluster.state.rollout(context.signal);
      wouldDo(context, `pause \`${rollout?.command}\` after its current machine`);
    }
    const { command, user, host } = await cluster.state.pauseRollout(context.signal);
    endIfDryRun(context);
    say(context, `\`${command}\` run by ${user} on ${host} pauses after its current machine.`);
  },
};

/** Brings back what a rollout changed. */
export const rolloutUndo: CliCommand = {
  usage: "",
  details:
    "Returns the engines that the last rollout changed to their former version and settings, one machine after another. Engines that cannot run containers are restored first, even if no manager answers. If earlier rollouts were neither finished nor undone, belt returns to the state before the first of them. A failure stops the undo; run the same command to continue.\n\nbelt upgrade hosts cannot be undone: packages and kernels stay upgraded. The cluster file is not changed, so edit it before the next belt up.",
  options: rollingOptions,
  examples: [
    ["belt rollout undo --dry-run", "Show what would go back on which machine"],
    ["belt rollout undo", "After a failure, a pause, or when the new version does not do well"],
  ],
  seeAlso: [
    ["belt stack rollback STACK", "To undo the last deploy of a whole stack"],
    ["belt rollback SERVICE", "To undo the last update of one service"],
  ],
  json: "lines",
  run: async (call, context) => {
    const { command, startedAt, user, host, machines, replaced } = await toUndo(context);
    say(
      context,
      `Returning engines to their version and settings from before \`${command}\` run by ${user} on ${host}, started at ${startedAt}.`,
    );
    say(
      context,
      "The cluster file and values from --set stay as they are: change or --unset them with the next belt up.",
    );
    if (replaced.size > 0) {
      const { wayBack, wereReplaced } = await import("../../../ops/rollout/history.ts");
      say(context, `Not undone: ${wereReplaced(replaced)}. ${wayBack(replaced)}`);
    }
    return await upgrade(
      context,
      { ...call, args: machines.length > 0 ? [compressNames(machines)] : [] },
      { what: "undo" },
    );
  },
};

/** The rollout to undo, with those of its machines that still exist. */
async function toUndo(context: CliContext): Promise<Undoable> {
  const { machinesIn } = await import("../../../core/observe/observed.ts");
  await using cluster = await openCluster(context);
  const observed = await cluster.observe({ swarm: false }, context.signal);
  const [existing, undone] = [machinesIn(observed), await cluster.state.undoable(observed)];
  return { ...undone, machines: undone.machines.filter((name) => existing.has(name)) };
}

/** Resumes a rollout. */
export const rolloutResume: CliCommand = {
  usage: "",
  details:
    "Continues a paused, interrupted or failed rollout on the remaining machines, with its original options. This also works for another operator's rollout. belt shows what it will do, and asks.",
  options: [dryRun, now, wait],
  examples: [
    ["belt rollout resume", "Continue what belt rollout status shows"],
    ["belt rollout resume --yes", "Without asking"],
  ],
  json: "lines",
  run: async (call, context) => {
    if (call.flag("--wait-for-window") && !context.globals.dryRun) await untilWindow(context, []);
    const { requireResumable } = await import("../../../ops/rollout/status.ts");
    return await perform(context, async (cluster) => {
      const status = await cluster.state.rollout(context.signal);
      const rollout = requireResumable(cluster.name, status);
      say(context, quoteCommand(["belt", ...(status?.next ?? [])]));
      const accepted = await showRest(context, cluster, rollout);
      const machines = count(rollout.targets.length, "machine");
      wouldDo(context, `resume the rollout on ${machines}`);
      const question = { text: `Resume it on ${machines}?`, what: "resuming the rollout" };
      if (!accepted || !(await confirm(context, question))) return exitCodes.declined;
      const options = {
        acceptNoSpare: true,
        acceptPause: true,
        outsideWindow: call.flag("--now") || context.globals.dryRun,
        ...accepted,
      };
      const outcome = await cluster.resumeRollout(options, context.signal);
      const unchanged = "Nothing was left to change";
      return { outcome, done: "Finished the rollout", unchanged, next: "belt status" };
    });
  },
};

/** Shows what resuming would do, and asks what the guard asks. `undefined` if the user does not agree. */
async function showRest(
  context: CliContext,
  cluster: Cluster,
  { change, options, targets: names, only }: StoredRollout,
): Promise<ResumeOptions | undefined> {
  if (change.kind === "apply") {
    const plan = await cluster.plan(
      { checked: true, patient: true, inspect: true, ...(only && { only }) },
      context.signal,
    );
    say(context, planText(plan, context.io.columns).trimEnd());
    return (await confirmGuard(context, plan.disturbs.guard)) ? { agreed: agreementTo(plan) } : undefined;
  }
  if (change.kind === "restart" || change.kind === "resize") {
    const judged = change.kind === "resize" ? change : restartKind(change);
    const report = await cluster.nodes.judge(names, judged, context.signal);
    return (await confirmGuard(context, report)) ? acceptedBy(report) : undefined;
  }
  const { kind: what, ...target } = change;
  await shownPlan(context, cluster, {
    names,
    target: { ...target, what, allowBadEngine: options.allowBadEngine ?? false },
  });
  return {};
}

function json(
  { pausing, stop, next, done, left, undo, resumable, ...rollout }: RolloutStatus,
  failures: readonly ReportedFailure[],
): object {
  const again = next && quoteCommand(["belt", ...next]);
  const failed = failures.map((step) => ({ ...step, spare: step.spare ?? null, message: step.message ?? null }));
  const why = stop?.kind === "failed" ? { kind: stop.kind, ...failed[0] } : stop;
  return {
    ...rollout,
    done: done ?? null,
    failed,
    left: left ?? null,
    pausing: pausing ?? null,
    stop: why ?? null,
    undo: undo ?? null,
    next: again ?? null,
    resumable: resumable ?? null,
  };
}

/** How far the end of a failure may be from its record in the journal, in milliseconds. */
const toleranceMs = 60_000;

/** How many logs are read: others may have been written while the machine was changed. */
const mostLogs = 10;

/** What a machine's failure was, from the logs of the cluster: the journal has only its code. `undefined` if its log is gone. */
export async function failureIn(
  context: CliContext,
  cluster: string,
  { machine, at }: { readonly machine: string; readonly at: string },
): Promise<string | undefined> {
  const begun = at.replace(/[-:]/g, ""); // as in the names of logs
  const logs = (await logsOf(context, cluster)).filter((file) => path.basename(file) <= begun);
  for (const file of logs.slice(0, mostLogs)) {
    const text = await context.io.host.readText(path.resolve(context.io.cwd, file));
    const spans = text === undefined ? [] : readRun(file, text).spans;
    const failed = spans.find(
      ({ thread, args, end }) =>
        thread === machine && args.message !== undefined && Math.abs(end - Date.parse(at)) < toleranceMs,
    );
    if (failed) return failed.args.message;
  }
  return undefined;
}

/** A machine that failed, and why as its log says, if that is still there. */
export type ReportedFailure = RolloutStatus["failed"][number] & { readonly message: string | undefined };

/** A rollout for people: who, how far, why it stopped, and the commands that resume and undo it. */
export function rolloutText(rollout: RolloutStatus, failures: readonly ReportedFailure[]): string {
  const { command, startedAt, user, host, state, done, underWay, left, next } = rollout;
  const failed = failures.map(culprit);
  const waiting = failures.flatMap(({ machine, spare }) => (spare === undefined ? [] : [machine]));
  const rows = [
    ["done", namesOf(done)],
    [state === "under way" ? "under way" : "begun", namesOf([...underWay, ...waiting])],
    ...(failed.length > 0 ? [["failed", namesOf(failed)]] : []),
    ["left", namesOf(left)],
  ];
  const why = [...pauseText(rollout), ...failures.map(failureText)].join("; ");
  const lines = [
    `\`${command}\` run by ${user} on ${host}, started at ${startedAt}: ${state}${why === "" ? "" : `, ${why}`}`,
    table(["", "MACHINES"], rows).trimEnd(),
    ...(next ? [`Next: belt rollout resume, which runs ${quoteCommand(["belt", ...next])}`] : []),
    ...undoText(rollout),
  ];
  return `${lines.join("\n")}\n`;
}

/** The way back, unless that is the rollout to resume. */
function undoText({ startedAt, state, next, undo }: RolloutStatus): readonly string[] {
  if (!undo || state === "under way" || next?.join(" ").startsWith("rollout undo")) return [];
  const since =
    undo.startedAt === startedAt ? "" : ` to before \`${undo.command}\`, started at ${undo.startedAt} and not finished`;
  return [`To go back${since}: belt rollout undo`];
}

function namesOf(names: readonly string[] | undefined): string {
  if (!names) return "unknown here; see the folder where the rollout was started";
  return names.length === 0 ? "none" : compressNames(names);
}

function pauseText({ stop, pausing }: RolloutStatus): readonly string[] {
  if (pausing !== undefined) return [`pausing, as ${pausing} asked`];
  return stop?.kind === "paused" ? [`as ${stop.by} asked`] : [];
}

function failureText({ code, message, ...step }: ReportedFailure): string {
  return message ?? `${culprit(step)} with ${code}`;
}
