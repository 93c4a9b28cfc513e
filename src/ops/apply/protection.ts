import type { ClusterSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";

/** Refuses to remove a cluster that its file protects. @throws BeltError `guard.protected` */
export function refuseProtected({ name, protect }: Pick<ClusterSpec, "name" | "protect">): void {
  if (!protect) return;
  throw new BeltError("guard.protected", `cluster ${name} is protected by its file`, {
    hint: "Set protect: false there first.",
  });
}
