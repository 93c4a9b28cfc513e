import type { MachineRequest } from "../providers/provider.ts";
import { generateKeyPair } from "../ssh/keys.ts";
import { digest } from "../util/digest.ts";

/** The relevant parts of a machine request; the rest is filled in. */
export interface AskedMachine {
  readonly clusterId: string;
  readonly name: string;
  readonly size?: string;
  /** The provider's options, parsed; none by default. */
  readonly options?: unknown;
}

/** A request like beltkit's own, with new keys, for the group `workers` in a cluster named after its id. */
export function machineRequest({ clusterId, name, size, options = {} }: AskedMachine): MachineRequest {
  return {
    name,
    clusterId,
    clusterName: clusterId,
    group: "workers",
    size,
    options,
    authorizedKeys: [generateKeyPair("conformance").publicKey],
    hostKey: generateKeyPair(name),
    specHash: digest({ size, options }),
  };
}
