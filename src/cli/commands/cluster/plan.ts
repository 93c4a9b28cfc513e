import path from "node:path";
import type { Agreement } from "../../../api/approvals.ts";
import { planJson, readPlan, writePlan } from "../../../api/plan-document.ts";
import type { Target } from "../../../api/target.ts";
import type { Cluster } from "../../../api/types.ts";
import type { Plan } from "../../../core/plan/planned.ts";
import type { SpecSource } from "../../../state/dependencies.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { parseJson } from "../../../util/text/json.ts";
import { setValue } from "../../arguments/options.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { notesTo, resolveTargetAt } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { guardLines, upTimeLines } from "../../render/forecast.ts";
import { planText } from "../../render/plan.ts";

/** Shows what `up` would do, and changes nothing. */
export const plan: CliCommand = {
  usage: "[file-or-template]",
  details:
    "Changes nothing. Below the changes it lists what does not match the file, each with a fix:\n\nDRIFTED: differs from the file. HELD: drained or paused by hand. UNNAMED: a machine that is not in the file. ORPHAN: a machine that is not in the swarm. GHOST: a node whose machine is gone or has left the swarm. STRANGER: a node that belt did not create. COPY: a machine that runs with another machine's state. EXPOSED: a machine whose ports are open to anyone. NAMESAKE: another cluster with the same name. REQUIREMENT and PROBLEM stop belt up; ADVICE and WARNING do not.",
  options: [
    setValue,
    { flags: "--detailed-exit-code", summary: "Exit with code 10 if up would change something" },
    { flags: "--out <file>", summary: "Also write the plan to this file, for belt up --plan" },
  ],
  examples: [
    ["belt plan", "For ./cluster.yml, or the cluster in use"],
    ["belt plan shop.yml --detailed-exit-code", "For a script that acts on drift"],
    ["belt plan --out plan.json", "Review it, then apply it with belt up --plan plan.json"],
  ],
  seeAlso: [
    [
      "belt up --dry-run",
      "To also find changes made by hand on the machines; it connects to each one, so it is slower",
    ],
  ],
  json: "document",
  completes: "templates",
  run: async (call, context) => {
    const { target, why } = await resolveTargetAt(context, call.args[0], true);
    const description = { target, sets: call.list("--set") };
    await using cluster = await context.library.openDescribed(description, notesTo(context));
    say(context, describeCluster(cluster, why));
    const plan = await cluster.plan({}, context.signal);
    const file = call.text("--out");
    if (file !== undefined) await writePlanFile(context, file, cluster, plan);
    if (context.globals.json) printJson(context, planJson(cluster.name, plan));
    else {
      const more = [...guardLines(plan.disturbs.guard), ...upTimeLines(cluster.state, plan.changes)];
      printText(context, [planText(plan, context.io.columns, false), ...more].join("\n"));
    }
    if (isUnknown(plan)) return exitCodes.unhealthy;
    return call.flag("--detailed-exit-code") && hasChanges(plan) ? exitCodes.changes : exitCodes.done;
  },
};

/** Whether no manager could say what is in the swarm: then an empty plan does not mean that nothing would change. */
function isUnknown({ swarm: { kind } }: Plan): boolean {
  return kind === "quorum-lost" || kind === "locked" || kind === "silent";
}

/** Also true if `up` would first prepare a host for machines, or would meet a fault. Advice comes from beltkit, not from the file. */
function hasChanges({ changes, findings }: Plan): boolean {
  return (
    changes.length > 0 || findings.some(({ kind, byUp, rung }) => (byUp && kind !== "advice") || rung !== undefined)
  );
}

/** Writes a plan to a file that only this user can read. */
export async function writePlanFile({ io }: CliContext, file: string, cluster: Cluster, plan: Plan): Promise<void> {
  await io.host.writeFile(path.resolve(io.cwd, file), writePlan(cluster, plan), 0o600);
}

/** Reads the agreement from a plan file. @throws BeltError `usage.invalid` if it is not there, and as {@link readPlan}. */
export async function readPlanFile({ io }: CliContext, file: string, cluster: Cluster, now: Plan): Promise<Agreement> {
  const text = await io.host.readText(path.resolve(io.cwd, file), decodeText);
  if (text !== undefined) return readPlan({ file, text }, cluster, now);
  throw new BeltError("usage.invalid", `there is no file ${file}`, {
    reason: "missing-file",
    hint: `belt plan --out ${file}`,
  });
}

/** A template with the image that a plan file was written for, which may be that of an earlier release. */
export async function asPlanned({ io }: CliContext, target: Target, file: string | undefined): Promise<Target> {
  if (target.kind !== "template" || file === undefined) return target;
  const { images } = Object(parseJson(await io.host.readText(path.resolve(io.cwd, file), decodeText)));
  const isDefault = Array.isArray(images) && images.some((one) => /^ubuntu-24[.-]04/.test(one?.image));
  return isDefault ? { ...target, keeps: ["image"] } : target;
}

/** The line that describes a command's cluster: its name, why it was chosen, provider, machines and file. */
export function describeCluster(cluster: Cluster, why: string | undefined): string {
  const names = cluster.spec.machines.map((machine) => machine.name);
  const providers = [...new Set(cluster.spec.machines.map((machine) => machine.provider))];
  const on = providers.length === 0 ? cluster.spec.provider : providers.join(" and ");
  const none = cluster.spec.groups.length === 0 ? "the file has no groups" : "its groups are empty";
  const which = ` (${names.length === 0 ? none : compressNames(names)})`;
  const name = why === undefined ? cluster.name : `${cluster.name} (${why})`;
  return `Cluster ${name} on ${on}: ${count(names.length, "machine")}${which}, from ${sourceText(cluster.source)}`;
}

function sourceText(source: SpecSource): string {
  return source.kind === "file" ? source.path : `the built-in template ${source.name}`;
}
