import { clusterFile } from "../../../api/target.ts";
import type { Description, InspectedHost } from "../../../api/workspace.ts";
import type { HostReport } from "../../../core/hosts/adopt/probe-hosts.ts";
import type { Blocker } from "../../../core/plan/planned.ts";
import { blockerOf } from "../../../core/plan/planned.ts";
import { isBeltError } from "../../../util/errors.ts";
import { findingLine } from "../../../util/finding.ts";
import { count } from "../../arguments/units.ts";
import { exactlyOne } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodeOf, exitCodes } from "../../exit-code.ts";
import { resolveTargetAt } from "../../open-cluster.ts";
import { printJson, printText, say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";
import { renderError } from "../../render/error.ts";
import { blockerText } from "../../render/plan.ts";
import { nameFrom } from "./init.ts";

/** Inspects existing hosts without changing them. */
export const adopt: CliCommand = {
  usage: "<host...>",
  details:
    "Logs in with your own SSH (configuration, agent, jump hosts, known hosts) and shows what belt up would change and restart, and how many containers that stops. This command changes nothing on the hosts, and belt never changes their names, storage drivers or containers. Hosts in the cluster file can be given by machine name. With --swarm, the host is a manager of a running swarm, and the cluster file for that swarm is printed.",
  options: [
    {
      flags: "--swarm",
      summary: "Print a cluster file for the swarm that this host manages",
      excludes: ["--accept-new"],
      onlyWarns: true,
    },
    {
      flags: "--name <name>",
      summary: "The cluster's name in that file (default: the working folder's name)",
      needs: "--swarm",
      onlyWarns: true,
    },
    { flags: "--jump <host>", summary: "Jump host, as for ssh -J" },
    {
      flags: "--accept-new",
      summary: "Show host keys missing from your known_hosts, and add them after you confirm",
    },
  ],
  examples: [
    ["belt adopt box1 ops@203.0.113.12", "What adopting two hosts would change"],
    ["belt adopt 'node[1:4]' --json", "Hosts of ./cluster.yml, for a script"],
    ["belt adopt --swarm mg1.example > cluster.yml && belt plan", "Adopt a running swarm"],
  ],
  json: "document",
  completes: "machines",
  run: async (call, context) =>
    call.flag("--swarm") ? await adoptSwarm(call, context) : await inspectHosts(call, context),
};

async function adoptSwarm(call: Call, context: CliContext): Promise<number> {
  const options = { name: call.text("--name") ?? nameFrom(context.io.cwd), jump: call.text("--jump") };
  const text = await context.library.swarmFile(exactlyOne(call.args, "adopt --swarm"), options, context.signal);
  if (context.globals.json) printJson(context, { clusterFile: text });
  else printText(context, text);
  // The file is usually redirected, and read later or never.
  for (const [warning] of text.matchAll(/(?<=^# )Warning: .*/gm)) say(context, warning);
  return exitCodes.done;
}

async function inspectHosts(call: Call, context: CliContext): Promise<number> {
  const description = await descriptionFor(context);
  const probe = (hostKeys: "strict" | "accept-new") =>
    context.library.probeHosts(call.args, { description, jump: call.text("--jump"), hostKeys }, context.signal);
  const first = await probe("strict");
  const inspected =
    call.flag("--accept-new") && (await agreesToKeys(context, first)) ? await probe("accept-new") : first;
  const blockers = description ? await blockersFor(context, description, inspected) : [];
  for (const blocker of blockers) say(context, blockerText(blocker));
  if (context.globals.json)
    printJson(context, {
      blockers,
      hosts: inspected.flatMap((one) => (one.kind === "seen" ? [hostJson(one.report)] : [])),
      failed: inspected.flatMap((one) => (one.kind === "failed" ? [{ name: one.name, error: String(one.error) }] : [])),
    });
  else printText(context, inspected.flatMap((one) => (one.kind === "seen" ? [hostText(one.report)] : [])).join("\n"));
  return conclude(context, inspected);
}

/** Why `up` would refuse the cluster file, if it has one of these hosts. */
async function blockersFor(
  context: CliContext,
  description: Description,
  inspected: readonly InspectedHost[],
): Promise<readonly Blocker[]> {
  try {
    await using cluster = await context.library.openDescribed(description, () => {});
    const names = new Set(inspected.flatMap((one) => (one.kind === "seen" ? [one.name] : [])));
    if (!cluster.spec.machines.some(({ name }) => names.has(name))) return [];
    return await cluster.blockers(await cluster.observe({ swarm: true }, context.signal), context.signal);
  } catch (error) {
    context.signal.throwIfAborted();
    if (!isBeltError(error)) throw error;
    return [blockerOf(error)]; // `up` would fail there too; the hosts' reports still count
  }
}

/** Shows the unknown host keys and asks whether they are right. */
async function agreesToKeys(context: CliContext, inspected: readonly InspectedHost[]): Promise<boolean> {
  const unknown = inspected.flatMap((one) =>
    one.kind === "failed" && isBeltError(one.error, "ssh.host-key") ? [one.error] : [],
  );
  if (unknown.length === 0) return false;
  for (const { message } of unknown) say(context, message);
  const text = unknown.length === 1 ? "Is this the host's key?" : `Are these the ${unknown.length} hosts' keys?`;
  return await confirm(context, { text, what: "saving host keys" });
}

function conclude(context: CliContext, inspected: readonly InspectedHost[]): number {
  const errors = inspected.flatMap((one) => (one.kind === "failed" ? [one.error] : []));
  for (const error of errors)
    context.io.stderr.write(renderError(error, { paint: context.paint.stderr, debug: context.globals.debug }));
  if (errors.length > 0) return exitCodeOf(new AggregateError(errors));
  const blocked = inspected.some((one) => one.kind === "seen" && one.report.obstacles.length > 0);
  return blocked ? exitCodes.failed : exitCodes.done;
}

/** The cluster whose machine names can be used: the one given with --cluster, else that of ./cluster.yml. */
async function descriptionFor(context: CliContext): Promise<Description | undefined> {
  const { globals, io } = context;
  const isThere = globals.cluster !== undefined || (await clusterFile([io.cwd], io.host)) !== undefined;
  return isThere ? { target: (await resolveTargetAt(context, undefined, false)).target, sets: [] } : undefined;
}

/** What was found on a host and what adopting it would change, for people. */
export function hostText(report: HostReport): string {
  const { name, address, user, hostKey, belongsTo } = report;
  const where = name === address ? user : `${address}, ${user}`;
  const lines = [
    `${name} (${where}): ${aboutHost(report)}`,
    ...(hostKey === undefined ? [] : [`  host key: ${hostKey}`]),
    ...(belongsTo ? [`  is already ${belongsTo.machine} of cluster ${belongsTo.cluster}`] : []),
    ...report.changes.map((change) => `  would ${change}`),
    ...(report.changes.length === 0 && !report.restart ? ["  would change nothing"] : []),
    ...(report.restart ? [`  would restart Docker Engine, which stops ${containers(report.restart.stops)}`] : []),
    `  unchanged: ${stays(report)}`,
    ...remarksOn(report).map((remark) => `  note: ${remark}`),
    ...report.obstacles.map((obstacle) => `  problem: ${findingLine(obstacle)}`),
  ];
  return lines.map((line) => `${line}\n`).join("");
}

/** The same as the JSON document of `belt adopt --json`. */
export function hostJson(report: HostReport): Readonly<Record<string, unknown>> {
  const { warnings, obstacles, ...rest } = report;
  const findings = [...obstacles, ...warnings];
  const texts = obstacles.map(({ what, fix }) => (fix === undefined ? what : `${what} (${fix})`));
  return { ...rest, obstacles: texts, remarks: remarksOn(report), findings };
}

function remarksOn({ remarks, warnings }: HostReport): readonly string[] {
  return [...remarks, ...warnings.map(findingLine)];
}

function aboutHost({ system, architecture, engine, containers: running, swarm }: HostReport): string {
  return [
    `${system} ${architecture}`,
    engine === undefined ? "no engine" : `Docker Engine ${engine}`,
    ...(running === undefined ? [] : [containers(running)]),
    ...(swarm === undefined || swarm === "inactive" ? [] : [`in a swarm (${swarm})`]),
  ].join(", ");
}

function containers(number: number): string {
  return number === 0 ? "no containers" : count(number, "container");
}

function stays({ hostname, storageDriver }: HostReport): string {
  const parts = [`hostname ${hostname}`, ...(storageDriver === undefined ? [] : [`storage driver ${storageDriver}`])];
  return [...parts, "containers and their data"].join(", ");
}
