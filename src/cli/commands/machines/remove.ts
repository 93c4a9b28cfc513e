import { idsOf } from "../../../api/approvals.ts";
import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames, parseRanges } from "../../../util/ranges/ranges.ts";
import { agreedByForce, allowDataLoss, copying, copyVolumes, dryRun, force, noFile } from "../../arguments/options.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import { pickMachines } from "../../arguments/values.ts";
import type { Call, CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { listDeletedData } from "../../deleted-data.ts";
import { wouldDo } from "../../dry-run.ts";
import { exitCodes } from "../../exit-code.ts";
import { acceptedBy, acceptNoSpare, confirmNamed } from "../../named-work.ts";
import { perform } from "../../perform.ts";
import { fileChangeLines } from "../../render/file-change.ts";
import { copyForecast, guardLines, shortageLines } from "../../render/forecast.ts";

/** Removes machines by name. */
export const rm: CliCommand = {
  usage: "<range...>",
  details:
    "Removes the machines from the cluster file, shows the change, and applies it. Each node is drained, demoted if it is a manager, and removed from the swarm before its machine is destroyed. Managers go one at a time, the leader last, and only if the quorum does not need them. belt refuses to destroy a machine that holds data in volumes or bind mounts, or that cannot be checked for data.",
  options: [dryRun, noFile, copyVolumes, allowDataLoss, force],
  examples: [
    ["belt rm 'node[3:4]'", "Two machines, after a confirmation"],
    ["belt rm node4 --yes", "One machine, without prompts"],
    ["belt rm node4 --no-file", "The machine only: the next belt up recreates it"],
  ],
  seeAlso: [
    ["belt scale", "To shrink a group, and let belt choose the machines"],
    ["belt stop", "To switch machines off and keep them"],
  ],
  json: "lines",
  completes: "machines",
  forAll: "`belt down` removes the whole cluster",
  run: async (call, context) =>
    await removeByName(call, context, { doing: "Removing", ask: "Remove", done: "Removed", thing: "machine" }),
};

/** Releases hosts that existed before the cluster. */
export const release: CliCommand = {
  usage: "<range...>",
  details:
    "Removes the hosts from the cluster file, shows the change, and applies it. Hosts in the swarm leave it first, under the same guards as for rm. Then beltkit undoes its changes: certificates, its keys in daemon.json, the engine's TLS endpoint, the hold on its packages, authorized SSH keys and its marker. Docker Engine stays installed, and so does nftables if the cluster file had a firewall; host names, containers and volumes stay. An engine with running containers is not restarted: it uses its own configuration from its next start.",
  options: [dryRun, noFile, copyVolumes, allowDataLoss, force],
  examples: [
    ["belt release box3", "One host, after a confirmation"],
    ["belt release 'node[3:4]' --yes", "Two hosts, without prompts"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) =>
    await removeByName(call, context, {
      ...releasing,
      refuse: refuseMade,
    }),
};

function refuseMade(views: readonly MachineView[], present: readonly string[]): void {
  const made = views.filter(({ name, machine }) => present.includes(name) && machine && !machine.given);
  if (made.length === 0) return;
  const names = compressNames(made.map(({ name }) => name));
  throw new BeltError("usage.invalid", `belt created ${names}, and release is only for existing hosts`, {
    reason: "unsupported",
    hint: `belt rm ${names}`,
  });
}

/** The texts for a removal: machines are removed, hosts are released. */
export interface RemovalTexts {
  readonly doing: string;
  readonly ask: string;
  readonly done: string;
  readonly thing: string;
  /** Refuses machines that the command does not apply to. */
  readonly refuse?: (views: readonly MachineView[], present: readonly string[]) => void;
}

/** The texts for hosts that existed before the cluster: they keep running. */
export const releasing: RemovalTexts = { doing: "Releasing", ask: "Release", done: "Released", thing: "host" };

/** Removes machines by name, after asking and under the guards: from the file, from the swarm, then the machines themselves. */
export async function removeByName(call: Call, context: CliContext, texts: RemovalTexts): Promise<number> {
  const named = parseRanges(call.args);
  return await perform(context, async (cluster, intro) => {
    const { machines } = await cluster.observe({ swarm: false }, context.signal);
    const present = presentOf(cluster, machines, named);
    texts.refuse?.(machines, present);
    const isKept = ({ name, machine }: MachineView): boolean => !present.includes(name) || machine?.given !== undefined;
    const { doing, ask, done, thing } = present.length > 0 && machines.every(isKept) ? releasing : texts;
    const report = await cluster.nodes.judge(present, "remove", context.signal);
    const { enforce } = await import("../../../core/plan/guards.ts");
    enforce(report, true); // before any question; and if no valid file would be left, this says more than the file's error
    const file = call.flag("--no-file") ? undefined : await cluster.file.edit({ kind: "remove", names: named });
    if (file) intro.add(...fileChangeLines(file.change));
    const what = `${count(present.length, thing)} of cluster ${cluster.name}: ${present.join(" ")}`;
    if (present.length > 0 && !context.globals.dryRun) intro.add(`${doing} ${what}`);
    const copies = await copyForecast(context, call, cluster, { names: present, removed: true });
    intro.add(...(await shortageLines(context, cluster, { names: present, emit: intro.emit, copies })));
    await listDeletedData(context, { ...agreedByForce(call), ...copying(call) }, cluster, present);
    intro.printIfAsking();
    if (present.length > 0 && !(await confirmNamed(context, ask, present))) return exitCodes.declined;
    intro.add(...guardLines(report));
    intro.printIfAsking();
    if (!(await acceptNoSpare(context, report))) return exitCodes.declined;
    const overrides = { ...agreedByForce(call), ...copying(call), ...acceptedBy(report), shown: idsOf(machines) };
    wouldDo(context, `${ask.toLowerCase()} ${present.length > 0 ? what : `no ${thing}`}`);
    const outcome = await cluster.machines.remove(present, { ...overrides, file }, context.signal);
    return {
      outcome,
      done: `${done} ${count(present.length, thing)}`,
      unchanged: `Nothing changed: ${alreadyText(named, done.toLowerCase())}`,
      next: "belt ls",
    };
  });
}

/** The named machines that exist. A missing one that is in the file or the journal is not an error: it was removed before. */
function presentOf(cluster: Cluster, views: readonly MachineView[], named: readonly string[]): readonly string[] {
  const there = new Set(views.filter(({ machine }) => machine !== undefined).map((view) => view.name));
  const made = cluster.state
    .journal()
    .flatMap((record) => (record.kind === "intent" && record.operation === "create" ? [record.on] : []));
  const known = new Set([...made, ...cluster.spec.machines.map((machine) => machine.name)]);
  const unknown = named.filter((name) => !there.has(name) && !known.has(name));
  if (unknown.length > 0) pickMachines(cluster.name, views, unknown);
  return named.filter((name) => there.has(name));
}
