import { z } from "zod";
import type { TaskDetails, TaskPort } from "../tasks/evidence.ts";
import { slotOf } from "../tasks/judge.ts";
import { asJobTask, jobLabels } from "../tasks/migration-spec.ts";
import type { Requests } from "./calls.ts";
import { filtered, text } from "./values.ts";

export type { TaskDetails };

/** The tasks that a manager remembers, oldest first. The filters are those of `GET /tasks`, such as `service` and `label`. */
export async function listTasks(
  calls: Requests,
  filters: Readonly<Record<string, readonly string[]>>,
  signal: AbortSignal,
): Promise<readonly TaskDetails[]> {
  const tasks = await calls.list(`/tasks${filtered(filters)}`, schema, signal);
  return withTimesOfFailure(tasks.toSorted((a, b) => a.atMs - b.atMs));
}

/**
 * Docker stamps all tasks of a node anew when the node reconnects, as after an election, so that old failures look recent. A failed
 * task had ended, or been given up, by the time that the next one in its slot was created.
 */
function withTimesOfFailure(tasks: readonly TaskDetails[]): readonly TaskDetails[] {
  const nextMs = new Map<string, number>();
  const dated = tasks.toReversed().map((task) => {
    const slot = `${task.serviceId} ${slotOf(task)}`;
    const latestMs = nextMs.get(slot) ?? task.updatedMs;
    nextMs.set(slot, task.atMs);
    const isRetried = /failed|rejected|complete/.test(task.state);
    return isRetried && latestMs < task.updatedMs ? { ...task, updatedMs: latestMs } : task;
  });
  return dated.reverse();
}

/** The engine's `Ports`, in ascending order and each once: a node reports a port for IPv4 and again for IPv6. */
export const publishedPorts = z
  .array(
    z.object({
      Protocol: text,
      PublishMode: text,
      PublishedPort: z.number().nullish(),
      TargetPort: z.number().nullish(),
    }),
  )
  .nullish()
  .transform((listed): readonly TaskPort[] => {
    const ports = (listed ?? []).map(
      ({ PublishMode, Protocol, PublishedPort, TargetPort }): TaskPort => ({
        mode: PublishMode === "host" ? "host" : "ingress",
        protocol: Protocol || "tcp",
        published: PublishedPort ?? 0,
        target: TargetPort ?? 0,
      }),
    );
    return [...new Map(ports.map((port) => [JSON.stringify(port), port])).values()]
      .filter(({ published }) => published > 0)
      .sort((a, b) => a.published - b.published || a.protocol.localeCompare(b.protocol));
  });

const schema = z
  .object({
    ID: text,
    CreatedAt: text,
    UpdatedAt: text,
    ServiceID: text,
    NodeID: text,
    Slot: z.number().nullish(),
    DesiredState: text,
    Status: z.object({
      State: text,
      Timestamp: text,
      Err: text,
      ContainerStatus: z.object({ ContainerID: text }).nullish(),
      PortStatus: z.object({ Ports: publishedPorts }).nullish(),
    }),
    Spec: z
      .object({
        ContainerSpec: z.object({ Image: text, TTY: z.boolean().nullish(), Labels: jobLabels }).nullish(),
        RestartPolicy: z.object({ Condition: text, MaxAttempts: z.number().nullish() }).nullish(),
      })
      .nullish(),
    JobIteration: z.object({ Index: z.number().nullish() }).nullish(),
  })
  .transform(asJobTask)
  .transform(
    ({ Status, Spec, JobIteration, isMigration, ...task }): TaskDetails => ({
      id: task.ID,
      serviceId: task.ServiceID,
      nodeId: task.NodeID,
      slot: task.Slot ?? 0,
      state: Status.State,
      desiredState: task.DesiredState,
      isEnding: task.DesiredState === "shutdown" || task.DesiredState === "remove",
      error: Status.Err,
      image: Spec?.ContainerSpec?.Image ?? "",
      containerId: Status.ContainerStatus?.ContainerID ?? "",
      hasTerminal: Spec?.ContainerSpec?.TTY ?? false,
      mayBeLast: (Spec?.RestartPolicy?.Condition || "any") !== "any" || Boolean(Spec?.RestartPolicy?.MaxAttempts),
      jobIteration: JobIteration || isMigration ? (JobIteration?.Index ?? 0) : undefined,
      atMs: Date.parse(task.CreatedAt) || 0,
      updatedMs: Date.parse(task.UpdatedAt) || 0,
      reportedMs: Date.parse(Status.Timestamp) || undefined,
      ...(Status.PortStatus?.Ports.length ? { ports: Status.PortStatus.Ports } : {}),
    }),
  );
