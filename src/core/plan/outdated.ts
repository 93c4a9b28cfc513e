import { BeltError } from "../../util/errors.ts";
import type { Observed } from "../observe/observed.ts";

/** Refuses to work with the swarm from before it was rebuilt: what it is told is lost with it. @throws BeltError `guard.quorum` */
export function refuseOutdated({ trouble, swarmError }: Pick<Observed, "swarmError" | "trouble">): void {
  if (trouble?.kind !== "outdated") return;
  throw new BeltError("guard.quorum", swarmError ?? "only the swarm from before it was rebuilt answers", {
    hint: "Bring the current one back: belt recover",
  });
}
