import { compressNames, parseRanges } from "../../../util/ranges/ranges.ts";
import { inspecting } from "../../../util/read-only.ts";
import { dryRun } from "../../arguments/options.ts";
import type { CliCommand } from "../../command.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { showFileChange } from "../../render/file-change.ts";

const metrics = { flags: "--metrics <address>", summary: "Let the watcher serve Prometheus metrics on this HOST:PORT" };

/** Installs the watcher on machines of the cluster. */
export const watchInstall: CliCommand = {
  usage: "<range...>",
  details:
    "Copies this program, the cluster's keys and the credentials in this environment to the machines, and runs the watcher there under systemd. belt lists those credentials first, and asks. Only drained managers and machines outside the swarm qualify, unless watch.onActiveManagers is set. The machines are noted in the cluster file, and the firewalls let them reach SSH. Ends when each watcher's heartbeat has arrived. Run it again to update the program and the credentials.",
  options: [
    dryRun,
    {
      flags: "--program <file>",
      summary: "Copy this single executable of belt, if the machines have another system or CPU than this host",
    },
    metrics,
  ],
  examples: [["belt watch install 'mg[1:2]'", "Two watchers, which repair each other's machines"]],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const names = parseRanges(call.args);
    const options = { program: call.text("--program"), metrics: call.text("--metrics") };
    const where = compressNames(names);
    return await perform(context, async (cluster) => {
      const { credentials, notes, file } = await inspecting(() =>
        cluster.watch.planInstall(names, options, context.signal),
      );
      showFileChange(context, file);
      say(context, `These credentials will be stored on ${where}, readable only by root:`);
      for (const line of [...credentials.map((one) => `  - ${one}`), ...notes]) say(context, line);
      wouldDo(context, `install the watcher on ${where}`);
      const question = { text: `Install the watcher on ${where}?`, what: `copying credentials to ${where}` };
      if (!(await confirm(context, question))) return exitCodes.declined;
      const done = `The watcher of ${cluster.name} runs on ${where}`;
      const outcome = await cluster.watch.install(names, options, context.signal);
      return { outcome, done, unchanged: done, next: "belt watch status" };
    });
  },
};

/** Removes it again. */
export const watchUninstall: CliCommand = {
  usage: "[range...]",
  details:
    "Removes the unit, the program, the keys and the credentials from the machines, by default from all that have a watcher. Then takes them out of watch.machines in the cluster file, and closes SSH to them in the firewalls.",
  options: [dryRun],
  examples: [
    ["belt watch uninstall", "From all machines"],
    ["belt watch uninstall mg2", "From one"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) => {
    const named = call.args.length === 0 ? undefined : parseRanges(call.args);
    return await perform(context, async (cluster) => {
      const where = compressNames(named ?? cluster.spec.watch?.machines ?? []);
      wouldDo(context, `remove the watcher and its credentials from ${where || "no machine"}`);
      return {
        outcome: await cluster.watch.uninstall(named, context.signal),
        done: `The watcher is removed from ${where}`,
        unchanged: `Nothing changed: no watcher is installed on ${where || "any machine"}`,
      };
    });
  },
};

/** Prints a unit for this host. */
export const watchUnit: CliCommand = {
  usage: "",
  details:
    "The service runs this program as you, with this folder. It contains no secret: its first lines say where to save it, and which variables belong in its environment file. Nothing is changed.",
  options: [metrics],
  examples: [["belt watch unit", "For an always-on host outside the cluster"]],
  json: "none",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    printText(context, await cluster.watch.unit({ metrics: call.text("--metrics") }));
  },
};
