/**
 * A migration is a job to its owner, and a one-shot service to the engine. The engine's jobs cannot be trusted to run once: a manager
 * starts a task for each time that it has led the swarm. Services and tasks are translated back as they are read.
 */
import { z } from "zod";
import { parseJson } from "../../util/text/json.ts";
import type { RawObject } from "../engine.ts";
import { objectAt, present, withLabel } from "./previous-spec.ts";

/** Holds the job's mode and restart policy. It is a label of the containers, so that each task has it too. */
const jobLabel = "belt.job";

const raw = z.record(z.string(), z.unknown());
const jobSchema = z.object({ Mode: raw, RestartPolicy: raw.optional() });

/** Of a task's container labels, those that {@link asJobTask} needs. */
export const jobLabels = z.object({ [jobLabel]: z.string().optional() }).nullish();

/** The spec that the engine gets for a migration. */
export function asOneShot(job: RawObject): RawObject {
  const [Mode, template] = [objectAt(job, "Mode"), objectAt(job, "TaskTemplate")];
  const policy = objectAt(template, "RestartPolicy");
  const note = JSON.stringify({ Mode, RestartPolicy: template["RestartPolicy"] ?? undefined });
  return {
    ...job,
    Mode: Mode["GlobalJob"] ? { Global: {} } : { Replicated: { Replicas: completionsOf(Mode) } },
    TaskTemplate: {
      ...template,
      ContainerSpec: withLabel(objectAt(template, "ContainerSpec"), jobLabel, note),
      // With MaxAttempts, the ended task keeps its slot even in a swarm without task history.
      RestartPolicy: isRetriedByEngine(job)
        ? { ...policy, Condition: "on-failure" }
        : { Condition: "none", MaxAttempts: 1 },
    },
  };
}

/** Whether the engine retries a migration. beltkit does that in a new slot, which it cannot give to a global service. */
export function isRetriedByEngine(job: RawObject): boolean {
  const { Condition } = objectAt(objectAt(job, "TaskTemplate"), "RestartPolicy");
  return Boolean(objectAt(job, "Mode")["GlobalJob"]) && Condition !== "none";
}

/** The job that {@link asOneShot} was given; `undefined` for any other service. */
export function jobOf(spec: RawObject): RawObject | undefined {
  const template = objectAt(spec, "TaskTemplate");
  const container = objectAt(template, "ContainerSpec");
  const job = jobIn(objectAt(container, "Labels"));
  if (!job) return undefined;
  const ContainerSpec = withLabel(container, jobLabel, undefined);
  const { Mode, RestartPolicy } = job;
  return { ...spec, Mode, TaskTemplate: present({ ...template, ContainerSpec, RestartPolicy }) };
}

/** An item of `GET /tasks`. */
interface ListedTask {
  readonly Slot?: number | null | undefined;
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
  readonly Spec?:
    | { readonly ContainerSpec?: { readonly Labels?: z.infer<typeof jobLabels> } | null | undefined }
    | null
    | undefined;
}

/** A migration's task as the engine would list that of a job. Any other task stays as it is. */
export function asJobTask<Task extends ListedTask>(task: Task): Task & { readonly isMigration?: true } {
  const job = jobIn(task.Spec?.ContainerSpec?.Labels);
  if (!job) return task;
  const { Slot, DesiredState, Status } = task;
  // The swarm gives up on a task whose node is silent, but the migration may well be at work there.
  const isWanted =
    DesiredState === "running" || (DesiredState === "shutdown" && /^(?:starting|running|complete)$/.test(Status.State));
  return {
    ...task,
    isMigration: true,
    // A job counts its slots from 0, and has its retries in the same one.
    Slot: Slot && completionsOf(job.Mode) > 1 ? Slot - 1 : 0,
    DesiredState: isWanted ? "complete" : DesiredState,
  };
}

function jobIn(labels: RawObject | null | undefined): z.infer<typeof jobSchema> | undefined {
  const text = labels?.[jobLabel];
  return typeof text === "string" ? jobSchema.safeParse(parseJson(text)).data : undefined;
}

/** A Compose file has one number for both. */
function completionsOf(mode: RawObject): number {
  const { TotalCompletions, MaxConcurrent } = objectAt(mode, "ReplicatedJob");
  return Number(TotalCompletions ?? MaxConcurrent ?? 1);
}
