import { noManager } from "../../swarm/managers.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteArgument } from "../../util/process/shell.ts";
import type { Observed } from "../observe/observed.ts";

/** What a command on the swarm says where there certainly is none yet: see {@link Observed.swarmless}. */
export function noSwarmYet({ machines }: Pick<Observed, "machines">): BeltError {
  return new BeltError("swarm.no-leader", "there is no swarm yet", { hint: howToStartSwarm({ machines }) });
}

/** Only the managers of the file found a swarm by themselves. Else one machine is named. */
export function howToStartSwarm({ machines }: Pick<Observed, "machines">): string {
  if (machines.some(({ role }) => role === "manager")) return "Create it: belt up";
  const first = machines.find(({ machine }) => machine !== undefined);
  if (first) return `Create it: belt swarm init ${quoteArgument(first.name)}`;
  return "Create a machine for it first: belt create SIZE NAME";
}

/** Without the swarm's answer, every machine would look as if it were not a node. @throws BeltError `swarm.no-leader` */
export function requireNodes(observed: Observed): void {
  const { nodes, swarmError, swarmless } = observed;
  if (nodes !== undefined || swarmError === undefined) return;
  throw swarmless ? noSwarmYet(observed) : noManager(swarmError);
}
