import { type Ipv4Network, networksOverlap, parseIpv4Network } from "../../util/net/ipv4-network.ts";
import { nearest } from "../../util/text/nearest.ts";
import {
  groupNames,
  itemsOf,
  lookUp,
  type MapTree,
  type Path,
  placeOf,
  problemAt,
  problemIn,
  type Tree,
  textOf,
} from "../read/tree.ts";
import { parsePorts } from "../schema/firewall.ts";
import type { ProviderBlocks } from "../schema/provider-blocks.ts";
import type { SpecProblem } from "../types.ts";

/** Checks for settings that conflict with each other: address pools, and the engine's version with its source. */
export function checkSettings(tree: MapTree): readonly SpecProblem[] {
  return [...checkPools(tree), ...checkEngine(tree), ...checkHealing(tree)];
}

function checkHealing(tree: MapTree): readonly SpecProblem[] {
  return groupNames(tree).flatMap((name) => {
    const at = (key: string) => lookUp(tree, ["groups", name, key]);
    const problem = (message: string) => [problemIn(tree, ["groups", name, "heal"], message)];
    if (at("heal") === undefined) return [];
    if (lookUp(tree, ["watch"]) === undefined)
      return problem("has no effect without a watcher: add watch: {} at the top level of the file");
    if (textOf(at("heal")) !== "replace") return [];
    if (["none", "bare"].includes(textOf(at("role")) ?? ""))
      return problem("machines outside the swarm may hold data, so the watcher never replaces them: use heal: restart");
    return at("hosts") ? problem("existing hosts cannot be replaced: use heal: restart") : [];
  });
}

const POOLS: Path = ["swarm", "addressPools"];

interface Pool {
  readonly path: Path;
  readonly network: Ipv4Network;
  readonly size: number | undefined;
}

function checkPools(tree: MapTree): readonly SpecProblem[] {
  const pools = itemsOf(lookUp(tree, POOLS)).flatMap((item, index) => readPool(item, [...POOLS, index]));
  return pools.flatMap((pool, index) => {
    const problems: SpecProblem[] = [];
    const overlapping = pools.slice(0, index).find((other) => networksOverlap(pool.network, other.network));
    if (overlapping !== undefined) {
      const message = `${pool.network.canonical} overlaps ${overlapping.network.canonical}`;
      problems.push(problemIn(tree, [...pool.path, "base"], message));
    }
    const first = pools[0]?.size;
    if (pool.size !== undefined && pool.size < pool.network.prefix) {
      const message = `subnets of /${pool.size} do not fit into ${pool.network.canonical}`;
      problems.push(problemIn(tree, [...pool.path, "size"], message));
    } else if (pool.size !== undefined && first !== undefined && pool.size !== first) {
      problems.push(
        problemIn(tree, [...pool.path, "size"], `must be ${first} too: a swarm has one subnet size for all its pools`),
      );
    }
    return problems;
  });
}

function readPool(item: Tree, path: Path): readonly Pool[] {
  const base = textOf(lookUp(item, ["base"]));
  const network = parseIpv4Network(base ?? "");
  const node = lookUp(item, ["size"]);
  const size = node?.kind === "scalar" && typeof node.value === "number" ? node.value : undefined;
  return network?.canonical !== base || network === undefined ? [] : [{ path, network, size }];
}

function checkEngine(tree: MapTree): readonly SpecProblem[] {
  const version = lookUp(tree, ["engine", "version"]);
  const install = textOf(lookUp(tree, ["engine", "install"]));
  if (version === undefined || install !== "distro") return [];
  const message =
    "version and install: distro cannot be combined: only Docker's repository offers a choice of versions";
  return [problemIn(tree, ["engine", "version"], message)];
}

/**
 * Checks the firewall against the providers in use: machines that face the internet need a firewall, and a firewall that no
 * provider would enforce is refused. Also checks for unknown groups, and for an engine that is opened to nobody or by accident.
 */
export function checkFirewall(tree: MapTree, { firewalls }: Pick<ProviderBlocks, "firewalls">): readonly SpecProblem[] {
  const has = lookUp(tree, ["firewall"]) !== undefined;
  return [
    ...(has ? unenforced(tree, firewalls) : unguarded(tree, firewalls)),
    ...unknownGroups(tree),
    ...openEngines(tree),
    ...openToOperators(tree),
  ];
}

function unguarded(tree: MapTree, firewalls: ProviderBlocks["firewalls"]): readonly SpecProblem[] {
  const facing = [...firewalls].find(([, firewall]) => firewall === "provider");
  if (!facing) return [];
  const message = `machines of ${facing[0]} face the internet: set who may log in, such as firewall: { operators: [203.0.113.7/32] } with your own address`;
  return [problemAt(placeOf(tree, ["provider"]), ["firewall"], message)];
}

function unenforced(tree: MapTree, firewalls: ProviderBlocks["firewalls"]): readonly SpecProblem[] {
  if (firewalls.size === 0 || [...firewalls.values()].some((firewall) => firewall !== "none")) return [];
  const names = [...firewalls.keys()].join(" and ");
  const message = `machines of ${names} cannot be reached from outside and have no firewall; remove this block`;
  return [problemIn(tree, ["firewall"], message)];
}

function unknownGroups(tree: MapTree): readonly SpecProblem[] {
  const known = groupNames(tree);
  return publications(tree).flatMap((path) => {
    const groups = itemsOf(lookUp(tree, [...path, "groups"]));
    return groups.flatMap((item, index) => {
      const name = textOf(item);
      if (name === undefined || known.includes(name)) return [];
      return [problemAt(item.place, [...path, "groups", index], unknownGroup(name, known))];
    });
  });
}

/** The message for a name that is none of the file's groups. */
export function unknownGroup(name: string, known: readonly string[]): string {
  const near = nearest(name, known);
  const all = known.length === 0 ? "add it under the key groups" : `the groups are ${known.join(", ")}`;
  return `"${name}" is not a group; ${near === undefined ? all : `did you mean "${near}"?`}`;
}

/** The ports of the swarm and the engine are never opened to others: anyone who reaches them can take over the cluster. */
export const ownPorts: ReadonlyMap<number, string> = new Map([
  [2375, "the unauthenticated engine API"],
  [2376, "the engine API; use engine.api: operators"],
  [2377, "the swarm's managers"],
  [4789, "the overlay networks, which have no authentication"],
  [7946, "the swarm's gossip"],
]);

function openEngines(tree: MapTree): readonly SpecProblem[] {
  const dataPath = Number(textOf(lookUp(tree, ["swarm", "dataPathPort"])));
  const closed = [...ownPorts, [dataPath, "the overlay networks, which have no authentication"] as const];
  return publications(tree).flatMap((path) => {
    const ports = itemsOf(lookUp(tree, [...path, "ports"]));
    return ports.flatMap((item, index) => {
      const range = parsePorts(textOf(item) ?? "");
      const own = range && closed.find(([port]) => range.from <= port && port <= range.to);
      if (!own) return [];
      return [
        problemAt(item.place, [...path, "ports", index], `cannot be opened: port ${own[0]} is used by ${own[1]}`),
      ];
    });
  });
}

function openToOperators(tree: MapTree): readonly SpecProblem[] {
  const path = ["engine", "api"];
  const operators = itemsOf(lookUp(tree, ["firewall", "operators"]));
  if (textOf(lookUp(tree, path)) !== "operators" || operators.length > 0) return [];
  const message =
    '"operators" needs at least one network in firewall.operators; add a network, or use members, loopback or off';
  return [problemIn(tree, path, message)];
}

function publications(tree: MapTree): readonly Path[] {
  return itemsOf(lookUp(tree, ["firewall", "publish"])).map((_, index) => ["firewall", "publish", index]);
}
