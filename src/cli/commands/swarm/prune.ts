import type { NodePruning } from "../../../ops/prune/prune.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { bytesText } from "../../../util/text/bytes-text.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { openCluster } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";

/** Frees room on the nodes' disks. */
export const prune: CliCommand = {
  usage: "[range...]",
  details:
    "Removes stopped containers, unused images and build cache from all nodes that run, or from the named ones. It keeps the images of services and of what they can be rolled back to, images that no registry has, the last container of each task slot, and containers with the label belt.data=keep. It never removes a volume.",
  options: [{ flags: "--dry-run", summary: "List what would be removed, and change nothing" }],
  examples: [
    ["belt prune --dry-run", "What would go, and how much room that frees"],
    ["belt prune 'node[1:3]' --yes", "Prune three nodes"],
  ],
  json: "lines",
  completes: "machines",
  changes: () => true,
  run: async (call, context) => {
    const names = call.args.length > 0 ? parseRanges(call.args) : undefined;
    if (call.flag("--dry-run")) return await forecast(context, names);
    const text = "Remove stopped containers with their files, unused images and build cache?";
    if (!(await confirm(context, { text, what: "removing stopped containers" }))) return exitCodes.declined;
    return await perform(context, async (cluster) => {
      const outcome = await cluster.prune({ names }, context.signal);
      const done = `Freed ${totalText(outcome.nodes)}`;
      return { outcome, done, unchanged: `Nothing to remove on ${count(outcome.nodes.length, "node")}` };
    });
  },
};

async function forecast(context: CliContext, names: readonly string[] | undefined): Promise<number> {
  await using cluster = await openCluster(context);
  const plan = await cluster.planPrune({ names }, context.signal);
  const lines = plan.nodes.flatMap(({ name, containers, images, buildCacheBytes }) => [
    ...containers.map((one) => `${name}: container ${one}`),
    ...images.map((one) => `${name}: image ${one}`),
    ...(buildCacheBytes > 0 ? [`${name}: build cache, ${bytesText(buildCacheBytes)}`] : []),
  ]);
  const total = lines.length > 0 ? `Would free at least ${totalText(plan.nodes)}.` : "Nothing to remove.";
  if (context.globals.json) printJson(context, { cluster: cluster.name, ...plan });
  else printText(context, [...lines, total].map((line) => `${visibleLine(line)}\n`).join(""));
  for (const { name, why } of plan.unknown) say(context, `${name} could not be asked: ${why}`);
  return plan.unknown.length > 0 ? exitCodes.partial : exitCodes.done;
}

function totalText(nodes: readonly NodePruning[]): string {
  const total = (of: (node: NodePruning) => number): number => nodes.reduce((sum, node) => sum + of(node), 0);
  const [images, containers] = [total((one) => one.images.length), total((one) => one.containers.length)];
  const bytes = bytesText(total((one) => one.bytes));
  return `${bytes} on ${count(nodes.length, "node")}: ${count(images, "image")}, ${count(containers, "container")}`;
}
