import { z } from "zod";
import { haltOf, pinOf } from "../tasks/data-spec.ts";
import type { ServiceGoal } from "../tasks/evidence.ts";
import { isObject } from "../tasks/previous-spec.ts";
import { labels, nanosecondsPerMillisecond, text } from "./values.ts";

/** Set by users: `server` or `one-shot`, for a service whose restart policy allows both. */
const kindLabel = "belt.kind";

/** The label of a service that `run` made. Its value says who waits for it. */
export const runLabel = "belt.run";

const count = z.number().nullish();
const specSchema = z.object({
  Labels: labels,
  Mode: z
    .object({
      Replicated: z.object({ Replicas: count }).nullish(),
      ReplicatedJob: z.object({ MaxConcurrent: count, TotalCompletions: count }).nullish(),
      Global: z.object({}).nullish(),
      GlobalJob: z.object({}).nullish(),
    })
    .nullish(),
  TaskTemplate: z
    .object({
      ContainerSpec: z.object({ Labels: labels }).nullish(),
      Placement: z.object({ Constraints: z.array(z.string()).nullish() }).nullish(),
      RestartPolicy: z.object({ Condition: text }).nullish(),
    })
    .nullish(),
  UpdateConfig: z.object({ Monitor: count }).nullish(),
  EndpointSpec: z.object({ Ports: z.array(z.unknown()).nullish() }).nullish(),
});

/** Reads what a service's spec asks for. */
export function goalOf({
  spec,
  update,
  jobIteration,
  oneShot,
}: Pick<ServiceGoal, "update" | "jobIteration"> & { readonly spec: unknown; readonly oneShot?: unknown }): ServiceGoal {
  const { Labels, Mode, TaskTemplate, UpdateConfig, EndpointSpec } = specSchema.parse(spec);
  const { Replicated, ReplicatedJob, Global, GlobalJob } = Mode ?? {};
  const [isGlobal, isJob] = [Boolean(Global ?? GlobalJob), Boolean(ReplicatedJob ?? GlobalJob)];
  const kindOf = (): ServiceGoal["kind"] => {
    if (runLabel in Labels) return "run";
    if (isJob) return "one-shot";
    if ((TaskTemplate?.RestartPolicy?.Condition || "any") === "any") return "server";
    // A stack file's `labels` outside of `deploy` go to the containers.
    const stated = Labels[kindLabel] ?? TaskTemplate?.ContainerSpec?.Labels[kindLabel];
    return stated === "server" || stated === "one-shot" ? stated : "unstated";
  };
  const halt = haltOf(isObject(oneShot) ? oneShot : { Labels, Mode, TaskTemplate });
  const pin = pinOf({ Labels, TaskTemplate });
  return {
    isGlobal,
    isJob,
    ...(oneShot !== undefined && { isMigration: true }),
    replicas: Replicated?.Replicas ?? ReplicatedJob?.TotalCompletions ?? ReplicatedJob?.MaxConcurrent ?? 1,
    jobIteration,
    constraints: TaskTemplate?.Placement?.Constraints ?? [],
    update,
    kind: kindOf(),
    ...(EndpointSpec?.Ports?.length ? { hasPorts: true } : {}),
    ...(UpdateConfig?.Monitor ? { monitorMs: UpdateConfig.Monitor / nanosecondsPerMillisecond } : {}),
    isOptional: isGlobal && Boolean(Labels["belt.optional"]),
    ...(pin && { pinnedTo: pin.node }),
    ...(halt && { haltedBy: halt.command }),
    ...(halt && Replicated && { replicas: halt.replicas }),
    ...(halt?.lacks && { awaits: [...new Set(halt.lacks.map(({ name }) => name))] }),
  };
}
