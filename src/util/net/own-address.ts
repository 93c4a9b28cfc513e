import { networkInterfaces } from "node:os";

/** Whether one of this host's own interfaces has an IP address. */
export function isOwnAddress(address: string | undefined): boolean {
  return Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address));
}

/** The addresses of this host's interfaces with their prefixes: `192.0.2.7/24`. */
export function ownNetworks(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.flatMap(({ cidr }) => cidr ?? []));
}
