import type { WatchReport } from "../../../ops/watch/reports.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import { durationText } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster, quiet } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";

/** Heals the cluster, in the foreground. */
export const watch: CliCommand = {
  usage: "",
  details:
    "Keeps the cluster as the last successful belt up left it; the cluster file needs the key watch. The watcher recreates machines that are gone, and restarts those whose nodes stay down. If that does not help, it replaces a machine that holds no data and whose group says heal: replace. While tasks are pending for lack of room, it adds the group's extra machines, and removes them later. It also makes the backups of backup.every, renews certificates, and prunes nodes as watch.prune says.\n\nIt prints each decision with its reason, and sends alerts. It makes one repair at a time, and none while an operator's command runs, no manager answers, or too much of a group is down. It runs until you interrupt it, or the cluster is removed.",
  options: [
    { flags: "--dry-run", summary: "Print the decisions, but change nothing and send no alert" },
    { flags: "--metrics <address>", summary: "Serve Prometheus metrics at /metrics on this HOST:PORT" },
    { flags: "--once", summary: "End after one round and its repair; exit with 1 if something failed in it" },
    {
      flags: "--runs-on <machine>",
      summary: "The cluster's machine that this watcher runs on, and must not restart or replace",
    },
  ],
  examples: [
    ["belt watch --dry-run", "See what it would do"],
    ["belt watch", "Heal the cluster until Ctrl-C"],
    ["belt watch status", "Show the running watchers"],
  ],
  json: "lines",
  run: async (call, context) => {
    await using cluster = await openCluster(context, quiet);
    const once = call.flag("--once");
    let [hasFailed, hasReported] = [false, false];
    const onReport = ({ at, kind, message }: WatchReport): void => {
      hasReported = true;
      hasFailed ||= kind === "error";
      if (context.globals.json)
        printText(context, JSON.stringify({ version: 1, event: "watch", at, cluster: cluster.name, kind, message }));
      else
        printText(context, `${new Date(at).toISOString().slice(0, 19)}Z ${kind.padEnd(8)} ${visibleLine(message)}\n`);
    };
    if (!once && cluster.spec.watch) {
      context.endHeartbeat?.();
      say(context, `Watching ${cluster.name}; Ctrl-C ends it.`);
    }
    await cluster.watch.run(
      {
        dryRun: context.globals.dryRun,
        once,
        metrics: call.text("--metrics"),
        runsOn: call.text("--runs-on"),
        onReport,
      },
      context.signal,
    );
    if (once && !hasReported) say(context, "The watcher found nothing to do.");
    return hasFailed ? exitCodes.failed : exitCodes.done;
  },
};

/** Shows the watchers. */
export const watchStatus: CliCommand = {
  usage: "",
  details: "Exits with 6 if no watcher has been heard from for three minutes, or all that were have stopped healing.",
  examples: [["belt watch status", "The watchers, the repairs that they tried, and the open alerts"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const status = await cluster.watch.status(context.signal);
    const { revision, pausedBy, watchers, tries, alerts } = status;
    const lines = [
      `file: applied by ${revision.by} at ${revision.at}`,
      ...(watchers.length === 0 ? ["watcher: none; to start one: belt watch"] : []),
      ...watchers.map(
        ({ who, ageMs, isAlive }) =>
          `watcher: ${who}, ${isAlive ? "last heard" : "silent since"} ${durationText(ageMs)} ago`,
      ),
      ...watchers.flatMap(({ stalled }) =>
        stalled ? [`problem: ${stalled.what}`, `to renew it: ${stalled.fix}`] : [],
      ),
      ...(pausedBy === undefined ? [] : [`paused by ${pausedBy}; to resume: belt watch resume`]),
      ...tries.map(
        ({ machine, restarts, creates }) => `repairs tried on ${machine}: ${restarts} restarts, ${creates} creations`,
      ),
      ...alerts.map((alert) => `alert: ${alert}`),
      ...(status.undelivered ? [`alerts not delivered yet: ${status.undelivered}`] : []),
    ];
    if (context.globals.json) printJson(context, { cluster: cluster.name, ...status, pausedBy: pausedBy ?? null });
    else printText(context, lines.map((line) => `${visibleLine(line)}\n`).join(""));
    return watchers.some(({ isAlive, stalled }) => isAlive && !stalled) ? exitCodes.done : exitCodes.unhealthy;
  },
};

function switching(action: "pause" | "resume", details: string, done: string): CliCommand {
  return {
    usage: "",
    details,
    options: [dryRun],
    examples: [[`belt watch ${action}`, "For all watchers, from any operator's folder"]],
    json: "document",
    changes: () => true,
    run: async (_call, context) => {
      await using cluster = await openCluster(context);
      wouldDo(context, `${action} the watchers of ${cluster.name}`);
      await cluster.watch[action](context.signal);
      endIfDryRun(context);
      if (context.globals.json) printJson(context, { cluster: cluster.name, paused: action === "pause" });
      else printText(context, `The watchers of ${cluster.name} ${done}.\n`);
    },
  };
}

/** Keeps the watchers from repairing. */
export const watchPause = switching(
  "pause",
  "A repair that has begun is completed. Backups and the renewal of certificates pause too; alerts are still sent.",
  "are paused",
);

/** Lets them repair again. */
export const watchResume = switching("resume", "Repairs that were given up are tried again too.", "repair again");
