import type { FoundHost } from "./host-fields.ts";
import type { Mention } from "./mentions.ts";

/** One mention for each host, with what all of them say. */
export function foldHosts(mentions: readonly Mention[]): readonly Mention[] {
  return sameHosts(mentions).flatMap((same) => {
    const [first, ...others] = same.toSorted((left, right) => addressesOf(right.host) - addressesOf(left.host));
    return first ? [others.reduce(merged, first)] : [];
  });
}

/** The mentions of each host: those with the same address and port, or where the private address of one is all that the other has. */
export function sameHosts(mentions: readonly Mention[]): readonly (readonly Mention[])[] {
  const hosts: Mention[][] = [];
  const known = new Map<string, Mention[]>();
  for (const mention of mentions) {
    const { address, privateAddress } = mention.host;
    // A row says all of its host; elsewhere, another mention may have the port.
    const port = mention.host.port ?? (mention.row === undefined ? "" : 22);
    const sought = [
      ...(port === "" ? [`any ${address}`] : [`${port} ${address}`, ` ${address}`]),
      `private ${address}`,
      ...(privateAddress === undefined ? [] : [`any ${privateAddress}`]),
    ];
    const same = sought.map((key) => known.get(key)).find((one) => one !== undefined) ?? [];
    if (same.push(mention) === 1) hosts.push(same);
    const keys = [`any ${address}`, `${port} ${address}`, ...(privateAddress ? [`private ${privateAddress}`] : [])];
    for (const key of keys) if (!known.has(key)) known.set(key, same);
  }
  return hosts;
}

function merged(first: Mention, second: Mention): Mention {
  const roles = [first.role, second.role];
  const role = roles.includes("manager") ? "manager" : (first.role ?? second.role);
  const kind = role ? "machine" : first.kind === "machine" ? second.kind : first.kind;
  const said = Object.entries(first.host).filter(([, value]) => value !== undefined);
  return { ...first, kind, role, host: { ...second.host, ...Object.fromEntries(said) } };
}

function addressesOf({ privateAddress }: FoundHost): number {
  return privateAddress === undefined ? 1 : 2;
}
