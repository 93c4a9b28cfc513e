import type { LiveCluster } from "../../core/context.ts";
import { maxQueriesAtOnce } from "../../core/data/local-volumes.ts";
import { isSourceOf, mountsOf, type SpecMount } from "../../core/data/mounts.ts";
import { writtenOff } from "../../core/health/written-off.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import { readingDeadlineMs } from "../../core/observe/query-swarm.ts";
import { isPresent, type PresentView, pickViews } from "../../core/plan/pick.ts";
import { mayBeSetUp } from "../../state/attach-machine.ts";
import type { RawObject } from "../../swarm/engine.ts";
import { listServices } from "../../swarm/stacks/live.ts";
import { fitsOn } from "../../swarm/stacks/spec.ts";
import type { TaskDetails } from "../../swarm/tasks/evidence.ts";
import { type Judged, judgeAll } from "../../swarm/tasks/judge.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { nearestName } from "../../util/text/nearest.ts";
import { moveCommand, readVolumeRecord, type VolumeRecord } from "./record.ts";
import { VolumeHost } from "./volume-host.ts";

/** A service, with what it mounts and where it is. */
export interface Mounter extends Judged {
  readonly name: string;
  readonly spec: RawObject;
  readonly mounts: readonly SpecMount[];
  /** Its tasks that are on a node, and are to stay. */
  readonly tasks: readonly TaskDetails[];
  /** The machines that run, and where it ran when the swarm gave their nodes up. */
  readonly writtenOffOn: readonly string[];
}

/** A machine that could not be asked. */
export interface Silent {
  readonly name: string;
  readonly why: string;
}

/** The swarm's services and the machines' volumes at one moment. */
export interface Survey {
  readonly managers: OpenSwarm;
  readonly services: readonly Mounter[];
  readonly record: VolumeRecord;
  readonly hosts: readonly VolumeHost[];
  readonly silent: readonly Silent[];
}

/** Asks a manager and all machines that have an engine. @throws BeltError `swarm.no-leader` */
export async function survey(context: LiveCluster, signal: AbortSignal): Promise<Survey> {
  const managers = await openSwarm(context, signal);
  const { state } = context.journal;
  // Another folder may have set these up.
  const outside = context.spec.machines.filter(
    ({ name, role }) => role === "none" && mayBeSetUp(state, name) && !state.failures.has(name),
  );
  const engines = state.bootstrapped.union(new Set(outside.map(({ name }) => name)));
  const views = managers.observed.machines.filter(isPresent).filter(({ name, node }) => node || engines.has(name));
  const open = (view: PresentView): Promise<VolumeHost> => {
    const ms = (view.node?.status === "down" ? 1 : 5) * readingDeadlineMs;
    const late = {
      ms,
      what: `${view.name} did not answer`,
      patienceMs: () => context.sessions.patienceMs([view.machine]),
    };
    return withDeadline(late, context.deps.clock, signal, (inner) => VolumeHost.open(context, view, inner, ms));
  };
  const [answers, [work, specs, record]] = await Promise.all([
    mapBounded(views, maxQueriesAtOnce, open),
    Promise.all([
      readEvidence(managers, signal),
      listServices(managers.calls, {}, signal),
      readVolumeRecord(managers, signal),
    ]),
  ]);
  signal.throwIfAborted();
  const specOf = new Map(specs.map(({ id, spec }) => [id, spec]));
  const tasksOf = Map.groupBy(work.tasks, ({ serviceId }) => serviceId);
  const services = judgeAll(work).map((judged): Mounter => {
    const { id, name } = judged.service;
    const spec = specOf.get(id) ?? {};
    const tasks = tasksOf.get(id)?.filter(({ isEnding, nodeId }) => !isEnding && nodeId) ?? [];
    const writtenOffOn = [...writtenOff(managers.observed, tasksOf.get(id)).keys()];
    return { ...judged, name, spec, mounts: mountsOf(spec), tasks, writtenOffOn };
  });
  const hosts = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  const silent = answers.flatMap((answer, index) =>
    answer.status === "rejected" ? { name: views[index]?.name ?? "", why: messageOf(answer.reason) } : [],
  );
  // A move whose whole copies have gone with their machines must not stand in the way of a restore.
  const ids = new Set(managers.observed.machines.flatMap(({ machine }) => machine?.id ?? []));
  const moves = record.moves.filter(({ stage, from, to, machineIds }) =>
    (stage === "copying" ? [from] : [from, to]).some((name) => ids.has(machineIds[name] ?? "")),
  );
  return { managers, services, record: { ...record, moves }, hosts, silent };
}

/** The volumes of a machine that must have answered. @throws BeltError `usage.no-such-machine`, `guard.data` */
export function hostOf({ hosts, silent, managers }: Survey, name: string): VolumeHost {
  const host = hosts.find((one) => one.name === name);
  if (host) return host;
  pickViews([name], managers.observed.machines);
  const why = silent.find((one) => one.name === name)?.why ?? "it has no engine";
  throw new BeltError("guard.data", `cannot read the volumes of ${name}: ${why}`, {
    hint: "Start or repair that machine, then run the same command again. See what is wrong: belt status",
  });
}

/** A service's mounts of one of these volumes. */
export function mountsAmong({ mounts }: Mounter, volumes: readonly string[]): readonly SpecMount[] {
  return mounts.filter((mount) => mount.kind === "volume" && volumes.some((name) => isSourceOf(mount, name)));
}

/** The services that use these volumes of a machine: they have a task there, or none anywhere and may get one there. */
export function servicesOn(
  { services }: Pick<Survey, "services">,
  { node }: VolumeHost,
  volumes: readonly string[],
): readonly Mounter[] {
  if (!node) return [];
  const isThere = ({ tasks, spec }: Mounter): boolean =>
    tasks.length > 0 ? tasks.some(({ nodeId }) => nodeId === node.id) : fitsOn(spec, node);
  return services.filter((one) => mountsAmong(one, volumes).length > 0 && isThere(one));
}

/** The volumes of a machine that belong together with one, because a service mounts both. */
export function companionsOf(
  seen: Pick<Survey, "services">,
  host: VolumeHost,
  volume: string,
  among: readonly string[],
): readonly string[] {
  const all = new Set([volume]);
  for (const name of all)
    for (const service of servicesOn(seen, host, [name]))
      for (const other of among) if (mountsAmong(service, [other]).length > 0) all.add(other);
  return [...all];
}

/** The error for a name that no machine has a volume of. */
export function noSuchVolume({ hosts, silent }: Survey, name: string): BeltError {
  const all = hosts.flatMap(({ volumes }) => volumes.map((one) => one.name)).filter((one) => one !== name);
  const near = all.find((one) => one.endsWith(`_${name}`)) ?? nearestName(name, all);
  const [first] = silent;
  if (first)
    return new BeltError(
      "guard.data",
      `the volume ${name} may be on ${compressNames(silent.map((one) => one.name))}, which cannot be asked: ${first.why}`,
      {
        hint: `Start or repair ${first.name}. If it is lost, and the volume has a backup: belt volume restore ${name} --node NODE`,
      },
    );
  const where = hosts.length === 1 ? ` on ${hosts[0]?.name}` : "";
  return new BeltError("usage.invalid", `there is no volume ${name}${where}`, {
    reason: "not-found",
    hint: near === undefined ? "List the volumes: belt volume ls" : `Did you mean ${near}?`,
  });
}

/** @throws BeltError `guard.data` if one of these volumes, or the one that it is a copy of, is being moved. */
export function refuseMoving({ record }: Survey, volumes: readonly string[]): void {
  const originals = volumes.map((name) => name.replace(/\.(?:incoming|old-\w+)$/, ""));
  const move = record.moves.find((one) => one.volumes.some((name) => originals.includes(name)));
  if (move)
    throw new BeltError(
      "guard.data",
      `the move of ${move.volumes.join(", ")} from ${move.from} to ${move.to} has not finished`,
      {
        hint: `Finish it: ${moveCommand(move)}. Or call it off: ${moveCommand({ ...move, to: move.from })}`,
      },
    );
}
