import type { Machine } from "../../../providers/provider.ts";

/** The addresses of a machine. */
type Addressed = Pick<Machine, "publicAddress" | "privateAddress">;

/**
 * The source addresses of traffic between a cluster's machines, sorted: those that `swarm.advertise` selects if every machine has
 * one, else all of them, because machines reach one with a single kind of address from the same kind. With an interface's name,
 * all addresses count.
 */
export function memberAddresses(advertise: string, machines: readonly Addressed[]): readonly string[] {
  const key = ({ private: "privateAddress", public: "publicAddress" } as const)[advertise];
  const chosen = key && machines.map((machine) => machine[key]).filter(isAddress);
  const all = machines.flatMap((machine) => [machine.privateAddress, machine.publicAddress]).filter(isAddress);
  return [...new Set(chosen?.length === machines.length ? chosen : all)].sort();
}

function isAddress(text: string | undefined): text is string {
  return text !== undefined && /^(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-f:]*:[0-9a-f:.]*)$/i.test(text);
}
