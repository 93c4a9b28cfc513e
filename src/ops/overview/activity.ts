import type { ClusterContext } from "../../core/context.ts";
import { swarmHolder } from "../../core/run/lock-state.ts";
import { livingWatchers, readRecord } from "../../core/shared/record.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { type RolloutStatus, rolloutStatus } from "../rollout/status.ts";
import { lastAlerts } from "../watch/alerts.ts";
import type { Activity, RolloutProgress, WatchActivity } from "./types.ts";
import type { Unfinished } from "./unfinished.ts";

/** Who is at work on a cluster, from its folder and from a manager, if one answers. */
export async function activityOf(
  context: ClusterContext,
  manager: ManagerApi | undefined,
  { interrupted, work }: Unfinished,
  signal: AbortSignal,
): Promise<Activity> {
  const { spec } = context;
  const [here, there, rollout, watch] = await Promise.all([
    context.lock.place.read(),
    manager && swarmHolder(context, manager, signal),
    rolloutStatus(context, signal),
    manager && spec.watch && watchActivity(context, manager, signal),
  ]);
  const holder = there && !there.expired ? there : here?.owner === "alive" ? here : undefined;
  return {
    isComplete: manager !== undefined,
    lock: holder && { command: holder.command, by: who(holder), since: holder.since },
    interrupted: interrupted && { command: interrupted.command, by: who(interrupted), next: interrupted.next },
    rollout: rollout && progressOf(rollout),
    unfinished: work,
    watch,
  };
}

function who({ user, host }: { readonly user: string; readonly host: string }): string {
  return `${user} on ${host}`;
}

function progressOf(rollout: RolloutStatus): RolloutProgress {
  const { command, state, startedAt, done = [], underWay, left = [], failed, next } = rollout;
  return {
    command,
    state,
    by: who(rollout),
    startedAt,
    done,
    underWay,
    failed: failed.map(({ machine }) => machine),
    left,
    next: next && quoteCommand(["belt", ...next]),
  };
}

async function watchActivity(
  { deps }: Pick<ClusterContext, "deps">,
  manager: ManagerApi,
  signal: AbortSignal,
): Promise<WatchActivity> {
  const [record, { nowMs = deps.clock.now() }] = await Promise.all([readRecord(manager, signal), manager.info(signal)]);
  return {
    watchers: livingWatchers(record, nowMs).flatMap((id) => record.watchers[id]?.who ?? []),
    pausedBy: record.pausedBy,
    decisions: Object.entries(record.attempts).map(([machine, { id, action, reason, failure }]) => ({
      id,
      machine,
      action,
      reason,
      failure,
    })),
    alerts: [...lastAlerts(record.alerts).values()],
  };
}
