import type { Cluster } from "../../../api/types.ts";
import type { Change, Plan } from "../../../core/plan/planned.ts";
import type { OtherRevision } from "../../../core/shared/revision.ts";
import { BeltError } from "../../../util/errors.ts";
import { count } from "../../arguments/units.ts";
import type { Call } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { confirmGuard } from "../../named-work.ts";
import { say } from "../../output.ts";
import { canAsk, confirm } from "../../prompts/prompt.ts";
import { lineDiff } from "../../render/file-change.ts";
import { guardLines, upTimeLines } from "../../render/forecast.ts";
import { changesText } from "../../render/plan.ts";

/** Refuses before any question, since a yes would not help. A name conflict has a question of its own. @throws BeltError */
export function refuseBlocked({ blockers = [] }: Pick<Plan, "blockers">): void {
  const first = blockers.find(({ code }) => code !== "guard.namesake");
  if (first) throw new BeltError(first.code, first.message, first);
}

/**
 * Asks before a new cluster is created whose provider has another one of the same name: that one would keep running beside it.
 *
 * @throws BeltError `guard.namesake` without a terminal, and with `--yes` or `--plan`, which ask nothing.
 */
export async function approveName(context: CliContext, call: Call, name: string, plan: Plan): Promise<boolean> {
  const conflict = plan.blockers?.find(({ code }) => code === "guard.namesake");
  if (!conflict) return true;
  if (context.globals.yes || call.text("--plan") !== undefined || !canAsk(context))
    throw new BeltError(conflict.code, conflict.message, conflict);
  say(context, `${conflict.message}. ${conflict.hint}`);
  const what = `creating a second cluster named ${name}`;
  return await confirm(context, { text: `Create a second cluster named ${name}?`, what, flag: "--allow-same-name" });
}

/** Shows the changes to what exists that no question is about. */
export function showUnasked(context: CliContext, { changes, swarm }: Plan): void {
  const whole = new Set(
    changes.flatMap(({ action, machine }) => (action === "create" || action === "destroy" ? machine : [])),
  );
  const isNew = changes.some(({ action }) => action === "create");
  const unasked = changes.filter(({ action, machine, resource, risk }) =>
    resource
      ? resource.id === undefined &&
        !(
          isNew &&
          (risk === "none" || swarm.kind === "none") &&
          (resource.verb === "create" || resource.stage === "before")
        )
      : !whole.has(machine) && action !== "restart-engine" && action !== "replace",
  );
  if (unasked.length > 0) say(context, changesText(unasked, context.io.columns).trimEnd());
}

/** Shows the changes that destroy machines or delete resources, and asks. It also asks if no manager may fail afterwards. */
export async function approveRemovals(context: CliContext, { changes, disturbs }: Plan): Promise<boolean> {
  const going = changes.filter(({ action }) => action === "destroy" || action === "replace");
  const deleted = changes.filter(({ resource }) => resource?.id !== undefined);
  if (going.length + deleted.length === 0) return await confirmGuard(context, disturbs.guard);
  say(context, changesText([...going, ...deleted]).trimEnd());
  if (deleted.some(({ risk }) => risk === "address-loss"))
    say(context, "A public address is lost with this, and cannot be had again.");
  const things = [
    ...(going.length > 0 ? [count(going.length, "machine")] : []),
    ...[...Map.groupBy(deleted, ({ resource }) => resource?.kind ?? "")].map(([kind, { length }]) =>
      length === 1 ? `the ${kind}` : count(length, kind),
    ),
  ].join(" and ");
  const question = { text: `Remove or replace ${things}?`, what: `removing ${things}` };
  return (await confirm(context, question)) && (await confirmGuard(context, disturbs.guard));
}

/** Shows planned engine restarts with the quorum guard's verdict, and asks. @throws BeltError `guard.quorum` if that blocks them. */
export async function approveRestarts(
  context: CliContext,
  cluster: Cluster,
  { changes, blockers = [] }: Plan,
): Promise<boolean> {
  const planned = changes.filter(({ action }) => action === "restart-engine");
  if (planned.length === 0) return true;
  const names = planned.map(({ machine }) => machine);
  const report = await cluster.nodes.judge(names, "restart-engine", context.signal);
  if (report.verdict === "refused") refuseBlocked({ blockers: blockers.filter(({ code }) => code === "guard.quorum") });
  say(context, changesText(planned).trimEnd());
  const reasons = report.verdict === "refused" ? report.reasons : guardLines(report);
  for (const line of [...reasons, ...upTimeLines(cluster.state, planned)]) say(context, line);
  const engines = count(names.length, "engine");
  const text = names.length === 1 ? `Restart the engine of ${names[0]}?` : `Restart ${engines} one after another?`;
  return await confirm(context, { text, what: `restarting ${engines}` });
}

/** Shows how the file differs from one that another operator has applied since, and asks. */
export async function approveRevision(context: CliContext, { text, ownText }: OtherRevision): Promise<boolean> {
  const same = "The text is the same, but its variables or the files that it names differ.";
  if (text !== undefined) say(context, lineDiff(text, ownText).trimEnd() || same);
  return await confirm(context, {
    text: "Replace the applied cluster file with yours?",
    what: "replacing the applied cluster file",
  });
}

/** Asks about new machines and hosts, and about a new balancer. */
export async function approveCreations(context: CliContext, changes: readonly Change[]): Promise<boolean> {
  const made = changes.filter(({ action }) => action === "create");
  const hosts = made.filter(({ adopts }) => adopts).length;
  const machines = made.length - hosts;
  const balancer = changes.some(({ resource }) => resource?.kind === "balancer" && resource.verb === "create");
  const created = [...(machines > 0 ? [count(machines, "machine")] : []), ...(balancer ? ["a balancer"] : [])];
  const both = (create: string, adopt: string): string =>
    [
      ...(created.length > 0 ? [`${create} ${created.join(" and ")}`] : []),
      ...(hosts > 0 ? [`${adopt} ${count(hosts, "host")}`] : []),
    ].join(" and ");
  const text = `${both("Create", created.length > 0 ? "adopt" : "Adopt")}?`;
  return hosts + created.length === 0 || (await confirm(context, { text, what: both("creating", "adopting") }));
}
