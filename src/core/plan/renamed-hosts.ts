import type { ClusterSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";
import type { Observed } from "../observe/observed.ts";
import { mayHoldLastState } from "./last-state.ts";
import { missing } from "./plan.ts";

/**
 * The error for a host that the file calls by another name than before: its node has that name's place in the swarm, so it has to leave
 * first. `undefined` if there is none. Pure.
 */
export function renamedHost(spec: ClusterSpec, observed: Observed): BeltError | undefined {
  const named = new Set(spec.machines.map(({ name }) => name));
  const unnamed = observed.machines.filter(({ name, machine }) => machine?.given && !named.has(name));
  for (const { name, host } of missing(spec, observed)) {
    const before = unnamed.find(({ machine }) => host !== undefined && machine?.given?.way.address === host.address);
    if (before)
      return new BeltError("provider.refused", `${name} (${host?.address}) is already ${before.name} in this cluster`, {
        hint: mayHoldLastState(before, observed)
          ? `Keep the name ${before.name} in the cluster file: the host may hold the last copy of the swarm's state.`
          : `To rename it, release it first: belt rm ${before.name}, then belt up`,
      });
  }
  return undefined;
}
