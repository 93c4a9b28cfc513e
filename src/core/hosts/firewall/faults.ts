import { mapBounded } from "../../../util/async/concurrency.ts";
import type { ClusterContext } from "../../context.ts";
import { hasHostFirewall } from "../../observe/host-firewall-providers.ts";
import type { FirewallFault, Observed } from "../../observe/observed.ts";
import { readingDeadlineMs } from "../../observe/query-swarm.ts";
import { readOnce } from "../../observe/shared-reads.ts";
import { needsRebootIn, rebootLines } from "../packages/reboot.ts";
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
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly FirewallFault[]> {
  return (await readWalledHosts(context, observed, signal))
    .filter(({ loaded, recorded }) => loaded === "" || loaded !== recorded)
    .map(({ name, loaded }) => ({ name, fault: loaded === "" ? "missing" : "changed" }));
}

/** The digests of a host's firewall as it is and as `up` left it, and whether a reboot is due there. */
interface WalledHost {
  readonly name: string;
  readonly loaded: string;
  readonly recorded: string;
  readonly needsReboot: boolean;
}

/** Asks the hosts with a beltkit firewall, once for each report. */
export async function readWalledHosts(
  context: Pick<ClusterContext, "sessions" | "spec">,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly WalledHost[]> {
  const { machines, walled = new Set(), timeoutMs = readingDeadlineMs } = observed;
  if (!context.spec.firewall) return [];
  const hosts = machines.flatMap(({ machine, node }) =>
    machine?.state.kind === "running" && node?.status !== "down" && hasHostFirewall(machine, walled) ? [machine] : [],
  );
  const ask = () =>
    mapBounded(hosts, concurrency, async (machine) => {
      const connection = await context.sessions.connect(machine, timeoutMs, signal);
      const script = {
        title: "check the firewall",
        readOnly: true,
        text: inspectScript + rebootLines,
        deadlineMs: readingDeadlineMs,
      };
      const fields = await mustRunScript(connection, script, signal);
      return {
        name: machine.name,
        loaded: field(fields, "loaded"),
        recorded: field(fields, "recorded"),
        needsReboot: needsRebootIn(fields),
      };
    });
  const results = await readOnce(observed, "firewalls", ask);
  signal.throwIfAborted();
  return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
}
