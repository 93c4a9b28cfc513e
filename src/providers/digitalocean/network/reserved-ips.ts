import { z } from "zod";
import { BeltError } from "../../../util/errors.ts";
import { mayHaveHappened } from "../../cloud/fault.ts";
import type { Machine } from "../../provider.ts";
import type { Client } from "../api/client.ts";
import { isBusy, isGone } from "../api/fault.ts";
import type { Cloud } from "../cloud.ts";
import type { Project } from "../projects.ts";
import { listTags } from "../tag-calls.ts";
import { clusterTag, readAddressTag } from "../tags.ts";

const reservedSchema = z.object({
  ip: z.string(),
  region: z.object({ slug: z.string() }),
  droplet: z.object({ id: z.int(), tags: z.array(z.string()).nullish() }).nullish(),
  locked: z.boolean().nullish(),
  project_id: z.string().nullish(),
});

/** A reserved IP of a cluster, and the name of the machine that it is for, once a tag says so. */
export interface ReservedIp extends z.infer<typeof reservedSchema> {
  readonly machine: string | undefined;
}

/** How long an assignment may take, and the pause between looks. */
const assigningMs = 3 * 60_000;
const lookEveryMs = 3000;

/** A cluster's reserved IPs: those in its project, and those that one of its tags names. */
export async function listReserved(
  client: Client,
  { clusterId, project }: { readonly clusterId: string; readonly project: Project },
  signal: AbortSignal,
): Promise<readonly ReservedIp[]> {
  const about = { doing: "list reserved addresses", scope: "reserved_ip:read" };
  const [tags, all] = await Promise.all([
    listTags(client, signal),
    client.list({ path: "/reserved_ips", key: "reserved_ips", item: reservedSchema }, about, signal),
  ]);
  const machines = new Map(
    tags.flatMap(({ name }) => {
      const found = readAddressTag(clusterId, name);
      return found ? [[found.ip, found.machine] as const] : [];
    }),
  );
  return all
    .filter(({ ip, project_id }) => project_id === project.id || machines.has(ip))
    .map((one) => ({ ...one, machine: machines.get(one.ip) }));
}

/** Reserves an address in a region and puts it into the project, in one call. A repeated call reserves another one. */
export async function reserve(
  client: Client,
  { machine, project }: { readonly machine: Machine; readonly project: Project },
  signal: AbortSignal,
): Promise<ReservedIp> {
  const about = { doing: `reserve an address for ${machine.name}`, scope: "reserved_ip:create" };
  const body = { region: machine.region, project_id: project.id };
  const call = { method: "POST", path: "/reserved_ips", body } as const;
  const { reserved_ip } = await client.send(call, z.object({ reserved_ip: reservedSchema }), about, signal);
  return { ...reserved_ip, machine: undefined };
}

/** Assigns an address to a machine's droplet; does nothing if it has it. @throws BeltError if a droplet outside the cluster has it. */
export async function assign(
  { client, clock }: Cloud,
  machine: Machine,
  ip: string,
  signal: AbortSignal,
): Promise<void> {
  const doing = `give ${machine.name} its reserved address`;
  const path = `/reserved_ips/${ip}`;
  const schema = z.object({ reserved_ip: reservedSchema });
  const body = { type: "assign", droplet_id: Number(machine.id) };
  const call = { method: "POST", path: `${path}/actions`, body } as const;
  for (const until = clock.elapsed() + assigningMs; ; ) {
    const { reserved_ip } = await client.read(path, schema, { doing, scope: "reserved_ip:read" }, signal);
    const { droplet, locked } = reserved_ip;
    if (droplet?.id === body.droplet_id) return;
    if (droplet && !droplet.tags?.includes(clusterTag(machine.clusterId))) throw elsewhere(machine, ip);
    if (clock.elapsed() >= until) throw tooSlow(doing);
    if (!locked)
      await client.send(call, z.unknown(), { doing, scope: "reserved_ip:update" }, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        if (!isBusy(error) && !mayHaveHappened(error)) throw error;
      });
    await clock.sleep(lookEveryMs, signal);
  }
}

/** Gives an address back; does nothing if it is gone. */
export async function release(client: Client, ip: string, signal: AbortSignal): Promise<void> {
  const about = { doing: `release the reserved address ${ip}`, scope: "reserved_ip:delete" };
  const call = { method: "DELETE", path: `/reserved_ips/${ip}` } as const;
  await client.send(call, z.unknown(), about, signal).catch((error: unknown) => {
    if (!isGone(error)) throw error;
  });
}

function elsewhere({ name }: Machine, ip: string): BeltError {
  return new BeltError("provider.refused", `${ip}, the reserved address of ${name}, is assigned to another droplet`, {
    hint: `Unassign it with: doctl compute reserved-ip-action unassign ${ip}`,
  });
}

function tooSlow(doing: string): BeltError {
  return new BeltError("timeout", `DigitalOcean did not ${doing} within ${assigningMs / 60_000} minutes`, {
    hint: "Run the same command again.",
  });
}
