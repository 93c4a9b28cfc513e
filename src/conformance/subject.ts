import type { MachineRequest, Provider, ProviderPlugin } from "../providers/provider.ts";

/** Resources that existed before the cluster and that machines can use, such as a security group or an instance profile. */
export interface ExistingParts {
  /** Returns the request, changed so that the machine uses these resources. */
  use(request: MachineRequest): MachineRequest;
  /** Whether the resources still exist, and whether a machine uses them now. */
  state(): { readonly isThere: boolean; readonly isUsed: boolean };
}

/** A provider under test, with what the suite needs to know about it. */
export interface ProviderSubject {
  readonly plugin: ProviderPlugin;
  /** Opens a provider that can create machines for a cluster, as beltkit does; it keeps its state between calls. */
  open(clusterId: string): Promise<Provider>;
  /** A valid request; the names are `a` to `h`. */
  request(clusterId: string, name: string): MachineRequest;
  /** A size that the provider does not have; absent if it has no sizes. */
  readonly unknownSize?: string;
  /** A second valid size for the machines of `request`; without it, resizing is not tested. */
  readonly otherSize?: string;
  /** Returns the request, changed to ask for a reserved address; without it, reserved addresses are not tested. */
  reserving?(request: MachineRequest): MachineRequest;
  /** Existing resources for machines to use; without them, that case is skipped. */
  readonly existing?: ExistingParts;
  /** Whether a machine keeps its public address across a stop and start; if absent, either result passes. */
  readonly startsWith?: "same address" | "another address";
  /** The number of mutating API calls so far, if they are counted. The suite uses it to check that a repeated call changes nothing. */
  changes?(): number | Promise<number>;
  /** What the provider's API still holds for a cluster, if that can be seen without the provider. It must be empty after a removal. */
  leftovers?(clusterId: string): readonly string[] | Promise<readonly string[]>;
  /** Makes the next create call take effect but lose its reply, if that can be arranged. */
  loseNextReply?(): void | Promise<void>;
  /** How many machines of this name the provider's API holds, seen without the provider, whose own list may hide a twin. */
  count?(clusterId: string, name: string): number | Promise<number>;
  /** For a provider with disks; each member makes their cases stricter. */
  readonly disks?: {
    /** Makes the next call that creates a disk take effect but lose its reply. */
    loseNextReply?(): void | Promise<void>;
    /** Returns the request, changed so that the machine is in another zone than it would be. */
    elsewhere?(request: MachineRequest): MachineRequest;
    /** The disks of a cluster that are billed, seen without the provider. */
    leftovers?(clusterId: string): readonly string[] | Promise<readonly string[]>;
  };
  /** How often to poll (by default the plugin's own pace), and how long one case may take (5 minutes by default). */
  readonly patience?: { readonly pollMs?: number; readonly deadlineMs?: number };
}
