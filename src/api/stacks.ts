import { type ClusterContext, emit, requireFresh } from "../core/context.ts";
import type { Patience } from "../core/run/lock-wait.ts";
import type { DataLossConsent } from "../core/run/overrides.ts";
import { underLock, type Work } from "../core/run/under-lock.ts";
import type { StackDiff, StackFiles, StackOptions, StackSummary } from "../ops/stacks/types.ts";
import type { Outcome } from "../state/result.ts";
import { inspecting } from "../util/read-only.ts";

/** The swarm's stacks. Compose files are read by the docker client of this host. */
export interface Stacks {
  /**
   * Deploys a stack, and resolves once every service has converged and stayed so.
   *
   * @throws BeltError `usage.invalid`, `guard.data` or `stack.no-client` before anything is done; `stack.failed`.
   */
  deploy(stack: StackFiles, options: StackOptions, signal: AbortSignal): Promise<Outcome>;
  /** What a deploy would do. Changes nothing. @throws BeltError `usage.invalid`, `stack.no-client` */
  diff(stack: StackFiles & DataLossConsent, signal: AbortSignal): Promise<StackDiff>;
  list(signal: AbortSignal): Promise<readonly StackSummary[]>;
  /**
   * Returns a stack to the revision `to`. By default that is the previous release, or the last good one after a failed deploy.
   *
   * @throws BeltError `usage.invalid` if there is none; `stack.failed`.
   */
  rollback(
    name: string,
    options: StackOptions & { readonly to?: number | undefined },
    signal: AbortSignal,
  ): Promise<Outcome>;
  /** What `rollback` would do. Changes nothing. @throws BeltError `usage.invalid` */
  diffRollback(
    name: string,
    options: DataLossConsent & { readonly to?: number | undefined },
    signal: AbortSignal,
  ): Promise<StackDiff>;
  /** Warnings of the anonymous volumes with files that `remove` would delete. Changes nothing. */
  losses(name: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Removes a stack with its networks, secrets, configs and revisions; named volumes stay, and its `losses` are told in notes. @throws BeltError `stack.failed` */
  remove(name: string, options: Pick<StackOptions, "timeoutMs">, signal: AbortSignal): Promise<Outcome>;
}

/** Commands on stacks and services, backups of volumes and repairs soon give the lock up, so a pipeline is not refused for them. */
export const patience: Patience = ({ command }) =>
  /^belt (?:stack |service |volume (?:backup|verify)$|watch$)/.test(command) ? 600_000 : 0;

/** The stacks of an open cluster. Each operation is loaded at first use. */
export function stacksOn(context: ClusterContext): Stacks {
  const deploying = () => import("../ops/stacks/deploy.ts");
  const locked = (command: string, signal: AbortSignal, work: Work) =>
    underLock(
      context,
      { command: `stack ${command}`, machines: [], signal, patience, isUnjudged: command === "rm" },
      work,
    );
  const losses: Stacks["losses"] = (name, signal) =>
    inspecting(async () => (await deploying()).lossesOfRemoval(context, name, signal));
  return {
    // The journal's copy of the cluster file has no logins.
    deploy: (stack, options, outer) =>
      locked("deploy", outer, async ({ signal, aside }) =>
        (await deploying()).deployStack(requireFresh(context), { ...stack, ...options, aside }, signal),
      ),
    diff: (stack, signal) =>
      inspecting(async () => (await deploying()).diffStack(requireFresh(context), stack, signal)),
    list: async (signal) => (await import("../ops/stacks/list.ts")).listStacks(context, signal),
    rollback: (name, options, outer) =>
      locked("rollback", outer, async ({ signal, aside }) =>
        (await import("../ops/stacks/rollback.ts")).rollBackStack(context, { ...options, name, aside }, signal),
      ),
    diffRollback: async (name, options, signal) =>
      (await import("../ops/stacks/rollback.ts")).diffRollback(context, { ...options, name }, signal),
    losses,
    remove: (name, options, outer) =>
      locked("rm", outer, async ({ signal }) => {
        for (const message of await losses(name, signal)) emit(context, { event: "note", message });
        return (await import("../ops/stacks/remove.ts")).removeStack(context, { ...options, name }, signal);
      }),
  };
}
