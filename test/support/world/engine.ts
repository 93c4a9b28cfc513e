import { rebuiltLabel } from "../../../src/swarm/identity.ts";
import { type DaemonReply, type DaemonRequest, FakeDaemon } from "../fake-daemon.ts";
import { type Call, mustBeLed, Refused, read, write } from "../swarm/api.ts";
import { isLed } from "../swarm/raft.ts";
import { reportedBy } from "./archives.ts";
import { type Around, changeWorld, countLook, handled, readWorld, type World } from "./state.ts";
import { containersOn, volumesOn } from "./storage.ts";
import { awoken } from "./swarm-copies.ts";

/** The simulated engine of one machine of a world, over HTTP: what it changes is in the world and in its ledger before it answers. */
export function worldEngine(folder: string, name: string, around: Around): FakeDaemon {
  const daemon = new FakeDaemon();
  daemon.swarmHeader = () => {
    const local = readWorld(folder).machines[name]?.local;
    return local?.state === "active" ? `active/${local.isManager ? "manager" : "worker"}` : local?.state;
  };
  daemon.handler = async (request) => {
    if (waitsForLeader(readWorld(folder), name, request)) await new Promise(() => {});
    const call = callOf(folder, name, request);
    try {
      return await handled(folder, around, `${call.method} ${call.path} on ${name}`, () => answer(folder, call));
    } catch (error) {
      if (error instanceof Refused) return { status: error.status, body: { message: error.message } };
      return { status: 503, body: { message: String(error) } };
    }
  };
  return daemon;
}

/** An engine that was given the swarm state of this machine. */
export function throwawayEngine(folder: string, name: string): FakeDaemon {
  const daemon = new FakeDaemon();
  daemon.handler = async (request) => {
    const world = readWorld(folder);
    const own = world.machines[name]?.ownState ?? {};
    if (request.method === "POST")
      return "fault" in own ? { status: 500, body: { message: own.fault } } : { body: '"id"' };
    return { body: get({ ...world, ...own }, callOf(folder, name, request)) };
  };
  return daemon;
}

function waitsForLeader(
  { machines, swarms, hasJustLostLeader }: World,
  name: string,
  { path }: DaemonRequest,
): boolean {
  const { local, swarmId = "" } = machines[name] ?? {};
  const asksLeader = /\/(info|nodes|services|swarm)$/.test(path);
  return hasJustLostLeader === true && asksLeader && local?.isManager === true && !isLed(swarms[swarmId]);
}

function callOf(folder: string, name: string, request: DaemonRequest): Call {
  const world = readWorld(folder);
  return { ...request, name, path: request.path.replace(/^\/v[\d.]+/, ""), versionOf: (one) => reportedBy(world, one) };
}

function answer(folder: string, call: Call): DaemonReply {
  const { name, method, path } = call;
  if (path === "/swarm/init" && Object(call.body).ForceNewCluster)
    changeWorld(folder, (before) => awoken(before, name));
  const world = readWorld(folder);
  mustBeLed(world, call);
  if (method === "GET") {
    countLook(folder, `${method} ${path}`);
    return { body: get(world, call) };
  }
  if (path === "/swarm/update" && !world.hasSwarmLabels && isSparedLock(call))
    throw new Refused(404, "this world keeps no lock in the swarm");
  const times = world.ledger.filter((entry) => entry === `join ${name}` || entry === `init ${name}`).length;
  const { state, event, body } = write(world, { ...call, ...(times > 0 && { nextId: `${name}-id-${times + 1}` }) });
  changeWorld(folder, ({ ledger }) => ({ ...state, ledger: event === undefined ? ledger : [...ledger, event] }));
  return { body: JSON.stringify(body ?? null) };
}

/** Whether it is the lock of a command that tests run very often, and that goes on without it. */
function isSparedLock({ body }: Call): boolean {
  const labels = Object(Object(body).Labels);
  const lock = String(labels["belt.lock"]);
  const isCommon = /"command":"belt (up|down|recover|restore)"/.test(lock);
  return isCommon && !lock.includes("swarmBeatMs") && !(rebuiltLabel in labels);
}

/** The world answers for what lies on disks; all else is the swarm's. */
function get(world: World, call: Call): unknown {
  const created = () => (world.machines[call.name]?.local?.isManager ? Object(read(world, call)) : []);
  const { images, registry = "dial tcp: network is unreachable" } = world.machines[call.name] ?? {};
  const [, subject, image = ""] = /^\/(images|distribution)\/(.+)\/json$/.exec(call.path) ?? [];
  if (subject === "images") {
    if (images && !images.includes(image)) throw new Refused(404, `No such image: ${image}`);
    return { Id: `id-${image}` };
  }
  if (subject === "distribution") {
    if (registry !== "found") throw new Refused(registry.includes("unknown") ? 404 : 500, registry);
    return { Descriptor: { digest: `sha256:${"0".repeat(64)}` } };
  }
  switch (call.path) {
    case "/secrets":
      return [...(world.secrets ?? []).map((Name) => ({ ID: `id-of-${Name}`, Spec: { Name } })), ...created()];
    case "/networks":
      return [
        { Id: "id-ingress", Name: "ingress", Options: { "com.docker.network.driver.overlay.vxlanid_list": "4096" } },
        ...(world.encryptedNetworks ?? []).map((Name) => ({ Id: `id-${Name}`, Name, Options: { encrypted: "" } })),
        ...created(),
      ];
    case "/networks/ingress":
      return { Peers: Object.values(world.machines).map(({ machine }) => ({ IP: machine.privateAddress })) };
    case "/containers/json":
      return containersOn(world, call.name);
    case "/volumes":
      return { Volumes: volumesOn(world, call.name) };
    default:
      return read(world, call);
  }
}
