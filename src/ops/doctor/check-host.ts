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
  const findings = results.flatMap((result, index): readonly Finding[] => {
    const check = checks[index];
    if (check?.isLocal && usesNoLocalMachines && providers.has("docker")) return [];
    if (result.status === "rejected") return [unknown("local.unknown", check?.title ?? "", messageOf(result.reason))];
    return check?.isLocal && usesNoLocalMachines ? result.value.map(asAdvice) : result.value;
  });
  return findings.map(reportOf);
}

/** Downgrades a finding about local machines to advice, for a host whose clusters all use other providers. */
function asAdvice(finding: Finding): Finding {
  const { code, severity, subject, message } = finding;
  if (severity === "ok") return finding;
  return advice(code, subject, `${message} (matters only for local machines; no cluster here has any)`);
}
