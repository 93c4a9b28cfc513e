/**
 * The ports of `firewall.publish`. A container's ports are fixed when it is made, so they belong to a relay beside the machines: that
 * is made anew when the file changes, and its address outlasts any machine.
 */
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { messageOf } from "../../util/errors.ts";
import type { Problem, ProviderSpec, PublishedPort } from "../provider.ts";
import { lastAddress } from "../subnet.ts";
import { containersOf, type Listed, plainHostConfig, recordIn, removeContainer } from "./containers.ts";
import type { OuterEngine } from "./engine.ts";
import { label, labelsOf, prefixOf } from "./labels.ts";
import { bindingsSchema, freePorts, isPortTaken, loopback, publishing } from "./loopback.ts";
import { type ClusterNetwork, endpointAt } from "./network.ts";

/** Each takes a process in the relay, and one in the engine. */
const mostPorts = 100;

/** The names in the cluster's network that resolve to all running machines of a group, and to all of the cluster. */
export function aliasesOf(group: string): readonly [string, string] {
  return [`${group.toLowerCase()}.group.belt.internal`, "all.belt.internal"];
}

const recordSchema = z.object({ ports: bindingsSchema, targets: z.record(z.string(), z.array(z.string())) });
type Targets = z.infer<typeof recordSchema>["targets"];

/** The names of the machines that each port leads to, by port: `80/tcp`. */
function targetsOf({ firewall, groups: all }: ProviderSpec): Targets {
  const byPort = new Map<string, ReadonlySet<string>>();
  for (const { from, to, protocol, groups } of firewall?.publish ?? [])
    for (let port = from; port <= to; port += 1)
      byPort.set(`${port}/${protocol}`, new Set([...(byPort.get(`${port}/${protocol}`) ?? []), ...groups]));
  const names = (groups: ReadonlySet<string>): string[] =>
    all.every((group) => groups.has(group)) ? [aliasesOf("")[1]] : [...groups].map((group) => aliasesOf(group)[0]);
  return Object.fromEntries([...byPort].map(([key, groups]) => [key, names(groups)]));
}

/** Refuses more ports than a relay takes. */
export function portProblems(spec: ProviderSpec): readonly Problem[] {
  const count = Object.keys(targetsOf(spec)).length;
  const message = `firewall.publish has ${count} ports, but the docker provider publishes at most ${mostPorts}`;
  return count > mostPorts ? [{ message, hint: "List only the ports that you need to reach from this host." }] : [];
}

async function relayOf(engine: OuterEngine, clusterId: string, signal: AbortSignal): Promise<Listed | undefined> {
  return (await containersOf(engine, clusterId, signal)).find(({ Labels }) => Labels[label.kind] === "ports");
}

/** What {@link ensurePorts} would change. */
export async function inspectPorts(
  engine: OuterEngine,
  spec: ProviderSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const relay = await relayOf(engine, spec.clusterId, signal);
  const [wanted, now] = [targetsOf(spec), (relay && recordIn(relay, recordSchema)?.targets) ?? {}];
  const opened = Object.keys(wanted).filter(
    (key) => relay?.State !== "running" || !isDeepStrictEqual(wanted[key], now[key]),
  );
  const closed = Object.keys(now).filter((key) => !(key in wanted));
  return [
    ...(opened.length > 0 ? [`publish ${opened.join(", ")} on ${loopback}`] : []),
    ...(closed.length > 0 ? [`stop publishing ${closed.join(", ")}`] : []),
  ];
}

/**
 * socat resolves a name for each connection, and tries its addresses in turn: the first machine that listens gets it.
 * `shut-down` tells the client when the server has ended.
 */
function scriptFor(targets: Targets): string {
  const relays = Object.entries(targets).map(([key, names]) => {
    const [port, protocol] = key.split("/");
    if (protocol === "udp") return `socat -T 30 UDP4-RECVFROM:${port},fork UDP4-SENDTO:${names[0]}:${port} &`;
    const tries = names
      .map((name) => `socat -t 3600 FD:0,shut-down TCP4:${name}:${port},connect-timeout=3`)
      .join(" || ");
    return `echo '${tries}' >/run/${port}\nsocat TCP4-LISTEN:${port},fork,reuseaddr,backlog=512 EXEC:'sh /run/${port}',nofork &`;
  });
  return `trap exit TERM\n${relays.join("\n")}\nwait`;
}

/** Makes the relay match the file. A port keeps its number on loopback if that is free, and later whichever it has got. */
export async function ensurePorts(
  engine: OuterEngine,
  spec: ProviderSpec,
  place: () => Promise<{ readonly image: string; readonly network: ClusterNetwork }>,
  signal: AbortSignal,
): Promise<void> {
  const [targets, relay] = [targetsOf(spec), await relayOf(engine, spec.clusterId, signal)];
  const before = relay && recordIn(relay, recordSchema);
  if (relay?.State === "running" && isDeepStrictEqual(before?.targets, targets)) return;
  if (relay) await removeContainer(engine, relay.Id, signal);
  if (Object.keys(targets).length === 0) return;
  const { image, network } = await place();
  let refused = "";
  for (let tries = 1; ; tries += 1) {
    // The engine may refuse a port that looks free: a low one on macOS, a reserved one on Windows.
    const wanted = Object.keys(targets).map((key) => {
      const port = before?.ports[key] ?? Number.parseInt(key, 10);
      return [key, tries > 2 || new RegExp(`\\b${port}\\b`).test(refused) ? undefined : port] as const;
    });
    const ports = await freePorts(engine, wanted, signal);
    const { ExposedPorts, PortBindings } = publishing(ports);
    const id = await engine.create(
      `/containers/create?name=${prefixOf(spec)}.ports`,
      {
        ...{ Image: image, Entrypoint: ["sh", "-c", scriptFor(targets)], StopSignal: "SIGTERM", ExposedPorts },
        Labels: labelsOf("ports", { ports, targets }, spec),
        HostConfig: {
          ...plainHostConfig,
          PortBindings,
          NetworkMode: network.name,
          RestartPolicy: { Name: "unless-stopped" },
        },
        NetworkingConfig: { EndpointsConfig: { [network.name]: endpointAt(lastAddress(network.subnet)) } },
      },
      signal,
    );
    try {
      return await engine.post(`/containers/${id}/start`, undefined, signal);
    } catch (error) {
      await removeContainer(engine, id, signal);
      refused = messageOf(error);
      if (tries === 4 || !isPortTaken(refused)) throw error;
    }
  }
}

/** Where the published ports of a cluster answer. */
export async function publishedPorts(
  engine: OuterEngine,
  clusterId: string,
  signal: AbortSignal,
): Promise<readonly PublishedPort[]> {
  const relay = await relayOf(engine, clusterId, signal);
  const ports = relay?.State === "running" ? recordIn(relay, recordSchema)?.ports : undefined;
  const hasUdp = Object.keys(ports ?? {}).some((key) => key.endsWith("udp"));
  // The engine does not tell which of its forwarders Colima uses.
  const caveat =
    hasUdp &&
    (await isColima(engine, signal)) &&
    "Colima forwards UDP only if it was started with --port-forwarder grpc";
  return Object.entries(ports ?? {}).map(([key, port]) => ({
    port: Number.parseInt(key, 10),
    protocol: key.endsWith("udp") ? "udp" : "tcp",
    at: { address: loopback, port },
    ...(caveat && key.endsWith("udp") && { caveat }),
  }));
}

/** Its virtual machine may have another name, and its socket may be reached through a link. */
async function isColima(engine: OuterEngine, signal: AbortSignal): Promise<boolean> {
  if (/\/\.?colima\//.test(await engine.address())) return true;
  return /^colima(-|$)/.test((await engine.get("/info", z.object({ Name: z.string().default("") }), signal)).Name);
}
