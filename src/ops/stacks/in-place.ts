import { emit, type LiveCluster } from "../../core/context.ts";
import { openSwarm } from "../../core/observe/open-swarm.ts";
import { conclude } from "../../core/run/outcome.ts";
import { RunResults } from "../../core/run/results.ts";
import type { Outcome } from "../../state/result.ts";
import { runLabel } from "../../swarm/api/goal.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { type LiveService, type LiveStack, listNetworks, listServices } from "../../swarm/stacks/live.ts";
import {
  imageOf,
  isJob,
  isMigration,
  labelOf,
  modeOf,
  nameOf,
  replicasOf,
  stackLabel,
  valueAt,
  withValue,
} from "../../swarm/stacks/spec.ts";
import { refuseHalted } from "../../swarm/tasks/data-spec.ts";
import { forcingSpec, keepingPrevious } from "../../swarm/tasks/temporary-spec.ts";
import { forAll } from "../../util/async/concurrency.ts";
import { poll } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { confirmScaledDown } from "../drain/scaled-down.ts";
import { ofService } from "../drain/service-specs.ts";
import { registryAuthFor } from "../images/login.ts";
import { noSuchName } from "../tasks/select.ts";
import { type Comparing, compareStack } from "./compare/compare.ts";
import { Disks } from "./compare/disks.ts";
import { findingText, refuseFindings } from "./compare/finding.ts";
import { type Awaited, converge, defaultTimeoutMs } from "./converge.ts";
import { differences, fieldChanges } from "./differences.ts";
import type { StackPlan } from "./plan.ts";
import { runMigration } from "./run-migration.ts";
import { nodesRunning, sampler } from "./sample.ts";
import type { ServicesPlan, StackOptions } from "./types.ts";
import { waitingWarnings, waitOf } from "./waiting.ts";

/** A change to running services that needs no Compose files. */
export type InPlace =
  | { readonly kind: "restart"; readonly names: readonly string[] }
  | { readonly kind: "scale"; readonly replicas: Readonly<Record<string, number>> };

type Request = StackOptions & { readonly change: InPlace };

/** A change that the guards have allowed. */
interface Checked extends Comparing {
  /** The named services as they were found, apart from those that are `waiting` for their data. */
  readonly services: readonly LiveService[];
  readonly waiting: readonly LiveService[];
  readonly warnings: readonly string[];
}

/** What {@link changeInPlace} would do. Changes nothing, and throws what that would refuse. */
export async function planInPlace(context: LiveCluster, request: Request, signal: AbortSignal): Promise<ServicesPlan> {
  const { plan, warnings, waiting } = await check(context, request, signal);
  const restarts = request.change.kind === "restart";
  const services = plan.writes.map(({ spec, changed }) => ({
    service: nameOf(spec),
    action: "update" as const,
    restarts,
    fields: restarts ? [] : fieldChanges(changed),
  }));
  const held = waiting.map(({ name }) => ({ service: name, action: "update" as const, restarts, fields: [] }));
  const stopped = restarts && request.allowDataLoss ? [] : waitingWarnings(waiting);
  return { services: [...services, ...held], warnings: [...warnings, ...stopped] };
}

/**
 * Restarts or scales services with the checks of a deploy, and waits as a deploy does. It stores no revision.
 *
 * @throws BeltError `usage.invalid`, `usage.no-such-task` or `guard.data` before anything is done; `stack.failed`, `timeout`.
 */
export async function changeInPlace(
  context: LiveCluster,
  request: Request & Pick<Awaited, "aside"> & { readonly changeWaiting: (checked: Checked) => Promise<void> },
  signal: AbortSignal,
): Promise<Outcome> {
  const { change, onWarning } = request;
  const results = new RunResults(context);
  const checked = await check(context, request, signal);
  const { plan, managers, before, services, warnings } = checked;
  for (const message of warnings) {
    emit(context, { event: "note", message });
    onWarning?.(message);
  }
  if (checked.waiting.length > 0) {
    await request.changeWaiting(checked);
    results.changed = true;
    if (services.length === 0) return conclude(context, results, [], "belt status");
  }
  const restarts = change.kind === "restart";
  const written = new Map(
    plan.writes.map(({ spec }) => {
      const work = restarts ? `Restart ${nameOf(spec)}` : `Scale ${nameOf(spec)} to ${replicasOf(spec)}`;
      return [nameOf(spec), { work, restarts }];
    }),
  );
  const changing = services.filter(({ name }) => written.has(name));
  await forAll(changing, async (service) => {
    emit(context, { event: "work-started", work: written.get(service.name)?.work ?? "" });
    await context.lock.assertHeld();
    await context.journal.around("update", `${ofService}${service.name}`, () =>
      isMigration(service.spec)
        ? runMigration(
            context,
            managers,
            { spec: service.spec, login: registryAuthFor(context.spec, imageOf(service.spec)) },
            signal,
          )
        : write(managers, { service, change }, signal),
    );
  });
  const names = services.map(({ name }) => name);
  if (!restarts) await confirmScaledDown(context, { manager: managers, names }, signal);
  await context.journal.closeOpen(({ on }) => names.some((name) => on === `${ofService}${name}`)); // of interrupted commands
  const counts = changing.map(({ name, spec }) => `${name}=${replicasOf(spec)}`).join(" ");
  const back =
    restarts || counts === "" ? "" : `; the new count stays until then. To undo it: belt service scale ${counts}`;
  const awaited: Awaited = {
    ...request,
    scope: names,
    title: `the ${restarts ? "restart" : "scaling"} of ${names.join(", ")}`,
    managers,
    services: services.map((service) => changedSpec(service, change)),
    written,
    before,
    credentials: [],
    hint: () => `Fix the cause and run the command again${back}. All tasks: belt ps ${names.join(" ")}`,
  };
  const startedMs = context.deps.clock.elapsed();
  await converge(context, awaited, signal);
  if (!restarts) await untilSurplusStopped(context, { ...awaited, startedMs }, signal);
  results.changed ||= written.size > 0;
  return conclude(context, results, [], `belt ps ${names.join(" ")}`);
}

async function check(context: LiveCluster, request: Request, signal: AbortSignal): Promise<Checked> {
  const { change } = request;
  const names = namesIn(change);
  const managers = await openSwarm(context, signal);
  const [all, objects] = await Promise.all([
    listServices(managers.calls, {}, signal),
    listNetworks(managers.calls, signal),
  ]);
  const known = all.map(({ name }) => name);
  const named = names.map((name) => {
    const service = all.find((one) => one.name === name);
    if (!service) throw noSuchName(visibleLine(name), known, "service");
    refuseUnsuited(service, change);
    return service;
  });
  const { services = [], waiting = [] } = Object.groupBy(named, (one) => (waitOf(one) ? "waiting" : "services"));
  const before = await sampler(context, managers, names)(signal, Promise.resolve(services));
  const nodesOf = (name: string) => nodesRunning(before, managers.observed.nodes, name);
  const plan = planOf(context, { change, services, all, objects, nodesOf });
  const comparing = { ...request, plan, managers, before, disks: new Disks(context, managers, signal) };
  const findings = await compareStack(context, comparing, signal);
  refuseFindings(names, findings, request);
  for (const message of plan.desired.services.flatMap((spec) => remarksOn(spec, change)))
    emit(context, { event: "note", message });
  return { ...comparing, services, waiting, warnings: findings.map(findingText) };
}

function refuse(message: string, hint: string): never {
  throw new BeltError("usage.invalid", visibleLine(message), { hint });
}

function namesIn(change: InPlace): readonly string[] {
  const names = change.kind === "restart" ? [...new Set(change.names)] : Object.keys(change.replicas);
  if (names.length === 0) refuse(`the list of services to ${change.kind} is empty`, "Name at least one service.");
  for (const [name, count] of change.kind === "scale" ? Object.entries(change.replicas) : [])
    if (!Number.isSafeInteger(count) || count < 0)
      refuse(`${name} cannot have ${count} replicas`, "Give a whole number, 0 or more.");
  return names;
}

function refuseUnsuited(service: LiveService, { kind }: InPlace): void {
  const { name, spec } = service;
  if (!waitOf(service)) refuseHalted(spec);
  if (labelOf(spec, runLabel) !== undefined)
    refuse(`${name} is the temporary service of a one-off task`, "Run that task again in the way that it was started.");
  if (kind === "restart" && replicasOf(spec) === 0 && !isJob(spec) && !waitOf(service))
    refuse(`${name} is scaled to 0, so it has no task to restart`, `To start it: belt service scale ${name}=1`);
  if (kind === "scale" && isJob(spec))
    refuse(`${name} is a job, and cannot be scaled`, `To run it again: belt service restart ${name}`);
  if (kind === "scale" && modeOf(spec) === "Global")
    refuse(
      `${name} is a global service, and cannot be scaled`,
      "It has one task on each node that meets its constraints. To run it on other nodes, change the constraints.",
    );
}

/** A restart is none of the owner's updates, so a rollback of the service still undoes the last of those. */
function changedSpec(service: LiveService, change: InPlace): RawObject {
  if (change.kind === "restart") return forcingSpec(keepingPrevious(service));
  return withValue(service.spec, ["Mode", "Replicated", "Replicas"], change.replicas[service.name]);
}

/** The change as the checks of a deploy take it. The specs keep belt's temporary constraints, which bind the new tasks too. */
function planOf(
  { spec: cluster }: Pick<LiveCluster, "spec">,
  {
    change,
    services,
    all,
    objects,
    nodesOf,
  }: Pick<Request, "change"> &
    Pick<StackPlan, "nodesOf"> &
    Pick<LiveStack, "objects"> &
    Record<"services" | "all", readonly LiveService[]>,
): StackPlan {
  const writes = services.flatMap((service) => {
    const spec = changedSpec(service, change);
    const changed = differences(service.spec, spec);
    const startsTasks = change.kind === "restart" || Number(replicasOf(spec)) > Number(replicasOf(service.spec));
    return changed.length > 0 ? [{ spec, changed, startsTasks }] : [];
  });
  // An image without a digest may be in no registry, and only on the nodes that it was pushed to.
  const unpinned = writes.filter(({ spec, startsTasks }) => startsTasks && !imageOf(spec).includes("@"));
  const logins = unpinned.flatMap(({ spec }) => {
    const login = registryAuthFor(cluster, imageOf(spec));
    return login ? [[nameOf(spec), login] as const] : [];
  });
  const content = { salt: "", services: writes.map(({ spec }) => spec), networks: [] };
  return {
    isInPlace: true,
    live: {
      name: "",
      services: new Map(services.map((service) => [service.name, { ...service, asDeployed: service.spec }])),
      otherServices: all.filter((one) => !services.includes(one)),
      objects,
      revisions: [],
      content: undefined,
    },
    desired: {
      ...content,
      stored: [],
      logins: new Map(logins),
      pushes: [],
      unpinned: new Map(unpinned.map(({ spec }) => [nameOf(spec), "asked"])),
      credentials: [],
    },
    creates: [],
    writes,
    removes: [],
    keeps: services.map(({ name }) => name).filter((name) => !writes.some(({ spec }) => nameOf(spec) === name)),
    nodesOf,
    content,
  };
}

function remarksOn(spec: RawObject, { kind }: InPlace): readonly string[] {
  const [name, stack] = [nameOf(spec), labelOf(spec, stackLabel)];
  if (isJob(spec)) return [`${name} is a job, so a restart runs it again`];
  if (kind === "restart" || stack === undefined) return [];
  return [
    visibleLine(
      `the next deploy or rollback of ${stack} resets the replicas of ${name}; to keep the new count, write "replicas: ${replicasOf(spec)}" under deploy in its Compose file`,
    ),
  ];
}

/** Changes the latest spec, so that nothing is lost that others have written since the checks. */
async function write(
  managers: Comparing["managers"],
  { service, change }: Pick<Request, "change"> & { readonly service: LiveService },
  signal: AbortSignal,
): Promise<void> {
  const restartsOf = ({ spec }: LiveService): number => Number(valueAt(spec, "TaskTemplate", "ForceUpdate") ?? 0);
  await despiteConflicts(async () => {
    const now = (await listServices(managers.calls, { name: [service.name] }, signal)).find(
      ({ id }) => id === service.id,
    );
    if (!now) return; // the wait reports that
    // An earlier attempt may have arrived although its reply was lost.
    const isDone =
      change.kind === "restart"
        ? restartsOf(now) > restartsOf(service)
        : replicasOf(now.spec) === change.replicas[now.name];
    if (!isDone) await managers.services.replaceSpec(now, changedSpec(now, change), signal);
  });
}

/** Whoever scales a database to 0 goes on to work on its files. A node that is down never reports the end of its tasks. */
async function untilSurplusStopped(
  context: LiveCluster,
  { scope, managers, before, aside, startedMs, timeoutMs = defaultTimeoutMs }: Awaited & { readonly startedMs: number },
  signal: AbortSignal,
): Promise<void> {
  const sample = sampler(context, managers, scope, before.found);
  const ready = new Set(managers.observed.nodes.filter(({ status }) => status === "ready").map(({ id }) => id));
  let stopping: readonly string[] = [];
  const what = (): string => `the surplus tasks of ${stopping.join(", ")} did not stop`;
  const ms = startedMs + timeoutMs - context.deps.clock.elapsed();
  const waiting = poll(context.deps, { ms, everyMs: 500, what }, signal, async () => {
    const { services, tasks } = await sample(signal);
    stopping = services
      .filter(({ id }) =>
        tasks.get(id)?.some((one) => one.isEnding && one.state === "running" && ready.has(one.nodeId)),
      )
      .map(({ name }) => name);
    return stopping.length === 0;
  });
  if (await (aside?.(waiting) ?? waiting)) return;
  throw new BeltError("timeout", `${what()} within ${Math.round(timeoutMs / 1000)} s`, {
    hint: "Docker kills them when their stop_grace_period is over. To wait for that, run the same command again.",
  });
}
