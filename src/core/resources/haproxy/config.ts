/** HAProxy's configuration, which is also belt's only record of the balancer. Pure. Source: HAProxy's configuration manual, 2.4 on. */
import { z } from "zod";
import type { BalancerPort, BalancerSettings } from "../../../providers/resources/balancer.ts";
import { newerFormat } from "../../../swarm/format.ts";
import { parseJson } from "../../../util/text/json.ts";
import { sha256 } from "../../hosts/steps/file-scripts.ts";
import { dropInText, socketFile, stateFile, stateScriptText } from "./files.ts";

/** A target, as HAProxy knows it. */
export interface Server {
  /** The machine's id. */
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly isDrained: boolean;
}

/** What all machines of a balancer do. */
export interface Setup extends BalancerSettings {
  /** Grows with each change, so a machine that missed one is known by a lower number. */
  readonly revision: number;
  readonly servers: readonly Server[];
}

/** The text of the configuration, and what a process that runs it tells as its description. */
export interface Config {
  readonly text: string;
  /** Covers all that takes a reload; a drain does not. */
  readonly digest: string;
}

const [setupMark, serverMark] = ["# beltkit setup ", "# beltkit server "];

/** The version of both kinds of record; without the key `format` in the setup it is 1. */
const format = 1;

/** @throws BeltError `state.newer` if this belt may misread the records in a machine's configuration. */
export function requireKnownRecords(text: string, machine: string): void {
  const line = text.split("\n").find((one) => one.startsWith(setupMark));
  const found: unknown = Object(parseJson(line?.slice(setupMark.length))).format;
  const newer = newerFormat(JSON.stringify(found), format, `HAProxy's configuration on ${machine}`);
  if (newer) throw newer;
}

/** A configuration with its version spelled out, so that the lack of that alone is no reason to write it again. */
export function withFormat(text: string): string {
  return text.replace(`${setupMark}{"revision"`, `${setupMark}{"format":1,"revision"`);
}

/** The configuration of one machine. */
export function renderConfig(setup: Setup, { hasIpv6 }: { readonly hasIpv6: boolean }): Config {
  const { revision, proxyProtocol, ports, servers } = setup;
  const sections = (some: readonly Server[]): readonly string[] =>
    ports.flatMap((port) => section(port, { proxyProtocol, servers: some, hasIpv6 }));
  const undrained = sections(servers.map((server) => ({ ...server, isDrained: false })));
  const digest = sha256([dropInText, stateScriptText, ...common(""), ...undrained].join("\n")).slice(0, 16);
  const lines = [
    "# Written by beltkit from the balancer of the cluster file; the next `belt up` puts back what is changed here.",
    `${setupMark}${JSON.stringify({ format, ...setupSchema.parse({ revision, proxyProtocol, ports }) })}`,
    ...servers.map((server) => `${serverMark}${JSON.stringify(serverSchema.parse(server))}`),
    ...common(digest),
    ...sections(servers),
  ];
  return { text: `${lines.join("\n")}\n`, digest };
}

/** The setup that a configuration was rendered from; `undefined` if its record is damaged. */
export function parseSetup(text: string): Setup | undefined {
  const records = (mark: string): readonly unknown[] =>
    text.split("\n").flatMap((line) => (line.startsWith(mark) ? [JSON.parse(line.slice(mark.length))] : []));
  try {
    return { ...setupSchema.parse(records(setupMark)[0]), servers: z.array(serverSchema).parse(records(serverMark)) };
  } catch {
    return undefined;
  }
}

/** The name of a port's section. */
export function sectionName(port: number): string {
  return `port-${port}`;
}

/** A server's name in HAProxy. It changes with machine and address, so that no other host inherits a passed check. */
export function serverName({ id, name, address }: Server): string {
  return `${name}.${sha256(`${id} ${address}`).slice(0, 8)}`;
}

/** A drained server has the weight 0: it is still checked, and keeps its connections. */
export function weightOf({ isDrained }: Server): number {
  return isDrained ? 0 : 1;
}

const portNumber = z.number().int();
const setupSchema = z.object({
  revision: z.number().int(),
  proxyProtocol: z.boolean(),
  ports: z.array(
    z.object({ port: portNumber, to: portNumber, check: z.object({ port: portNumber, path: z.string().optional() }) }),
  ),
});
const word = z.string().regex(/^[\w.:-]+$/);
const serverSchema = z.object({ id: z.string(), name: word, address: word, isDrained: z.boolean() });

function common(digest: string): readonly string[] {
  return [
    "",
    "global",
    `  description ${digest}`,
    "  user haproxy",
    "  group haproxy",
    "  chroot /var/lib/haproxy",
    `  stats socket ${socketFile} mode 600 level admin expose-fd listeners`,
    `  server-state-file ${stateFile}`,
    "",
    "defaults",
    "  mode tcp",
    "  balance roundrobin",
    "  load-server-state-from-file global",
    // Until the checks find out that a target has lost power, each connection to it goes to the next one a second later.
    "  timeout connect 1s",
    "  retries 3",
    "  option redispatch 1",
    "  timeout check 2s",
    "  timeout client 1h",
    "  timeout server 1h",
    "  option tcpka",
    "  default-server inter 1s fastinter 500ms rise 2 fall 3 tcp-ut 30s",
  ];
}

function section(
  { port, to, check }: BalancerPort,
  { proxyProtocol, servers, hasIpv6 }: Pick<Setup, "proxyProtocol" | "servers"> & { readonly hasIpv6: boolean },
): readonly string[] {
  const proxy = proxyProtocol ? " send-proxy-v2 check-send-proxy" : "";
  // The state script reads the words of these lines by their position.
  const line = (server: Server): string => {
    const host = server.address.includes(":") ? `[${server.address}]` : server.address;
    return `  server ${serverName(server)} ${host}:${to} weight ${weightOf(server)} check port ${check.port}${proxy}`;
  };
  return [
    "",
    `listen ${sectionName(port)}`,
    `  bind 0.0.0.0:${port}`,
    ...(hasIpv6 ? [`  bind [::]:${port} v6only`] : []),
    ...(check.path === undefined
      ? []
      : ["  option httpchk", `  http-check send meth GET uri ${quoted(check.path)} ver HTTP/1.1 hdr Host localhost`]),
    ...servers.map(line),
  ];
}

/** A path as one word of the configuration, and of the request line. HAProxy interprets nothing between single quotes. */
function quoted(path: string): string {
  return `'${path.replace(/[^!-~]+/gu, encodeURIComponent).replaceAll("'", "'\\''")}'`;
}
