import path from "node:path";
import type { Cluster } from "../../api/types.ts";
import type { MachineView } from "../../core/observe/observed.ts";
import { engineTlsPort, hostAndPort } from "../../swarm/ports.ts";
import { BeltError } from "../../util/errors.ts";
import { exactlyOne, selectMachines } from "../arguments/values.ts";
import type { CliContext } from "../context.ts";
import { say } from "../output.ts";
import { refuseLocked } from "../plain-ssh.ts";

/** Where the plain docker command reaches an engine, and with which certificates. */
export interface TlsEndpoint {
  /** The machine's name. */
  readonly name: string;
  /** `tcp://ADDRESS:2376`. */
  readonly host: string;
  /** The absolute path of the folder with `ca.pem`, `cert.pem` and `key.pem`. */
  readonly certificates: string;
}

/**
 * The TLS endpoint of a machine; if none is named, of the active node, or of another manager if the active node does not answer.
 *
 * @throws BeltError `usage.invalid` if the engines do not listen, `machine.missing` if the machine has no address,
 *   `engine.unreachable` if there is no route from this host.
 */
export async function tlsEndpoint(
  context: CliContext,
  cluster: Cluster,
  named: string | undefined,
): Promise<TlsEndpoint> {
  refuseClosed(cluster);
  await refuseLocked(cluster, "the docker command", "belt docker");
  const preferred = named ?? (await cluster.nodes.active(context.signal));
  const views = await selectMachines(cluster, [preferred], context.signal);
  const { name } = exactlyOne(views, "the command");
  const others = named === undefined ? await otherManagers(cluster, name, context.signal) : [];
  const endpoints = [...views, ...others].flatMap((view) => endpointsOf(cluster, view));
  const [first] = endpoints;
  if (first?.name !== name)
    throw new BeltError("machine.missing", `${name} has no address`, { hint: `belt start ${name}` });
  const open = await firstOpen(context, endpoints);
  if (!open) throw noRoute(cluster, first);
  if (open.name !== name) say(context, `${name} does not answer from here; ${open.name} does.`);
  const { folder, replaced } = await cluster.access.clientCertificates(context.signal);
  if (replaced !== undefined) say(context, `The client certificate ${replaced} and was replaced.`);
  const certificates = path.resolve(context.io.cwd, folder);
  return { name: open.name, host: `tcp://${hostAndPort(open.address, open.port)}`, certificates };
}

/** An address at which a machine's engine may answer. */
interface Endpoint {
  readonly name: string;
  readonly address: string;
  readonly port: number;
}

/** The best first: engines that are open to operators are reached from outside, all others only from the machines' network. */
function endpointsOf({ spec }: Cluster, { name, machine }: MachineView): readonly Endpoint[] {
  const { privateAddress, publicAddress, engineEndpoint } = machine ?? {};
  if (engineEndpoint) return [{ name, ...engineEndpoint }];
  const addresses =
    spec.engine.api === "operators" && spec.ssh.reach !== "private"
      ? [publicAddress, privateAddress]
      : [privateAddress ?? publicAddress];
  return addresses.flatMap((address) => (address === undefined ? [] : [{ name, address, port: engineTlsPort }]));
}

async function otherManagers(cluster: Cluster, name: string, signal: AbortSignal): Promise<readonly MachineView[]> {
  const { machines } = await cluster.observe({ swarm: false }, signal);
  return machines.filter((view) => view.role === "manager" && view.name !== name);
}

/** All are tried at once, so that a silent one costs no more than its own deadline. */
async function firstOpen({ io, signal }: CliContext, endpoints: readonly Endpoint[]): Promise<Endpoint | undefined> {
  const tried = endpoints.map(({ address, port }) => io.host.answersAt(address, port, signal));
  for (const [index, endpoint] of endpoints.entries()) if (await tried[index]) return endpoint;
  signal.throwIfAborted();
  return undefined;
}

function noRoute({ spec }: Cluster, { name, address, port }: Endpoint): BeltError {
  const wayOut =
    spec.engine.api === "operators"
      ? "check that firewall.operators has this host's address"
      : "set engine.api: operators, with this host's address in firewall.operators, and run belt up";
  return new BeltError(
    "engine.unreachable",
    `the engine of ${name} does not answer at ${hostAndPort(address, port)} from this host`,
    { hint: `Use belt docker, which goes through SSH; or ${wayOut}.` },
  );
}

function refuseClosed(cluster: Cluster): void {
  const { api } = cluster.spec.engine;
  if (api !== "off" && api !== "loopback") return;
  throw new BeltError(
    "usage.invalid",
    `engine.api is ${api} in cluster ${cluster.name}: its engines do not listen on port ${engineTlsPort}`,
    { reason: "setting", hint: "Use belt docker, which works without it, or set engine.api: members." },
  );
}
