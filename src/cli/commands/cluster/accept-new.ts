import type { Cluster } from "../../../api/types.ts";
import type { Description } from "../../../api/workspace.ts";
import type { Change } from "../../../core/plan/planned.ts";
import type { CliContext } from "../../context.ts";
import { say } from "../../output.ts";

/** Accepts and shows the unknown host keys of hosts that are about to join the cluster. */
export async function acceptNewKeys(
  context: CliContext,
  cluster: Cluster,
  { description, changes }: { readonly description: Description; readonly changes: readonly Change[] },
): Promise<void> {
  const coming = new Set(changes.flatMap(({ action, machine }) => (action === "create" ? [machine] : [])));
  const hosts = cluster.spec.machines.filter(({ name, host }) => host && coming.has(name)).map(({ name }) => name);
  if (hosts.length === 0) return;
  const options = { description, jump: undefined, hostKeys: "accept-new" } as const;
  for (const one of await context.library.probeHosts(hosts, options, context.signal))
    if (one.kind === "seen") say(context, `${one.name}: host key ${one.report.hostKey}`);
}
