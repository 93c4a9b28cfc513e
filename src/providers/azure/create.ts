import { z } from "zod";
import { digest } from "../../util/digest.ts";
import { BeltError } from "../../util/errors.ts";
import { answerOf, faultOf, hasCode, mayHaveHappened, unlessRetryable } from "../cloud/api/fault.ts";
import { parsedReply } from "../cloud/api/send.ts";
import { findSoon } from "../cloud/waits.ts";
import { createEach } from "../outcomes.ts";
import type { CreateOutcome, Machine, MachineRequest } from "../provider.ts";
import { capacityCodes } from "./api/errors.ts";
import { type Candidate, candidatesFor, requestedSize } from "./candidates.ts";
import { imageFor, noSize, sizeNamed } from "./catalog.ts";
import type { Cloud } from "./cloud.ts";
import type { Attempt } from "./fallback.ts";
import { providerName } from "./map.ts";
import { makeInterface, removeInterface } from "./network/interfaces.ts";
import { optionsOf } from "./options.ts";
import { bodyOf, hasSeparateInterface, type Order } from "./order.ts";
import { readMarks } from "./tags.ts";
import { findVm, type VmRef } from "./vms.ts";

/** How many machines of one call are requested in parallel. */
const parallel = 16;
/** After lost replies: the pauses before each check for what the calls may have created. */
const recheckAfterMs: readonly number[] = [1000, 5000, 10_000];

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
  const outcomes = await createEach(requests, parallel, (request) => createOne(cloud, request, call, signal));
  signal.throwIfAborted();
  return outcomes;
}

async function createOne(
  cloud: Cloud,
  request: MachineRequest,
  call: string,
  signal: AbortSignal,
): Promise<CreateOutcome> {
  const ref = { resourceGroup: cloud.resourceGroups.groupFor(request), name: request.name };
  try {
    const sizes = await cloud.catalog.sizes(optionsOf(request.options).location, signal);
    const attempt = await attemptFrom(cloud, { request, ref, call }, candidatesFor(request, sizes), signal);
    cloud.fallback.watch(attempt);
    return { kind: "accepted", machine: attempt.machine };
  } catch (error) {
    signal.throwIfAborted();
    if (!isTaken(error) && !mayHaveHappened(error)) throw error;
    return await findCreated(cloud, { request, ref, call, error }, signal);
  }
}

interface Creation {
  readonly request: MachineRequest;
  readonly ref: VmRef;
  /** Distinguishes the machines of this call from those of all others. */
  readonly call: string;
}

/** Tries one candidate after another until Azure accepts one. @throws BeltError of the last refusal. */
async function attemptFrom(
  cloud: Cloud,
  creation: Creation,
  candidates: readonly Candidate[],
  signal: AbortSignal,
): Promise<Attempt> {
  const [candidate, ...rest] = candidates;
  if (!candidate) throw new BeltError("internal", `${creation.request.name} has no candidate to create it from`);
  try {
    const machine = await put(cloud, creation, candidate, signal);
    const next = rest.length === 0 ? undefined : (inner: AbortSignal) => attemptFrom(cloud, creation, rest, inner);
    return { machine, ref: creation.ref, next };
  } catch (error) {
    signal.throwIfAborted();
    const left = worthTrying(rest, candidate, error);
    if (left.length === 0) throw error;
    return await attemptFrom(cloud, creation, left, signal);
  }
}

/** The candidates that a refusal leaves: the quota of a size's family is used up in all zones at once. */
function worthTrying(rest: readonly Candidate[], refused: Candidate, error: unknown): readonly Candidate[] {
  if (hasCode(error, capacityCodes)) return rest;
  const isFamilyFull = /family.* quota/i.test(answerOf(error)?.message ?? "");
  return isFamilyFull ? rest.filter(({ size }) => size !== refused.size) : [];
}

const replySchema = z.object({
  location: z.string(),
  properties: z.object({ vmId: z.string(), timeCreated: z.coerce.date().optional() }),
});

async function put(
  cloud: Cloud,
  { request, ref, call }: Creation,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Machine> {
  const order = await orderOf(cloud, { request, ref, call }, candidate, signal);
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
      ({ compute }, options) =>
        compute.virtualMachines.createOrUpdate(ref.resourceGroup, ref.name, body, { ...options, ifNoneMatch: "*" }),
      about,
      signal,
    );
    const { properties } = parsedReply(replySchema, begun.body);
    const createdAt = (properties.timeCreated ?? new Date(cloud.clock.now())).toISOString();
    const machine = machineFrom(request, { id: properties.vmId, zone: candidate.zone, createdAt });
    cloud.inventory.promise(machine, ref);
    return machine;
  } catch (error) {
    signal.throwIfAborted();
    if (isSeparate && !isTaken(error) && !mayHaveHappened(error)) await removeInterface(cloud.client, order, signal);
    throw error;
  }
}

async function orderOf(
  { catalog, client }: Cloud,
  { request, ref, call }: Creation,
  candidate: Candidate,
  signal: AbortSignal,
): Promise<Order> {
  const { location, image } = optionsOf(request.options);
  const sizes = await catalog.sizes(location, signal);
  const size = sizeNamed(sizes, candidate.size);
  if (!size) throw noSize(candidate.size, location, sizes);
  return {
    request,
    candidate,
    call,
    subscription: client.subscription,
    resourceGroup: ref.resourceGroup,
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
async function findCreated(
  cloud: Cloud,
  { request, ref, call, error }: Creation & { readonly error: unknown },
  signal: AbortSignal,
): Promise<CreateOutcome> {
  const find = () => findVm(cloud.client, ref, signal).catch(unlessRetryable);
  const vm = await findSoon(cloud.clock, isTaken(error) ? [0] : recheckAfterMs, signal, find);
  if (!vm) throw isTaken(error) ? goneAgain(ref) : error;
  const marks = readMarks(request.clusterId, vm.tags ?? {});
  if (!marks) throw nameConflict(ref);
  const listed = (await cloud.inventory.list(request.clusterId, signal)).find(({ id }) => id === vm.vmId);
  const made = { id: vm.vmId, zone: vm.zones?.[0], createdAt: vm.timeCreated.toISOString() };
  return { kind: marks.call === call ? "accepted" : "exists", machine: listed ?? machineFrom(request, made) };
}

/** Whether the API says that a machine with this name already exists. */
function isTaken(error: unknown): boolean {
  const fault = faultOf(error);
  return fault?.kind === "answer" && (fault.status === 412 || /marked for deletion|being deleted/i.test(fault.message));
}

function nameConflict({ name, resourceGroup }: VmRef): BeltError {
  return new BeltError(
    "provider.refused",
    `the resource group ${resourceGroup} already has a machine ${name} that does not belong to the cluster`,
    {
      hint: "Rename the machine in the cluster file, or give the cluster another resource group (azure.resourceGroup).",
    },
  );
}

function goneAgain({ name }: VmRef): BeltError {
  return new BeltError("provider.unavailable", `${name} disappeared from Azure while belt was creating it`, {
    hint: "Run the same command again.",
    retryable: true,
  });
}
