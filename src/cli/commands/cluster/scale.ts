import type { Cluster } from "../../../api/types.ts";
import type { ScalePlan, ScaleTarget } from "../../../ops/apply/scale-plan.ts";
import { BeltError } from "../../../util/errors.ts";
import { parseNewArgument } from "../../../util/ranges/ranges.ts";
import {
  agreedByForce,
  allowBadEngine,
  allowDataLoss,
  copying,
  copyVolumes,
  force,
  noFile,
  refuseLeavingData,
  trace,
} from "../../arguments/options.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { listDeletedData } from "../../deleted-data.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { acceptedBy, acceptNoSpare, confirmNamed } from "../../named-work.ts";
import { printJson, say } from "../../output.ts";
import { type Performed, perform } from "../../perform.ts";
import { confirm } from "../../prompts/prompt.ts";
import { meetRequirements } from "../../prompts/requirements.ts";
import { showFileChange } from "../../render/file-change.ts";
import { copyForecast, scaleJson, scaleLines } from "../../render/forecast.ts";

/** Grows or shrinks groups. */
export const scale: CliCommand = {
  usage: "<group=number-or-range...>",
  details:
    "Writes the new size to the cluster file, shows the change, and applies it. New machines are created first. Surplus machines are then drained, leave the swarm, and are destroyed.\n\nNew names continue after the group's highest number; gaps are not filled. belt removes machines in this order: those that are not ready, those that are not in the file, those with the fewest tasks, those with the highest numbers. Managers are removed one at a time, the leader last, and only while the quorum holds.",
  options: [
    { flags: "--dry-run", summary: "Show what would change and stop" },
    noFile,
    { flags: "--replace-all", summary: "Allow replacing every machine of a group (--yes does not cover this)" },
    copyVolumes,
    allowDataLoss,
    force,
    allowBadEngine,
    trace,
  ],
  examples: [
    ["belt scale workers=30", "Thirty workers, however many there are now"],
    ["belt scale 'workers=node[1:30]'", "Exactly these"],
    ["belt scale managers=3 workers=5 --yes", "Two groups, without prompts"],
    ["belt scale managers=1 --dry-run", "Which machines would be removed, and how many managers may still fail"],
  ],
  json: "lines",
  completes: "groups",
  run: async (call, context) => {
    const targets = readTargets(call.args);
    return await perform(context, async (cluster) =>
      act(context, call, cluster, await planTo(context, cluster, targets)),
    );
  },
};

async function act(context: CliContext, call: Call, cluster: Cluster, plan: ScalePlan): Promise<Performed | number> {
  if (context.globals.dryRun) await showPlan(context, call, cluster, plan);
  await refuse(call, plan);
  if (!context.globals.dryRun) await show(context, call, cluster, plan);
  if (!(await agreedToReplace(context, call, plan))) return exitCodes.declined;
  const going = plan.going.map(({ name }) => name);
  if (going.length > 0 && !(await confirmNamed(context, "Remove", going))) return exitCodes.declined;
  if (!(await acceptNoSpare(context, plan.guard))) return exitCodes.declined;
  if (plan.coming.length > 0 && !(await meetRequirements(context, cluster))) return exitCodes.declined;
  const overrides = {
    ...agreedByForce(call),
    ...copying(call),
    ...acceptedBy(plan.guard),
    allowBadEngine: call.flag("--allow-bad-engine"),
    writesFile: !call.flag("--no-file"),
    replaceAll: plan.replaced.length > 0,
  };
  const outcome = await cluster.scale(plan, overrides, context.signal);
  return {
    outcome,
    done: `Cluster ${cluster.name} has its new size`,
    unchanged: "Nothing changed: the groups already have this size",
    detailed: true,
    next: "belt status",
  };
}

/** @throws BeltError `usage.invalid` for an argument in place of a number, such as `workers=many`, unless a machine has that name. */
async function planTo({ signal }: CliContext, cluster: Cluster, targets: readonly ScaleTarget[]): Promise<ScalePlan> {
  for (const { group, to } of targets) {
    const [name = "", ...others] = "names" in to ? to.names : [];
    const isWord = others.length === 0 && /^\D+$/.test(name);
    if (isWord && cluster.spec.machines.every((machine) => machine.name !== name)) throw noSize(group, name);
  }
  return await cluster.planScale(targets, signal);
}

async function agreedToReplace(context: CliContext, call: Call, { replaced }: ScalePlan): Promise<boolean> {
  if (replaced.length === 0 || call.flag("--replace-all")) return true;
  const what = `every machine of ${replaced.join(" and ")}`;
  return await confirm(context, {
    text: `Replace ${what}?`,
    what: `replacing ${what}`,
    flag: "--replace-all",
    isOwn: true,
  });
}

/** The result of a dry run. It comes before a refusal, which it explains. */
async function showPlan(context: CliContext, call: Call, cluster: Cluster, plan: ScalePlan): Promise<void> {
  await show(context, call, cluster, plan);
  await listDeletedData(
    context,
    { ...agreedByForce(call), ...copying(call) },
    cluster,
    plan.going.map(({ name }) => name),
  );
  if (context.globals.json) printJson(context, scaleJson(cluster.name, plan));
  else if (plan.coming.length + plan.going.length === 0) say(context, "No machines to add or remove.");
  wouldDo(context, () => {});
}

async function show(context: CliContext, call: Call, cluster: Cluster, plan: ScalePlan): Promise<void> {
  const leaving = { names: plan.going.map(({ name }) => name), removed: true, othersCome: plan.coming.length > 0 };
  const { lines, stays } = await copyForecast(context, call, cluster, leaving);
  if (!call.flag("--no-file")) showFileChange(context, plan.file.change);
  for (const line of [...scaleLines({ ...plan, shortages: plan.shortages.filter(stays) }), ...lines])
    say(context, line);
}

/** Refuses before asking, where a yes would not help. @throws BeltError `guard.quorum`, `guard.data` */
async function refuse(call: Call, plan: ScalePlan): Promise<void> {
  const { enforce } = await import("../../../core/plan/guards.ts");
  enforce(plan.guard, true);
  if (!call.flag("--copy-volumes")) await refuseLeavingData(call, plan);
}

function readTargets(args: readonly string[]): readonly ScaleTarget[] {
  const targets = args.map(readTarget);
  const twice = targets.find(({ group }, index) => targets.findIndex((other) => other.group === group) < index);
  if (twice !== undefined)
    throw new BeltError("usage.invalid", `the group ${twice.group} is given twice`, {
      hint: "Give each group one size.",
    });
  if (targets.length > 0) return targets;
  throw new BeltError("usage.invalid", "scale needs a group and its new size", { hint: "belt scale workers=5" });
}

/** `workers=30`, `workers=node[1:30]`. */
function readTarget(arg: string): ScaleTarget {
  const equals = arg.indexOf("=");
  const [group, value] = [arg.slice(0, equals), arg.slice(equals + 1)];
  if (equals < 1 || value === "")
    throw new BeltError("usage.invalid", `"${arg}" is not of the form GROUP=SIZE`, {
      hint: "Write belt scale workers=5, or belt scale 'workers=node[1:5]'.",
    });
  if (/^\d+$/.test(value)) return { group, to: { count: Number(value) } };
  // Otherwise a mistyped count would be read as one machine's name, and all others would be removed.
  if (value !== value.trim() || /^[-+]?\d[^[{.,]*$/.test(value)) throw noSize(group, value);
  return { group, to: { names: parseNewArgument(value) } };
}

function noSize(group: string, value: string): BeltError {
  return new BeltError("usage.invalid", `"${value}" is neither a number of machines nor a range of names`, {
    hint: `Write belt scale ${group}=5, or name the machines: belt scale '${group}=node[1:5]'.`,
  });
}
