import type { Condition } from "../../../ops/doctor/condition.ts";
import { isBeltError, messageOf } from "../../../util/errors.ts";
import { type FindingReport, problem, reportOf, unknown, warning } from "../../../util/finding.ts";
import { count } from "../../arguments/units.ts";
import type { CliCommand } from "../../command.ts";
import type { CliContext } from "../../context.ts";
import { exitCodes } from "../../exit-code.ts";
import { forCluster } from "../../for-cluster.ts";
import { notesTo, openCluster } from "../../open-cluster.ts";
import { printJson, printText } from "../../output.ts";
import type { Paint, Style } from "../../render/paint.ts";
import { refusalText } from "../../render/plan.ts";
import { explainedTerm } from "../../render/wrap.ts";
import { warningsOf } from "../../warnings.ts";

/** Checks what this host supports, what it lacks, and what is unknown, and examines the cluster in use. */
export const doctor: CliCommand = {
  usage: "",
  details:
    "Checks this host, and then tests the selected cluster from its machines: the swarm's ports in both directions, overlay traffic with full-size packets, service discovery, outbound connections of containers, clocks, disks, that a container starts, known faults of engines, and certificates that expire within 30 days. It also reports services with missing replicas, risks to the managers, and why belt up would refuse to run.\n\nIt needs no registry and no lock. It creates a temporary overlay network, a container on each node, and a file of 80 KiB on each manager to measure its disk, and removes them all again. If a manager's snapshot differs from the leader's, a temporary engine loads its state for a comparison.\n\nThe exit code is 1 if there is a problem, and 0 if there are only warnings or unknowns. The requirements of local machines are shown and count only if a cluster uses that provider.",
  examples: [
    ["belt doctor", "Each finding with the next command"],
    ["belt doctor --json", "The same for a script"],
  ],
  seeAlso: [["belt status", "For a quick check that starts no container"]],
  json: "document",
  run: async (_call, context) => {
    const providers = new Set<string>();
    const findings = [...(await context.library.checkHost()), ...(await checkCluster(context, providers))];
    const isHealthy = findings.every((finding) => finding.kind !== "problem");
    // Scripts may look for any check, so JSON keeps them all.
    const shown = findings.filter((finding) => concerns(finding, providers));
    if (context.globals.json) printJson(context, { healthy: isHealthy, findings: findings.map(asJson) });
    else printText(context, report(shown, context.paint.stdout, context.io.columns));
    return isHealthy ? exitCodes.done : exitCodes.failed;
  },
};

/** Whether a finding matters to a cluster with these providers. A problem always does: it decides the exit code. */
function concerns({ kind, provider }: FindingReport, providers: ReadonlySet<string>): boolean {
  if (!provider || kind === "problem") return true;
  return providers.size > 0 ? providers.has(provider.name) : !provider.unused;
}

/** The warnings about the cluster that is meant here; none if there is no cluster. Adds its providers to `providers`. */
async function checkCluster(context: CliContext, providers: Set<string>): Promise<readonly FindingReport[]> {
  try {
    await using cluster = await openCluster(context, context.globals.json ? undefined : notesTo(context));
    const { spec } = cluster;
    for (const { provider } of spec.machines.length > 0 ? spec.machines : [spec]) providers.add(provider);
    const look = () => cluster.observe({ swarm: true }, context.signal);
    const first = await look();
    // On a slow computer, loading belt's own parts takes much of the first look's time.
    const observed = first.trouble?.kind === "silent" || first.trouble?.kind === "slow" ? await look() : first;
    const warnings = await warningsOf(cluster, observed, context, true);
    const damages = await cluster.backups.damagedManagers(observed, context.signal);
    const blockers = await cluster.blockers(observed, context.signal);
    const examined = await cluster.examine(observed, context.signal);
    // The examination covers the rest of the cluster's health, in more depth.
    const conditions = (await cluster.health(observed, {}, context.signal)).filter(({ name }) =>
      ["services", "backup", "watcher", "balancer", "dns"].includes(name),
    );
    const name = `cluster ${cluster.name}`;
    return [
      ...warnings.map((what) => reportOf(warning("cluster.at-risk", name, what))),
      ...blockers.map((one) => reportOf(warning(one.code, name, refusalText(one), one.hint))),
      ...damages.map(
        ({ isUnknown, ...one }): FindingReport => ({ ...one, kind: isUnknown ? "unknown" : "problem", name }),
      ),
      // A service in trouble is no fault of the swarm, so the exit code stays.
      ...[
        ...examined,
        ...conditions.map(
          (one): FindingReport => ({
            ...one,
            name,
            kind: one.kind === "unknown" || !ofServices(one) ? one.kind : "warning",
          }),
        ),
      ]
        .filter(({ what }) => !warnings.some((warning) => warning.startsWith(what))) // both name the engines' faults
        .map((one) => (one.fix === undefined ? one : { ...one, fix: forCluster(one.fix, context.globals.cluster) })),
    ];
  } catch (error) {
    context.signal.throwIfAborted();
    if (isBeltError(error, "usage.no-cluster")) return [];
    if (isBeltError(error, "spec.invalid")) {
      const fix = "Correct the file, then run belt doctor again: the cluster was not examined.";
      return [reportOf(problem(error.code, "cluster", error.message, fix))];
    }
    return [reportOf(unknown("cluster.unknown", "cluster", messageOf(error)))];
  }
}

/** A balancer's checks and targets follow the services. */
function ofServices({ name, code = "" }: Condition): boolean {
  if (name === "dns") return false;
  return name !== "balancer" || ["balancer.check-fails", "balancer.no-targets", "balancer.missing"].includes(code);
}

/** A finding as the JSON document has it. */
function asJson({ name, kind, what, fix, ...rest }: FindingReport) {
  return { check: name, state: kind, found: what, next: fix, ...rest };
}

const colors: Partial<Record<FindingReport["kind"], Style>> = { ok: "green", problem: "red", unknown: "cyan" };

function report(findings: readonly FindingReport[], paint: Paint, width = Number.POSITIVE_INFINITY): string {
  const longest = Math.max(...findings.map(({ name }) => name.length));
  const indent = longest + 11;
  const lines = findings.flatMap(({ kind, name, what, fix }) => {
    const head = `${paint(colors[kind] ?? "yellow", kind.padEnd(7))}  ${name.padEnd(longest)}  `;
    const line = explainedTerm(head, what, indent, width);
    // A command that is broken into lines cannot be pasted.
    return fix === undefined ? [line] : [line, `${" ".repeat(indent)}next: ${fix}`];
  });
  const of = (kind: FindingReport["kind"]): number => findings.filter((finding) => finding.kind === kind).length;
  const counts = `${count(of("problem"), "problem")}, ${count(of("warning"), "warning")}, ${of("unknown")} unknown.`;
  return `${[...lines, counts].join("\n")}\n`;
}
