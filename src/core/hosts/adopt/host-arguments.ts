import { BeltError } from "../../../util/errors.ts";
import { expandAddresses } from "../../../util/net/address-range.ts";
import { parseRange } from "../../../util/ranges/ranges.ts";

/** An existing host that is not in a cluster yet. */
export interface ListedHost {
  /** The machine's name, if one was given. */
  readonly name?: string | undefined;
  readonly address: string;
  readonly privateAddress?: string | undefined;
  readonly user?: string | undefined;
  readonly port?: number | undefined;
  readonly role?: "manager" | "worker" | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly availability?: "active" | "pause" | "drain" | undefined;
  /** Its swarm node, if it is one. */
  readonly node?: string | undefined;
}

/**
 * `name=user@host:port` or `name=ssh://user@host:port`, all but the host optional. The user may have an `@`; an IPv6 address with a
 * port stands in brackets.
 */
const WORD =
  /^(?:(?<name>[a-z0-9][^=@]*)=)?(?<uri>ssh:\/\/)?(?:(?<user>[A-Za-z0-9_][\w.@\\%+-]*)@)?(?:\[(?<v6>[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)\]|(?<host>(?:[A-Za-z0-9_]|\{[^}]*\})(?:[\w.-]|\[[^\]]*\]|\{[^}]*\})*|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*))(?::(?<port>\d{1,5}))?\/?$/;

/**
 * Reads hosts as typed by the user: `[name=][user@]host[:port]` or a URI, with ranges in names, SSH host names and addresses, such as
 * `mg[1:3]=ops@10.0.0.[11:13]`.
 *
 * @throws BeltError `usage.invalid` for an argument that is not a host.
 */
export function parseHostArguments(args: readonly string[]): readonly ListedHost[] {
  return args.flatMap((arg) => {
    const { name, uri, user, v6, host, port } = WORD.exec(arg)?.groups ?? {};
    if (v6 === undefined && host === undefined) throw noHost(arg);
    const addresses = v6 === undefined ? expandAddresses(host ?? "") : [v6];
    const names = name === undefined ? [] : parseRange(name);
    if (name !== undefined && names.length !== addresses.length)
      throw new BeltError("usage.invalid", `"${arg}" has ${names.length} names for ${addresses.length} hosts`, {
        hint: "Give both sides ranges of the same length: mg[1:3]=10.0.0.[11:13]",
      });
    const access = {
      user: uri && user ? decoded(user, arg) : user,
      port: port === undefined ? undefined : Number(port),
    };
    return addresses.map((address, index) => ({ name: names[index], address, ...access }));
  });
}

/** In a URI, characters of the user may be escaped. */
function decoded(user: string, arg: string): string {
  try {
    return decodeURIComponent(user);
  } catch {
    throw noHost(arg);
  }
}

function noHost(arg: string): BeltError {
  return new BeltError("usage.invalid", `"${arg}" is not a host`, {
    hint: "Use an address or an SSH host name, optionally with a machine name, a user and a port: mg1=ops@203.0.113.11:2222",
  });
}
