import {
  type Entry,
  entriesOf,
  keyProblemIn,
  lookUp,
  type MapTree,
  placeOf,
  problemAt,
  providerOf,
  textOf,
} from "../read/tree.ts";
import type { SpecProblem } from "../types.ts";

/** The provider of existing hosts. */
export const hostProvider = "ssh";

/**
 * Checks existing hosts for errors that no schema can find: hosts in a group of another provider, ranges instead of hosts, a
 * group with neither, and two machines on the same host.
 */
export function checkHosts(tree: MapTree): readonly SpecProblem[] {
  const groups = entriesOf(lookUp(tree, ["groups"])).filter(([, { node }]) => node.kind === "map");
  return [...groups.flatMap(([name, entry]) => checkGroup(tree, name, entry)), ...checkTwice(tree, groups)];
}

function checkGroup(tree: MapTree, name: string, entry: Entry): readonly SpecProblem[] {
  const provider = providerOf(tree, name);
  const [machines, hosts] = [lookUp(entry.node, ["machines"]), lookUp(entry.node, ["hosts"])];
  const at = (key: string, message: string) => [keyProblemIn(tree, ["groups", name, key], message)];
  if (hosts !== undefined && provider !== undefined && provider !== hostProvider)
    return at("hosts", `existing hosts need the provider ${hostProvider}, but this group uses ${provider}`);
  if (hosts !== undefined && machines !== undefined)
    return at("machines", 'a group cannot have both "hosts" and "machines": remove "machines"');
  if (hosts !== undefined) return [];
  if (provider !== hostProvider) return machines === undefined ? at("machines", "machines is missing") : [];
  return machines === undefined
    ? at("hosts", "hosts is missing: list the hosts of this group, such as { box1: { address: 203.0.113.11 } }")
    : at("machines", `the provider ${hostProvider} does not create machines: list the hosts under hosts instead`);
}

const nouns = { address: "address", privateAddress: "private address", node: "node" } as const;

interface Claim {
  readonly name: string;
  readonly line: number;
}

/** One address (with its port), one private address or one node under two names. */
function checkTwice(tree: MapTree, groups: readonly (readonly [string, Entry])[]): readonly SpecProblem[] {
  const claims = new Map<string, Claim>();
  return groups.flatMap(([group, { node }]) =>
    entriesOf(lookUp(node, ["hosts"])).flatMap(([name, host]) =>
      (["address", "privateAddress", "node"] as const).flatMap((key) => {
        const value = textOf(lookUp(host.node, [key]));
        if (value === undefined) return [];
        const port = lookUp(host.node, ["port"]);
        const claim = `${key} ${value} ${key === "address" && port?.kind === "scalar" ? port.text : ""}`;
        const path = ["groups", group, "hosts", name, key];
        const place = placeOf(tree, path);
        const earlier = claims.get(claim);
        claims.set(claim, earlier ?? { name, line: place.line });
        if (!earlier) return [];
        return [
          problemAt(place, path, `${value} is already the ${nouns[key]} of ${earlier.name} (line ${earlier.line})`),
        ];
      }),
    ),
  );
}
