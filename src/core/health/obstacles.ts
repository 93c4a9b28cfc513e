/** Why tasks do not start, where their own errors do not tell. A deploy, `status`, `doctor` and `ps` all ask here. */

import { z } from "zod";
import type { EngineCalls, Requests } from "../../swarm/api/calls.ts";
import { nanosecondsPerMillisecond } from "../../swarm/api/values.ts";
import type { RawObject, SwarmNode } from "../../swarm/engine.ts";
import { type Platform, platformsText, runningOn } from "../../swarm/image-reference.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { listServices } from "../../swarm/stacks/live.ts";
import { constraintsOf, container, valueAt } from "../../swarm/stacks/spec.ts";
import { addressShortages } from "../../swarm/tasks/addresses.ts";
import { hasEnded, type Obstacle, type TaskDetails } from "../../swarm/tasks/evidence.ts";
import { slotOf } from "../../swarm/tasks/judge.ts";
import { lastLinesOf } from "../../swarm/tasks/last-lines.ts";
import { suits } from "../../swarm/tasks/placement.ts";
import { imagePlatform, nodePlatform, nodePlatforms, platformsIn, rebuildFor } from "../../swarm/tasks/platforms.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { belt } from "../../util/finding.ts";
import { visibleLine } from "../../util/text/visible.ts";
import { type EngineContext, reach } from "../context.ts";
import { movedPath } from "../data/holdings.ts";
import type { Observed } from "../observe/observed.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";

/** How long a task may stay in one state on its node before that is worth a word, in milliseconds. */
const stalledMs = 15_000;
/** A node only takes note of a task in these states. One whose disk was full may never get further by itself. */
const untouched = { states: ["assigned", "accepted"], ms: 60_000 };
/** The leader gives a task its addresses within a moment. */
const unallocatedMs = 5000;
/** How many groups of alike tasks are looked into. */
const mostAsked = 32;

/** A task that is worth a closer look. */
export interface Suspect {
  readonly task: TaskDetails;
  readonly kind: "address" | "platform" | "format" | "moved" | "stalled" | "untouched" | "held" | "unclaimed";
  /** For `held`: the task that it replaces, and for how long that has been stopping. */
  readonly old?: { readonly nodeId: string; readonly ms: number };
}

/** Picks the suspects, those that still wait first. Pure. @param ageMs how long a task has been as it is. */
export function suspectsAmong(tasks: readonly TaskDetails[], ageMs: (task: TaskDetails) => number): readonly Suspect[] {
  const placeOf = (task: TaskDetails): string => `${task.serviceId} ${slotOf(task)}`;
  const stopping = new Map(
    tasks
      .filter((task) => task.isEnding && !hasEnded(task) && !/new|pending/.test(task.state))
      .map((task) => [placeOf(task), { nodeId: task.nodeId, ms: ageMs(task) }]),
  );
  const found = tasks.flatMap((task): Suspect | [] => {
    const { state, desiredState, error } = task;
    if (/missing network attachments/.test(error)) return { task, kind: "address" };
    if (error.includes(movedPath)) return { task, kind: "moved" };
    if (/exec format error|non-zero exit \((?:1|255)\)$/.test(error)) return { task, kind: "format" };
    if (task.isEnding || hasEnded(task) || state === "running") return [];
    if (error.includes("unsupported platform")) return { task, kind: "platform" };
    if (state === "pending" && task.nodeId !== "" && error.includes("not available") && ageMs(task) >= stalledMs)
      return { task, kind: "unclaimed" };
    const old = stopping.get(placeOf(task));
    const isNext = error === "" ? desiredState === "ready" : /port already|insufficient|max replicas/.test(error);
    if (old && isNext && old.ms >= stalledMs) return { task, kind: "held", old };
    if (state === "new") return ageMs(task) >= unallocatedMs ? { task, kind: "address" } : [];
    if (untouched.states.includes(state) && ageMs(task) >= untouched.ms) return { task, kind: "untouched" };
    return state !== "pending" && state !== desiredState && ageMs(task) >= stalledMs ? { task, kind: "stalled" } : [];
  });
  return found.sort((a, b) => Number(hasEnded(a.task)) - Number(hasEnded(b.task)));
}

interface Asking {
  readonly observed: Observed;
  readonly suspects: readonly Suspect[];
  /** A manager's; by default those of the one that has answered. */
  readonly calls?: Requests;
}

/** What holds the suspects up, by task id. What cannot be asked is left out. */
export async function obstaclesOf(
  context: EngineContext,
  { observed, suspects, calls }: Asking,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Obstacle>> {
  const { nodes = [], machines, by } = observed;
  const once = <T>(question: (manager: Requests, signal: AbortSignal) => Promise<T>) => {
    let answer: Promise<T | undefined> | undefined;
    const nodeId = machines.find(({ name }) => name === by)?.node?.id ?? "";
    return () => {
      answer ??= calls
        ? briefly(context, (inner) => question(calls, inner), signal)
        : askNode(context, { observed, nodeId }, question, signal);
      return answer;
    };
  };
  const services = once((manager, inner) => listServices(manager, {}, inner));
  const shortages = once(async (manager, inner) =>
    addressShortages(manager, { services: (await services()) ?? [], nodes }, inner),
  );
  const examine = async ({ task, kind, old }: Suspect): Promise<Obstacle | undefined> => {
    if (kind === "unclaimed") return nodes.some(({ id }) => id === task.nodeId) ? undefined : neverJoined(task);
    const node = nodes.find(({ id, status }) => id === (old ?? task).nodeId && status === "ready");
    const ask: Ask = async (question) =>
      node && (await askNode(context, { observed, nodeId: node.id }, question, signal));
    if (kind === "format" && !(await hasFormatError(task, ask))) return undefined;
    const service = (await services())?.find(({ id }) => id === task.serviceId);
    if (!service) return undefined;
    const { name, spec, previous = {} } = service;
    if (kind === "moved") return movedAway(name, task);
    if (old) return node && notStopped(node, old.ms, [spec, previous]);
    if (kind === "address" || kind === "stalled" || kind === "untouched") {
      const shortage = task.containerId === "" ? (await shortages())?.(task, spec) : undefined;
      if (shortage || !node || kind === "address") return shortage;
      return kind === "untouched" ? notBegun(task, node) : await notStarted(task, { node, spec, ask });
    }
    const eligible = nodePlatforms(nodes.filter((one) => suits({ constraints: constraintsOf(spec) }, one)));
    const own = nodePlatform(nodes.find(({ id }) => id === task.nodeId));
    if (kind === "platform") return unsupported(platformsIn(spec), own ? [own] : eligible);
    return own && unexecutable(await ask((engine, inner) => imagePlatform(engine, task.image, inner)), own, eligible);
  };
  const alike = Map.groupBy(suspects, ({ task, kind, old }) =>
    [kind, task.serviceId, (old ?? task).nodeId, task.state, task.image].join(),
  );
  const found = [...alike.values()].slice(0, mostAsked).map(async (group) => {
    const newest = group.at(-1);
    const one = newest && (await examine(newest));
    if (!one) return [];
    const fix = typeof one.fix === "string" ? visibleLine(one.fix) : one.fix;
    const obstacle = { ...one, why: visibleLine(one.why), fix };
    return group.map(({ task }) => [task.id, obstacle] as const);
  });
  return new Map((await Promise.all(found)).flat());
}

type Question<T> = (calls: EngineCalls, signal: AbortSignal) => Promise<T>;
type Ask = <T>(question: Question<T>) => Promise<T | undefined>;

/** Asks a node's engine; `undefined` if it does not answer soon, or refuses. */
export async function askNode<T>(
  context: EngineContext,
  { observed, nodeId }: { readonly observed: Observed; readonly nodeId: string },
  question: Question<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  const { machine } = observed.machines.find(({ node }) => node?.id === nodeId) ?? {};
  if (!machine) return undefined;
  const ask = async (inner: AbortSignal) =>
    question((await reach(context, machine, inner, readingDeadlineMs)).calls, inner);
  return await briefly(context, ask, signal);
}

/** The answer to a question that a report can do without; `undefined` if it is late, or an error. */
export function briefly<T>(
  { deps }: EngineContext,
  ask: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<T | undefined> {
  const late = { ms: 2 * readingDeadlineMs, what: "no answer" };
  return withDeadline(late, deps.clock, signal, ask).catch(() => void signal.throwIfAborted());
}

/** An image of another platform proves nothing by itself: the node may emulate that. */
async function hasFormatError(task: TaskDetails, ask: Ask): Promise<boolean> {
  if (task.error.includes("exec format error")) return true;
  const [last = ""] = (await ask((calls, signal) => lastLinesOf(calls, task, 1, signal))) ?? [];
  return /\bexec .*exec format error/i.test(last);
}

function unexecutable(image: Platform | undefined, own: Platform, eligible: readonly Platform[]): Obstacle {
  const [node, fix] = [platformsText([own]), rebuildFor([own, ...eligible])];
  if (!image || runningOn(own, [image]))
    return {
      why: `its node (${node}) cannot execute its command, which is built for another architecture, or is a script without a #! line`,
      fix: `Compile the command for ${node}, or begin the script with #!/bin/sh.`,
    };
  const why = `its image is for ${platformsText([image])}, but its node is ${node}`;
  return { why, fix, isLasting: !eligible.some((one) => runningOn(one, [image])) };
}

function unsupported(offered: readonly Platform[], nodes: readonly Platform[]): Obstacle | undefined {
  if (offered.length === 0 || nodes.length === 0 || nodes.some((one) => runningOn(one, offered))) return undefined;
  const why = `its image is for ${platformsText(offered)}, but its nodes are ${platformsText(nodes)}`;
  return { why, fix: rebuildFor(nodes) };
}

/** The service has lost the pin that a move gave it, as by `docker stack deploy` or with an older backup of the swarm. */
function movedAway(service: string, { error }: TaskDetails): Obstacle | undefined {
  const [, to, volume] = new RegExp(`${movedPath}([\\w.-]+):.*?/([^/]+)/_data\\b`).exec(error) ?? [];
  if (!to) return undefined;
  const fix = belt("service pin", service, to).explained("To let the service follow its data: ");
  return { why: `its volume ${volume} was moved to ${to}`, fix };
}

/** Docker gives a global service a task on such a node too. */
function neverJoined({ nodeId }: TaskDetails): Obstacle {
  return {
    why: `a task waits for the node ${nodeId}, which is left from an unfinished join`,
    fix: belt("docker node rm", nodeId).explained(
      "Removing that node fails an update that waits for it, so deploy again afterwards. Unless a machine is joining now: ",
    ),
  };
}

function notBegun({ state }: TaskDetails, node: SwarmNode): Obstacle {
  const name = machineNameOf(node);
  return {
    why: `it is still ${state}: ${name} is ready, but has not started its container`,
    fix: belt("restart --engine", name).explained("If that machine's disk has free space, restart its engine: "),
  };
}

function checkOf(node: SwarmNode): Obstacle["fix"] {
  return belt("doctor").explained(`To check ${machineNameOf(node)}: `);
}

/** The old task keeps its port and its reservation, which the scheduler then blames. */
function notStopped(node: SwarmNode, ms: number, specs: readonly RawObject[]): Obstacle {
  const graceNs = Math.max(...specs.map((spec) => Number(valueAt(spec, ...container, "StopGracePeriod") ?? 1e10)));
  const why = `it waits for the task that it replaces, which ${machineNameOf(node)} has not stopped`;
  return ms > graceNs / nanosecondsPerMillisecond
    ? { why: `${why} within its stop_grace_period`, fix: checkOf(node) }
    : { why: `${why} yet` };
}

/** A task with a health check stays `starting` until that passes. Only its node knows of a check that is in the image. */
export function awaitsHealth({ state, containerId }: TaskDetails, spec: RawObject): boolean {
  const test = valueAt(spec, ...container, "Healthcheck", "Test");
  return state === "starting" && containerId !== "" && Array.isArray(test) && /^CMD/.test(String(test[0]));
}

const runningSchema = z.object({ State: z.object({ Running: z.boolean() }) }).transform(({ State }) => State.Running);

async function notStarted(
  task: TaskDetails,
  { node, spec, ask }: { readonly node: SwarmNode; readonly spec: RawObject; readonly ask: Ask },
): Promise<Obstacle | undefined> {
  // An engine that hangs in the start of a container does not answer about it.
  const runs: Question<boolean> = (calls, signal) =>
    calls
      .get(`/containers/${encodeURIComponent(task.containerId)}/json`, runningSchema, signal)
      .catch(() => !signal.aborted && awaitsHealth(task, spec));
  if (task.state === "starting" && task.containerId !== "" && (await ask(runs))) return undefined;
  const pull = task.state === "preparing" ? ", and may be pulling the image" : "";
  const why = `it is still ${task.state}: ${machineNameOf(node)} is ready, but has not started its container${pull}`;
  return { why, fix: checkOf(node) };
}
