import { BeltError } from "../../util/errors.ts";
import { mayHaveHappened, unlessRetryable } from "../cloud/api/fault.ts";
import { type Batch, chunks, createBatches, createMissing, outcomesFrom } from "../cloud/create.ts";
import { storedKeys } from "../cloud/keys.ts";
import { buildUserData, refuseSecrets } from "../cloud/user-data.ts";
import { findSoon } from "../cloud/waits.ts";
import type { CreateOutcome, Machine, MachineRequest } from "../provider.ts";
import { lacksSize } from "./api/errors.ts";
import type { Cloud } from "./cloud.ts";
import { type Droplet, type DropletOrder, mostNames, orderDroplets } from "./droplets.ts";
import { imageOrder, imageSlug } from "./images.ts";
import { machineOf } from "./map.ts";
import { optionsOf, sizeSlug, sizesOf } from "./options.ts";
import { tagsFor } from "./tags.ts";
import { always } from "./user-data.ts";

/** How many create calls run in parallel. */
const parallel = 2;
/** After a lost reply: the pauses before each check for what the call may have created. */
const recheckAfterMs: readonly number[] = [1000, 3000, 5000, 8000, 13_000];

/**
 * Creates droplets, up to ten identical ones per call. Existing names are not requested. After a lost reply, droplets with these
 * names are looked up before anything is requested again.
 */
export async function createMachines(
  cloud: Cloud,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  return await createMissing(cloud.inventory, requests, signal, (missing) =>
    createBatches(batchesOf(missing), parallel, (batch) => makeBatch(cloud, batch, signal)),
  );
}

/** Requests that fit into one call: same user data, size and tags. */
function batchesOf(requests: readonly MachineRequest[]): readonly (readonly MachineRequest[])[] {
  const alike = Map.groupBy(requests, ({ name: _, hostKey, ...rest }) =>
    JSON.stringify({ ...rest, hostKey: hostKey.publicKey }),
  );
  return [...alike.values()].flatMap((some) => chunks(some, mostNames));
}

async function makeBatch(cloud: Cloud, batch: Batch, signal: AbortSignal): Promise<readonly CreateOutcome[]> {
  const [first] = batch;
  const { clusterId } = first;
  try {
    const droplets = await orderAnySize(cloud, await orderFor(cloud, batch, signal), sizesOf(first).slice(1), signal);
    const machines = droplets.flatMap((droplet) => machineOf({ ...droplet, tags: tagsOf(first) }, clusterId) ?? []);
    cloud.inventory.promise(machines);
    return outcomesFrom(
      batch,
      machines,
      () =>
        new BeltError(
          "provider.refused",
          "DigitalOcean accepted the create request, but its reply has no droplet for this machine",
        ),
    );
  } catch (error) {
    signal.throwIfAborted();
    if (!mayHaveHappened(error)) throw error;
    const found = await findCreated(cloud, clusterId, batch, signal);
    return outcomesFrom(batch, found, () => error);
  }
}

/** A refused order creates nothing, so the next size can be ordered for all of its names. If none is left, the first refusal counts. */
async function orderAnySize(
  cloud: Cloud,
  order: DropletOrder,
  [size, ...rest]: readonly string[],
  signal: AbortSignal,
): Promise<readonly Droplet[]> {
  try {
    return await orderDroplets(cloud.client, order, signal);
  } catch (error) {
    if (size === undefined || !lacksSize(error)) throw error;
    return await orderAnySize(cloud, { ...order, size }, rest, signal).catch((later: unknown) => {
      throw lacksSize(later) ? error : later;
    });
  }
}

async function orderFor(cloud: Cloud, batch: Batch, signal: AbortSignal): Promise<DropletOrder> {
  const [first] = batch;
  const options = optionsOf(first.options);
  const { userData, containersReachMetadata } = options;
  refuseSecrets(userData, cloud.env, always.limit);
  return {
    names: batch.map(({ name }) => name),
    region: options.region,
    size: sizeSlug(first.size ?? options.size),
    image: imageOrder(options.image),
    ssh_keys: storedKeys(first.authorizedKeys).map(({ fingerprint }) => fingerprint),
    tags: tagsOf(first),
    user_data: buildUserData({ ...always, hostKey: first.hostKey, own: userData, containersReachMetadata }),
    vpc_uuid: await cloud.vpcs.idFor(first, signal),
    public_networking: options.publicAddress,
    monitoring: options.monitoring,
  };
}

/** The tags of a request's droplet: those that mark it as a machine, and the user's own. */
function tagsOf(request: MachineRequest): string[] {
  const { image, publicAddress, tags } = optionsOf(request.options);
  const { clusterId, clusterName, group, specHash } = request;
  const marks = { clusterId, clusterName, group, specHash, image: imageSlug(image), isPrivate: !publicAddress };
  return [...tagsFor(marks), ...tags];
}

/** Which of these names exist after all; a list may show them late. The next lookup asks the API again. */
async function findCreated(
  cloud: Cloud,
  clusterId: string,
  batch: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly Machine[]> {
  const names = new Set(batch.map(({ name }) => name));
  let found: readonly Machine[] = [];
  await findSoon(cloud.clock, recheckAfterMs, signal, async () => {
    const listed = (await cloud.inventory.list(clusterId, signal).catch(unlessRetryable)) ?? [];
    found = listed.filter(({ name }) => names.has(name));
    return found.length === names.size ? found : undefined;
  });
  cloud.inventory.promise(found);
  if (found.length < names.size) cloud.inventory.forget(clusterId);
  return found;
}
