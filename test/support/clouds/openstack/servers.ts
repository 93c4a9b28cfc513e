import { createHash } from "node:crypto";
import type { Call } from "../call.ts";
import { fault } from "./refusals.ts";
import { type Project, type Server, timeAt, type Volume } from "./state.ts";

const statuses: Readonly<Record<Server["state"], string>> = {
  building: "BUILD",
  active: "ACTIVE",
  stopped: "SHUTOFF",
  paused: "PAUSED",
  suspended: "SUSPENDED",
  shelved_offloaded: "SHELVED_OFFLOADED",
  resized: "VERIFY_RESIZE",
  error: "ERROR",
  "soft-delete": "SOFT_DELETED",
  deleted: "DELETED",
};

/** The few tasks that show in the status. Stopping and deleting do not. */
const taskStatuses: Readonly<Record<string, string>> = {
  rebooting: "REBOOT",
  rebooting_hard: "HARD_REBOOT",
  resize_prep: "RESIZE",
};

const powerStates: Partial<Record<Server["state"], number>> = {
  active: 1,
  paused: 3,
  stopped: 4,
  shelved_offloaded: 4,
};

/** The server in a call's path. @throws Refusal */
export function mustFindServer(project: Project, { parameters }: Call): Server {
  const server = project.servers.get(parameters["id"] ?? "");
  if (server?.projectId !== project.id) throw fault(404, `Instance ${parameters["id"]} could not be found.`);
  return server;
}

/** @throws Refusal unless a server is unlocked, in one of these states, and idle or busy with one of these tasks. */
export function refuseUnless(
  server: Server,
  verb: string,
  states: readonly Server["state"][],
  tasks: readonly string[] = [],
): void {
  refuseLocked(server);
  const cannot = `Cannot '${verb}' instance ${server.id} while it is in`;
  if (!states.includes(server.state)) throw fault(409, `${cannot} vm_state ${server.state}`);
  if (server.task !== null && !tasks.includes(server.task)) throw fault(409, `${cannot} task_state ${server.task}`);
}

/** @throws Refusal if a server is locked. */
export function refuseLocked({ id, isLocked }: Server): void {
  if (isLocked) throw fault(409, `Instance ${id} is locked`);
}

/** A server's status, as the API shows it. */
export function statusOf({ state, task }: Server): string {
  return taskStatuses[task ?? ""] ?? statuses[state];
}

/** What counts against the quotas: also servers that found no host, and those that are being deleted. */
export function usageOf(project: Project): Readonly<Record<"instances" | "cores" | "ram", number>> {
  const used = { instances: 0, cores: 0, ram: 0 };
  for (const { projectId, state, flavor } of project.servers.values()) {
    if (projectId !== project.id || state === "soft-delete") continue;
    used.instances += 1;
    used.cores += flavor.vcpus;
    used.ram += flavor.ram;
  }
  return used;
}

/** The volumes that Nova has given to a server. */
export function volumesOf(project: Project, server: Server): readonly Volume[] {
  return [...project.volumes.values()].filter(({ holder }) => holder?.serverId === server.id);
}

/** A server as the API shows it at a microversion. */
export function renderServer(project: Project, server: Server, version: number): object {
  const { id, name, flavor, host, zone, state } = server;
  const created = `${timeAt(project, server.createdMs)}Z`;
  const { vcpus, ram, disk } = flavor;
  return {
    id,
    name,
    status: statusOf(server),
    tenant_id: server.projectId,
    metadata: { ...server.metadata },
    hostId:
      host === undefined || state === "shelved_offloaded"
        ? ""
        : createHash("sha224").update(`${zone} ${host}`).digest("hex"),
    image: server.bootVolume ? "" : { id: server.image.id },
    flavor: version < 47 ? { id: flavor.id } : { vcpus, ram, disk, ephemeral: 0, swap: 0, original_name: flavor.name },
    created,
    updated: created,
    addresses: server.addresses,
    config_drive: server.hasConfigDrive ? "True" : "",
    key_name: null,
    ...(server.fault && state === "error" ? { fault: { code: 500, created, message: server.fault } } : {}),
    "OS-EXT-AZ:availability_zone": zone,
    "OS-EXT-STS:task_state": server.task,
    "OS-EXT-STS:vm_state": state,
    "OS-EXT-STS:power_state": powerStates[server.resize?.before ?? state] ?? 0,
    "os-extended-volumes:volumes_attached": volumesOf(project, server).map((volume) => ({
      id: volume.id,
      delete_on_termination: volume.holder?.isDeletedWithIt,
    })),
    ...(version >= 9 ? { locked: server.isLocked } : {}),
    ...(version >= 26 ? { tags: server.tags } : {}),
  };
}
