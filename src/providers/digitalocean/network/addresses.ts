import { Mutex } from "../../../util/async/concurrency.ts";
import { faultOf, mayHaveHappened } from "../../cloud/fault.ts";
import { reservesAddress, unneededAddresses } from "../../cloud/reserved.ts";
import type { Machine, ReservedAddresses } from "../../provider.ts";
import type { Cloud } from "../cloud.ts";
import { findDroplet } from "../droplets.ts";
import { optionsOf } from "../options.ts";
import { ensureProject, findProject, type Project, removeProject } from "../projects.ts";
import { ensureTag, removeTag, tagDroplet } from "../tag-calls.ts";
import { addressTag } from "../tags.ts";
import { assign, listReserved, type ReservedIp, release, reserve } from "./reserved-ips.ts";

/** After a lost reply: the pauses before each check for the address that the call reserved. */
const lookAfterMs: readonly number[] = [1000, 3000, 8000];

/**
 * Reserved IPs, which cannot have tags. The call that reserves one also puts it into a project of the cluster's own, so that none is
 * lost whenever a command ends. Then a tag names the address and its machine; the droplet wears it, and so lists show the address.
 */
export function openAddresses(cloud: Cloud): ReservedAddresses {
  const { client } = cloud;
  const turn = new Mutex();
  return {
    attach: async (machine, planned, signal) => {
      if (!reservesAddress(planned, optionsOf(planned.options))) return machine;
      const { ip } = await turn.run(() => addressFor(cloud, machine, signal));
      await assign(cloud, machine, ip, signal);
      await tagDroplet(client, addressTag(machine.clusterId, { machine: machine.name, ip }), machine.id, signal);
      return { ...machine, publicAddress: ip };
    },
    release: async (clusterId, wanted, signal) => {
      const project = await projectOf(cloud, clusterId, signal);
      if (!project) return [];
      const all = await Promise.all(
        (await listReserved(client, { clusterId, project }, signal)).map(async (one) => ({
          ...one,
          isInUse: await isInUse(cloud, one, signal),
        })),
      );
      return await releaseAll(cloud, clusterId, unneededAddresses(all, wanted, optionsOf), signal);
    },
  };
}

/** Releases all addresses of a cluster whose droplets are gone, and removes their project. Resolves with what was released, in the user's words. */
export async function releaseAddresses(
  cloud: Cloud,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const project = await projectOf(cloud, clusterId, signal);
  if (!project) return [];
  const all = await listReserved(cloud.client, { clusterId, project }, signal);
  const released = await releaseAll(cloud, clusterId, all, signal);
  await removeProject(cloud, project, signal);
  return [...released, `the project ${project.name}`];
}

/** A token with the scopes of an earlier policy can neither see projects nor have created one. */
async function projectOf({ client }: Cloud, clusterId: string, signal: AbortSignal): Promise<Project | undefined> {
  return await findProject(client, clusterId, signal).catch((error: unknown) => {
    const fault = faultOf(error);
    if (fault?.kind === "answer" && fault.status === 403) return undefined;
    throw error;
  });
}

/**
 * The address of a machine's name in its region. One that no tag names was reserved by a call whose reply was lost, or by a command
 * that ended, and is free to take: only one machine is served at a time.
 */
async function addressFor(cloud: Cloud, machine: Machine, signal: AbortSignal): Promise<ReservedIp> {
  const { client, clock } = cloud;
  const { clusterId, name, region } = machine;
  const project = await ensureProject(client, machine, signal);
  const find = async (): Promise<ReservedIp | undefined> => {
    const here = (await listReserved(client, { clusterId, project }, signal)).filter(
      (one) => one.region.slug === region,
    );
    return here.find((one) => one.machine === name) ?? here.find((one) => one.machine === undefined && !one.droplet);
  };
  const reserveOnce = async (): Promise<ReservedIp> => {
    try {
      return await reserve(client, { machine, project }, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!mayHaveHappened(error)) throw error;
      for (const pauseMs of lookAfterMs) {
        await clock.sleep(pauseMs, signal);
        const found = await find();
        if (found) return found;
      }
      throw error;
    }
  };
  const address = (await find()) ?? (await reserveOnce());
  await ensureTag(client, addressTag(clusterId, { machine: name, ip: address.ip }), signal);
  return address;
}

/** An address may still show its droplet for a while after that is gone. */
async function isInUse({ client }: Cloud, { droplet }: ReservedIp, signal: AbortSignal): Promise<boolean> {
  return droplet ? (await findDroplet(client, String(droplet.id), signal)) !== undefined : false;
}

async function releaseAll(
  { client }: Cloud,
  clusterId: string,
  all: readonly ReservedIp[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  for (const { ip, machine } of all) {
    await release(client, ip, signal);
    if (machine !== undefined) await removeTag(client, addressTag(clusterId, { machine, ip }), signal);
  }
  return all.map(({ ip, machine }) => `the reserved address ${ip}${machine === undefined ? "" : ` of ${machine}`}`);
}
