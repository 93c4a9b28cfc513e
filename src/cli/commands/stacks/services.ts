import type { Services } from "../../../api/services.ts";
import type { ServicesPlan } from "../../../ops/stacks/types.ts";
import { BeltError } from "../../../util/errors.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { dryRun } from "../../arguments/options.ts";
import { parseDuration } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { endIfDryRun, wouldDo } from "../../dry-run.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { diffLines } from "./stacks.ts";
import { waiting, waitOf, waitOptions } from "./waiting.ts";

/** Replaces the tasks of services, and waits for the new ones. */
export const serviceRestart: CliCommand = {
  usage: "<service...>",
  details:
    "Replaces all tasks of the services, in the order and at the pace of their update_config, and exits with 0 once the new tasks have kept running. Otherwise it names the failing task, its node and the cause, with the end of its log. A job runs again. It refuses to restart a service whose task could start on another node without its data.",
  options: [dryRun, ...waitOptions],
  examples: [
    ["belt service restart shop_web", "Restart the service web of the stack shop"],
    ["belt service restart shop_web shop_worker", "Restart two services at the same time"],
  ],
  seeAlso: [["belt restart MACHINE", "To reboot a machine"]],
  json: "lines",
  run: async (call, context) => {
    const names = [...new Set(call.args)];
    const rest = await previewIfDryRun(context, `restart ${names.join(", ")}`, (services) =>
      services.planRestart(names, waitOf(call), context.signal),
    );
    return await waiting(call, rest, async ({ services }, wait, warned) => ({
      outcome: await services.restart(names, wait, context.signal),
      done: `Restarted ${names.join(", ")}${warned()}`,
      unchanged: "Nothing changed",
      next: `belt ps ${names.join(" ")}`,
    }));
  },
};

/** Sets the replicas of services, and waits for them. */
export const serviceScale: CliCommand = {
  usage: "<service=replicas...>",
  details:
    "Exits with 0 once that many tasks have kept running, and the others have stopped. Otherwise it names the failing task, its node and the cause, with the end of its log. The next deploy or rollback of a service's stack resets the count: to keep it, write it in the Compose file. Global services and jobs cannot be scaled.",
  options: [dryRun, ...waitOptions],
  examples: [
    ["belt service scale shop_web=5", "Run five tasks of the service web of the stack shop"],
    ["belt service scale shop_web=0 shop_worker=0", "Stop two services; their named volumes stay"],
  ],
  seeAlso: [["belt scale GROUP=N", "To add or remove machines"]],
  json: "lines",
  run: async (call, context) => {
    const replicas = replicasIn(call.args);
    const each = (word: string): string =>
      Object.entries(replicas)
        .map(([name, count]) => `${name} ${word} ${count}`)
        .join(", ");
    const rest = await previewIfDryRun(context, `scale ${each("to")}`, (services) =>
      services.planScale(replicas, waitOf(call), context.signal),
    );
    return await waiting(call, rest, async ({ services }, wait, warned) => ({
      outcome: await services.scale(replicas, wait, context.signal),
      done: `Scaled ${each("to")}${warned()}`,
      unchanged: `Nothing changed: ${each("is already scaled to")}`,
      next: `belt ps ${Object.keys(replicas).join(" ")}`,
    }));
  },
};

/** Ties a service to the node with its data. */
export const servicePin: CliCommand = {
  usage: "<service> <node>",
  details:
    "Runs the service on the data that this node has, and keeps it there through later deploys with belt. Services that share its volumes come along. Nothing is copied or deleted: a copy on another node stays as it is. belt refuses a node that lacks the service's data.",
  options: [
    dryRun,
    { flags: "--timeout <duration>", summary: "How long the service may take to run there (default: 5m)" },
    { flags: "--allow-data-loss", summary: "Start the service on a node that lacks its data" },
  ],
  examples: [
    ["belt service pin shop_db node1", "Take a database back to the volume that it has left"],
    ["belt service pin shop_db node2 --allow-data-loss", "Start empty, after its node was lost"],
  ],
  seeAlso: [["belt volume move VOLUME NODE", "To take the data along"]],
  json: "lines",
  run: async (call, context) => {
    const [service = "", node = ""] = call.args;
    const timeoutMs = parseDuration(call.text("--timeout") ?? "5m", "--timeout");
    wouldDo(context, `pin ${service} to ${node}`);
    return await perform(context, async ({ services }) => ({
      outcome: await services.pin(
        { service, node, timeoutMs, allowDataLoss: call.flag("--allow-data-loss") },
        context.signal,
      ),
      done: `Pinned ${service} to ${node}`,
      unchanged: `Nothing changed: ${service} is already pinned to ${node}`,
      next: "belt volume ls",
    }));
  },
};

function replicasIn(args: readonly string[]): Readonly<Record<string, number>> {
  const replicas = new Map<string, number>();
  for (const arg of args) {
    const [, name, count] = /^([^=]+)=(\d{1,9})$/.exec(arg) ?? [];
    if (name === undefined)
      throw new BeltError("usage.invalid", `"${visibleLine(arg)}" is not of the form SERVICE=REPLICAS`, {
        hint: "Give a whole number, 0 or more. For example: belt service scale shop_web=3",
      });
    if (replicas.has(name))
      throw new BeltError("usage.invalid", `${visibleLine(name)} is named twice`, {
        hint: "Give each service one count.",
      });
    replicas.set(name, Number(count));
  }
  return Object.fromEntries(replicas);
}

/** Shows the changes in a dry run, and resolves with a context in which the operation does not repeat the warnings. */
async function previewIfDryRun(
  context: CliContext,
  would: string,
  planOf: (services: Services) => Promise<ServicesPlan>,
): Promise<CliContext> {
  if (!context.globals.dryRun) return context;
  await using cluster = await openCluster(context, notesTo(context));
  const plan = await planOf(cluster.services);
  for (const line of diffLines(plan, context)) say(context, line);
  for (const warning of plan.warnings) say(context, `Warning: ${warning}`);
  if (plan.services.length === 0) endIfDryRun(context, `${would}, which changes nothing`);
  wouldDo(context, would);
  return { ...context, say: () => {} };
}
