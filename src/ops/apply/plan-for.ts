import type { ClusterSpec, MachineSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import type { NewHosts, probeNewHosts } from "../../core/hosts/adopt/new-hosts.ts";
import { engineDrift } from "../../core/hosts/engine-drift.ts";
import { settingsDrift } from "../../core/hosts/settings-drift.ts";
import { namesakes } from "../../core/machines/name-conflicts.ts";
import { imagesFor } from "../../core/machines/planned-images.ts";
import { priceOf } from "../../core/machines/price.ts";
import { adviceOn, requirementsOf } from "../../core/machines/provider-check.ts";
import { inspectShared } from "../../core/machines/provider-resources.ts";
import { machinesIn, type Observed, type SettingsPart } from "../../core/observe/observed.ts";
import { clusterEngineOf } from "../../core/plan/engine-choice.ts";
import { findingsOf } from "../../core/plan/findings.ts";
import { riskOfChange } from "../../core/plan/manager-risks.ts";
import { whollyUnseen } from "../../core/plan/missing-machines.ts";
import { strandedManagers } from "../../core/plan/moved-managers.ts";
import { missing, needsRestart, plan } from "../../core/plan/plan.ts";
import type { Finding, Plan } from "../../core/plan/planned.ts";
import { swarmHealth } from "../../core/plan/swarm-health.ts";
import { disruptionsIn } from "../../core/run/agreement.ts";
import { isMember } from "../../swarm/members.ts";
import { overlayWarnings } from "../membership/engine-guard.ts";
import { secondSwarm } from "../membership/mark-rebuilt.ts";
import { takenPools } from "../membership/swarm-pools.ts";

/** Everything that `belt plan` shows: changes to machines and shared resources, mismatches, and the price. */
export async function planFor(
  context: ClusterContext,
  looking: Promise<Observed>,
  { checked, inspect }: { readonly checked: boolean; readonly inspect: boolean },
  signal: AbortSignal,
): Promise<Plan> {
  const { spec } = context;
  // The providers are asked while the managers answer. If both fail, the error of the look says more.
  const asking = checked ? [] : requirementsOf(context, spec.machines, signal);
  await Promise.allSettled([looking, asking]);
  const [observed, required] = [await looking, await asking];
  const { nodes } = observed;
  const wanted = missing(spec, observed);
  const machines = observed.machines.flatMap(({ machine }) => machine ?? []);
  const [shared, prices, settings, engines, advice, images, hosts, taken, alike] = await Promise.all([
    inspectShared(context, signal),
    priceOf(context, machinesIn(observed), signal),
    settingsDrift(context, observed),
    engineDrift(context, observed, inspect, signal),
    adviceOn(context, wanted, signal),
    checked ? [] : imagesFor(context, wanted, signal),
    probeNew(context, { machines: [...(checked ? [] : wanted), ...unadopted(spec, observed)], nodes }, signal),
    nodes ? undefined : takenPools(context, machines, signal),
    namesakes(context, signal),
  ]);
  const stops = [taken, strandedManagers(spec, observed), await secondSwarm(context, observed, signal)].flatMap(
    (error) => (error ? [{ provider: "swarm", problem: { message: error.message, hint: error.hint ?? "" } }] : []),
  );
  const { plugin } = await context.fleet.open(spec.provider);
  const unseen = whollyUnseen(spec, context.journal.state, { listed: machines.length, plugin }) ?? [];
  const requirements = [...required, ...stops].concat(unseen);
  const seen = {
    ...{ ...observed, shared, requirements, advice, ...(hosts && { filtered: hosts.filtered }) },
    settings: withRestarts(settings, [
      ...engines.restarts,
      ...(hosts?.restarting ?? []).map((name) => [name, "daemon"] as const),
    ]),
  };
  const changes = plan(spec, seen);
  // `up` refuses a missing key file, so its plan does too.
  if (changes.some(({ action }) => action === "create" || action === "replace")) await context.operatorsKeys();
  const { engine, warnings } = await planEngines(context, seen, signal);
  return {
    changes,
    ...(engine && { engine }),
    findings: [
      ...findingsOf(spec, seen),
      ...warnings,
      ...engines.problems,
      ...(hosts?.findings ?? []),
      ...alike,
      ...evenManagers(context, observed),
    ],
    prices,
    ...(images.length > 0 && { images }),
    swarmError: observed.swarmError,
    swarm: swarmHealth(seen),
    disturbs: disruptionsIn(spec, changes, seen),
  };
}

/** The engine for new machines, and what an upgrade to the pinned version would cut. */
async function planEngines(context: ClusterContext, observed: Observed, signal: AbortSignal) {
  const { spec, journal } = context;
  const { install, version: pin } = spec.engine;
  const version = clusterEngineOf(spec.engine, observed.nodes, journal.state.engine)?.version ?? pin;
  const outdated = [...(observed.settings ?? [])].filter(([, parts]) => parts.includes("version"));
  const cuts = await overlayWarnings(context, observed, new Map(outdated.map(([name]) => [name, pin ?? ""])), signal);
  return {
    engine: install === "never" ? undefined : { install, ...(version !== undefined && { version }) },
    warnings: cuts.map((what): Finding => ({ kind: "warning", name: "docker", what })),
  };
}

/** The existing hosts that are nodes of the swarm already, but no machines of the cluster yet. */
function unadopted({ machines }: ClusterSpec, observed: Observed): readonly MachineSpec[] {
  const known = new Set(
    observed.machines.flatMap(({ name, machine }) => (machine?.given?.taken === false ? [name] : [])),
  );
  return machines.filter(({ name }) => known.has(name));
}

/** Adds the restarts that were found on the hosts themselves, unless their labels already give a reason. */
function withRestarts(
  settings: NonNullable<Observed["settings"]>,
  restarting: readonly (readonly [string, SettingsPart])[],
): NonNullable<Observed["settings"]> {
  const added = restarting.flatMap(([name, part]) => {
    const known = settings.get(name) ?? [];
    return known.some(needsRestart) ? [] : [[name, [...known, part]] as const];
  });
  return new Map<string, readonly SettingsPart[]>([...settings, ...added]);
}

/** Looks at existing hosts that `up` would adopt, if there are any: most plans have none, and do without the code for it. */
async function probeNew(...[context, wanted, signal]: Parameters<typeof probeNewHosts>): Promise<NewHosts | undefined> {
  if (wanted.machines.every(({ host }) => host === undefined)) return undefined;
  const { probeNewHosts } = await import("../../core/hosts/adopt/new-hosts.ts");
  return await probeNewHosts(context, wanted, signal);
}

/** Warns of an even number of managers if the file is about to lead to it. */
function evenManagers({ spec }: Pick<ClusterContext, "spec">, { machines, nodes }: Observed): readonly Finding[] {
  const now = nodes?.filter(isMember) ?? machines.filter(({ role, machine }) => role === "manager" && machine);
  return riskOfChange(now.length, spec).map((what) => ({ kind: "warning", name: "managers", what }));
}
