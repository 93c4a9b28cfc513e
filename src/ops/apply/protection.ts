import type { ClusterSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";

/** Refuses to remove a cluster that its file protects. @throws BeltError `guard.protected` */
export function refuseProtected({ name, protect }: Pick<ClusterSpec, "name" | "protect">): void {
  if (!protect) return;
  throw new BeltError(
    "guard.protected",
    `cluster ${name} is protected from removal: its cluster file says protect: true`,
    {
      hint: "To remove the cluster, set protect: false in the cluster file first.",
    },
  );
}
