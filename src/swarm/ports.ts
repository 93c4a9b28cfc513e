/** TCP: on this port, managers answer each other and joining nodes. */
export const managementPort = 2377;

/** TCP and UDP: nodes tell each other where containers are. */
export const gossipPort = 7946;

/** UDP: overlay traffic between the nodes of a swarm that was started without another port. */
export const defaultDataPathPort = 4789;

/** TCP: the engine's own API with mutual TLS. */
export const engineTlsPort = 2376;

/** Joins an address and a port, with the brackets that an IPv6 address needs. */
export function hostAndPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The host of `host:port`, without the brackets of IPv6. */
export function hostIn(address: string): string {
  return address.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
}
