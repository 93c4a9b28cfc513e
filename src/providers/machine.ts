import type { MachineName } from "../util/names.ts";
import type { GivenHost } from "./hosts.ts";

/**
 * The state of a machine, as its provider sees it. A failed machine has `waitedMs` if it timed out (it may only be slow), and `error`
 * if it is an existing host and the connection to it failed.
 */
export type MachineState =
  | { readonly kind: "creating" }
  | { readonly kind: "running" }
  | { readonly kind: "stopped" }
  | { readonly kind: "removing" }
  | { readonly kind: "failed"; readonly reason: string; readonly waitedMs?: number; readonly error?: unknown };

/** An address and a port that are reachable from the host where belt runs. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** A host that a provider created or adopted. */
export interface Machine {
  /** The provider's own id, never reused. */
  readonly id: string;
  readonly name: MachineName;
  readonly group: string;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly provider: string;
  readonly state: MachineState;
  readonly publicAddress: string | undefined;
  readonly privateAddress: string | undefined;
  /** The SSH user. */
  readonly user: string;
  /** The SSH port. */
  readonly port: number;
  /**
   * The endpoint that forwards to the engine's port 2376, if the machine's own addresses are unreachable. SSH then always uses
   * {@link publicAddress} and {@link port}.
   */
  readonly engineEndpoint?: Endpoint | undefined;
  readonly size: string;
  /** The provider's own name of the size, if {@link size} is an alias that only its API can resolve. */
  readonly resolvedSize?: string | undefined;
  readonly region: string;
  /** The machine's availability zone, if the provider has zones. */
  readonly zone?: string | undefined;
  /** Equal for machines on the same physical host, if the provider tells. */
  readonly hardware?: string | undefined;
  readonly image: string;
  /** The release that {@link image} resolved to when the machine was created, if `image` is an alias for the newest release. */
  readonly release?: string | undefined;
  /** The provider's own id of the image, if its API shows one: the exact build of a release. */
  readonly imageId?: string | undefined;
  /** The SSH host key's public line (`ssh-ed25519 AAAA…`) if the provider knows that it is authentic. */
  readonly hostKey: string | undefined;
  /** The creation time, in ISO 8601. */
  readonly createdAt: string;
  /** A digest of what was requested at creation, to detect drift. */
  readonly specHash: string;
  /** How to reach the host; set only for a host that existed before the cluster. */
  readonly given?: GivenHost;
}
