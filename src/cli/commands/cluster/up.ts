import { planJson } from "../../../api/plan-document.ts";
import type { Cluster } from "../../../api/types.ts";
import type { Description } from "../../../api/workspace.ts";
import type { ChangeAction, Finding, Plan } from "../../../core/plan/planned.ts";
import { type Agreement, agreementTo } from "../../../core/run/agreement.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import {
  agreed,
  allowBadEngine,
  allowRemove,
  allowSameName,
  moveLocalVolumes,
  now,
} from "../../arguments/overrides.ts";
import { resolveTargetAt } from "../../arguments/target.ts";
import { count } from "../../arguments/units.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { followManager } from "../../docker/context.ts";
import { exitCodes } from "../../exit-code.ts";
import { notesTo } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { meetRequirements } from "../../prompts/requirements.ts";
import { findingsText, planText } from "../../render/plan.ts";
import { acceptNewKeys } from "./accept-new.ts";
import { describeCluster } from "./describe-cluster.ts";
import { readPlanFile } from "./plan-file.ts";
import { agreedToRemoval } from "./removal.ts";
import { agreedToRestarts } from "./restarts.ts";
import { agreedToSameName } from "./same-name.ts";

/** The one command: from a cluster file, or from nothing, to a verified swarm. */
export const up: CliCommand = {
  usage: "[file-or-template]",
  details:
    "Without an argument: ./cluster.yml or the cluster.yml beside .belt, else the cluster in use, else the built-in template quickstart, which creates one manager and two workers on this host. Later commands act on this cluster. Safe to run again: whatever matches the file is not changed, and interrupted work continues.",
  options: [
    { flags: "--dry-run", summary: "Show the plan and stop" },
    allowRemove,
    allowSameName,
    moveLocalVolumes,
    allowBadEngine,
    now,
    {
      flags: "--set <key=value>",
      summary: "Set a variable or a key of the file (repeatable)",
      repeatable: true,
    },
    {
      flags: "--unset <key>",
      summary: "Forget the value that an earlier belt up got for this key (repeatable)",
      repeatable: true,
    },
    {
      flags: "--plan <file>",
      summary: "Apply a plan written by belt plan --out, and nothing else",
      excludes: ["--dry-run", "--allow-remove"],
    },
    { flags: "--accept-new", summary: "Accept host keys missing from known_hosts" },
    { flags: "--trace <file>", summary: "Write a timing trace for chrome://tracing or ui.perfetto.dev" },
  ],
  examples: [
    ["belt up", "./cluster.yml, or the cluster in use, or one manager and two workers on this host"],
    ["belt up ha --yes", "A built-in template, without prompts"],
    ["belt up shop.yml --set region=sgp1", "Another file, with a value for its variable region"],
    ["belt up --dry-run", "Show what it would do"],
    ["belt up --allow-remove", "Also remove machines that are no longer in the file"],
    ["belt up --plan plan.json", "Apply a reviewed plan, without prompts"],
  ],
  json: "lines",
  completes: "templates",
  run: async (call, context) => {
    const { target, why } = await resolveTargetAt(context, call.words[0], true);
    const description = { target, sets: call.list("--set"), unset: call.list("--unset") };
    if (call.flag("--dry-run")) {
      await using cluster = await context.library.openDescribed(description, notesTo(context));
      return await dryRun(context, cluster, why);
    }
    return await perform(context, {
      traceFile: call.text("--trace"),
      run: async (emit) => {
        await using cluster = await context.library.openDescribed(description, emit);
        return await bringUp(context, cluster, { call, description, why });
      },
    });
  },
};

async function bringUp(
  context: CliContext,
  cluster: Cluster,
  {
    call,
    description,
    why,
  }: { readonly call: Call; readonly description: Description; readonly why: string | undefined },
): Promise<Performed | number> {
  say(context, describeCluster(cluster, why));
  if (!(await meetRequirements(context, cluster))) return exitCodes.declined;
  const file = call.text("--plan");
  // A plan file is compared with a plan that is made as it was.
  const plan = await cluster.plan({ checked: true, patient: true, inspect: file === undefined }, context.signal);
  if (!(await agreedToSameName(context, cluster.name, { call, plan }))) return exitCodes.declined;
  for (const { kind, name, what } of plan.findings) if (kind === "warning") say(context, `${name}: ${what}`);
  const left = leftIn(plan);
  if (left.length > 0) say(context, findingsText(left, context.io.columns).trimEnd());
  const word = {
    ...agreed(call),
    allowBadEngine: call.flag("--allow-bad-engine"),
    outsideWindow: call.flag("--now"),
  };
  const { refuseBadPin } = await import("../../../core/plan/known-bad.ts");
  refuseBadPin(cluster.spec, plan.changes, word);
  const agreement =
    file === undefined ? await ask(context, cluster, { call, plan }) : await readPlanFile(context, file, cluster, plan);
  if (!agreement) return exitCodes.declined;
  if (call.flag("--accept-new")) await acceptNewKeys(context, cluster, { description, changes: plan.changes });
  const words = {
    done: `Cluster ${cluster.name} is up`,
    unchanged: `Nothing changed: cluster ${cluster.name} matches its file${left.length === 0 ? "" : `, except for ${compressNames(left.map(({ name }) => name))}`}`,
    detailed: true,
    next: cluster.spec.machines.some(({ role }) => role === "manager") ? "belt docker node ls" : "belt ls",
  };
  const followsPlan = plan.changes.length === 0 && (plan.swarmError === undefined || plan.swarm.kind === "none");
  const outcome = await cluster.up({ ...word, agreed: agreement, allowSameName: true, followsPlan }, context.signal);
  await followManager(context, cluster);
  return { outcome, words };
}

/** What differs from the file and stays so: it was done by hand, or `up` cannot change it. */
function leftIn({ changes, findings }: Plan): readonly Finding[] {
  const renewed = new Set(changes.flatMap(({ action, machine }) => (renewing.has(action) ? [machine] : [])));
  return findings.filter(({ kind, name, byUp }) => lasting.has(kind) && !byUp && !renewed.has(name));
}

const lasting: ReadonlySet<Finding["kind"]> = new Set(["held", "drifted", "copy", "ghost"]);
const renewing: ReadonlySet<ChangeAction> = new Set(["replace", "destroy"]);

/** Shows disruptive changes and asks about them, then asks about new machines. */
async function ask(
  context: CliContext,
  cluster: Cluster,
  { call, plan }: { readonly call: Call; readonly plan: Plan },
): Promise<Agreement | undefined> {
  if (!(await agreedToRemoval(context, { call, plan }))) return undefined;
  if (!(await agreedToRestarts(context, cluster, plan.changes))) return undefined;
  const made = plan.changes.filter((change) => change.action === "create");
  const hosts = made.filter(({ adopts }) => adopts).length;
  const machines = made.length - hosts;
  const both = (create: string, adopt: string): string =>
    [
      ...(machines > 0 ? [`${create} ${count(machines, "machine")}`] : []),
      ...(hosts > 0 ? [`${adopt} ${count(hosts, "host")}`] : []),
    ].join(" and ");
  const text = `${both("Create", machines > 0 ? "adopt" : "Adopt")}?`;
  const question = { text, what: both("creating", "adopting"), flag: "--yes" };
  return made.length === 0 || (await confirm(context, question)) ? agreementTo(plan) : undefined;
}

async function dryRun(context: CliContext, cluster: Cluster, why: string | undefined): Promise<number> {
  say(context, describeCluster(cluster, why));
  const plan = await cluster.plan({ inspect: true }, context.signal);
  if (context.globals.json) printJson(context, planJson(cluster.name, plan));
  else printText(context, planText(plan, context.io.columns));
  return exitCodes.done;
}
