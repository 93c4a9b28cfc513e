import type { LockState } from "../../../core/run/lock-state.ts";
import { BeltError } from "../../../util/errors.ts";
import { dryRun } from "../../arguments/options.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";
import { table } from "../../render/table.ts";

/** Shows who is changing the cluster. */
export const lockShow: CliCommand = {
  usage: "",
  details:
    "Only one command at a time can change a cluster. The lock is a file in the cluster's folder and, once there is a swarm, a label on the swarm, so it covers other folders and hosts too. Commands that only read take no lock.",
  examples: [["belt lock show", "Who holds it, since when, and for what"]],
  json: "document",
  run: async (_call, context) => {
    await using cluster = await openCluster(context);
    const state = await cluster.state.lock(context.signal);
    const { folder = null, swarm = null, swarmError = null } = state;
    if (context.globals.json) printJson(context, { cluster: cluster.name, folder, swarm, swarmError });
    else show(context, cluster.name, state);
  },
};

/** Breaks the lock, whoever holds it. */
export const lockBreak: CliCommand = {
  usage: "",
  details:
    "You rarely need this: if the owner's process has ended, the next command takes over the lock, and a lock that is not renewed expires. If you break the lock of a running command, that command stops before its next change.",
  options: [
    dryRun,
    { flags: "--even-if-running", alias: "--force", summary: "Break the lock even if its owner is still running" },
  ],
  examples: [["belt lock break", "After a confirmation"]],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const state = await cluster.state.lock(context.signal);
    show(context, cluster.name, state);
    if (!state.folder && !state.swarm) return exitCodes.done;
    const isAlive = state.folder?.owner === "alive" || (state.swarm !== undefined && !state.swarm.expired);
    if (isAlive && !call.flag("--even-if-running")) throw atWork(cluster.name);
    wouldDo(context, `break the lock of ${cluster.name}`);
    const question = { text: "Break the lock?", what: "breaking the lock" };
    if (!(await confirm(context, question))) return exitCodes.declined;
    await cluster.state.breakLock(context.signal);
    say(context, "The lock is free.");
    return exitCodes.done;
  },
};

function show(context: CliContext, name: string, { folder, swarm, swarmError }: LockState): void {
  const holders = [
    ...(folder ? [{ ...folder, where: "folder" }] : []),
    ...(swarm ? [{ ...swarm, where: "swarm", owner: swarm.expired ? "silent" : "alive" }] : []),
  ];
  const rows = holders.map(({ where, command, user, host, pid, since, beatMs, owner }) => [
    where,
    command,
    `${user} on ${host}`,
    String(pid),
    since,
    new Date(beatMs).toISOString(),
    owner,
  ]);
  const held = table(["WHERE", "COMMAND", "WHO", "PROCESS", "SINCE", "LAST HEARD", "OWNER"], rows, context.io.columns);
  printText(context, rows.length > 0 ? held : `Nobody is changing the cluster ${name}.\n`);
  if (swarmError !== undefined) say(context, `No answer from the swarm: ${swarmError}`);
}

function atWork(name: string): BeltError {
  return new BeltError("guard.lock", `the command that holds the lock of ${name} is still running`, {
    hint: "Wait until that command ends, stop it, or run: belt lock break --even-if-running",
  });
}
