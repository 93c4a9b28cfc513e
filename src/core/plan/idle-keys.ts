import type { ClusterSpec } from "../../config/types.ts";
import { type Finding, warning } from "../../util/finding.ts";

/** The keys of a valid cluster file that change nothing. Pure. */
export function idleKeys({ ssh, machines, provider }: ClusterSpec): readonly Finding[] {
  if (ssh.user === undefined || provider === "ssh" || machines.some(({ host }) => host)) return [];
  const what = `it is only for existing hosts, so it has no effect: the provider ${provider} chooses the user of its machines`;
  return [warning("file.no-effect", "ssh.user", what, "remove it from the cluster file")];
}
