import { idsOf } from "../../../api/approvals.ts";
import type { Cluster } from "../../../api/types.ts";
import type { MachineView } from "../../../core/observe/observed.ts";
import { parseRanges } from "../../../util/ranges/ranges.ts";
import { agreedByForce } from "../../arguments/overrides.ts";
import { pickMachines } from "../../arguments/select-machines.ts";
import { alreadyText, count } from "../../arguments/units.ts";
import type { Call } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { acceptedBy, acceptNoSpare, confirmNamed } from "../../named-work.ts";
import { perform } from "../../perform.ts";
import { fileChangeLines } from "../../render/file-change.ts";
import { guardLines } from "../../render/guard.ts";
import { shortageLines } from "../../render/shortages.ts";

/** The words for a removal: machines are removed, hosts are released. */
export interface RemovalTexts {
  readonly doing: string;
  readonly ask: string;
  readonly done: string;
  readonly thing: string;
  /** Refuses machines that the verb does not apply to. */
  readonly refuse?: (views: readonly MachineView[], present: readonly string[]) => void;
}

/** The words for hosts that existed before the cluster: they keep running. */
export const releasing: RemovalTexts = { doing: "Releasing", ask: "Release", done: "Released", thing: "host" };

/** Removes machines by name, after asking and under the guards: from the file, from the swarm, then the machines themselves. */
export async function removeByName(call: Call, context: CliContext, verb: RemovalTexts): Promise<number> {
  const named = parseRanges(call.words);
  return await perform(context, async (cluster, intro) => {
    const { machines } = await cluster.observe({ swarm: false }, context.signal);
    const present = presentOf(cluster, machines, named);
    verb.refuse?.(machines, present);
    const isKept = ({ name, machine }: MachineView): boolean => !present.includes(name) || machine?.given !== undefined;
    const { doing, ask, done, thing } = present.length > 0 && machines.every(isKept) ? releasing : verb;
    const report = await cluster.nodes.judge(present, "remove", context.signal);
    const { enforce } = await import("../../../core/plan/guards.ts");
    enforce(report, true); // before any question; and if no valid file would be left, this says more than the file's error
    const file = call.flag("--no-file") ? undefined : await cluster.file.edit({ kind: "remove", names: named });
    if (file) intro.add(...fileChangeLines(file.change));
    if (present.length > 0)
      intro.add(`${doing} ${count(present.length, thing)} of cluster ${cluster.name}: ${present.join(" ")}`);
    intro.add(...(await shortageLines(context, cluster, { names: present, emit: intro.emit })));
    intro.tellWhoIsAsked();
    if (present.length > 0 && !(await confirmNamed(context, ask, present))) return exitCodes.declined;
    intro.add(...guardLines(report));
    intro.tellWhoIsAsked();
    if (!(await acceptNoSpare(context, report))) return exitCodes.declined;
    const overrides = { ...agreedByForce(call), ...acceptedBy(report), shown: idsOf(machines) };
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
