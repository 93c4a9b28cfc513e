import { z } from "zod";
import type { EngineCalls } from "./calls.ts";
import { filtered, text } from "./values.ts";

/** A task in any state, with what is needed to find and explain it. Times are the leader's, in milliseconds since the epoch. */
export interface TaskDetails {
  readonly id: string;
  readonly serviceId: string;
  /** Empty while it has no node. */
  readonly nodeId: string;
  /** 0 for a global service. */
  readonly slot: number;
  readonly state: string;
  readonly desiredState: string;
  /** The engine's own words; empty if there is no error. */
  readonly error: string;
  readonly image: string;
  /** Empty until its node has created the container. */
  readonly containerId: string;
  readonly hasTerminal: boolean;
  /** Which run of a job it belongs to. */
  readonly jobIteration: number | undefined;
  readonly createdMs: number;
  readonly updatedMs: number;
}

/** The tasks that a manager remembers, oldest first. The filters are those of `GET /tasks`, such as `service` and `label`. */
export async function listTasks(
  calls: EngineCalls,
  filters: Readonly<Record<string, readonly string[]>>,
  signal: AbortSignal,
): Promise<readonly TaskDetails[]> {
  return (await calls.list(`/tasks${filtered(filters)}`, schema, signal)).toSorted((a, b) => a.createdMs - b.createdMs);
}

const schema = z
  .object({
    ID: z.string(),
    CreatedAt: text,
    UpdatedAt: text,
    ServiceID: text,
    NodeID: text,
    Slot: z.number().nullish(),
    DesiredState: text,
    Status: z.object({ State: text, Err: text, ContainerStatus: z.object({ ContainerID: text }).nullish() }),
    Spec: z.object({ ContainerSpec: z.object({ Image: text, TTY: z.boolean().nullish() }).nullish() }).nullish(),
    JobIteration: z.object({ Index: z.number().nullish() }).nullish(),
  })
  .transform(
    ({ Status, Spec, JobIteration, ...task }): TaskDetails => ({
      id: task.ID,
      serviceId: task.ServiceID,
      nodeId: task.NodeID,
      slot: task.Slot ?? 0,
      state: Status.State,
      desiredState: task.DesiredState,
      error: Status.Err,
      image: Spec?.ContainerSpec?.Image ?? "",
      containerId: Status.ContainerStatus?.ContainerID ?? "",
      hasTerminal: Spec?.ContainerSpec?.TTY ?? false,
      jobIteration: JobIteration ? (JobIteration.Index ?? 0) : undefined,
      createdMs: Date.parse(task.CreatedAt) || 0,
      updatedMs: Date.parse(task.UpdatedAt) || 0,
    }),
  );
