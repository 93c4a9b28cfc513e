import type { Cluster } from "../../../api/types.ts";
import type { Change } from "../../../core/plan/planned.ts";
import { isAlive, isMember } from "../../../swarm/members.ts";
import { count } from "../../arguments/units.ts";
import type { CliContext } from "../../context.ts";
import { say } from "../../output.ts";
import { confirm } from "../../prompts/prompt.ts";
import { guardLines } from "../../render/guard.ts";
import { planText } from "../../render/plan.ts";
import { upTimeLines } from "../../render/turn-time.ts";

/**
 * Shows planned engine restarts with the quorum guard's verdict, and asks about them.
 *
 * @throws BeltError `guard.quorum` if the quorum would be lost, and no other change to managers may prevent that.
 */
export async function agreedToRestarts(
  context: CliContext,
  cluster: Cluster,
  changes: readonly Change[],
): Promise<boolean> {
  const { restarting } = await import("../../../core/plan/plan.ts");
  const planned = restarting(changes);
  if (planned.length === 0) return true;
  const names = planned.map(({ machine }) => machine);
  const report = await cluster.nodes.judge(names, "restart-engine", context.signal);
  const { enforce } = await import("../../../core/plan/guards.ts");
  const isMending = changes.some(({ action, role }) => role === "manager" && action !== "restart-engine");
  if (report.verdict === "refused" && !isMending && !(await mayRepairManagers(cluster, context))) enforce(report, true);
  const shown = { changes: planned, findings: [], prices: [], swarmError: undefined, swarm: { kind: "none" } } as const;
  say(context, planText(shown).trimEnd());
  const reasons = report.verdict === "refused" ? report.reasons : guardLines(report);
  for (const line of [...reasons, ...upTimeLines(cluster.state.journal(), planned)]) say(context, line);
  const engines = count(names.length, "engine");
  return await confirm(context, {
    text: names.length === 1 ? `Restart the engine of ${names[0]}?` : `Restart ${engines} in turn?`,
    what: `restarting ${engines}`,
    flag: "--yes",
  });
}

/** Whether a manager's machine runs without a working engine: that is repaired before any engine is restarted. */
async function mayRepairManagers(cluster: Cluster, { signal }: CliContext): Promise<boolean> {
  const { machines } = await cluster.observe({ swarm: true }, signal);
  return machines.some(
    ({ machine, node }) => machine?.state.kind === "running" && node && isMember(node) && !isAlive(node),
  );
}
