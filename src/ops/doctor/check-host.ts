import { mapBounded } from "../../util/async/concurrency.ts";
import { messageOf } from "../../util/errors.ts";
import { advice, type Finding, type FindingReport, reportOf, unknown } from "../../util/finding.ts";
import type { Check, CheckContext } from "./check.ts";
import { clientCheck, nodeCheck, stateCheck } from "./client.ts";
import { kernelCheck } from "./kernel.ts";
import { localMachinesCheck } from "./local-machines.ts";
import { ownDockerCheck } from "./own-docker.ts";

/** All checks of this host, in the order of their findings. */
const checks: readonly Check[] = [nodeCheck, stateCheck, clientCheck, ownDockerCheck, localMachinesCheck, kernelCheck];

/** What this host supports, what it lacks, and what is unknown. A check that throws becomes an `unknown` finding. Changes nothing. */
export async function checkHost(context: CheckContext): Promise<readonly FindingReport[]> {
  const providers = await context.providers().catch(() => new Set<string>());
  const usesNoLocalMachines = providers.size > 0 && !providers.has("local");
  const results = await mapBounded(checks, checks.length, (check) => check.look(context));
  return results.flatMap((result, index): readonly FindingReport[] => {
    const { title = "", provider: name } = checks[index] ?? {};
    const unused = name === "local" && usesNoLocalMachines;
    if (unused && providers.has("docker")) return [];
    const report = (found: Finding) => ({ ...reportOf(found), ...(name && { provider: { name, unused } }) });
    if (result.status === "rejected") return [report(unknown("local.unknown", title, messageOf(result.reason)))];
    return (unused ? result.value.map(asAdvice) : result.value).map(report);
  });
}

/** Downgrades a finding about local machines to advice, for a host whose clusters all use other providers. */
function asAdvice(finding: Finding): Finding {
  const { code, severity, subject, message } = finding;
  if (severity === "ok") return finding;
  return advice(code, subject, `${message} (matters only for local machines; no cluster here has any)`);
}
