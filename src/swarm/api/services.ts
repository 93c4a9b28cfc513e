import { z } from "zod";
import { isBeltError } from "../../util/errors.ts";
import type { EngineServices, RawObject, ServiceSpecs, SwarmService } from "../engine.ts";
import { jobOf } from "../tasks/migration-spec.ts";
import { dataLabel, disposableLabel, moveLabel } from "../tasks/moving.ts";
import { homesIn, isOwnersUpdate, noteIn } from "../tasks/temporary-spec.ts";
import type { EngineCalls } from "./calls.ts";
import { goalOf } from "./goal.ts";
import { labels, nanosecondsPerMillisecond, platform, resources, text } from "./values.ts";

/** The swarm's services, from a manager. */
export function servicesOf(calls: EngineCalls): EngineServices {
  const at = (serviceId: string) => `/services/${encodeURIComponent(serviceId)}`;
  return {
    list: (signal) => calls.list("/services?status=true", listedSchema, signal),
    specs: (serviceId, signal) =>
      calls.getExactly(at(serviceId), specsSchema, signal).catch((error: unknown) => {
        if (!isBeltError(error, "engine.missing")) throw error;
        return undefined;
      }),
    replaceSpec: ({ id, version, spec: current }, spec, signal) =>
      spec === "previous"
        ? calls.post(`${at(id)}/update?version=${version}&rollback=previous`, current, signal)
        : calls.post(`${at(id)}/update?version=${version}`, spec, signal),
  };
}

const placementSchema = z.object({
  Constraints: z.array(z.string()).nullish(),
  Platforms: z.array(platform).nullish(),
  MaxReplicas: z.number().nullish(),
  Preferences: z.array(z.object({ Spread: z.object({ SpreadDescriptor: text }).nullish() })).nullish(),
});
const volumeOptions = z
  .object({ DriverConfig: z.object({ Options: labels }).nullish() })
  .transform(({ DriverConfig }) => DriverConfig?.Options["device"]);
const mountSchema = z
  .object({
    Type: text,
    Source: text,
    Target: text,
    ReadOnly: z.boolean().nullish(),
    VolumeOptions: volumeOptions.nullish(),
  })
  .transform(({ Type, Source, Target, ReadOnly, VolumeOptions: device }) => ({
    type: Type || "bind",
    source: Source,
    target: Target,
    isReadOnly: ReadOnly ?? false,
    ...(device && { device }),
  }));
const templateSchema = z.object({
  ContainerSpec: z.object({ Labels: labels, Mounts: z.array(mountSchema).nullish() }).nullish(),
  Placement: placementSchema.nullish(),
  Resources: z.object({ Reservations: resources.nullish() }).nullish(),
});
const portSchema = z.object({
  Protocol: z.string().nullish(),
  PublishedPort: z.number().nullish(),
  PublishMode: z.string().nullish(),
});

/** An item of `GET /services?status=true`. */
const serviceSchema = z
  .object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }).nullish(),
    Spec: z.object({
      Name: z.string(),
      Labels: labels,
      Mode: z.object({ Replicated: z.unknown(), Global: z.unknown() }).partial().nullish(),
      TaskTemplate: templateSchema.nullish(),
      UpdateConfig: z.object({ Delay: z.number().nullish() }).nullish(),
      EndpointSpec: z.object({ Ports: z.array(portSchema).nullish() }).nullish(),
    }),
    PreviousSpec: z.object({ Labels: labels }).nullish(),
    Endpoint: z.object({ Ports: z.array(portSchema).nullish() }).nullish(),
    ServiceStatus: z.object({ RunningTasks: z.number().nullish(), DesiredTasks: z.number().nullish() }).nullish(),
    UpdateStatus: z.object({ State: z.string().nullish() }).nullish(),
  })
  .transform(
    ({
      ID,
      Spec: { Name, Labels, Mode, TaskTemplate, UpdateConfig, EndpointSpec },
      ServiceStatus,
      ...rest
    }): Omit<SwarmService, "goal"> => ({
      id: ID,
      name: Name,
      isReplicated: Mode?.Replicated != null,
      isGlobal: Mode?.Global != null,
      running: ServiceStatus?.RunningTasks ?? 0,
      desired: ServiceStatus?.DesiredTasks ?? 0,
      constraints: TaskTemplate?.Placement?.Constraints ?? [],
      ...(TaskTemplate?.Placement?.Platforms && { platforms: TaskTemplate.Placement.Platforms }),
      maxPerNode: TaskTemplate?.Placement?.MaxReplicas ?? 0,
      spreadOver: (TaskTemplate?.Placement?.Preferences ?? []).flatMap(
        ({ Spread }) => /^node\.labels\.(.+)$/.exec(Spread?.SpreadDescriptor ?? "")?.[1] ?? [],
      ),
      reserves: TaskTemplate?.Resources?.Reservations ?? { nanoCpus: 0, memoryBytes: 0 },
      hostPorts: (EndpointSpec?.Ports ?? []).flatMap(({ PublishMode, PublishedPort, Protocol }) =>
        PublishMode === "host" && PublishedPort ? [`${PublishedPort}/${Protocol ?? "tcp"}`] : [],
      ),
      ...meshPortsIn([...(EndpointSpec?.Ports ?? []), ...(rest.Endpoint?.Ports ?? [])]),
      update: updateOf(rest.UpdateStatus?.State ?? ""),
      ...(rest.UpdateStatus?.State?.startsWith("rollback") && { isRollback: true }),
      ...(UpdateConfig?.Delay ? { updateDelayMs: UpdateConfig.Delay / nanosecondsPerMillisecond } : {}),
      ...(rest.Version && { version: rest.Version.Index }),
      note: noteIn(Labels, rest.PreviousSpec?.Labels ?? {}),
      ...homesIn(Labels),
      mounts: TaskTemplate?.ContainerSpec?.Mounts ?? [],
      // A stack file's `labels` outside of `deploy` go to the containers.
      dataLabel: Labels[dataLabel] ?? TaskTemplate?.ContainerSpec?.Labels[dataLabel],
      disposableLabel: Labels[disposableLabel] ?? TaskTemplate?.ContainerSpec?.Labels[disposableLabel],
      ...((Labels["belt.backup"] ?? TaskTemplate?.ContainerSpec?.Labels["belt.backup"]) === "off" && {
        isBackupOff: true,
      }),
      ...((Labels["belt.backup.dump"] ?? TaskTemplate?.ContainerSpec?.Labels["belt.backup.dump"]) && { hasDump: true }),
      moveLabel: Labels[moveLabel] ?? TaskTemplate?.ContainerSpec?.Labels[moveLabel],
    }),
  );

/** Only the endpoint has the ports that the swarm chose itself. */
function meshPortsIn(ports: readonly z.infer<typeof portSchema>[]): Pick<SwarmService, "meshPorts"> {
  const all = ports.flatMap(({ PublishMode, PublishedPort, Protocol }) =>
    PublishMode !== "host" && PublishedPort ? [`${PublishedPort}/${Protocol ?? "tcp"}`] : [],
  );
  return all.length === 0 ? {} : { meshPorts: [...new Set(all)] };
}

/** The states of `UpdateStatus`: `updating`, `paused`, `completed`, and the same of a rollback: `rollback_started`, … */
function updateOf(state: string): SwarmService["update"] {
  if (state.endsWith("paused")) return "paused";
  return state === "updating" || state === "rollback_started" ? "running" : "none";
}

const raw = z.record(z.string(), z.unknown());

interface Listed {
  readonly Spec: RawObject;
  readonly PreviousSpec?: RawObject | null;
  readonly UpdateStatus?: { readonly State?: string } | null;
  readonly JobStatus?: { readonly JobIteration?: { readonly Index?: number } } | null;
}

/** The same item, with what only its whole specs tell. */
const listedSchema = z
  .intersection(
    z.unknown().transform((item) => ({ item })),
    serviceSchema.transform((service) => ({ service })),
  )
  .transform(({ item, service }): SwarmService => {
    const { Spec: spec, PreviousSpec: previous, UpdateStatus, JobStatus } = item as Listed;
    const jobIteration = JobStatus?.JobIteration?.Index ?? 0;
    const job = jobOf(spec);
    const owners = previous && isOwnersUpdate({ spec, previous }) && { isOwnersUpdate: true as const };
    if (job)
      return {
        ...service,
        ...owners,
        isReplicated: false,
        isGlobal: false,
        update: "none",
        goal: goalOf({ spec: job, oneShot: spec, update: "", jobIteration }),
      };
    return { ...service, ...owners, goal: goalOf({ spec, update: UpdateStatus?.State ?? "", jobIteration }) };
  });

/** `GET /services/{id}` */
const specsSchema = z
  .object({ ID: z.string(), Version: z.object({ Index: z.number() }), Spec: raw, PreviousSpec: raw.nullish() })
  .transform(
    ({ ID, Version, Spec, PreviousSpec }): ServiceSpecs => ({
      id: ID,
      name: String(Spec["Name"]),
      version: Version.Index,
      spec: Spec,
      previous: PreviousSpec ?? undefined,
    }),
  );

/** The service that a spec would create. */
export function serviceOfSpec(spec: RawObject): SwarmService {
  return listedSchema.parse({ ID: `new ${spec["Name"]}`, Spec: spec });
}
