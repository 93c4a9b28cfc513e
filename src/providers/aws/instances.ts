import { z } from "zod";
import type { Clock } from "../../util/async/clock.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { Batcher } from "../cloud/api/batcher.ts";
import { unlessCode } from "../cloud/api/fault.ts";
import { chunks } from "../cloud/create.ts";
import type { Machine } from "../provider.ts";
import type { Client, Filters } from "./api/client.ts";
import { notFound } from "./api/errors.ts";
import { clusterIdKey } from "./tags.ts";

/** A tag in a reply. */
export const tagSchema = z.object({ Key: z.string(), Value: z.string().default("") });

const attachmentSchema = z.object({ DeviceIndex: z.int().optional(), AttachTime: z.date().optional() });

const instanceSchema = z.object({
  InstanceId: z.string(),
  InstanceType: z.string(),
  ImageId: z.string().optional(),
  LaunchTime: z.date(),
  AmiLaunchIndex: z.int().default(0),
  InstanceLifecycle: z.string().optional(),
  State: z.object({ Name: z.enum(["pending", "running", "shutting-down", "terminated", "stopping", "stopped"]) }),
  StateReason: z.object({ Code: z.string().default(""), Message: z.string().default("") }).optional(),
  Placement: z.object({ AvailabilityZone: z.string() }),
  PrivateIpAddress: z.string().optional(),
  PublicIpAddress: z.string().optional(),
  NetworkInterfaces: z.array(z.object({ Attachment: attachmentSchema.optional() })).optional(),
  Tags: z.array(tagSchema).default([]),
});

/** An instance, with the parts of the API's reply that are used. */
export type Instance = z.infer<typeof instanceSchema>;

/** The reply to a call that creates instances. */
export const reservationSchema = z.object({ Instances: z.array(instanceSchema).default([]) });

/**
 * When an instance was created, in ISO 8601. Each start sets its launch time anew, but its first network interface stays attached.
 * Source: EC2's API reference, Instance.
 */
export function creationTime({ LaunchTime, NetworkInterfaces }: Instance): string {
  const attached = NetworkInterfaces?.find(({ Attachment }) => Attachment?.DeviceIndex === 0)?.Attachment?.AttachTime;
  return (attached && attached < LaunchTime ? attached : LaunchTime).toISOString();
}

/** The maximum number of values in a filter. Source: EC2's API reference, Filter. */
const mostValues = 200;
/** The maximum page size. */
const perPage = 1000;

/** All instances that match the filters, oldest first; one call per thousand. Terminated ones stay listed for an hour. */
export async function findInstances(
  client: Client,
  filters: Filters,
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  const listing = { key: "Reservations", item: reservationSchema, doing: "list instances" };
  const reservations = await client.list(
    "describeInstances",
    { Filters: filters, MaxResults: perPage },
    listing,
    signal,
  );
  const key = (instance: Instance): string => `${creationTime(instance)} ${instance.InstanceId}`;
  return reservations.flatMap(({ Instances }) => Instances).sort((a, b) => (key(a) < key(b) ? -1 : 1));
}

/** The instances of these machines that EC2 knows. */
export async function instancesOf(
  client: Client,
  machines: readonly Machine[],
  signal: AbortSignal,
): Promise<readonly Instance[]> {
  const found: Instance[] = [];
  for (const some of chunks(machines, mostValues))
    found.push(...(await findInstances(client, [{ Name: "instance-id", Values: some.map(({ id }) => id) }], signal)));
  return found;
}

/** Terminates instances: all of them, or none if EC2 does not know one. */
export async function terminateInstances(client: Client, ids: readonly string[], signal: AbortSignal): Promise<void> {
  const what = ids.length === 1 ? `instance ${ids[0]}` : `${ids.length} instances`;
  await client.change("terminateInstances", { InstanceIds: [...ids] }, `terminate ${what}`, signal);
}

/** Removes the cluster's id from instances, which then no longer count as machines. */
export async function disown(client: Client, ids: readonly string[], signal: AbortSignal): Promise<void> {
  const input = { Resources: [...ids], Tags: [{ Key: clusterIdKey }] };
  await client
    .change("deleteTags", input, "remove the tags from terminated instances", signal)
    .catch(unlessCode(notFound));
}

/** What can be done with the power of many instances in one call, as messages name it. */
const powerMethods = { start: "startInstances", stop: "stopInstances", restart: "rebootInstances" } as const;
type PowerAction = keyof typeof powerMethods;
type Failure = { readonly error: unknown } | undefined;

/** Combines calls about single instances that come at the same time into one call for all of them. */
export class Bulk {
  /** The current instance of a machine, if EC2 knows it. */
  readonly lookup: Batcher<Machine, Instance>;
  readonly #client: Client;
  readonly #actions: Readonly<Record<PowerAction, Batcher<Machine, Failure>>>;

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.lookup = new Batcher(clock, async (machines, signal) => {
      const byId = new Map((await instancesOf(client, machines, signal)).map((one) => [one.InstanceId, one]));
      return machines.map(({ id }) => byId.get(id));
    });
    const batch = (action: PowerAction) =>
      new Batcher<Machine, Failure>(clock, (machines, signal) => this.#actOnAll(action, machines, signal));
    this.#actions = { start: batch("start"), stop: batch("stop"), restart: batch("restart") };
  }

  /** Changes an instance's power. @throws BeltError if EC2 refuses it for this one. */
  async act(action: PowerAction, machine: Machine, signal: AbortSignal): Promise<void> {
    const failure = await this.#actions[action].query(machine, signal);
    if (failure) throw failure.error;
  }

  /** EC2 changes all instances of a call or none: if it refuses one, each gets a call of its own. */
  async #actOnAll(action: PowerAction, machines: readonly Machine[], signal: AbortSignal): Promise<readonly Failure[]> {
    try {
      const doing = `${action} ${compressNames(machines.map(({ name }) => name))}`;
      await this.#client.change(powerMethods[action], { InstanceIds: machines.map(({ id }) => id) }, doing, signal);
      return machines.map(() => undefined);
    } catch (error) {
      if (machines.length === 1) return [{ error }];
      const failures: Failure[] = [];
      for (const machine of machines) failures.push(...(await this.#actOnAll(action, [machine], signal)));
      return failures;
    }
  }
}
