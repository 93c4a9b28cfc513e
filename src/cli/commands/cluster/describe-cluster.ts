import type { Cluster } from "../../../api/types.ts";
import type { SpecSource } from "../../../state/dependencies.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { count } from "../../arguments/units.ts";

/** The line that describes a command's cluster: its name, why it was chosen, provider, machines and file. */
export function describeCluster(cluster: Cluster, why: string | undefined): string {
  const names = cluster.spec.machines.map((machine) => machine.name);
  const providers = [...new Set(cluster.spec.machines.map((machine) => machine.provider))];
  const on = providers.length === 0 ? cluster.spec.provider : providers.join(" and ");
  const none = cluster.spec.groups.length === 0 ? "the file has no groups" : "its groups are empty";
  const which = ` (${names.length === 0 ? none : compressNames(names)})`;
  const name = why === undefined ? cluster.name : `${cluster.name} (${why})`;
  return `Cluster ${name} on ${on}: ${count(names.length, "machine")}${which}, from ${sourceText(cluster.source)}`;
}

function sourceText(source: SpecSource): string {
  return source.kind === "file" ? source.path : `the built-in template ${source.name}`;
}
