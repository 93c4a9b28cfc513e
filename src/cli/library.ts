import type { ClusterOpener, Workspace } from "../api/workspace.ts";
import type { Prompts } from "../api/workspace-on.ts";

/** The library as the commands get it. */
export interface Library extends Workspace, ClusterOpener {
  /** The same library, able to ask the user. */
  trusting(prompts: Prompts): Library;
}
