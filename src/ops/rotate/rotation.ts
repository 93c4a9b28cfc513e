import type { ClusterContext } from "../../core/context.ts";
import { underLock } from "../../core/run/under-lock.ts";
import type { FindingReport } from "../../util/finding.ts";
import type { KeyStatus, RotationOutcome, RotationPlan, RotationRequest } from "./types.ts";

/** Replacing a cluster's keys. */
export interface Rotation {
  /** Each key with its age, and what is unfinished or outdated about them. Changes nothing. */
  status(
    signal: AbortSignal,
  ): Promise<{ readonly keys: readonly KeyStatus[]; readonly findings: readonly FindingReport[] }>;
  /** Changes nothing. @throws BeltError the refusal, if none of the keys can be replaced; `usage.invalid` */
  plan(request: RotationRequest, signal: AbortSignal): Promise<RotationPlan>;
  /**
   * Runs a plan, or finishes it after an interruption. Machines that are off are failures; the next change that reaches them finishes them.
   *
   * @throws BeltError `guard.changed` if more engines would restart than the plan names.
   */
  run(plan: RotationPlan, signal: AbortSignal): Promise<RotationOutcome>;
  /** Replaces the join tokens at once, without a plan and without the lock. @throws BeltError `swarm.no-leader` */
  tokens(signal: AbortSignal): Promise<void>;
}

/** The rotations of an open cluster, loaded at first use. */
export function rotationOn(context: ClusterContext): Rotation {
  return {
    status: async (signal) => (await import("./status.ts")).keyStatus(context, signal),
    plan: async (request, signal) =>
      (await (await import("./plan-rotation.ts")).planRotation(context, request, signal)).plan,
    run: (plan, outer) => {
      const command = plan.request.operator === undefined ? "rotate" : "access rm";
      const machines = context.spec.machines.map(({ name }) => name);
      return underLock(context, { command, machines, signal: outer }, async ({ signal }) =>
        (await import("./execute.ts")).executeRotation(context, plan, signal),
      );
    },
    tokens: async (signal) => (await import("./swarm-keys.ts")).replaceAtOnce(context, "tokens", signal),
  };
}
