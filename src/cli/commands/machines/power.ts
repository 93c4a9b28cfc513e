import type { JudgedChange } from "../../../core/plan/guards.ts";
import { BeltError } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { agreed, allowDataLoss, dryRun, noFile } from "../../arguments/options.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import { selectNames } from "../../arguments/values.ts";
import type { Call, CliCommand, OptionSpec } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { type NamedWork, planForNodes, settleGuard, workOnNamed } from "../../named-work.ts";
import { perform } from "../../perform.ts";
import { fileChangeLines } from "../../render/file-change.ts";
import { moveLines } from "../../render/forecast.ts";

/** Powers machines on. */
export const start = powerCommand({
  action: "start",
  doing: "Starting",
  done: "Started",
  state: "running",
  forAll: "`belt up` starts all that are off",
});

/** Powers machines off. */
export const stop = powerCommand({
  action: "stop",
  doing: "Stopping",
  done: "Stopped",
  state: "stopped",
  details:
    "Shuts the machines down, and their tasks with them. To move the tasks first, run belt evacuate. belt asks before it stops a whole cluster. If all workers stop, services with local data wait until their own nodes are back.",
  options: [allowDataLoss],
});

/** Reboots machines. */
export const restart = powerCommand({
  action: "restart",
  doing: "Restarting",
  done: "Restarted",
  state: "running",
  details:
    "Reboots the machines one at a time, managers last. Tasks start elsewhere first; those that cannot move stop until their machine is back. The next machine follows once all services run again. If you name all machines of a cluster, every service stops until they are back, and the workers restart together: belt asks first.",
  options: [
    {
      flags: "--together",
      alias: "--at-once",
      summary: "Restart workers together, without starting their tasks elsewhere first",
    },
    {
      flags: "--engine",
      summary: "Restart only Docker Engine; this also works on existing hosts",
      excludes: ["--together"],
    },
    allowDataLoss,
  ],
});

/** What the guard is asked about a restart. */
export function restartKind(how: {
  readonly atOnce: boolean;
  readonly engineOnly?: boolean | undefined;
}): JudgedChange {
  if (how.engineOnly) return "restart-engine";
  return how.atOnce ? "restart-at-once" : "restart";
}

interface PowerTexts {
  readonly action: "start" | "stop" | "restart";
  readonly doing: string;
  readonly done: string;
  readonly state: string;
  readonly details?: string;
  readonly forAll?: string;
  readonly options?: readonly OptionSpec[];
}

function powerCommand({ action, doing, done, state, ...more }: PowerTexts): CliCommand {
  const restarting = (call: Call) => ({
    atOnce: call.flag("--together"),
    ...(call.flag("--engine") && { engineOnly: true }),
  });
  return {
    ...more,
    options: [dryRun, ...(more.options ?? [])],
    usage: "<range...>",
    examples: [
      [`belt ${action} node2`, "One machine"],
      [`belt ${action} 'node[1:4]'`, "Four machines"],
    ],
    json: "lines",
    completes: "machines",
    run: async (call, context) =>
      await workOnNamed(context, {
        ranges: call.args,
        doing,
        ...(context.globals.dryRun && action === "restart" && servicesAffected(context, call.flag("--together"))),
        ...(action === "stop" && { movesTasks: call.flag("--allow-data-loss") ? "at-once" : "stop" }),
        would: action === "restart" && call.flag("--engine") ? "restart Docker Engine on" : action,
        ...(action === "start" ? {} : { guard: action === "restart" ? restartKind(restarting(call)) : action }),
        run: async ({ machines }, names, accepted) => {
          const how = { ...(action === "start" ? {} : agreed(call)), ...accepted };
          const outcome =
            action === "restart"
              ? await machines.restart(names, { ...how, ...restarting(call) }, context.signal)
              : await machines.power(names, { ...how, action }, context.signal);
          const unchanged = `Nothing changed: ${alreadyText(names, state)}`;
          const noun = action === "restart" && call.flag("--engine") ? "engine" : "machine";
          return { outcome, done: `${done} ${count(names.length, noun)}`, unchanged, next: "belt status" };
        },
      }),
  };
}

/** For a dry run: lists what happens to the services on the machines. */
function servicesAffected({ signal }: CliContext, isAbrupt: boolean): Pick<NamedWork, "foresee" | "movesTasks"> {
  if (isAbrupt) return { movesTasks: true };
  return { foresee: async (cluster, names) => moveLines((await planForNodes(cluster, names, signal))?.moves ?? []) };
}

/** Changes the size of machines. */
export const resize: CliCommand = {
  usage: "<range> <size>",
  details:
    "Writes the size to the cluster file, shows the change, and applies it. On local, sizes are limits and change while a machine runs. If the provider has to stop machines, they are resized one at a time: tasks start elsewhere first, and a manager is a worker until its machine is back. The leader is the last one. Asks before it stops the only machine that takes tasks.",
  options: [dryRun, noFile, allowDataLoss],
  examples: [
    ["belt resize node3 2gb", "One machine"],
    ["belt resize 'node[1:4]' 2cpu-4gb --yes", "Four machines, without prompts"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const [range = "", size = ""] = call.args;
    if (/[[\]{}]|\.\./.test(size)) throw badOrder(range, size);
    return await perform(context, async (cluster, intro) => {
      const names = await selectNames(cluster, [range], context.signal);
      const machines = count(names.length, "machine");
      const file = call.flag("--no-file") ? undefined : await cluster.file.edit({ kind: "size", names, size });
      if (file) intro.add(...fileChangeLines(file.change));
      const what = `${machines} of cluster ${cluster.name} to ${size}: ${names.join(" ")}`;
      if (!context.globals.dryRun) intro.add(`Resizing ${what}`);
      const accepted = await settleGuard(context, cluster, names, { kind: "resize", size }, intro);
      if (!accepted) return exitCodes.declined;
      const options = { ...agreed(call), ...accepted, size, file };
      wouldDo(context, `resize ${what}`);
      const outcome = await cluster.machines.resize(names, options, context.signal);
      return {
        outcome,
        done: `Resized ${machines}`,
        unchanged: `Nothing changed: ${alreadyText(names, size)}`,
        next: "belt ls",
      };
    });
  },
};

function badOrder(range: string, size: string): BeltError {
  const hint = quoteCommand(["belt", "resize", size, range]);
  return new BeltError("usage.invalid", "resize takes the machines first, then their new size", { hint });
}
