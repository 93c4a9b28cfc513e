import { type ClusterSpec, isNodeSpec, type MachineSpec } from "../../config/types.ts";
import type { ClusterContext } from "../../core/context.ts";
import { diskMountsOf, isBelow, keptMounts } from "../../core/data/holdings.ts";
import type { NewHosts, probeNewHosts } from "../../core/hosts/adopt/new-hosts.ts";
import { type EngineDrift, engineDrift } from "../../core/hosts/engine-drift.ts";
import { settingsDrift, withRestarts } from "../../core/hosts/settings-drift.ts";
import { fallbackAdvice, fallbacksFor } from "../../core/machines/fallbacks.ts";
import { imagesFor } from "../../core/machines/kept-image.ts";
import { namesakes } from "../../core/machines/name-conflicts.ts";
import { amount, priceOf, resourcePrices } from "../../core/machines/price.ts";
import { adviceOn, requirementsOf } from "../../core/machines/provider-check.ts";
import { observedManagers } from "../../core/observe/manager-client.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { clusterEngineOf } from "../../core/plan/engine-choice.ts";
import { findingsOf } from "../../core/plan/findings.ts";
import { idleKeys } from "../../core/plan/idle-keys.ts";
import { riskOfChange } from "../../core/plan/manager-risks.ts";
import { inOrder, missing } from "../../core/plan/plan.ts";
import { type Blocker, blockerOf, type Change, type Plan } from "../../core/plan/planned.ts";
import { disruptionsIn, namesWith, type Proposal, propose, type Selection } from "../../core/plan/proposal.ts";
import { swarmHealth } from "../../core/plan/swarm-health.ts";
import type { Approval } from "../../core/run/approval.ts";
import { refusalOf, revertWarnings, standingOf } from "../../core/shared/applied-file.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { isMember } from "../../swarm/members.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { advice, belt, type Finding, type FindingReport, problem, reportOf, warning } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { planAccess } from "../access/plan-access.ts";
import { diagnose } from "../doctor/ladder/diagnose.ts";
import { portFault, takenOn } from "../doctor/ladder/port-faults.ts";
import { overlayWarnings } from "../membership/engine-guard.ts";
import { driftWithFileSystems } from "./file-systems.ts";
import { lossIn } from "./lost-data.ts";
import { blockersOf } from "./preflight.ts";
import { closedAhead, leftoversAhead, shortagesAhead } from "./services-ahead.ts";

interface Planning extends Selection {
  /** Whether the providers' checks have just run. */
  readonly checked: boolean;
  /** Whether to inspect every machine. */
  readonly inspect: boolean;
  /** The guards that `up` will have lifted. */
  readonly approval: Approval;
  /** The text of the file, if it is not written yet. */
  readonly edited?: string | undefined;
}

/** Everything that `belt plan` shows: changes to machines and resources, refusals, mismatches, and the price. */
export async function planFor(
  context: ClusterContext,
  observing: Promise<Observed>,
  { checked, inspect, approval, only, edited }: Planning,
  signal: AbortSignal,
): Promise<{ readonly plan: Plan } & Pick<EngineDrift, "readings">> {
  const { spec } = context;
  // The providers are asked while the managers answer. If both fail, the error of the observation says more.
  const checking = checked ? [] : requirementsOf(context, spec.machines, signal);
  await Promise.allSettled([observing, checking]);
  const [seen, requirements] = [await observing, await checking];
  const absent = missing(spec, seen);
  const [resources, prices, labelled, engines, ofNew, images, hosts, alike, faults, leftovers] = await Promise.all([
    // A network and its like come with the first machine.
    driftWithFileSystems(context, seen, { withCommon: machinesIn(seen).size + absent.length > 0 }, signal),
    priceOf(context, machinesIn(seen), signal),
    settingsDrift(context, seen),
    engineDrift(context, seen, inspect, signal),
    adviceOn(context, absent, signal),
    checked ? [] : imagesFor(context, absent, signal),
    probeNew(context, { machines: [...(checked ? [] : absent), ...unadopted(spec, seen)], nodes: seen.nodes }, signal),
    namesakes(context, signal),
    diagnose(context, seen, unfit(context, seen), signal),
    leftoversAhead(context, seen, inspect, signal),
  ]);
  const fallbacks = await fallbacksFor(context, absent, prices, signal);
  const advice = [...ofNew, ...fallbackAdvice(context)];
  const ofHosts = (hosts?.restarting ?? []).map((name) => [name, "daemon"] as const);
  const settings = withRestarts(labelled, [...engines.restarts, ...ofHosts]);
  const observed = {
    ...seen,
    ...resources,
    requirements,
    advice,
    settings,
    ...(hosts && { filtered: hosts.filtered }),
  };
  const proposal = propose(spec, observed, { only });
  // A key file that cannot be read is a fault of the cluster file, and fails the plan too.
  if (namesWith(proposal.changes, "create", "replace").size > 0) await context.operatorsKeys();
  const [refused, { engine, warnings }, ahead, closed, access] = await Promise.all([
    blockersOf({ ...proposal, context, approval, namesakes: alike }, signal),
    planEngines(context, observed, signal),
    shortagesAhead(context, { ...proposal, copyVolumes: approval.copyVolumes }, signal),
    closedAhead(context, proposal, signal),
    planAccess(context, { ...proposal, only }, signal),
  ]);
  const standing = await standingOf(context, (seen.nodes && context.keyring.swarm?.labels) ?? {}, edited);
  const older = approval.allowRevert ? undefined : refusalOf(context, standing);
  const blockers = older ? [blockerOf(older), ...refused] : refused;
  const refusals = blockers.flatMap((blocker) => asRequirement(spec, blocker));
  const loss = await lossIn(context, proposal, signal);
  const others = [
    ...alike,
    ...ahead.findings,
    ...leftovers,
    ...closed,
    ...resources.unseenResources.map((what) => warning("resources.unknown", "resources", what)),
    ...resources.resourceWarnings.map((what) => warning("resources.caveat", "resources", what)),
    ...(await unpriced(context, proposal, signal)),
    ...(await unpublished(context, seen, signal)),
    ...evenManagers(context, seen),
    ...idleKeys(spec),
    ...access.findings,
    ...revertWarnings([...standing.reverted, ...(older ? [] : standing.lacking)]),
    ...(await unreserved(context, seen, signal)),
    ...(loss ? [warning("data.stranded", "data", loss.message, `afterwards: ${loss.command}`)] : []),
    ...(await strandedAhead(context, proposal, loss?.services ?? [], signal)),
    ...(await supersedes(context, seen, signal)),
  ];
  const ofPorts = seen.machines.flatMap((view) => {
    const ports = engines.readings.get(view.machine?.id ?? "")?.facts.ports;
    const found = portFault(view, takenOn(context, seen, view, ports));
    return found && faults.every(({ subject }) => subject !== view.name) ? found : [];
  });
  const plan = {
    changes: inOrder([
      ...ahead.changes.map(
        (one): Change => (closed.length > 0 && one.action === "firewall" ? { ...one, risk: "cuts-traffic" } : one),
      ),
      ...repairsBeyond(proposal, engines.repairs),
      ...access.changes,
    ]),
    ...(only && { only }),
    ...(blockers.length > 0 && { blockers }),
    ...(engine && { engine }),
    findings: [
      ...withFaults(
        [...findingsOf(spec, observed, refusals), ...warnings, ...engines.problems],
        [...faults, ...ofPorts],
      ),
      ...(hosts?.findings ?? []),
      ...others.map(reportOf),
    ],
    prices,
    ...(images.length > 0 && { images }),
    ...(fallbacks.length > 0 && { fallbacks }),
    swarmError: seen.swarmError,
    swarm: swarmHealth(observed),
    disturbs: disruptionsIn(spec, proposal),
  };
  return { plan, readings: engines.readings };
}

/** The nodes whose host the last command found unfit, as for a taken port. The managers show no symptom of that. */
function unfit({ journal }: ClusterContext, { machines }: Observed): readonly string[] {
  return machines.flatMap(({ name, node }) =>
    node && journal.state.failures.get(name)?.code === "host.unfit" ? name : [],
  );
}

/** The repairs of the selected hosts that no change of the file stands for already. */
function repairsBeyond({ changes, machines }: Proposal, repairs: readonly Change[]): readonly Change[] {
  const keyOf = ({ action, machine }: Change): string => `${action} ${machine}`;
  const [selected, known] = [new Set(machines.map(({ name }) => name)), new Set(changes.map(keyOf))];
  return repairs.filter((repair) => selected.has(repair.machine) && !known.has(keyOf(repair)));
}

/** The diagnosis says why a machine is an orphan, so one finding has its kind and the fault's words. */
function withFaults(findings: readonly Finding[], faults: readonly Finding[]): readonly FindingReport[] {
  const orphans = findings.filter(
    ({ code, subject, byUp }) => code === "machine.orphan" && byUp && faults.some((one) => one.subject === subject),
  );
  const isOrphan = ({ name }: FindingReport): boolean => orphans.some(({ subject }) => subject === name);
  return [
    ...faults.map(reportOf).map((one): FindingReport => (isOrphan(one) ? { ...one, kind: "orphan" } : one)),
    ...findings.filter((one) => !orphans.includes(one)).map(reportOf),
  ];
}

/** The refusals of a plain `up` in this state, without the rest of a plan. */
export async function blockersIn(
  context: ClusterContext,
  seen: Observed,
  approval: Approval,
  signal: AbortSignal,
): Promise<readonly Blocker[]> {
  const proposal = propose(context.spec, { ...seen, settings: await settingsDrift(context, seen) });
  return await blockersOf({ ...proposal, context, approval }, signal);
}

/** Refusals that come from the state of the swarm or of the provider's account are findings as well. */
function asRequirement(spec: ClusterSpec, { code, message, hint = "" }: Blocker): readonly Finding[] {
  if (code === "guard.unseen") return [problem("requirement.unseen-machines", spec.provider, message, hint)];
  const isOfSwarm = code === "spec.invalid" || code === "host.unfit" || code === "guard.quorum";
  const withoutExcerpts = message.replace(/\n .*/g, "").replace(/\n+/g, "; ");
  return isOfSwarm
    ? [problem("requirement.swarm", "swarm", code === "spec.invalid" ? withoutExcerpts : message, hint)]
    : [];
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
    warnings: cuts.map((what): Finding => warning("engines.upgrade-cuts-overlays", "docker", what)),
  };
}

/** The existing hosts that are nodes of the swarm already, but no machines of the cluster yet. */
function unadopted({ machines }: ClusterSpec, observed: Observed): readonly MachineSpec[] {
  const known = new Set(
    observed.machines.flatMap(({ name, machine }) => (machine?.given?.taken === false ? [name] : [])),
  );
  return machines.filter(({ name }) => known.has(name));
}

/** Looks at existing hosts that `up` would adopt, if there are any: most plans have none, and do without the code for it. */
async function probeNew(
  ...[context, desired, signal]: Parameters<typeof probeNewHosts>
): Promise<NewHosts | undefined> {
  if (desired.machines.every(({ host }) => host === undefined)) return undefined;
  const { probeNewHosts } = await import("../../core/hosts/adopt/new-hosts.ts");
  return await probeNewHosts(context, desired, signal);
}

/** Names the billed resources that a plan creates at a provider without a price list, where the plan has no sum to show them in. */
async function unpriced(
  context: ClusterContext,
  { changes }: Proposal,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const created = changes.flatMap(({ resource }) => (resource?.verb === "create" ? resource.kind : []));
  const { provider } = context.spec;
  if (created.length === 0 || (await context.fleet.open(provider)).provider.prices) return [];
  return (await resourcePrices(context, provider, signal))
    .filter(({ name }) => created.includes(name))
    .map(({ name, hourly, currency }) =>
      advice(
        "resources.billed",
        provider,
        `the ${name} is billed by the hour, ${hourly === undefined ? "at a price that the provider does not report" : `at ${amount(hourly)} ${currency}`}`,
      ),
    );
}

async function unpublished(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!context.spec.balancer) return [];
  return await (await import("../doctor/unpublished-ports.ts")).unpublishedPorts(context, observed, signal);
}

/** Names the services whose tasks never wait for room, if the file has extras. */
async function unreserved(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (!context.spec.extras?.length) return [];
  const services = (await (await observedManagers(context, observed, signal))?.services.list(signal)) ?? [];
  const names = services.flatMap(({ name, isReplicated, reserves, maxPerNode, hostPorts }) =>
    isReplicated && reserves.nanoCpus + reserves.memoryBytes + maxPerNode + hostPorts.length === 0 ? name : [],
  );
  if (names.length === 0) return [];
  const what = `these services reserve no CPU or memory, so the watcher never adds machines for them: ${names.join(", ")}`;
  return [
    advice("watcher.no-reservations", "watch", what, `${belt("docker service update --reserve-memory 256m SERVICE")}`),
  ];
}

/** Warns if the watchers follow a file of somebody else, which this one is not based on; or an earlier one; or cannot read this one. */
async function supersedes(
  context: ClusterContext,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const managers = context.spec.watch && (await observedManagers(context, observed, signal));
  if (!managers) return [];
  const { isUnpublished, otherRevision, whyWithheld } = await import("../../core/shared/revision.ts");
  const { outdatedWatchers } = await import("../../core/shared/older-watchers.ts");
  const [other, withheld, isNew, outdated] = await Promise.all([
    otherRevision(context, signal),
    whyWithheld(managers, signal),
    isUnpublished(context, managers, signal),
    outdatedWatchers(context, managers, signal),
  ]);
  const unapplied = "this version of the cluster file has not been applied, so watchers do not follow it yet";
  if (isNew && !other && !withheld)
    return [...outdated, advice("watcher.file-not-applied", "watch", unapplied, belt("up"))];
  const ofOther =
    other &&
    `${other.by} applied a different cluster file at ${other.at}, and your cluster file is not based on that version`;
  const behind = [withheld, ofOther].flatMap((what): Finding[] =>
    what ? [warning("watcher.other-file", "watch", what, belt("up"))] : [],
  );
  return [...outdated, ...behind];
}

/** Warns of services that wait for their data, and could start without it on the machines that a plan creates. */
async function strandedAhead(
  context: ClusterContext,
  { changes, observed }: Proposal,
  halted: readonly string[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const created = namesWith(changes, "create");
  const { nodes = [] } = observed;
  const managers = created.size > 0 && !nodes.every(isOpen) && (await observedManagers(context, observed, signal));
  if (!managers) return [];
  const { nodeToBe, strandedIn, strandedText } = await import("../../core/data/homes.ts");
  const [services, history] = await Promise.all([managers.services.list(signal), managers.tasks.history(signal)]);
  const coming = context.spec.machines
    .filter(isNodeSpec)
    .filter(({ name }) => created.has(name))
    .map((machine) => nodeToBe(machine, nodes));
  return strandedIn({ services, history, nodes }).flatMap((stranded): readonly Finding[] => {
    const { name, constraints, goal } = stranded.service;
    if (goal.awaits || halted.includes(name)) return [];
    const getsData = (machine: string): boolean =>
      stranded.vacant.some((node) => machineNameOf(node) === machine) &&
      keptMounts(stranded.service).every(({ source, device }) =>
        diskMountsOf(context.spec, machine).some((mount) => isBelow(device ?? source, mount)),
      );
    const fitting = coming.filter(
      (node) => isOpen(node) && !getsData(machineNameOf(node)) && constraints.every((one) => fits(one, node)),
    );
    const what = `${name} may start on ${compressNames(fitting.map(machineNameOf))} with empty volumes: ${strandedText(stranded)}`;
    const fix = belt("docker service scale --detach", `${name}=${stranded.placed.length}`);
    return fitting.length > 0 ? [warning("data.stranded", "data", what, fix)] : [];
  });
}

/** Warns of an even number of managers if the file is about to lead to it. */
function evenManagers({ spec }: Pick<ClusterContext, "spec">, { machines, nodes }: Observed): readonly Finding[] {
  const now = nodes?.filter(isMember) ?? machines.filter(({ role, machine }) => role === "manager" && machine);
  return riskOfChange(now.length, spec).map((what) => warning("managers.even", "managers", what));
}
