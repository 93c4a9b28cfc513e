import { isIP } from "node:net";
import { BeltError } from "../../../util/errors.ts";
import { foldHosts } from "./fold-hosts.ts";
import { isPrivateName } from "./host-names.ts";
import type { Mention } from "./mentions.ts";

/** Joins the addresses under names on one subject, such as `manager_public_ips`, `manager_private_ips` and `manager_dns`. @throws BeltError `usage.invalid` */
export function pairAddresses(mentions: readonly Mention[]): readonly Mention[] {
  const lists = [...Map.groupBy(mentions, ({ where }) => where).values()];
  const isInner = ([first]: readonly Mention[]): boolean => isPrivateName(first?.where ?? "");
  const names = lists.filter((list) => list.every(({ host }) => isIP(host.address) === 0));
  const inner = foldHosts(lists.filter((list) => !names.includes(list) && isInner(list)).flat());
  const open = foldHosts(lists.filter((list) => !names.includes(list) && !isInner(list)).flat());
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
  return new BeltError("usage.invalid", `the addresses in ${left} and ${right} do not pair up`, {
    hint: "Leave one of them out, or write the cluster file by hand: belt template show ha",
  });
}
