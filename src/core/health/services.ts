import type { SwarmNode } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { longestLoop, loopText } from "../../swarm/tasks/crash-loop.ts";
import type { Ending } from "../../swarm/tasks/endings.ts";
import { hasEnded, type Obstacle, type TaskDetails } from "../../swarm/tasks/evidence.ts";
import { isShort, type Judged, unclearText, whyOverrun } from "../../swarm/tasks/judge.ts";
import { listingTimeMs } from "../../swarm/tasks/listing-time.ts";
import { roomFixFor, whyNoNode } from "../../swarm/tasks/no-node.ts";
import { fits, isOpen } from "../../swarm/tasks/placement.ts";
import { messageOf } from "../../util/errors.ts";
import { belt, type Command, type Finding, problem, unknown, warning } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import type { EngineContext, SwarmContext } from "../context.ts";
import { removeStrayLinks } from "../hosts/engine/stray-links.ts";
import { onMachines } from "../hosts/on-machines.ts";
import { judgeServices } from "../observe/judge-services.ts";
import { machinesIn, type Observed } from "../observe/observed.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";
import { readOnce, sharesReads } from "../observe/shared-reads.ts";
import { probing, whileAlive } from "../observe/while-alive.ts";
import { lostDataLabel } from "../plan/owned-labels.ts";
import { obstaclesOf, suspectsAmong } from "./obstacles.ts";
import { renewedHistory } from "./renewed-history.ts";

/** The swarm's services, and the tasks that they were judged by. */
export interface ServicesStatus {
  readonly judged: readonly Judged[];
  /** By service id, the oldest first. */
  readonly tasks: ReadonlyMap<string, readonly TaskDetails[]>;
  /** Why the manager that listed the nodes did not list the services. */
  readonly error?: string;
}

/** What a caller that polls has learned of the services, and so is not asked again. */
export interface KnownServices {
  /** See {@link judgeServices}. */
  readonly endings?: Map<string, Ending>;
  readonly earlier?: ServicesStatus | undefined;
}

/** Reads and judges the services; there are none if no manager has answered. */
export async function servicesStatus(
  context: EngineContext,
  observed: Observed,
  signal: AbortSignal,
  { endings: found = new Map(), earlier }: KnownServices = {},
): Promise<ServicesStatus> {
  const { deps, sessions } = context;
  const { timeoutMs = readingDeadlineMs, by = "", nodes = [] } = observed;
  const manager = machinesIn(observed).get(by);
  if (!manager) return { judged: [], tasks: new Map() };
  let count = 0;
  try {
    const late = {
      ms: readingDeadlineMs,
      what: `${by} did not list the services`,
      patienceMs: () => Math.max(readingDeadlineMs, timeoutMs, sessions.patienceMs([manager])) + listingTimeMs(count),
      probe: async (inner: AbortSignal) => (await sessions.open(manager, timeoutMs, inner)).engine.swarm.inspect(inner),
    };
    // A report shows no notes, only the machines that it waits for.
    const waiting = { machine: manager.name, owes: "list the services", until: deps.clock.now() + probing.ms };
    const emit = () => deps.emit({ event: "waiting", at: deps.clock.now(), ...waiting });
    const waiter = sharesReads(observed) ? { clock: deps.clock, emit } : deps;
    const [services, tasks] = await whileAlive(waiter, late, signal, async (inner) => {
      const { engine } = await sessions.open(manager, timeoutMs, inner);
      const listing = readOnce(observed, "services", () => engine.services.list(inner)).then((listed) => {
        count = listed.reduce((sum, { desired }) => sum + desired, 0);
        return listed;
      });
      return await Promise.all([listing, renewedHistory(engine.tasks, { listing, earlier }, inner)]);
    });
    const judged = await judgeServices(context, { services, tasks, nodes, found, machines: () => observed }, signal);
    return { judged, tasks: Map.groupBy(tasks, ({ serviceId }) => serviceId) };
  } catch (error) {
    signal.throwIfAborted();
    return { judged: [], tasks: new Map(), error: messageOf(error) };
  }
}

/** What is wrong with the services. Only a crash loop, or a task that does not start, takes more requests. */
export async function serviceFindings(
  context: SwarmContext,
  { observed, services: { judged, tasks, error } }: { readonly observed: Observed; readonly services: ServicesStatus },
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  if (error !== undefined)
    return [unknown("services.unknown", "services", `the state of the services is unknown: ${error}`, belt("status"))];
  const nowMs = observed.leaderNowMs ?? context.deps.clock.now();
  const unwell = judged.filter(({ state, service }) => state !== "done" && !service.goal.haltedBy);
  const obstacles =
    unwell.length > 0 ? await obstaclesByService(context, { observed, unwell, tasks, nowMs }, signal) : undefined;
  const findingsFor = (one: Judged) => findingsOf(one, observed, obstacles?.get(one.service.id));
  const loops = judged.map((one) => longestLoop(one, tasks.get(one.service.id) ?? [], observed.nodes ?? [], nowMs));
  if (loops.every(({ length }) => length === 0)) return judged.flatMap(findingsFor);
  const changeBefore = await (await import("./last-change.ts")).lastChanges(context, observed, signal);
  return judged.flatMap((one, index) => {
    const [{ name }, loop = [], found] = [one.service, loops[index], findingsFor(one)];
    if (!loop[0] || found[0]?.cause) return found;
    const change = changeBefore(name, loop[0]);
    const since = change === undefined ? "" : `; belt's last change before that: ${visibleLine(change)}`;
    if (found[0]) return { ...found[0], message: `${found[0].message}; it is in a crash loop${since}` };
    const message = loopText(name, loop) + since;
    // The same fix as while it is down, by which a watcher knows its alert.
    return warning("services.crash-loop", name, message, belt("docker service ps --no-trunc", name));
  });
}

/** The first obstacle of each service, by its id. */
async function obstaclesByService(
  context: EngineContext,
  {
    observed,
    unwell,
    tasks,
    nowMs,
  }: Pick<ServicesStatus, "tasks"> & {
    readonly observed: Observed;
    readonly unwell: readonly Judged[];
    readonly nowMs: number;
  },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Obstacle>> {
  const current = unwell.flatMap((one) =>
    (tasks.get(one.service.id) ?? []).filter(
      (task) => !hasEnded(task) || (isShort(one) && task === one.culprit && task.error === one.reason),
    ),
  );
  const suspects = suspectsAmong(current, ({ updatedMs }) => nowMs - updatedMs);
  const found = await obstaclesOf(context, { observed, suspects }, signal);
  return new Map(
    suspects.toReversed().flatMap(({ task }) => {
      const obstacle = found.get(task.id);
      return obstacle?.fix ? [[task.serviceId, obstacle] as const] : [];
    }),
  );
}

/** A task that waits for the one before it gets that one's room. */
function lackOfRoom({ state, culprit, service }: Judged, nodes: readonly SwarmNode[]): Obstacle | undefined {
  if (state !== "unplaced" || !culprit || culprit.desiredState === "ready") return undefined;
  // The scheduler also counts full nodes that the constraints exclude.
  if (!nodes.some((node) => isOpen(node) && service.constraints.every((one) => fits(one, node)))) return undefined;
  const fix = roomFixFor(culprit.error);
  return fix ? { why: visibleLine(`no node fits: ${whyNoNode(culprit.error, service, nodes)}`), fix } : undefined;
}

const vxlanExists = "error creating vxlan interface: file exists";

function findingsOf(
  judged: Judged,
  { nodes = [] }: Observed,
  obstacle = lackOfRoom(judged, nodes),
): readonly Finding[] {
  const { service, ready, desired, reason, unclear, down, culprit } = judged;
  const { name } = service;
  const details = belt("docker service ps --no-trunc", name);
  if (judged.state === "overrun") {
    const fix = belt("docker service rm", name);
    return [problem("services.overrun", name, visibleLine(`service ${name}: ${whyOverrun}`), fix)];
  }
  if (obstacle) {
    const { why: cause, fix: advice } = obstacle;
    const fix = typeof advice === "string" ? details.explained(`${advice} To see its tasks: `) : advice;
    const found = isShort(judged)
      ? problem("services.short", name, `service ${visibleLine(name)} runs ${ready} of ${desired} tasks: ${cause}`, fix)
      : warning("services.stalled", name, `a new task of service ${visibleLine(name)} is waiting: ${cause}`, fix);
    return [{ ...found, cause }];
  }
  if (!isShort(judged))
    return unclear.length > 0 ? [unknown("services.unclear", name, visibleLine(unclearText(name)), details)] : [];
  const what = visibleLine(`service ${name} runs ${ready} of ${desired} tasks: ${reason}`);
  if (judged.isOverlooked) return [problem("services.not-scheduled", name, what, belt("service restart", name))];
  const stale = nodes.find(({ id }) => id === culprit?.nodeId && culprit.error.includes(vxlanExists));
  if (stale) {
    const fix = onMachines([machineNameOf(stale)], "sh", "-c", removeStrayLinks);
    return [
      problem("services.short", name, what, fix.explained("If Docker has left an overlay's link behind, remove it: ")),
    ];
  }
  const { pinnedTo, haltedBy } = service.goal;
  if (haltedBy) return [problem("services.short", name, what, details)]; // its reason names the command that starts it
  const homes = nodes.filter(({ hostname }) => hostname === pinnedTo);
  if (pinnedTo && !homes.some(isOpen)) return [awayFromHome(name, what, homes.at(-1) ?? pinnedTo)];
  // A task that failed would fail again; one that was only stopped needs no more than a start.
  const isStopped = down.length > 0 && down.every(({ error }) => error === "");
  const mayLeaveData = service.constraints.length === 0 && service.mounts?.some(({ type }) => type === "volume");
  const start = belt("docker service update --force --detach", name);
  return [problem("services.short", name, what, isStopped && !mayLeaveData ? start : details)];
}

/** The stack's files do not show a pin, so Docker's words about constraints would explain nothing. */
function awayFromHome(service: string, what: string, home: SwarmNode | string): Finding {
  const name = typeof home === "string" ? visibleLine(home) : machineNameOf(home);
  const short = (state: string, fix: Command): Finding =>
    problem("services.short", service, `${what}; it is pinned to its data on ${name}, which ${state}`, fix);
  if (typeof home === "string")
    return short(
      "has left the swarm",
      belt("volume backups").explained(
        "Restore that data on another node, or start without it (see belt service pin --help). To find a backup: ",
      ),
    );
  if (home.labels[lostDataLabel] !== undefined)
    return short("has lost that data", belt("volume backups").explained("To find a backup: "));
  return home.status === "ready"
    ? short("takes no tasks", belt("swarm activate", name))
    : short("is down", belt("doctor"));
}
