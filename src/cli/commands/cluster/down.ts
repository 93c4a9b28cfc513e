import { idsOf } from "../../../api/approvals.ts";
import type { Cluster } from "../../../api/types.ts";
import { hostProvider } from "../../../config/checks/hosts.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { refuseProtected, unseenEdits } from "../../../ops/apply/protection.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { dryRun, trace } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { clusterName, clusterNamed } from "../../open-cluster.ts";
import { say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { confirmByTyping } from "../../prompts/prompt.ts";
import type { SummaryTexts } from "../../render/summary.ts";

/** Removes everything that `up` created. */
export const down: CliCommand = {
  usage: "[cluster]",
  details:
    "Lists the machines that will be destroyed, with the data in their volumes and bind mounts, the balancer and the DNS records, and asks you to type the cluster's name. Existing hosts are released, and keep running. Data disks are kept. To skip the question, give both the cluster's name and --yes.",
  options: [
    dryRun,
    {
      flags: "--forget",
      summary: "Forget a cluster whose machines were deleted without belt, and DNS records that cannot be removed",
    },
    trace,
  ],
  examples: [
    ["belt down", "The cluster in use, after you type its name"],
    ["belt down quickstart --yes", "This cluster, without prompts"],
  ],
  json: "lines",
  completes: "clusters",
  run: async (call, context) => {
    const named = clusterNamed(call, context);
    const name = named ?? (await clusterName(context));
    const remove = async (cluster: Cluster): Promise<Performed | number> => {
      refuseProtected(cluster.spec);
      const { machines } = await cluster.observe({ swarm: false }, context.signal);
      const resources = await cluster.state.resources();
      const present = machines.filter((view) => view.machine !== undefined);
      const agreed =
        present.length + resources.length === 0 ||
        (await confirmDown(context, cluster, { present, resources, named: named !== undefined }));
      if (!agreed) return exitCodes.declined;
      const options = { shown: idsOf(present), forget: call.flag("--forget") };
      const going = [count(present.length, "machine"), ...resources].join(", ");
      const would = `take down cluster ${name}, with ${going} and all else that belt created for it`;
      wouldDo(context, would);
      const outcome = await cluster.down(options, context.signal);
      return { outcome, ...summaryOf(name, present, outcome.keptDisks), isGone: true };
    };
    return await perform(context, remove, name);
  },
};

function summaryOf(name: string, present: readonly MachineView[], keptDisks = 0): SummaryTexts {
  const hosts = present.filter(({ provider }) => provider === hostProvider).length;
  const machines = hosts === present.length ? "" : "its machines were removed, and ";
  const except = keptDisks > 0 ? ` except ${count(keptDisks, "disk")}` : "";
  const what = hosts === 0 ? `everything was removed${except}` : `${machines}its hosts were released and keep running`;
  const gone = `Cluster ${name} is forgotten; it had no machines left`;
  return {
    done: present.length === 0 ? gone : `Cluster ${name} is down; ${what}`,
    unchanged: gone,
    next: keptDisks > 0 ? "belt disk ls" : "belt cluster ls",
  };
}

async function confirmDown(
  context: CliContext,
  cluster: Cluster,
  what: { readonly present: readonly MachineView[]; readonly resources: readonly string[]; readonly named: boolean },
): Promise<boolean> {
  const names = what.present.map((view) => view.name);
  const hosts = what.present.filter(({ provider }) => provider === hostProvider);
  const kept = hosts.map((view) => view.name);
  const lost = names.filter((name) => !kept.includes(name));
  const of = `of cluster ${cluster.name} (${cluster.spec.provider})`;
  const some = ({ length }: readonly string[], thing: string): string => {
    if (length < names.length) return `${count(length, thing)} ${of}`;
    if (length === 1) return `The only ${thing} ${of}`;
    return `${length === 2 ? "Both" : `All ${length}`} ${thing}s ${of}`;
  };
  if (lost.length > 0) say(context, `${some(lost, "machine")} will be destroyed:\n  ${lost.join(" ")}`);
  if (kept.length > 0) say(context, `${some(kept, "host")} will be released, not stopped:\n  ${kept.join(" ")}`);
  if (endsSwarm(hosts)) say(context, "Their swarm ends, and all its services stop.");
  if (lost.length > 0) await reportVolumes(context, cluster, lost);
  if (what.resources.length > 0) say(context, `This will be removed too:\n  ${what.resources.join("\n  ")}`);
  if (cluster.spec.backup?.volumes)
    say(
      context,
      "The key of the volume backups is deleted too. Only a backup or export of the cluster, or the output of belt volume key, then opens them.",
    );
  if (context.globals.yes && what.named) return true;
  const { nodes, swarmKnown } = await cluster.observe({ swarm: true }, context.signal);
  if (swarmKnown && !nodes) say(context, `Take care: ${unseenEdits}.`);
  return await confirmByTyping(context, cluster.name, {
    text: "Type the cluster's name to remove all of this:",
    what: `removing cluster ${cluster.name} (${compressNames(names) || what.resources.join(", ")})${context.globals.yes ? " without naming it" : ""}`,
    flag: `the cluster's name and --yes: ${quoteCommand(["belt", "down", cluster.name, "--yes"])}`,
  });
}

/** Whether released hosts leave their swarm without any other node: linked ones stay in it as they are. */
function endsSwarm(hosts: readonly MachineView[]): boolean {
  const isLinked = hosts.some(({ machine }) => machine?.given?.taken === false);
  return !isLinked && hosts.some(({ role }) => role === "manager");
}

/** Lists the data that is lost with these machines. */
async function reportVolumes(context: CliContext, { nodes }: Cluster, names: readonly string[]): Promise<void> {
  const found = await nodes.localVolumes(context.signal);
  if (found.kind === "unknown") {
    say(context, `The data on these machines could not be listed, because none of them answers (${found.why}).`);
    return;
  }
  const lines = found.volumes
    .filter(({ node, disk }) => names.includes(node) && !disk)
    .map(({ name, node, description = name }) => `  ${node}: ${description}`);
  if (lines.length > 0) say(context, `With this data:\n${lines.join("\n")}`);
  const unreachable = found.unreachable?.filter((name) => names.includes(name)) ?? [];
  if (unreachable.length > 0)
    say(context, `These machines could not be checked, and may hold data: ${compressNames(unreachable)}`);
}
