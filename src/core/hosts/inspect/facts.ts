import type { EngineFlag } from "./engine-flags.ts";
import type { FirewalldZone } from "./firewalld.ts";
import type { HostNetwork } from "./host-network.ts";
import type { HostPorts } from "./port-holders.ts";

/** The file from which an engine knows its addresses in the swarm. */
export interface SwarmAddressFile {
  readonly file: string;
  readonly text: string;
}

/** How docker_gwbridge is to be made. */
export interface Gateway {
  readonly mtu: number;
  /** Absent if the engine's pools are free. */
  readonly subnet: string | undefined;
}

/** Facts about a host, read in one round trip. */
export interface HostFacts {
  /** ID and VERSION_ID of /etc/os-release: `debian`, `13`; and VERSION_CODENAME: `trixie`. */
  readonly system: string;
  readonly systemVersion: string;
  readonly codename: string;
  /** As Debian names it: `amd64`, `arm64`. */
  readonly architecture: string;
  readonly kernel: string;
  /** 1 or 2. */
  readonly cgroupVersion: 1 | 2;
  /** The engine's version if dockerd is completely installed, such as `26.1.5`; absent if an install was cut off. */
  readonly engineVersion: string | undefined;
  /** Whether the engine's service runs now. */
  readonly engineActive: boolean;
  /** Whether there is an engine without containers and outside of any swarm, such as one that came with the machine's image. */
  readonly engineUnused: boolean;
  /** Whether the engine's folder holds swarm state: the machine is a node, or was joining a swarm. */
  readonly swarmState: boolean;
  /** Absent if the engine is in no swarm. */
  readonly swarmAddressFile?: SwarmAddressFile;
  /** The digest of the settings of the host that were applied last; empty if there are none. */
  readonly hostSettings: string;
  /** Whether it has our setting with which the swarm may listen on an address that comes later. */
  readonly bindsEarly?: boolean | undefined;
  /** The folder whose mount the engine waits for, by our drop-in; absent if there is none. */
  readonly awaitedMount?: string | undefined;
  /** The options with which systemd starts the engine. */
  readonly engineFlags: readonly EngineFlag[];
  /** The engine's units that are masked: systemd cannot start them. */
  readonly maskedUnits: readonly string[];
  /** What took the engine's place: the package `podman-docker`, or Docker's `snap`. */
  readonly insteadOfEngine: readonly string[];
  /** Whether root's docker client has logins from us. */
  readonly hasLogins: boolean;
  readonly freeDiskMiB: number;
  /** How far the machine's clock is ahead of ours, in seconds. */
  readonly clockSkewSeconds: number;
  /** Kernel features that swarm uses and this kernel lacks: a subset of ip_vs, vxlan, br_netfilter, overlay, esp4. */
  readonly missingModules: readonly string[];
  /** Whether a look has left modules to load, so that {@link missingModules} is not final. */
  readonly hasUnloadedModules: boolean;
  /** cloud-init's state: `running`, `done`, …; `absent` if it is not installed. */
  readonly cloudInit: string;
  /** The process that holds a lock of apt or dpkg, as `unattended-upgr (pid 812)`; absent if none does. */
  readonly aptHolder: string | undefined;
  /**
   * The day from which the machine's certificate is replaced, as `2028-11-16`; absent until it was read, and if there is none.
   */
  readonly certificateRenewal?: string;
  /** What ufw lets in, each as `tcp 22,80`; absent if ufw is off or lets everything in. */
  readonly ufw: readonly string[] | undefined;
  /** The zones of firewalld; absent if it is off. */
  readonly firewalld: readonly FirewalldZone[] | undefined;
  /** Whether another firewall drops what it does not name. */
  readonly dropsInput: boolean;
  /** The chain that does, as `iptables` or `inet filter input`; absent if it names a port of swarms, and for firewalld. */
  readonly closedBy: string | undefined;
  /** Whether the kernel forwards no packets, although the engine is not told to leave that alone. */
  readonly lacksForwarding?: boolean;
  /** /etc/machine-id, which only copies of one host share; empty if there is none. */
  readonly machineId: string;
  /** The proof of its host key, unchecked. */
  readonly hostProof?: string;
  /** All addresses of the host except loopback, and the interface of each. */
  readonly addresses: readonly { readonly interface: string; readonly address: string }[];
  /** The IPv4 networks to which the host has a route, in CIDR notation, except the default one. */
  readonly networks: readonly string[];
  /** Absent if the host cannot list its links. */
  readonly network?: HostNetwork | undefined;
  /** Absent if the host cannot list its sockets. */
  readonly ports?: HostPorts | undefined;
  /** The MTU for which its engine was fitted; absent until its configuration was read, and if it never was fitted. */
  readonly fittedMtu?: number | undefined;
  /** Whether a configured engine has just got another daemon.json outside of a rollout, because it was down or in no swarm. */
  readonly hasUntestedSettings?: boolean;
  /** The bridge to make before it joins a swarm; absent until its configuration was read, and if the engine's own is right. */
  readonly gateway?: Gateway | undefined;
}
