import { isIP } from "node:net";
import { BeltError } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { someOf } from "./account.ts";
import type { ListedHost } from "./host-arguments.ts";

/** The default of `limits.maxMachines`. */
const usualMostMachines = 200;

export type Managers = number | readonly string[];

/** The contents of a cluster file for hosts. */
export interface HostsFile {
  readonly name: string;
  readonly hosts: readonly ListedHost[];
  /** The managers by name, or how many of the first hosts, if the hosts have no roles. */
  readonly managers?: Managers | undefined;
  readonly jump?: string | undefined;
  /** What the document with the hosts has beside them, by name: it may be what the user is missing. */
  readonly leftOut?: readonly string[] | undefined;
  /** Whole lines to put before the groups. */
  readonly settings?: readonly string[];
}

/**
 * The text of a cluster file for existing hosts. Machines get the given names, else the first part of the host name, else
 * `node1`, `node2`, …, and hosts known as managers `mg1`, `mg2`, … If nothing gives any host a role, the first one is the manager; of
 * five or more, the first three are.
 *
 * @throws BeltError `usage.invalid` if two hosts have the same name or address, or only workers are known.
 */
export function hostsFileText({ name, hosts, managers, jump, leftOut = [], settings = [] }: HostsFile): string {
  refuseTwice(
    hosts.map(({ address, port }) => `${address}${port === undefined ? "" : `:${port}`}`),
    "address",
  );
  const named = withNames(hosts);
  refuseTwice(
    named.map((host) => host.name),
    "name",
  );
  const roles = rolesOf(named, managers, leftOut);
  const group = (title: string, role: string): readonly string[] => {
    const members = named.filter((_, index) => roles[index] === role);
    if (members.length === 0) return [];
    return [
      `  ${title}:`,
      `    role: ${role}`,
      "    hosts:",
      ...members.map((host) => `      ${host.name}: ${mapText(host)}`),
    ];
  };
  return [
    ...["version: 1", `name: ${scalar(name)}`, "provider: ssh"],
    ...(jump === undefined ? [] : [`ssh: { jump: ${scalar(jump)} }`]),
    ...(hosts.length > usualMostMachines ? [`limits: { maxMachines: ${hosts.length} }`] : []),
    ...settings,
    "pinToData: true",
    "groups:",
    ...group("managers", "manager"),
    ...group("workers", "worker"),
    "",
  ].join("\n");
}

type Named = ListedHost & { readonly name: string };

function rolesOf(
  hosts: readonly Named[],
  managers: Managers | undefined,
  leftOut: readonly string[],
): readonly string[] {
  if (hosts.every(({ role }) => role !== undefined)) return hosts.map(({ role = "" }) => role);
  const chosen = managers ?? (hosts.some(({ role }) => role !== undefined) ? [] : usualManagers(hosts));
  const isManager = typeof chosen === "number" ? firstOf(hosts, chosen) : namedIn(hosts, chosen, leftOut);
  if (!hosts.some((host) => host.role === "manager" || isManager(host))) throw undecided(hosts, leftOut);
  return hosts.map((host) => host.role ?? (isManager(host) ? "manager" : "worker"));
}

/** Three managers need enough hosts to leave some workers. */
function usualManagers(hosts: readonly Named[]): number {
  return hosts.length < 5 ? 1 : 3;
}

type IsManager = (host: Named) => boolean;

function firstOf(hosts: readonly Named[], count: number): IsManager {
  if (count > hosts.length)
    throw new BeltError("usage.invalid", `cannot have ${count} managers with ${hosts.length} hosts`, {
      hint: "Use an odd number, at least 1: --managers 3",
    });
  const first = new Set(hosts.slice(0, count));
  return (host) => first.has(host);
}

function namedIn(hosts: readonly Named[], names: readonly string[], leftOut: readonly string[]): IsManager {
  const unknown = names.filter((one) => !hosts.some(({ name }) => one === name));
  if (unknown.length > 0)
    throw new BeltError("usage.invalid", `no host is called ${compressNames(unknown)}`, {
      reason: "not-found",
      hint: `The hosts are ${compressNames(hosts.map(({ name }) => name))}${beside(leftOut)}`,
    });
  return ({ name }) => names.includes(name);
}

/** By its name, a database is not part of the swarm; the user may see that differently. */
function beside(leftOut: readonly string[]): string {
  return leftOut.length === 0
    ? ""
    : `. These were left out because they do not look like swarm hosts: ${someOf(leftOut)}. To include them, name all hosts: belt init HOST…`;
}

function undecided(hosts: readonly Named[], leftOut: readonly string[]): BeltError {
  const list = someOf(hosts.map(({ name, address }) => (name === address ? name : `${name} (${address})`)));
  const count = usualManagers(hosts);
  const first = quoteArgument(compressNames(hosts.slice(0, count).map(({ name }) => name)));
  return new BeltError("usage.invalid", `cannot tell which of these hosts are managers: ${list}`, {
    reason: "ambiguous",
    hint: `Name the managers, or make the first N hosts managers: --managers ${first} or --managers ${count}${beside(leftOut)}`,
  });
}

/** Keeps given names, and derives unique ones from the host names for the others. */
function withNames(hosts: readonly ListedHost[]): readonly Named[] {
  const taken = new Set(hosts.flatMap(({ name }) => name ?? []));
  const counts = new Map<string, number>();
  return hosts.map((host) => {
    if (host.name !== undefined) return { ...host, name: host.name };
    const own = isIP(host.address) === 0 ? labelFrom(host.address) : undefined;
    const usual = host.role === "manager" ? "mg" : "node";
    const prefix = own || usual;
    let name = own ?? "";
    while (name === "" || taken.has(name)) {
      const number = (counts.get(prefix) ?? 0) + 1;
      counts.set(prefix, number);
      name = `${prefix}${/\d$/.test(prefix) ? "-" : ""}${number}`;
    }
    taken.add(name);
    return { ...host, name };
  });
}

/** A label of RFC 1123 from the first part of a host's name. */
export function labelFrom(hostname: string): string {
  const [first = ""] = hostname.slice(0, 253).toLowerCase().split(".");
  return first
    .replace(/[^a-z0-9-]+/g, "-")
    .replace(/^-+|-+$/g, "")
    .slice(0, 63);
}

function mapText({ address, privateAddress, user, port, labels, availability, node }: ListedHost): string {
  const fields = Object.entries({ address, privateAddress, user, port, availability, node }).flatMap(([key, value]) =>
    value === undefined ? [] : [`${key}: ${scalar(value)}`],
  );
  const own = Object.entries(labels ?? {}).map(([key, value]) => `${JSON.stringify(key)}: ${quoted(value)}`);
  return `{ ${[...fields, ...(own.length === 0 ? [] : [`labels: { ${own.join(", ")} }`])].join(", ")} }`;
}

/** A value as YAML that is valid inside braces: quoted if it could be read as anything else. */
function scalar(value: string | number): string {
  if (typeof value === "number") return String(value);
  const plain = /^[A-Za-z][A-Za-z0-9_./@-]*$|^\d+\.\d+\.\d+\.\d+$/.test(value);
  return plain && !/^(?:true|false|null|yes|no|on|off|y|n)$/i.test(value) ? value : quoted(value);
}

/** A quoted text without variables: values from hosts, swarms and Terraform modules are not trusted. */
function quoted(value: string): string {
  return JSON.stringify(value).replaceAll("${", () => "$${");
}

function refuseTwice(values: readonly string[], what: string): void {
  const seen = new Set<string>();
  const twice = values.find((value) => seen.size === seen.add(value).size);
  if (twice === undefined) return;
  throw new BeltError("usage.invalid", `two hosts have the ${what} ${twice}`, {
    reason: "bad-file",
    hint: what === "name" ? "Give each host its own name: mg1=203.0.113.11" : "List each host once.",
  });
}
