import { z } from "zod";
import { mapBounded } from "../../util/async/concurrency.ts";
import { digest } from "../../util/digest.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { nearest } from "../../util/text/nearest.ts";
import { faultOf, mayHaveHappened } from "../cloud/fault.ts";
import { parsedReply } from "../cloud/parse-reply.ts";
import type { CreateOutcome, Machine, MachineRequest } from "../provider.ts";
import { capacityCodes } from "./api/refusals.ts";
import { type Candidate, candidatesFor, requestedSize } from "./candidates.ts";
import { sizeNamed } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import type { Attempt } from "./fallback.ts";
import { imageFor } from "./images.ts";
import { providerName } from "./map.ts";
import { makeInterface, removeInterface } from "./network/interfaces.ts";
import { optionsOf } from "./options.ts";
import { bodyOf, hasSeparateInterface, keepsAddress, type Order } from "./order.ts";
import { readMarks } from "./tags.ts";
import { findVm, type VmPlace } from "./vms.ts";

/** How many machines of one call are requested in parallel. */
const sideBySide = 16;
/** After lost replies: the pauses before each check for what the calls may have created. */
const lookAfterMs: readonly number[] = [1000, 5000, 10_000];

/**
 * Creates machines, one PUT each. Azure creates a machine only if none has its name, so a repeated request does not create a
 * second one. If Azure reports at once that it has no capacity, the next zone or size that the file allows is tried; if it
 * reports that later, the list of machines continues from there.
 */
export async function createMachines(
  cloud: Cloud,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  signal.throwIfAborted();
  const call = digest([cloud.clock.now(), cloud.random(), requests.map(({ name }) => name), cloud.count()]);
  const results = await mapBounded(requests, sideBySide, (request) => createOne(cloud, request, call, signal));
  signal.throwIfAborted();
  return results.map((result, index) => {
    if (result.status === "fulfilled") return result.value;
    const { reason } = result;
    const error = reason instanceof Error ? reason : new BeltError("internal", messageOf(reason));
    return { kind: "refused", name: requests[index]?.name ?? "", error };
  });
}

async function createOne(
  cloud: Cloud,
  request: MachineRequest,
  call: string,
  signal: AbortSignal,
): Promise<CreateOutcome> {
  const place = { resourceGroup: cloud.places.groupFor(request), name: request.name };
  try {
    const sizes = await cloud.catalog.sizes(optionsOf(request.options).location, signal);
    const attempt = await attemptFrom(cloud, { request, place, call }, candidatesFor(request, sizes), signal);
    cloud.elsewhere.watch(attempt);
    return { kind: "accepted", machine: attempt.machine };
  } catch (error) {
    signal.throwIfAborted();
    if (!isTaken(error) && !mayHaveHappened(error)) throw error;
    return await lookFor(cloud, { request, place, call, error }, signal);
  }
}

interface Wanted {
  readonly request: MachineRequest;
  readonly place: VmPlace;
  /** Distinguishes the machines of this call from those of all others. */
  readonly call: string;
}

/** Tries one candidate after another until Azure accepts one. @throws BeltError of the last refusal. */
async function attemptFrom(
  cloud: Cloud,
  wanted: Wanted,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<Attempt> {
  const [candidate, ...rest] = candidates;
  if (!candidate) throw new BeltError("internal", `${wanted.request.name} has no candidate to create it from`);
  try {
    const machine = await put(cloud, wanted, candidate, signal);
    const next = rest.length === 0 ? undefined : (inner: AbortSignal) => attemptFrom(cloud, wanted, rest, inner);
    return { machine, place: wanted.place, next };
  } catch (error) {
    signal.throwIfAborted();
    if (rest.length === 0 || !isFull(error)) throw error;
    return await attemptFrom(cloud, wanted, rest, signal);
  }
}

const replySchema = z.object({
  location: z.string(),
  properties: z.object({ vmId: z.string(), timeCreated: z.coerce.date().optional() }),
});

async function put(
  cloud: Cloud,
  { request, place, call }: Wanted,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Machine> {
  const order = await orderOf(cloud, { request, place, call }, candidate, signal);
  const isSeparate = hasSeparateInterface(request);
  const body = bodyOf(order, cloud.env);
  if (isSeparate) await makeInterface(cloud.client, order, signal);
  const where = candidate.zone === undefined ? "" : `, zone ${candidate.zone}`;
  const about = {
    doing: `create ${request.name} (${candidate.size}, ${body.location}${where})`,
    action: "Microsoft.Compute/virtualMachines/write",
  };
  try {
    const begun = await cloud.client.begin(
      "write",
      ({ compute }, options) =>
        compute.virtualMachines.createOrUpdate(place.resourceGroup, place.name, body, { ...options, ifNoneMatch: "*" }),
      about,
      signal,
    );
    const { properties } = parsedReply(replySchema, begun.body);
    const createdAt = (properties.timeCreated ?? new Date(cloud.clock.now())).toISOString();
    const machine = machineFrom(request, { id: properties.vmId, zone: candidate.zone, createdAt });
    cloud.inventory.promise(machine, place);
    return machine;
  } catch (error) {
    signal.throwIfAborted();
    if (isSeparate && !isTaken(error) && !mayHaveHappened(error))
      await removeInterface(cloud.client, { ...place, keepsAddress: keepsAddress(request) }, signal);
    throw error;
  }
}

async function orderOf(
  { catalog, client }: Cloud,
  { request, place, call }: Wanted,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Order> {
  const { location, image } = optionsOf(request.options);
  const sizes = await catalog.sizes(location, signal);
  const size = sizeNamed(sizes, candidate.size);
  if (!size) {
    const near = nearest(
      candidate.size,
      sizes.map(({ name }) => name),
    );
    throw new BeltError("provider.refused", `there is no size "${candidate.size}" in ${location}`, {
      hint: `${near === undefined ? "" : `Did you mean ${near}? `}\`az vm list-skus --location ${location} -o table\` lists them all.`,
    });
  }
  return {
    request,
    candidate,
    call,
    subscription: client.subscription,
    resourceGroup: place.resourceGroup,
    image: await imageFor(catalog, { image, location }, size, signal),
  };
}

function machineFrom(
  request: MachineRequest,
  { id, zone, createdAt }: Pick<Machine, "id" | "zone" | "createdAt">,
): Machine {
  const { name, group, clusterId, clusterName, specHash } = request;
  const { location: region, image, user } = optionsOf(request.options);
  const size = requestedSize(request);
  return {
    id,
    name,
    group,
    clusterId,
    clusterName,
    provider: providerName,
    state: { kind: "creating" },
    publicAddress: undefined,
    privateAddress: undefined,
    user,
    port: 22,
    size,
    region,
    zone,
    image,
    hostKey: undefined,
    createdAt,
    specHash,
  };
}

/**
 * Checks whether a machine with this name exists after all. It is accepted if this call created it, because then it has the given
 * host key.
 */
async function lookFor(
  cloud: Cloud,
  { request, place, call, error }: Wanted & { readonly error: unknown },
  signal: AbortSignal,
): Promise<CreateOutcome> {
  for (const pauseMs of isTaken(error) ? [0] : lookAfterMs) {
    await cloud.clock.sleep(pauseMs, signal);
    const vm = await findVm(cloud.client, place, signal).catch((reason: unknown) => {
      signal.throwIfAborted();
      if (isBeltError(reason) && reason.retryable) return undefined;
      throw reason;
    });
    if (!vm) continue;
    const marks = readMarks(request.clusterId, vm.tags ?? {});
    if (!marks) throw stranger(place);
    const listed = (await cloud.inventory.list(request.clusterId, signal)).find(({ id }) => id === vm.vmId);
    const made = { id: vm.vmId, zone: vm.zones?.[0], createdAt: vm.timeCreated.toISOString() };
    const machine = listed ?? machineFrom(request, made);
    return { kind: marks.call === call ? "accepted" : "exists", machine };
  }
  throw isTaken(error) ? goneAgain(place) : error;
}

/** Whether the API says that a machine with this name already exists. */
function isTaken(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && (fault.status === 412 || /marked for deletion|being deleted/i.test(fault.message));
}

function isFull(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && capacityCodes.test(fault.id);
}

function stranger({ name, resourceGroup }: VmPlace): BeltError {
  return new BeltError(
    "provider.refused",
    `${resourceGroup} already has a machine ${name} that does not belong to the cluster`,
    {
      hint: "Rename the machine in the cluster file, or give the cluster another resource group (azure.resourceGroup).",
    },
  );
}

function goneAgain({ name }: VmPlace): BeltError {
  return new BeltError("provider.unavailable", `${name} existed a moment ago, and is now gone`, {
    hint: "Run the same command again.",
    retryable: true,
  });
}
