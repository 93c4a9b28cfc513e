import { mapBounded } from "../../../util/async/concurrency.ts";
import type { ClusterContext } from "../../context.ts";
import { hasHostFirewall } from "../../observe/host-firewall-providers.ts";
import type { FirewallFault, Observed } from "../../observe/observed.ts";
import { readingDeadlineMs } from "../../observe/query-swarm.ts";
import { field, mustRunScript } from "../steps/script.ts";
import { inspectScript } from "./scripts.ts";

/** How many hosts are asked at a time. */
const concurrency = 16;

/**
 * The hosts whose beltkit firewall no longer matches the last `up`; those that never get one are told as exposed. Only reads the firewall and changes nothing. Hosts that do
 * not answer are left out.
 */
export async function firewallFaults(
  context: Pick<ClusterContext, "sessions" | "spec">,
  { machines, walled = new Set(), timeoutMs = readingDeadlineMs }: Observed,
  signal: AbortSignal,
): Promise<readonly FirewallFault[]> {
  if (!context.spec.firewall) return [];
  const hosts = machines.flatMap(({ machine, node }) =>
    machine?.state.kind === "running" && node?.status !== "down" && hasHostFirewall(machine, walled) ? [machine] : [],
  );
  const results = await mapBounded(hosts, concurrency, async (machine) => {
    const connection = await context.sessions.connect(machine, timeoutMs, signal);
    const script = { title: "check the firewall", readOnly: true, text: inspectScript, deadlineMs: readingDeadlineMs };
    const fields = await mustRunScript(connection, script, signal);
    return { name: machine.name, loaded: field(fields, "loaded"), recorded: field(fields, "recorded") };
  });
  signal.throwIfAborted();
  return results.flatMap((result) => {
    if (result.status === "rejected" || (result.value.loaded !== "" && result.value.loaded === result.value.recorded))
      return [];
    const { name, loaded } = result.value;
    return [{ name, fault: loaded === "" ? "missing" : "changed" } as const];
  });
}
