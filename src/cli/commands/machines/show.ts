import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { BeltError } from "../../../util/errors.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { visible } from "../../../util/text/visible.ts";
import { exactlyOne, pickMachines, selectMachines } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { stoppable } from "../../host/stoppable.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printTable, printText } from "../../output.ts";
import { extrasAmong, machineJson, statusText } from "../../render/machine-json.ts";

/** Lists the machines of a cluster. */
export const ls: CliCommand = {
  usage: "[range...]",
  details:
    "Shows the machines as their provider lists them: a machine that runs is active, others are stopped, creating, removing, failed, silent (a host that did not answer in time) or missing. Those that a watcher has added are marked as extra. The swarm is not asked; for its nodes, also drained and paused ones, see belt status.",
  options: [{ flags: "--names", summary: "Names only, one per line", excludes: ["--json"], onlyWarns: true }],
  examples: [
    ["belt ls", "All machines of the cluster in use"],
    ["belt ls 'node[1:4]' --json", "Four of them, with their nodes, as JSON"],
  ],
  json: "document",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const selected = call.args.length > 0 ? new Set(parseRanges(call.args)) : undefined;
    const { json } = context.globals;
    const { machines } = await cluster.observe({ swarm: json }, context.signal);
    const unknown = selected?.difference(new Set(machines.map(({ name }) => name)));
    if (unknown !== undefined) pickMachines(cluster.name, machines, [...unknown]); // says which name is meant
    const shown = machines.filter((view) => selected?.has(view.name) ?? true);
    const extras = new Set(extrasAmong(cluster.spec, shown));
    const marked = (view: MachineView) => ({ ...machineJson(view), ...(extras.has(view.name) && { extra: true }) });
    if (json) printJson(context, { cluster: cluster.name, machines: shown.map(marked) });
    else if (call.flag("--names")) printText(context, shown.map((view) => `${view.name}\n`).join(""));
    else
      printTable(
        context,
        ["NAME", "IPv4", "MEMORY", "REGION", "IMAGE", "STATUS"],
        shown.map((view) => row(view, extras.has(view.name))),
      );
  },
};

function row(view: MachineView, isExtra: boolean): readonly string[] {
  const { machine } = view;
  const address = machine?.publicAddress ?? machine?.privateAddress ?? "-";
  return [
    view.name,
    address,
    machine?.size || "-",
    machine?.region || "-",
    machine?.image || "-",
    `${statusText(view)}${isExtra ? " (extra)" : ""}`,
  ];
}

/** Prints addresses only, one per line, for scripts. */
export const ip: CliCommand = {
  usage: "<range...>",
  details:
    "The name balancer stands for the cluster's balancer, unless a machine has that name. belt then prints its DNS name if it has one, or else its IPv4 addresses; --json also has those of IPv6.",
  options: [{ flags: "--private", summary: "Print the private address" }],
  examples: [
    ["belt ip node2", "Its public address, or the private one if it has no other"],
    ["belt ip 'mg[0:2]' --private", "Three private addresses, one per line"],
    ["belt ip balancer", "The address or DNS name of the balancer"],
  ],
  json: "document",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const names = parseRanges(call.args);
    const isPrivate = call.flag("--private");
    const { machines } = await cluster.observe({ swarm: false }, context.signal);
    const hasBalancer = cluster.spec.balancer !== undefined && machines.every(({ name }) => name !== "balancer");
    const views = pickMachines(
      cluster.name,
      machines,
      hasBalancer ? names.filter((name) => name !== "balancer") : names,
    );
    const found = new Map(views.map((view) => [view.name, [addressOf(view, isPrivate)] as readonly string[]]));
    if (hasBalancer && names.includes("balancer")) found.set("balancer", await ofBalancer(context, cluster, isPrivate));
    const addresses = names.flatMap((name) => (found.get(name) ?? []).map((address) => ({ name, address })));
    if (context.globals.json) printJson(context, { cluster: cluster.name, addresses });
    else printText(context, addresses.map(({ address }) => `${address}\n`).join(""));
  },
};

async function ofBalancer(context: CliContext, cluster: Cluster, isPrivate: boolean): Promise<readonly string[]> {
  if (isPrivate)
    throw new BeltError("usage.invalid", "belt knows only the public address of the balancer", {
      reason: "unsupported",
      hint: "belt ip balancer",
    });
  const found = await cluster.balancerAddress(context.signal);
  if (!found)
    throw new BeltError("usage.no-such-machine", `cluster ${cluster.name} has no balancer yet`, {
      hint: "It is in the cluster file. Create it with: belt up",
    });
  const usual = (await import("../../render/balancer.ts")).reachedAt(found);
  if (usual.length === 0)
    throw new BeltError("machine.missing", "the balancer has no address yet", { hint: "belt up" });
  return context.globals.json ? [...new Set([...usual, ...found.addresses])] : usual;
}

function addressOf(view: MachineView, isPrivate: boolean): string {
  const { machine } = view;
  const address = isPrivate ? machine?.privateAddress : (machine?.publicAddress ?? machine?.privateAddress);
  if (address !== undefined) return address;
  throw new BeltError("machine.missing", `${view.name} has no ${isPrivate ? "private " : ""}address`, {
    hint: `belt inspect ${view.name}`,
  });
}

/** Prints a machine's console log, if its provider keeps one. */
export const consoleLog: CliCommand = {
  usage: "<name>",
  options: [{ flags: "-f, --follow", summary: "Keep printing new output until Ctrl-C" }],
  examples: [
    ["belt console node2", "Its boot messages, even when SSH does not answer"],
    ["belt console node2 --follow", "New messages as they arrive"],
  ],
  json: "none",
  completes: "machines",
  run: async (call, context) => {
    await using cluster = await openCluster(context);
    const { name, machine } = exactlyOne(await selectMachines(cluster, call.args, context.signal), "belt console");
    const { console: log } = await cluster.provider();
    if (!log || !machine) {
      throw new BeltError("usage.invalid", `provider ${cluster.spec.provider} has no console log for ${name}`, {
        reason: "unsupported",
        hint: `belt ssh ${name} --sudo -- journalctl -b`,
      });
    }
    if (!call.flag("--follow")) {
      printText(context, (await log.read(machine, context.signal)).replaceAll("\r\n", "\n"));
      return exitCodes.done;
    }
    context.endHeartbeat?.();
    return await stoppable(context, async (inner) => {
      const signal = AbortSignal.any([inner.signal, context.io.outputClosed]);
      try {
        for await (const text of log.follow(machine, signal))
          context.io.stdout.write(visible(text.replaceAll("\r\n", "\n")));
      } catch (error) {
        if (!signal.aborted) throw error;
      }
      return context.signal.aborted ? exitCodes.interrupted : exitCodes.done;
    });
  },
};
