import { isIP } from "node:net";
import { BeltError } from "../../../util/errors.ts";
import { type Account, someOf } from "./account.ts";
import { foldHosts, sameHosts } from "./fold-hosts.ts";
import type { ListedHost } from "./host-arguments.ts";
import { type FoundHost, isPrivateAddress } from "./host-fields.ts";
import { isPrivateName, subjectOf, swarmIn, wordsIn } from "./host-names.ts";
import type { Found, Mention } from "./mentions.ts";

/** The hosts of a document by others. */
export interface Understood {
  readonly hosts: readonly ListedHost[];
  /** The jump host on the way to them, if the document has one and not all of them have a public address. */
  readonly jump: string | undefined;
  /** The entries that are no machines of the swarm. */
  readonly leftOut: readonly string[];
  /** The names of what may be separate swarms, such as `prod` and `staging`; empty if nothing points to several. */
  readonly swarms: readonly string[];
  /** The columns and variables that are not used. */
  readonly unused: readonly string[];
  /** The key files of the hosts that name one, by address. */
  readonly ownKeys: ReadonlyMap<string, string>;
  /** The files of the keys that open the hosts. */
  readonly keyFiles: readonly string[];
}

/**
 * The machines among the hosts that a document mentions. Public and private addresses of the same hosts pair up, and a host that is
 * mentioned several times is one host, with all that is said of it.
 *
 * @param areChosen whether the user says which are the managers, so that roles may be missing.
 * @throws BeltError `usage.invalid` for the problems in the account, if only some hosts have a role, or addresses do not pair up.
 */
export function gatherHosts(
  { mentions, jumps = [], keyFiles = [] }: Found,
  areChosen: boolean,
  account: Account,
): Understood {
  const [whole, bare] = [mentions.filter(({ isBare }) => !isBare), mentions.filter(({ isBare }) => isBare)];
  for (const same of sameHosts(whole.filter(({ kind }) => kind === "machine"))) accountForTwins(same, account);
  account.check();
  const subjects = Map.groupBy(bare, ({ kind, where }) => `${kind} ${subjectOf(where)}`);
  const all = foldHosts([...whole, ...[...subjects.values()].flatMap(pairAddresses)]);
  const found = all.filter(({ kind }) => kind === "machine");
  const machines = withRoles(found, areChosen);
  const isOpen = machines.every(({ host }) => isIP(host.address) !== 0 && !isPrivateAddress(host.address));
  const via = isOpen ? undefined : (jumps[0] ?? all.find(({ kind }) => kind === "jump")?.host);
  const jump = via && jumpText(via);
  const others = all.filter(({ kind, host }) => kind !== "machine" && host.address !== via?.address);
  const otherJumps = jumps.map(jumpText).flatMap((one) => (one === jump ? [] : [`jump host ${one}`]));
  const leftOut = new Set([...others.map(placeOf), ...otherJumps, ...account.leftOut]);
  return {
    hosts: machines.map(({ host: { purpose, isMarked, keyFile, ...host }, role }) => ({ ...host, role })),
    jump,
    leftOut: [...leftOut],
    swarms: swarmsIn(mentions),
    unused: [...account.unused].filter((name) => !leftOut.has(name)),
    ownKeys: new Map(
      machines.flatMap(({ host }) => (host.keyFile === undefined ? [] : [[host.address, host.keyFile]])),
    ),
    keyFiles: distinct([...machines.flatMap(({ host }) => host.keyFile ?? []), ...keyFiles]),
  };
}

/** Two rows with different names and one address are a slip. In other formats, a host may have a second name. */
function accountForTwins([first, ...others]: readonly Mention[], account: Account): void {
  if (!first) return;
  for (const other of others) {
    const [one, two] = [first.host.name, other.host.name];
    if (one === two && other.row === undefined) continue;
    if (other.row !== undefined && one !== undefined && two !== undefined && one !== two)
      account.refuse(`${other.row} (${two})`, `${one} (${first.row}) has the same address, ${other.host.address}`);
    else if (other.row !== undefined) account.leftOut.add(`${other.row} (the same host as ${first.row})`);
    else if (one !== undefined && two !== undefined) account.leftOut.add(`${two} (the same address as ${one})`);
  }
}

/**
 * Beside managers, other nodes are workers, and so are all others if the managers are marked. Otherwise, a host without a role is not given one by chance. If the managers are chosen,
 * whole hosts need none; a bare address could still be another one of a host with a role.
 */
function withRoles(machines: readonly Mention[], areChosen: boolean): readonly Mention[] {
  if (machines.every(({ role }) => role === undefined)) return machines;
  if (!areChosen && !machines.some(({ role }) => role === "manager"))
    throw new BeltError("usage.invalid", "this document has workers but no managers", {
      reason: "bad-file",
      hint: "Add the managers, under a name such as managers or manager_ips, or name them: --managers NAMES",
    });
  const areMarked = machines.some(({ host }) => host.isMarked);
  const sorted = machines.map((one) =>
    one.role === undefined && (areMarked || isNode(one)) ? { ...one, role: "worker" as const } : one,
  );
  const unclear = distinct(
    sorted.flatMap((one) => (one.role === undefined && !(areChosen && !one.isBare) ? [placeOf(one)] : [])),
  );
  if (unclear.length > 0)
    throw new BeltError(
      "usage.invalid",
      `cannot tell whether ${someOf(unclear, unclear.length > 2 ? ", " : " and ")} ${unclear.length === 1 ? "is" : "are"} for managers or workers`,
      {
        reason: "ambiguous",
        hint: "Remove the entries that are not swarm hosts, and put manager or worker in the names of the rest. Or name the managers: --managers NAMES",
      },
    );
  return sorted;
}

/** The lists of managers that have names of their own and no host in common. */
function swarmsIn(mentions: readonly Mention[]): readonly string[] {
  const managers = mentions.filter(({ role }) => role === "manager");
  const listOf = ({ where, isBare, host: { name, address } }: Mention): string => {
    const own = [name, address].find((one) => where.endsWith(`.${one}`));
    return isBare || own === undefined ? where : where.slice(0, -own.length);
  };
  const lists = Map.groupBy(managers, (one) => swarmIn(listOf(one)).replace(/(?:^| )\d+$/, ""));
  lists.delete("");
  const hosts = [...lists.values()].flatMap((list) => distinct(list.map(({ host }) => `${host.address} ${host.port}`)));
  return lists.size > 1 && distinct(hosts).length === hosts.length ? [...lists.keys()] : [];
}

function placeOf({ where, row, host }: Mention): string {
  return where || `${host.name ?? host.address}${row === undefined ? "" : ` (${row})`}`;
}

function isNode({ where }: Mention): boolean {
  return wordsIn(where).some((word) => /^nodes?\d*$/.test(word));
}

function jumpText({ address, user, port }: FoundHost): string {
  const host = address.includes(":") ? `[${address}]` : address;
  return `${user === undefined ? "" : `${user}@`}${host}${port === undefined ? "" : `:${port}`}`;
}

function distinct(names: readonly string[]): readonly string[] {
  return [...new Set(names)];
}

/** Joins the addresses under names on one subject, such as `manager_public_ips`, `manager_private_ips` and `manager_dns`. @throws BeltError `usage.invalid` */
function pairAddresses(mentions: readonly Mention[]): readonly Mention[] {
  const lists = [...Map.groupBy(mentions, ({ where }) => where).values()];
  const isInner = ([first]: readonly Mention[]): boolean => isPrivateName(first?.where ?? "");
  const names = lists.filter((list) => list.every(({ host }) => isIP(host.address) === 0));
  const ofNames = new Set(names);
  const inner = foldHosts(lists.filter((list) => !ofNames.has(list) && isInner(list)).flat());
  const open = foldHosts(lists.filter((list) => !ofNames.has(list) && !isInner(list)).flat());
  const named = foldHosts(names.toSorted((left, right) => Number(isInner(left)) - Number(isInner(right)))[0] ?? []);
  const hosts = [open, named, inner].find((list) => list.length > 0) ?? [];
  if (hosts === inner || inner.length === 0) return [...hosts, ...besides(hosts, named)];
  if (hosts.length !== inner.length) throw unpaired(hosts, inner);
  const both = hosts.map((one, index) => ({
    ...one,
    host: { ...one.host, privateAddress: inner[index]?.host.address },
  }));
  return [...both, ...besides(hosts, named)];
}

/** Host names beside addresses are other names of the same hosts; if their number differs, they are of something else. */
function besides(hosts: readonly Mention[], named: readonly Mention[]): readonly Mention[] {
  if (hosts === named || hosts.length === named.length) return [];
  return named.map((one) => ({ ...one, kind: "other", role: undefined }));
}

function unpaired(hosts: readonly Mention[], inner: readonly Mention[]): BeltError {
  const [left, right] = [hosts, inner].map((list) => `${list[0]?.where} (${list.length})`);
  return new BeltError(
    "usage.invalid",
    `cannot pair the addresses in ${left} with the private addresses in ${right}: the lists differ in length`,
    {
      reason: "ambiguous",
      hint: "Remove one of the two lists, or write the cluster file by hand: belt template show ha",
    },
  );
}
