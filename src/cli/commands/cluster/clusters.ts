import type { Cluster } from "../../../api/types.ts";
import type { Observed } from "../../../core/observe/observed.ts";
import { mapBounded } from "../../../util/async/concurrency.ts";
import { BeltError, messageOf } from "../../../util/errors.ts";
import { nearest } from "../../../util/text/nearest.ts";
import { dryRun } from "../../arguments/options.ts";
import { firstArgument, parseSettings } from "../../arguments/values.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { clusterName, quiet } from "../../open-cluster.ts";
import { printJson, printTable, printText, say } from "../../output.ts";

/** Creates a cluster without machines and selects it. */
export const clusterNew: CliCommand = {
  usage: "<name>",
  options: [
    dryRun,
    {
      flags: "--provider <provider>",
      alias: "--driver",
      summary: "The provider that creates the machines (default: local)",
    },
    {
      flags: "--set <key=value>",
      alias: "--define",
      summary: "Set a key of the new cluster file, as belt cluster update does (repeatable)",
      repeatable: true,
    },
  ],
  examples: [
    ["belt cluster new --provider local swarm2k", "An empty cluster; later commands act on it"],
    ["belt cluster new --provider digitalocean --set region=sgp1 swarm2k", "On DigitalOcean, in Singapore"],
  ],
  json: "none",
  changes: () => true,
  run: async (call, context) => {
    const provider = call.text("--provider") ?? "local";
    const providers = await context.library.providers();
    if (!providers.includes(provider)) throw noProvider(provider, providers);
    const name = firstArgument(call);
    const settings = parseSettings(call.list("--set"), "--set");
    wouldDo(context, `create the empty cluster ${name} on ${provider}, and select it`);
    if (context.globals.dryRun)
      say(context, (await context.library.draftCluster({ name, provider, settings })).trimEnd());
    const { file, notes } = await context.library.newCluster({ name, provider, settings });
    for (const note of notes) say(context, note);
    if (call.text("--provider") === undefined && (await context.library.firstTemplate()) === "laptop")
      say(
        context,
        "note: local machines need root on Debian. With --provider docker, they are containers on your Docker.",
      );
    printText(
      context,
      `Cluster ${name} on ${provider} is in use; its file is ${file}.\nNext: belt create 512mb 'node[1:3]'\n`,
    );
  },
};

function noProvider(provider: string, known: readonly string[]): BeltError {
  const near = nearest(provider, known);
  return new BeltError("usage.invalid", `there is no provider "${provider}"`, {
    reason: "not-found",
    hint: near ? `Did you mean ${near}?` : `Providers: ${known.join(", ")}`,
  });
}

/** How many clusters are queried at a time. */
const atOnce = 8;

/** Lists the clusters with the state of their swarms. */
export const clusterLs: CliCommand = {
  usage: "",
  details: "MASTERS counts the managers of the swarm; it is - if none of them answers.",
  options: [
    {
      flags: "--names",
      summary: "Names only, one per line, without connecting to anything",
      excludes: ["--json"],
      onlyWarns: true,
    },
  ],
  examples: [["belt cluster ls", "The clusters of this folder; * marks the one that commands act on"]],
  json: "document",
  run: async (call, context) => {
    const names = await context.library.clusterNames();
    if (call.flag("--names")) {
      printText(context, names.map((name) => `${name}\n`).join(""));
      return exitCodes.done;
    }
    const meant = await clusterName(context).catch(() => undefined); // no cluster selected is not an error here
    const results = await mapBounded(names, atOnce, (name) => summarize(context, name));
    context.signal.throwIfAborted();
    const rows = results.map((result, index) => ({
      name: names[index] ?? "",
      active: names[index] === meant,
      ...(result.status === "fulfilled" ? result.value : { ...unknown, error: messageOf(result.reason) }),
    }));
    if (context.globals.json) printJson(context, { clusters: rows });
    else printRows(context, rows);
    if (rows.length === 0 && !context.globals.json)
      say(context, `There are no clusters in ${await context.library.home()}; other folders have their own.`);
    return exitCodes.done;
  },
};

interface Row {
  readonly name: string;
  readonly active: boolean;
  readonly leader: string | null;
  readonly masters: number | null;
  readonly nodes: number | null;
  readonly error: string | null;
}

const unknown = { leader: null, masters: null, nodes: null };

async function summarize(context: CliContext, name: string): Promise<Omit<Row, "name" | "active">> {
  await using cluster = await context.library.open(name, quiet);
  const observed = await cluster.observe({ swarm: true }, context.signal);
  return { leader: leaderOf(observed) ?? null, ...countMembers(cluster, observed) };
}

function leaderOf(observed: Observed): string | undefined {
  const leader = observed.nodes?.find((node) => node.manager?.leader === true);
  return (
    observed.machines.find((view) => view.node?.id === leader?.id && leader !== undefined)?.name ?? leader?.hostname
  );
}

/**
 * The swarm's own counts if it answers; else the existing machines, by their roles in the file. If there may be a swarm that did
 * not answer, its masters are unknown: machines created by name have no role in the file.
 */
function countMembers({ spec }: Cluster, observed: Observed): Pick<Row, "masters" | "nodes" | "error"> {
  const { nodes, trouble, swarmError } = observed;
  if (nodes)
    return { masters: nodes.filter(({ role }) => role === "manager").length, nodes: nodes.length, error: null };
  const present = observed.machines.filter((view) => view.machine !== undefined);
  const withoutEngine = new Set(spec.machines.filter(({ role }) => role === "bare").map(({ name }) => name));
  if (trouble?.kind === "absent" || present.every(({ name }) => withoutEngine.has(name)))
    return { masters: present.filter(({ role }) => role === "manager").length, nodes: present.length, error: null };
  return { masters: null, nodes: present.length, error: `no answer from the swarm: ${swarmError}` };
}

function printRows(context: CliContext, rows: readonly Row[]): void {
  const cells = rows.map((row) => [
    row.name,
    row.active ? "*" : "",
    row.leader ?? "-",
    row.masters === null ? "-" : String(row.masters),
    row.nodes === null ? "-" : String(row.nodes),
  ]);
  printTable(context, ["CLUSTER", "ACTIVE", "LEADER", "MASTERS", "#NODES"], cells);
  for (const row of rows) if (row.error !== null) say(context, `${row.name}: ${row.error}`);
}

/** Shows or selects the cluster that commands act on. */
export const use: CliCommand = {
  usage: "[cluster]",
  options: [dryRun],
  examples: [
    ["belt use", "Print the selected cluster"],
    ["belt use swarm2k", "Select swarm2k"],
  ],
  json: "none",
  completes: "clusters",
  run: async (call, context) => {
    const [name] = call.args;
    wouldDo(context, `select cluster ${name}`);
    if (name !== undefined) await context.library.useCluster(name);
    printText(context, `${name ?? (await clusterName(context))}\n`);
  },
};

/** Prints the cluster's file as it is. */
export const clusterConfig: CliCommand = {
  usage: "",
  examples: [["belt cluster config", "The file of the cluster in use"]],
  json: "none",
  run: async (_call, context) => {
    const { path, text } = await context.library.clusterFile(await clusterName(context));
    say(context, `# ${path}`);
    printText(context, text);
  },
};
