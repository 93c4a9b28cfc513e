import { z } from "zod";
import { once } from "../../util/async/concurrency.ts";
import { BeltError } from "../../util/errors.ts";
import { reservesAddress } from "../cloud/addresses.ts";
import { removedMeanwhile } from "../cloud/api/explain.ts";
import { mayHaveHappened, unlessRetryable } from "../cloud/api/fault.ts";
import { createMissing } from "../cloud/create.ts";
import { findSoon, pollInStep } from "../cloud/waits.ts";
import { createEach } from "../outcomes.ts";
import type { CreateOutcome, MachineRequest } from "../provider.ts";
import { isConflict, roomHint } from "./api/errors.ts";
import type { Cloud } from "./cloud.ts";
import { keyMark } from "./marks.ts";
import { refused } from "./names.ts";
import { type Port, portsOf, provideAddress, providePort, releasePort } from "./network/ports.ts";
import { optionsOf, sizesOf } from "./options.ts";
import { type Candidate, orderOf, type Provisions, serverName, userDataOf } from "./order.ts";
import { managersGroup } from "./resources/placement.ts";
import { deleteServer, faultIn, findServer, listServers, machineOf, type Server } from "./servers.ts";

const shortWait = { ms: 2 * 60_000, everyMs: 3000 };
const noCapacity = /No valid host|Exhausted all hosts|Exceeded maximum number of retries/i;

/**
 * Creates servers, each with its port and floating address. Nova accepts a server for which it has no room, so each is followed until
 * it has a host. One that gets none is deleted, and the next zone or size that the file allows is tried.
 */
export async function createMachines(
  cloud: Cloud,
  requests: readonly MachineRequest[],
  signal: AbortSignal,
): Promise<readonly CreateOutcome[]> {
  return await createMissing(cloud.inventory, requests, signal, (missing) => {
    const groups = new Map(missing.map((one) => [one.clusterId, once(() => managersGroup(cloud.client, one, signal))]));
    return createEach(missing, missing.length, async (request) => {
      const isSpread = request.role === "manager" && optionsOf(request.options).spread !== "none";
      const group = isSpread ? await groups.get(request.clusterId)?.() : undefined;
      if (isSpread && !group) throw removedMeanwhile("the server group", request);
      const server = await createOne(cloud, request, group?.id, signal);
      const machine = machineOf(server);
      cloud.inventory.promise([machine]);
      // Only a server that this call created has the host key of this call.
      return { kind: server.marks.key === keyMark(request) ? "accepted" : "exists", machine };
    });
  });
}

async function createOne(
  cloud: Cloud,
  request: MachineRequest,
  serverGroup: string | undefined,
  signal: AbortSignal,
): Promise<Server> {
  const [candidates, userData] = await Promise.all([candidatesFor(cloud, request, signal), userDataOf(cloud, request)]);
  const left = await whenFree(cloud, request, signal);
  if ("marks" in left) return left;
  const port = await providePort(cloud, request, left, signal);
  try {
    const site = await cloud.sites.site(request, signal);
    const isReserved = reservesAddress(request, optionsOf(request.options));
    if (site.publicAddress === "floating") await provideAddress(cloud, { ...request, isReserved, port, site }, signal);
    return await tryEach(cloud, request, { candidates, port, userData, serverGroup }, signal);
  } catch (error) {
    // After a passing fault a server may still come, and the next attempt needs the port. What stays is removed with the cluster.
    if (error instanceof BeltError && !error.retryable && !mayHaveHappened(error))
      await releaseIfFree(cloud, request, signal).catch(() => {});
    throw error;
  }
}

async function candidatesFor(
  { catalog }: Cloud,
  request: MachineRequest,
  signal: AbortSignal,
): Promise<readonly Candidate[]> {
  const [builds, zones] = await Promise.all([
    Promise.all(sizesOf(request).map((size) => catalog.build(size, request.options, signal))),
    catalog.zonesFor(request, signal),
  ]);
  return builds.flatMap((build) => zones.map((zone) => ({ ...build, zone })));
}

/** The ports of a machine's name, once its predecessor has let go of them; or the machine's server, if that has one. */
async function whenFree(cloud: Cloud, request: MachineRequest, signal: AbortSignal): Promise<readonly Port[] | Server> {
  let bound: Port | undefined;
  const found = await pollInStep(cloud.clock, shortWait, signal, async () => {
    const ports = await portsOf(cloud, request, signal);
    bound = ports.find(({ device_id }) => device_id !== "");
    if (!bound) return ports;
    const server = await findServer(cloud.client, bound.device_id, signal);
    return server && isServerOf(request, server) && server;
  });
  if (found) return found;
  throw refused(
    `the port of ${request.name} is still in use by ${bound?.device_id}, which Nova does not show as that machine`,
    `Check it with openstack server show ${bound?.device_id}. If it no longer exists: openstack port delete ${bound?.id}`,
  );
}

async function releaseIfFree(cloud: Cloud, request: MachineRequest, signal: AbortSignal): Promise<void> {
  if (await findNamed(cloud, request, signal)) return;
  for (const port of await portsOf(cloud, request, signal))
    if (port.device_id === "") await releasePort(cloud, request.clusterId, port, signal);
}

async function tryEach(
  cloud: Cloud,
  request: MachineRequest,
  { candidates, ...provisions }: Provisions & { readonly candidates: readonly Candidate[] },
  signal: AbortSignal,
): Promise<Server> {
  const { name, role, options } = request;
  let reason = "";
  for (const candidate of candidates) {
    const server = await whenPlaced(
      cloud,
      request,
      await order(cloud, request, { ...candidate, ...provisions }, signal),
      signal,
    );
    if (server.status !== "ERROR" || server.marks.key !== keyMark(request)) return server;
    await discard(cloud, server, signal);
    reason = faultIn(server);
    if (!noCapacity.test(reason))
      throw new BeltError(
        "provider.refused",
        `OpenStack could not build ${name}, and its server was deleted: "${reason}"`,
        {
          hint: "Run the same command again. If the fault stays, show it to the cloud's operator.",
        },
      );
  }
  const sizes = [...new Set(candidates.map(({ flavor }) => flavor.name))].join(", ");
  const zones = [...new Set(candidates.flatMap(({ zone }) => zone ?? []))].join(", ");
  const isStrict = role === "manager" && optionsOf(options).spread === "require";
  throw new BeltError(
    "provider.capacity",
    `OpenStack found no host for ${name}: tried ${sizes}${zones && ` in ${zones}`} ("${reason}")`,
    { hint: `${roomHint}${isStrict ? " With spread: require, each manager needs a host of its own." : ""}` },
  );
}

/**
 * Resolves with the id of the server. After a lost reply it is looked for, and not ordered again: Nova would accept a twin, which fails
 * and takes the port away from the first.
 */
async function order(
  cloud: Cloud,
  request: MachineRequest,
  parts: Candidate & Provisions,
  signal: AbortSignal,
): Promise<string> {
  const { client, clock } = cloud;
  const call = await orderOf(cloud, request, parts, signal);
  try {
    return (await client.send(call, z.object({ server: z.object({ id: z.string() }) }), signal)).server.id;
  } catch (error) {
    signal.throwIfAborted();
    if (!mayHaveHappened(error) && !isConflict(error)) throw error;
    const find = () => findNamed(cloud, request, signal).catch(unlessRetryable);
    const found = await findSoon(clock, [1000, 3000, 8000], signal, find);
    if (found) return found.id;
    cloud.inventory.forget(request.clusterId);
    throw error;
  }
}

/** The server once it has a host or has failed. If that takes long, it is left to the wait for its address. */
async function whenPlaced(cloud: Cloud, request: MachineRequest, id: string, signal: AbortSignal): Promise<Server> {
  let last: Server | undefined;
  await pollInStep(cloud.clock, shortWait, signal, async () => {
    last = (await cloud.lookup.query({ id, clusterId: request.clusterId }, signal).catch(unlessRetryable)) ?? last;
    return last !== undefined && (last.status !== "BUILD" || Boolean(last.hostId));
  });
  if (last) return last;
  cloud.inventory.forget(request.clusterId);
  throw new BeltError(
    "provider.unavailable",
    `OpenStack accepted ${request.name}, but does not show its server ${id}`,
    {
      hint: "Run the same command again. belt checks what already exists before it repeats a request.",
      retryable: true,
    },
  );
}

/** A server that failed counts against the quota, and may hold the port. */
async function discard(cloud: Cloud, server: Server, signal: AbortSignal): Promise<void> {
  const machine = machineOf(server);
  await deleteServer(cloud.client, server.id, signal);
  cloud.inventory.drop([machine]);
  await pollInStep(cloud.clock, shortWait, signal, async () => !(await cloud.lookup.query(machine, signal)));
}

async function findNamed({ client }: Cloud, request: MachineRequest, signal: AbortSignal): Promise<Server | undefined> {
  const servers = await listServers(client, { name: `^${serverName(request)}$` }, signal);
  return servers.find((server) => isServerOf(request, server));
}

function isServerOf({ clusterId, name }: MachineRequest, server: Server): boolean {
  const { marks } = server;
  return marks.clusterId === clusterId && marks.name === name && machineOf(server).state.kind !== "removing";
}
