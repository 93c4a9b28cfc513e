import type { FoundHost } from "./host-fields.ts";
import type { Mention } from "./mentions.ts";

/** One mention for each host, with what all of them say. */
export function foldHosts(mentions: readonly Mention[]): readonly Mention[] {
  const hosts: Mention[][] = [];
  for (const mention of mentions) {
    const same = hosts.find((known) => known.some(({ host }) => isSame(host, mention.host)));
    if (same) same.push(mention);
    else hosts.push([mention]);
  }
  return hosts.flatMap((same) => {
    const [first, ...others] = same.toSorted((left, right) => addressesOf(right.host) - addressesOf(left.host));
    return first ? [others.reduce(merged, first)] : [];
  });
}

function merged(first: Mention, second: Mention): Mention {
  const roles = [first.role, second.role];
  const role = roles.includes("manager") ? "manager" : (first.role ?? second.role);
  const kind = role ? "machine" : first.kind === "machine" ? second.kind : first.kind;
  const said = Object.entries(first.host).filter(([, value]) => value !== undefined);
  return { ...first, kind, role, host: { ...second.host, ...Object.fromEntries(said) } };
}

/** The same address and port; or the private address of one is all that the other has. */
function isSame(left: FoundHost, right: FoundHost): boolean {
  if (left.address === right.privateAddress || left.privateAddress === right.address) return true;
  return left.address === right.address && (left.port ?? right.port) === (right.port ?? left.port);
}

function addressesOf({ privateAddress }: FoundHost): number {
  return privateAddress === undefined ? 1 : 2;
}
