import { z } from "zod";
import { digest } from "../../util/digest.ts";
import { isBeltError } from "../../util/errors.ts";
import type { Requests } from "../api/calls.ts";
import { filtered, labels, text } from "../api/values.ts";
import type { ManagerApi, RawObject, ServiceSpecs } from "../engine.ts";
import { pinnedLike } from "../tasks/data-spec.ts";
import { jobOf } from "../tasks/migration-spec.ts";
import { ownersSpec } from "../tasks/temporary-spec.ts";
import { contentOf, type Revision, revisionsAmong, type StoredContent } from "./revisions.ts";
import {
  type Kind,
  labelOf,
  loginLabel,
  nameOf,
  type Reference,
  referencesIn,
  stackLabel,
  withReferences,
  withValue,
} from "./spec.ts";

/** A service as a manager has it. */
export interface LiveService extends ServiceSpecs {
  /** The state of its last update, such as `updating` or `rollback_completed`; empty if none has begun. */
  readonly update: string;
  /** When it was last written, by its manager's clock. */
  readonly updatedMs?: number | undefined;
  /** Which run of a job is the current one. */
  readonly jobIteration: number;
  /** For a migration, the spec that the engine has. `spec` is then its owner's job. */
  readonly oneShot?: RawObject;
  /** The ports that the swarm has given it: also those that it chose, and for a moment those of the spec before. */
  readonly endpoint?: RawObject | undefined;
}

/** A network, secret or config of the swarm. */
export interface LiveObject extends Reference {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  /** A network as the engine lists it. */
  readonly settings?: RawObject;
  /** The content of a config, in base64. */
  readonly data?: string | undefined;
}

/** A stack as it is in the swarm. */
export interface LiveStack {
  readonly name: string;
  /** Its services by name, each with its spec in the form of a revision. */
  readonly services: ReadonlyMap<string, LiveService & { readonly asDeployed: RawObject }>;
  readonly otherServices: readonly LiveService[];
  /** All networks and secrets, and the configs that are the stack's or were asked for. */
  readonly objects: readonly LiveObject[];
  /** The names of the networks that only the answering manager has. */
  readonly localNetworks?: readonly string[];
  /** The newest first. */
  readonly revisions: readonly Revision[];
  /** What the newest revision holds. */
  readonly content: StoredContent | undefined;
}

/** Reads a stack. Other configs come with their data, so they are read only by {@link withConfigs}. */
export async function readStack(
  manager: ManagerApi & { readonly calls: Requests },
  name: string,
  signal: AbortSignal,
): Promise<LiveStack> {
  const { calls } = manager;
  const [all, networks, secrets, configs] = await Promise.all([
    listServices(calls, {}, signal),
    listNetworks(calls, signal),
    calls.list("/secrets", storedSchema("secret"), signal),
    manager.configs.list(`${stackLabel}=${name}`, signal),
  ]);
  const { own = [], other = [] } = Object.groupBy(all, ({ spec }) =>
    labelOf(spec, stackLabel) === name ? "own" : "other",
  );
  const names = new Map(networks.map(({ id, name: network }) => [id, network]));
  // The swarm's ids of `host` and `bridge` are in no list.
  for (const { kind, name: id } of own.flatMap(({ spec }) => referencesIn(spec)))
    if (kind === "network" && !names.has(id)) names.set(id, await networkName(calls, id, signal));
  const revisions = revisionsAmong(configs);
  const [newest] = revisions;
  const content = newest && contentOf(newest);
  const services = own.map((service) => {
    const spec = portable(service.spec, names);
    const isAsStored = newest?.stored[service.name] === digest(spec);
    const asDeployed = (isAsStored && content?.services.find((one) => nameOf(one) === service.name)) || spec;
    return [service.name, { ...service, asDeployed }] as const;
  });
  const objects = [
    ...networks.filter(({ scope }) => scope === "swarm"),
    ...secrets,
    ...configs.map((config) => ({
      ...config,
      kind: "config" as const,
      data: Buffer.from(config.data).toString("base64"),
    })),
  ];
  const localNetworks = networks.filter(({ scope }) => scope !== "swarm").map((network) => network.name);
  return { name, services: new Map(services), otherServices: other, objects, localNetworks, revisions, content };
}

/** The stack with the configs that are not its own, and that these services use or that are to be `stored`. */
export async function withConfigs(
  { calls }: { readonly calls: Requests },
  {
    live,
    services,
    stored = [],
  }: { readonly live: LiveStack; readonly services: readonly RawObject[]; readonly stored?: readonly Reference[] },
  signal: AbortSignal,
): Promise<LiveStack> {
  const lacking = [...services.flatMap(referencesIn), ...stored].filter(
    (one) => one.kind === "config" && !objectOf(live, one),
  );
  if (lacking.length === 0) return live;
  const found = await calls.list(
    `/configs${filtered({ name: lacking.map(({ name }) => name) })}`,
    storedSchema("config"),
    signal,
  );
  return { ...live, objects: [...live.objects, ...found] };
}

export function objectOf<T extends Reference>(
  { objects }: { readonly objects: readonly T[] },
  { kind, name }: Reference,
): T | undefined {
  return objects.find((one) => one.kind === kind && one.name === name);
}

/** The services that pass these filters of `GET /services`. */
export function listServices(
  calls: Requests,
  filters: Readonly<Record<string, readonly string[]>>,
  signal: AbortSignal,
): Promise<readonly LiveService[]> {
  return calls.list(`/services${filtered(filters)}`, serviceSchema, signal, true);
}

/** The swarm's networks, and those that only the answering manager has. */
export function listNetworks(
  calls: Requests,
  signal: AbortSignal,
): Promise<readonly (LiveObject & { readonly scope: string; readonly settings: RawObject })[]> {
  return calls.list("/networks", networkSchema, signal);
}

/** The service of this name. The engine's filter also matches the start of a name. */
export async function findService(
  calls: Requests,
  name: string,
  signal: AbortSignal,
): Promise<LiveService | undefined> {
  return (await listServices(calls, { name: [name] }, signal)).find((one) => one.name === name);
}

/** A spec without ids, and without what beltkit and `docker service update --force` have added, except the pin of a moved volume. */
function portable(spec: RawObject, networks: ReadonlyMap<string, string>): RawObject {
  const named = withReferences(pinnedLike(ownersSpec(spec), spec), ({ kind, name }) => ({
    name: kind === "network" ? (networks.get(name) ?? name) : name,
  }));
  return withValue(withValue(named, ["Labels", loginLabel], undefined), ["TaskTemplate", "ForceUpdate"], undefined);
}

async function networkName(calls: Requests, id: string, signal: AbortSignal): Promise<string> {
  try {
    return (await calls.get(`/networks/${encodeURIComponent(id)}`, networkSchema, signal)).name;
  } catch (error) {
    if (isBeltError(error, "engine.missing")) return id;
    throw error;
  }
}

const raw = z.record(z.string(), z.unknown());

const serviceSchema = z
  .object({
    ID: z.string(),
    Version: z.object({ Index: z.number() }),
    Spec: raw,
    PreviousSpec: raw.nullish(),
    Endpoint: raw.nullish(),
    UpdatedAt: text,
    UpdateStatus: z.object({ State: text }).nullish(),
    JobStatus: z.object({ JobIteration: z.object({ Index: z.number().nullish() }).nullish() }).nullish(),
  })
  .transform(
    ({ ID, Version, Spec, PreviousSpec, Endpoint, UpdatedAt, UpdateStatus, JobStatus }): LiveService => ({
      id: ID,
      name: nameOf(Spec),
      version: Version.Index,
      spec: Spec,
      previous: PreviousSpec ?? undefined,
      endpoint: Endpoint ?? undefined,
      updatedMs: Date.parse(UpdatedAt) || undefined,
      update: UpdateStatus?.State ?? "",
      jobIteration: JobStatus?.JobIteration?.Index ?? 0,
    }),
  )
  .transform((service): LiveService => {
    const job = jobOf(service.spec);
    return job ? { ...service, spec: job, oneShot: service.spec, update: "" } : service;
  });

const networkSchema = z
  .looseObject({ Id: z.string(), Name: z.string(), Scope: text, Labels: labels })
  .transform(({ Id, Name, Scope, Labels, ...rest }) => ({
    kind: "network" as const,
    id: Id,
    name: Name,
    scope: Scope,
    labels: Labels,
    settings: { Name, Labels, ...rest },
  }));

function storedSchema(kind: Kind): z.ZodType<LiveObject> {
  return z
    .object({ ID: z.string(), Spec: z.object({ Name: z.string(), Labels: labels, Data: z.string().nullish() }) })
    .transform(({ ID, Spec }) => ({
      kind,
      id: ID,
      name: Spec.Name,
      labels: Spec.Labels,
      data: (kind === "config" && Spec.Data) || undefined,
    }));
}
