import type { RolloutStatus } from "../../../ops/rollout/status.ts";
import type { Undoable } from "../../../ops/rollout/undoable.ts";
import { culprit } from "../../../state/journal/rollouts.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { now } from "../../arguments/overrides.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { type ReportedFailure, rolloutText } from "../../render/rollout.ts";
import { failureIn } from "../../report/failure-in.ts";
import { up } from "../cluster/up.ts";
import { untilWindow, wait } from "./until-window.ts";
import { rollingOptions, upgrade, upgradeEngine, upgradeHosts } from "./upgrade.ts";

/** Shows the last rollout. */
export const rolloutStatus: CliCommand = {
  usage: "",
  details:
    "A rollout upgrades machines one after another: belt upgrade engine, belt upgrade hosts, belt rollout undo, or belt up with another engine.version or other settings of the engine. Shows who started it, which machines are done, in progress, failed and left, why it stopped, and the commands that resume and undo it. If another operator started it from another folder, only the machines in progress are known here.",
  options: [],
  examples: [["belt rollout status", "Also while it is under way, from another terminal"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context, notesTo(context));
    const rollout = await cluster.state.rollout(context.signal);
    const told = (rollout?.failed ?? []).map(async (turn) => ({
      ...turn,
      message: await failureIn(context, cluster.name, { machine: culprit(turn), at: turn.at }),
    }));
    const failures = await Promise.all(told);
    if (context.globals.json)
      printJson(context, { cluster: cluster.name, rollout: rollout ? json(rollout, failures) : null });
    else if (rollout) printText(context, forCluster(rolloutText(rollout, failures), context.globals.cluster));
    else say(context, `There was no rollout of ${cluster.name} yet.`);
    return exitCodes.done;
  },
};

/** Stops the rollout that is under way. */
export const rolloutPause: CliCommand = {
  usage: "",
  details:
    "The upgrade ends after the machine that it is on, with exit code 3, in whichever terminal or on whichever host it runs. Its services run then, and no node is left drained.",
  options: [],
  examples: [["belt rollout pause", "Then go on with belt rollout resume"]],
  json: "none",
  changes: () => true,
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const { command, user, host } = await cluster.state.pauseRollout(context.signal);
    say(context, `\`${command}\` of ${user} on ${host} pauses after its current machine.`);
    return exitCodes.done;
  },
};

/** Brings back what a rollout changed. */
export const rolloutUndo: CliCommand = {
  usage: "",
  details:
    "Brings the engines that the last rollout changed back to their former version and settings, in turn, as they were upgraded. If earlier ones were neither finished nor undone, all goes back to what was before the first of them. Packages of hosts and kernels do not go back: belt upgrade hosts cannot be undone. The cluster file stays as it is, so change it before the next belt up. A failure stops it; the same command continues.",
  options: rollingOptions,
  examples: [
    ["belt rollout undo --dry-run", "Show what would go back on which machine"],
    ["belt rollout undo", "After a failure, a pause, or when the new version does not do well"],
  ],
  json: "lines",
  run: async (call, context) => {
    const { command, startedAt, user, host, machines, replaced } = await toUndo(context);
    say(context, `Brings back what was there before \`${command}\` of ${user} on ${host}, started at ${startedAt}.`);
    say(
      context,
      "The cluster file and values from --set stay as they are: change or --unset them with the next belt up.",
    );
    if (replaced.size > 0) {
      const { wayBack, wereReplaced } = await import("../../../ops/rollout/undoable.ts");
      say(context, `Not undone: ${wereReplaced(replaced)}. ${wayBack(replaced)}`);
    }
    return await upgrade(
      context,
      { ...call, words: machines.length > 0 ? [compressNames(machines)] : [] },
      { what: "undo" },
    );
  },
};

/** The rollout to undo, with those of its machines that still exist. */
async function toUndo(context: CliContext): Promise<Undoable> {
  const { rolloutToUndo } = await import("../../../ops/rollout/undoable.ts");
  const { machinesIn } = await import("../../../core/observe/observed.ts");
  await using cluster = await openCluster(context);
  const existing = machinesIn(await cluster.observe({ swarm: false }, context.signal));
  const undone = rolloutToUndo(cluster.state.journal(), existing);
  return { ...undone, machines: undone.machines.filter((name) => existing.has(name)) };
}

/** Goes on with a rollout. */
export const rolloutResume: CliCommand = {
  usage: "",
  details:
    "Runs the command that was paused, interrupted or has failed again, for the machines that are left. It shows them and asks, as before.",
  options: [now, wait],
  examples: [
    ["belt rollout resume", "Go on with what belt rollout status shows"],
    ["belt rollout resume --yes", "Without asking"],
  ],
  json: "lines",
  run: async (call, context) => {
    if (call.flag("--wait")) await untilWindow(context, []);
    const words = [...(await wordsToGoOn(context)), ...(call.flag("--now") ? ["--now"] : [])];
    say(context, `belt ${quoteCommand(words)}`);
    const [first = "", second = ""] = words;
    const command = `${first} ${second}`;
    if (command === "upgrade engine") return await upgradeEngine.run(callOf(words.slice(2)), context);
    if (command === "upgrade hosts") return await upgradeHosts.run(callOf(words.slice(2)), context);
    if (command === "rollout undo") return await rolloutUndo.run(callOf(words.slice(1)), context);
    return await up.run(callOf(words.slice(1)), context);
  },
};

async function wordsToGoOn(context: CliContext): Promise<readonly string[]> {
  await using cluster = await openCluster(context);
  const rollout = await cluster.state.rollout(context.signal);
  if (rollout?.next) return rollout.next;
  if (!rollout)
    throw new BeltError("usage.invalid", `there was no rollout of ${cluster.name} here`, {
      hint: "One that was started from another folder goes on from there. To start one, run belt upgrade engine, belt upgrade hosts, or belt up after a change to engine in the cluster file.",
    });
  const what = rollout.state === "under way" ? "is still under way" : "has nothing left to do";
  throw new BeltError("usage.invalid", `the last rollout of ${cluster.name} ${what}`, {
    hint: "See it with: belt rollout status",
  });
}

/** The earlier call, from its first word and its options. */
function callOf([word = "", ...flags]: readonly string[]): Call {
  return {
    ...{ words: [word], rest: undefined, list: () => [] },
    flag: (name) => flags.includes(name),
    text: (name) => (flags.includes(name) ? flags[flags.indexOf(name) + 1] : undefined),
  };
}

function json(
  { pausing, stop, next, done, left, undo, ...rollout }: RolloutStatus,
  failures: readonly ReportedFailure[],
): object {
  const words = next && quoteCommand(["belt", ...next]);
  const failed = failures.map((turn) => ({ ...turn, spare: turn.spare ?? null, message: turn.message ?? null }));
  const why = stop?.kind === "failed" ? { kind: stop.kind, ...failed[0] } : stop;
  return {
    ...rollout,
    done: done ?? null,
    failed,
    left: left ?? null,
    pausing: pausing ?? null,
    stop: why ?? null,
    undo: undo ?? null,
    next: words ?? null,
  };
}
