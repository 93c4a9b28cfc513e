import type { ClusterSpec } from "../../config/types.ts";
import { BeltError } from "../../util/errors.ts";

/** What `down` cannot know without the swarm. */
export const unseenEdits =
  "no manager answers, so belt cannot tell whether a colleague has set protect: true, and removes only the DNS records and balancers that this folder knows of";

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
