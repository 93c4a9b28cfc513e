/** Services that wait for their data after the loss of the swarm or of a machine. Their halts say what they lack, and nothing else records it. */

import { emit, type LiveCluster } from "../../../core/context.ts";
import { isSourceOf } from "../../../core/data/mounts.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import type { RawObject } from "../../../swarm/engine.ts";
import { hostNameOf } from "../../../swarm/machine-name.ts";
import { type LiveService, listServices } from "../../../swarm/stacks/live.ts";
import { isJob, labelOf, modeOf, nameOf, stackLabel, withValue } from "../../../swarm/stacks/spec.ts";
import { haltedSpec, haltOf, type LackedData, pinnedSpec, resumedSpec } from "../../../swarm/tasks/data-spec.ts";
import { releasedSpec } from "../../../swarm/tasks/temporary-spec.ts";
import { BeltError } from "../../../util/errors.ts";
import { belt } from "../../../util/finding.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import type { InPlace } from "../../stacks/in-place.ts";
import type { StackOptions } from "../../stacks/types.ts";
import { waitingWarnings } from "../../stacks/waiting.ts";
import { ServiceGroup } from "../services.ts";

/** How long services that were started are watched, in milliseconds. */
const watchMs = 30_000;

/** What has become of the services that waited. */
export interface Waiting {
  readonly started: readonly string[];
  readonly waiting: readonly string[];
  /** The command that restores what is still missing. */
  readonly next: string | undefined;
  /** Why a service that was started does not run yet. */
  readonly failure?: string | undefined;
}

/** What has changed for the services that wait. */
export interface Arrivals {
  /** The data that is whole and in place now, by the names of its backups and machines. */
  readonly restored: readonly {
    readonly name: string;
    readonly node: string;
    readonly backup?: { readonly node: string };
  }[];
  /** By service: what it lacks, in place of what its halt says. */
  readonly lacks?: ReadonlyMap<string, readonly LackedData[]>;
  /** The services whose stacks start without their data. */
  readonly givenUp?: readonly string[];
}

/** What a service waits with: its stack, or else itself alone. */
export function unitOf(spec: RawObject): string {
  return labelOf(spec, stackLabel) ?? `service ${nameOf(spec)}`;
}

/** The command that restores this data. `--mounted` would also replace data that is in use, so it needs `isAll`. */
export function restoreCommand(lacks: readonly LackedData[], isAll: boolean): string {
  if (isAll) return String(belt("volume restore --mounted --replace"));
  return String(belt("volume restore", ...[...new Set(lacks.map(({ name }) => name))].sort(), "--replace"));
}

/** The command with which services that lack data go on. What has no backup is given up last, since that starts whole stacks. */
export function nextCommand(
  services: readonly { readonly name: string; readonly lacks: readonly LackedData[] }[],
  isAll: boolean,
): string | undefined {
  const stored = services.flatMap(({ lacks }) => lacks.filter(({ hasNoBackup }) => !hasNoBackup));
  if (stored.length > 0) return restoreCommand(stored, isAll);
  const names = services.flatMap(({ name, lacks }) => (lacks.length > 0 ? name : [])).sort();
  return names.length > 0 ? String(belt("service restart", ...names, "--allow-data-loss")) : undefined;
}

/** Starts each stack whose data is complete now, and says what the others still wait for. */
export async function startWaiting(
  context: LiveCluster,
  managers: OpenSwarm,
  { restored, lacks: revised, givenUp = [] }: Arrivals,
  signal: AbortSignal,
): Promise<Waiting> {
  const all = (await listServices(managers.calls, {}, signal)).map(({ name, spec, oneShot }) => ({
    name,
    spec,
    unit: unitOf(spec),
    halt: haltOf(oneShot ?? spec),
  }));
  const abandoned = all.flatMap(({ name, unit }) => (givenUp.includes(name) ? unit : []));
  const waiters = all.flatMap(({ halt, ...one }) => {
    if (!halt?.lacks) return [];
    const before = abandoned.includes(one.unit) ? [] : (revised?.get(one.name) ?? halt.lacks);
    const isOnOneNode = halt.node !== "";
    const arrivalOf = ({ name: source, machine }: LackedData) =>
      restored.find(
        ({ name, node, backup }) =>
          isSourceOf({ source }, name) && (isOnOneNode || machine === node || machine === backup?.node),
      );
    const home = isOnOneNode ? before.map(arrivalOf).find(Boolean)?.node : undefined;
    return { ...one, halt, home, lacks: before.filter((data) => !arrivalOf(data)) };
  });
  if (waiters.length === 0) return { started: [], waiting: [], next: undefined };
  // An interrupted restore of a volume has a halt of its own.
  const halfway = all.filter(
    ({ halt, unit }) => halt?.command.includes(" restore ") && !halt.lacks && !abandoned.includes(unit),
  );
  const stopped = waiters.filter(({ halt, lacks }) => lacks.length > 0 && !halt.avoids);
  const blocked = new Set([...halfway, ...stopped].map(({ unit }) => unit));
  const stays = ({ unit, lacks }: (typeof waiters)[number]): boolean => lacks.length > 0 || blocked.has(unit);
  const isAll =
    restored.length === 0 &&
    waiters.every(({ halt, unit }) => blocked.has(unit) && halt.command === restoreCommand([], true));
  const next = nextCommand(waiters, isAll) ?? halfway[0]?.halt?.command;
  const names = (some: typeof waiters): readonly string[] => some.map(({ name }) => name).sort();
  const groupOf = (some: typeof waiters): ServiceGroup => new ServiceGroup(context, managers, names(some));
  const { staying = [], starting = [] } = Object.groupBy(waiters, (one) => (stays(one) ? "staying" : "starting"));
  // All halts are corrected before anything starts: after an interruption, none may advise replacing data that is in use.
  await groupOf(waiters).change((spec) => {
    const one = waiters.find(({ name }) => name === nameOf(spec));
    if (!one || !haltOf(spec)) return spec;
    const { name, halt, home, lacks } = one;
    const command = stays(one) && next ? next : String(belt("service restart", name));
    const own = resumedSpec(spec);
    const isPinned = home !== undefined && !modeOf(spec).startsWith("Global");
    const placed = isPinned ? pinnedSpec(releasedSpec(own), hostNameOf(home, managers.observed.nodes)) : own;
    return haltedSpec(placed, { ...halt, command, lacks });
  }, signal);
  const note = (message: string): void => emit(context, { event: "note", message });
  // A job may get only one try, so it comes after the servers.
  const { jobs = [], servers = [] } = Object.groupBy(starting, ({ spec }) => (isJob(spec) ? "jobs" : "servers"));
  if (starting.length > 0) note(`starting ${names(starting).join(", ")}`);
  await groupOf(servers).change(resumedSpec, signal);
  const verdict = await groupOf(servers).judge(names(servers), watchMs, signal);
  const failure = typeof verdict === "string" ? verdict : undefined;
  if (failure) note(failure);
  await groupOf(jobs).change(resumedSpec, signal);
  const titles = staying.map(({ name, halt, lacks }) =>
    halt.avoids ? `${name} on ${compressNames(lacks.map(({ machine }) => machine)) || "some nodes"}` : name,
  );
  if (staying.length > 0) note(`stopped until their data is back: ${titles.sort().join(", ")}. To go on: ${next}`);
  return { started: names(starting), waiting: names(staying), next: staying.length > 0 ? next : undefined, failure };
}

/** Scales services that wait. A restart that allows the loss of data starts their stacks without it. */
export async function changeWaiting(
  context: LiveCluster,
  { managers, waiting }: { readonly managers: OpenSwarm; readonly waiting: readonly LiveService[] },
  { change, allowDataLoss, onWarning }: StackOptions & { readonly change: InPlace },
  signal: AbortSignal,
): Promise<void> {
  const names = waiting.map(({ name }) => name);
  let staying = waiting;
  if (change.kind === "scale") {
    await new ServiceGroup(context, managers, names).change((spec) => {
      const halt = haltOf(spec);
      const scaled = withValue(resumedSpec(spec), ["Mode", "Replicated", "Replicas"], change.replicas[nameOf(spec)]);
      return halt ? haltedSpec(scaled, halt) : scaled;
    }, signal);
  } else {
    const arrivals = { restored: [], givenUp: allowDataLoss ? names : [] };
    const { started, failure } = await startWaiting(context, managers, arrivals, signal);
    if (failure) throw new BeltError("stack.failed", failure, { hint: `All tasks: ${belt("ps", ...started)}` });
    staying = waiting.filter(({ name }) => !started.includes(name));
  }
  for (const message of waitingWarnings(staying)) {
    emit(context, { event: "note", message });
    onWarning?.(message);
  }
}
