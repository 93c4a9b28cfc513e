import { follow } from "../behind.ts";
import type { CloudMachine } from "../hosts.ts";
import { floatingOn, isPublic, portsOf, refresh } from "./addresses.ts";
import { bindPort } from "./ports.ts";
import { fault } from "./refusals.ts";
import { membersOf } from "./server-groups.ts";
import { refuseLocked, volumesOf } from "./servers.ts";
import { nextId, type Project, type Server } from "./state.ts";
import { addVolume, quotaInTheWay, removeVolume } from "./volumes.ts";

/** Something that is done to a server and takes its time. */
export interface Task {
  /** Its `task_state`. A later task of the server takes its place. */
  readonly name: string;
  readonly ms: number;
  /** What it means for the machine behind the server; begun at once. */
  readonly behind?: (() => Promise<void> | undefined) | undefined;
  readonly done: () => void;
}

/** Stores a server without a call. Unless the fields say otherwise, it is ours, runs, and has no address. */
export function addServer(project: Project, fields: Partial<Server> & Pick<Server, "name">): Server {
  const [[flavor], [image], [zone = ""]] = [project.flavors, project.images, project.zones];
  if (!flavor || !image) throw new Error("the fake has no flavor or no image");
  const server: Server = {
    id: nextId(project),
    number: project.lastNumber,
    projectId: project.id,
    createdMs: project.agenda.nowMs(),
    metadata: {},
    tags: [],
    flavor,
    image,
    bootVolume: undefined,
    hasConfigDrive: false,
    portIds: [],
    groupId: undefined,
    zone,
    host: 0,
    state: "active",
    task: null,
    isLocked: false,
    addresses: {},
    console: "Booting.\n",
    behind: Promise.resolve(),
    ...fields,
  };
  project.servers.set(server.id, server);
  return server;
}

/** Begins a task, which ends when its time is over and the machine behind has followed. */
export function begin(project: Project, server: Server, { name, ms, behind, done }: Task): void {
  server.task = name;
  const work = follow(project.underWay, server, project.hosts && behind && (async () => await behind()));
  const settle = (): void => {
    if (work.kind === "pending") {
      project.agenda.again(settle);
      return;
    }
    if (work.kind === "failed") project.failures.push(work.error);
    if (server.task !== name) return;
    server.task = null;
    if (work.kind === "failed") fail(server, String(work.error));
    else done();
  };
  project.agenda.after(ms, settle);
}

/** Takes a new server to ACTIVE or to ERROR. Its ports are free until it is half way there. */
export function build(project: Project, server: Server, userData: string | undefined): void {
  const { scheduledMs, boundMs, spawnMs } = project.timings;
  const bind = (): void => {
    if (!takePorts(project, server)) {
      const abandon = () => abort(project, server, "Exceeded maximum number of retries. Exhausted all hosts.");
      begin(project, server, { name: "spawning", ms: spawnMs, done: abandon });
      return;
    }
    const trouble = makeBootVolume(project, server);
    if (trouble === undefined) spawn(project, server, userData);
    else abort(project, server, `Build of instance ${server.id} aborted: ${trouble}`);
  };
  const schedule = (): void => {
    if (place(project, server)) begin(project, server, { name: "networking", ms: boundMs, done: bind });
    else fail(server, "No valid host was found. ");
  };
  begin(project, server, { name: "scheduling", ms: scheduledMs, done: schedule });
}

/** Begins to delete a server. One that has no host is gone at once. @throws Refusal */
export function deleteServer(project: Project, server: Server, { isForced }: { readonly isForced: boolean }): void {
  refuseLocked(server);
  const { hosts, timings } = project;
  const isSoft = project.deletesSoftly && !isForced && !["building", "error"].includes(server.state);
  if (server.task === "deleting") return;
  if (server.state === "resized" && server.resize?.isConfirmed) {
    // Nova trips over the confirmation that is under way.
    Object.assign(server, { state: "error", resize: undefined });
    throw fault(500, "Unexpected API Error.");
  }
  if (server.host === undefined) forget(project, server);
  else if (isSoft)
    begin(project, server, {
      name: "soft-deleting",
      ms: timings.actionMs,
      behind: () => hosts?.stop(server.id, "plug"),
      done: () => {
        server.state = "soft-delete";
      },
    });
  else
    begin(project, server, {
      name: "deleting",
      ms: timings.deletedMs,
      behind: () => hosts?.remove(server.id),
      done: () => forget(project, server),
    });
}

/** Finds a zone and a host, if there is one. */
function place(project: Project, server: Server): boolean {
  const { groupId, flavor } = server;
  const members = groupId === undefined ? [] : membersOf(project, groupId);
  const isStrict = project.serverGroups.get(groupId ?? "")?.policy === "anti-affinity";
  for (const zone of server.zone ? [server.zone] : project.zones) {
    if (!project.hasRoom(flavor.name, zone)) continue;
    const loads = Array.from({ length: project.hostsPerZone }, () => 0);
    for (const { zone: its, host } of members)
      if (its === zone && host !== undefined) loads[host] = (loads[host] ?? 0) + 1;
    const least = Math.min(...loads);
    if (isStrict && least > 0) continue;
    server.zone = zone;
    server.host = loads.indexOf(least);
    return true;
  }
  return false;
}

function takePorts(project: Project, server: Server): boolean {
  for (const id of server.portIds) {
    const port = project.items.port.get(id);
    if (port?.device_id !== "") return false;
    bindPort(port, server.id);
  }
  return true;
}

/** Cinder's quota is only met here, long after Nova has accepted the server. */
function makeBootVolume(project: Project, server: Server): string | undefined {
  if (!server.bootVolume) return undefined;
  const { size, type, isDeleted } = server.bootVolume;
  const trouble = quotaInTheWay(project, { volumes: 1, gigabytes: size });
  const holder = { serverId: server.id, device: "/dev/sda", isDeletedWithIt: isDeleted };
  if (!trouble)
    addVolume(project, { name: "", size, type, zone: server.zone, isBootable: true, status: "in-use", holder });
  return trouble;
}

function spawn(project: Project, server: Server, userData: string | undefined): void {
  const fate = project.fateOf(server.name);
  const machine = project.hosts && fate === "well" ? machineOf(project, server) : undefined;
  begin(project, server, {
    name: "spawning",
    ms: fate === "stuck" ? Number.POSITIVE_INFINITY : project.timings.spawnMs,
    behind: machine && (() => project.hosts?.start(machine, userData)),
    done: () => {
      if (fate === "broken")
        return abort(project, server, `Build of instance ${server.id} aborted: the hypervisor failed.`);
      server.state = "active";
      refresh(project, server);
    },
  });
}

function machineOf(project: Project, server: Server): CloudMachine {
  const ports = portsOf(project, server);
  const inner = ports.find((port) => !isPublic(project, port)) ?? ports[0];
  const subnet = project.items.subnet.get(inner?.fixed_ips[0]?.subnet_id ?? "");
  const user = server.image["os_admin_user"];
  return {
    id: server.id,
    name: server.name,
    image: server.image.name,
    size: server.flavor.name,
    network: { id: inner?.network_id.slice(0, 8) ?? "none", range: subnet?.cidr ?? "10.0.0.0/24" },
    hasPublicAddress: ports.some((port) => isPublic(project, port) || floatingOn(project, port.id).length > 0),
    authorizedKeys: [],
    ...(typeof user === "string" ? { user } : {}),
  };
}

/** Ends a build on its host, which the server leaves again. Its ports are unbound, even from another server that has them. */
function abort(project: Project, server: Server, message: string): void {
  for (const port of server.portIds.flatMap((id) => project.items.port.get(id) ?? [])) bindPort(port, "");
  server.host = undefined;
  fail(server, message);
}

function fail(server: Server, message: string): void {
  server.state = "error";
  server.fault = message;
}

function forget(project: Project, server: Server): void {
  for (const port of portsOf(project, server)) bindPort(port, "");
  for (const volume of volumesOf(project, server)) {
    if (volume.holder?.isDeletedWithIt) removeVolume(project, volume);
    else volume.status = "available";
    volume.holder = undefined;
  }
  Object.assign(server, { state: "deleted", task: null, addresses: {} });
  project.servers.delete(server.id);
  project.deleted.set(server.id, { server, atMs: project.agenda.nowMs() });
}
