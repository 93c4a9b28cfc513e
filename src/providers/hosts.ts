import type { OwnHost } from "../ssh/openssh/own-host.ts";
import type { SshSettings } from "../ssh/openssh/settings.ts";

/** The systemd units of Docker Engine. */
export const engineUnits: readonly string[] = ["containerd.service", "docker.service", "docker.socket"];

/** How long an existing host may take to report which cluster it belongs to, in milliseconds. */
export const hostAnswerMs = 6000;

/** How to reach a host that existed before the cluster. */
export interface GivenHost {
  /** The operator's own SSH access to it. */
  readonly way: OwnHost;
  /** The settings that the operator's SSH configuration has for this host, if they were just read. */
  readonly settings?: SshSettings | undefined;
  /** Whether the host is adopted and accepts the cluster's key. Until then, beltkit logs in with the operator's own SSH access. */
  readonly taken: boolean;
  /** The id of its swarm node according to the cluster file. */
  readonly node: string | undefined;
  /** The real address and its jump hosts, for programs that read the SSH configuration that beltkit writes. */
  readonly hostname: string;
  readonly jump: string | undefined;
  /** The host's previous private address, if it has changed since the host was last brought up. The swarm may still use that address. */
  readonly formerAddress?: string | undefined;
  /** The {@link engineUnits} that are masked on the host, so that systemd cannot start them; absent if there are none. */
  readonly maskedUnits?: readonly string[] | undefined;
  /** Set for a host that does not answer but is removed anyway: beltkit forgets it, and everything on it stays. */
  readonly abandoned?: true;
}

/** An existing host, as the cluster file lists it. */
export interface HostEntry {
  /** The machine's name in the cluster; the host's own name may differ. */
  readonly name: string;
  readonly group: string;
  /** What SSH connects to: an address, or a name that the operator's SSH resolves. */
  readonly address: string;
  readonly privateAddress: string | undefined;
  readonly user: string | undefined;
  readonly port: number | undefined;
  /** Jump hosts, as `ssh -J` takes them; they override the operator's own SSH configuration. */
  readonly jump?: string | undefined;
  /** The host's existing swarm node id, if the cluster file was generated from a running swarm. */
  readonly node?: string | undefined;
}

/** The file on a machine with the signed proof of its host key. */
export const hostProofFile = "/etc/beltkit/host-key.proof";
