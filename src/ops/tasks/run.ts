import { z } from "zod";
import { emit, type LiveCluster, reach } from "../../core/context.ts";
import { type OpenSwarm, openSwarm } from "../../core/observe/open-swarm.ts";
import type { EngineCalls, Requests } from "../../swarm/api/calls.ts";
import { runLabel } from "../../swarm/api/goal.ts";
import { listTasks, type TaskDetails } from "../../swarm/api/task-details.ts";
import type { SwarmService } from "../../swarm/engine.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { waitFor } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { bootId, isProcessHere, pidNamespace, processHasEnded, processStartTime } from "../../util/process/liveness.ts";
import { randomHex } from "../../util/random.ts";
import { parseJson } from "../../util/text/json.ts";
import { registryAuthFor } from "../images/login.ts";
import { execIn, relay, type TaskCommand, type TaskExecOptions, untilAborted } from "./exec.ts";
import { explainTask } from "./explain.ts";
import { commandOf, keeperShell, withKeeper } from "./run-keeper.ts";
import { nodeForRun } from "./run-node.ts";
import { type RunOverrides, type RunSpec, runSpec } from "./run-spec.ts";
import {
  containerPath,
  hasEnded,
  labelledServices,
  machineOfTask,
  type NamedTask,
  nameTasks,
  noSuchName,
} from "./select.ts";

/**
 * A task that runs once. With an empty `argv`, it runs the service's own command. With `stdin` or `terminal`, the command is not the
 * container's first process, and an image without `/bin/sh` fails with `task.no-shell` before the command starts.
 */
export interface TaskRunOptions extends TaskExecOptions, RunOverrides {
  /** How long the task may take to find a node, get its image and start, in milliseconds; 5 minutes by default. */
  readonly startTimeoutMs?: number | undefined;
}

/** The process that waits for a run. */
const ownerSchema = z.object({
  host: z.string(),
  boot: z.string(),
  pidNamespace: z.string().optional(),
  pid: z.number(),
  startTime: z.string(),
  startTimeoutMs: z.number(),
});
type Owner = z.output<typeof ownerSchema>;

/** How long an owner on another host has to read the output of a task that has ended. */
const abandonedMs = 600_000;
const answerMs = 30_000;

const outOfMemory = { event: "note", message: "The task ran out of memory." } as const;

const containerSchema = z.object({
  State: z.object({ Running: z.boolean(), ExitCode: z.number(), OOMKilled: z.boolean().nullish() }),
});

/** Runs one task like those of a service, in a service of its own that is removed afterwards; resolves with the exit code. */
export async function runTask(
  context: LiveCluster,
  swarm: OpenSwarm,
  options: TaskRunOptions & { readonly service: string },
  signal: AbortSignal,
): Promise<number> {
  const { calls } = swarm;
  const { startTimeoutMs = 300_000 } = options;
  const services = await swarm.services.list(signal);
  const service = services.find(({ name }) => name === options.service);
  const specs = service && (await swarm.services.specs(service.id, signal));
  const names = services.map(({ name }) => name);
  if (!service || !specs) throw noSuchName(options.service, names, "service");
  const owner = await prepareRun(context, calls, startTimeoutMs, signal);
  const name = `belt-run-${service.name.slice(0, 40)}-${randomHex(4)}`;
  const isCopy = options.argv.length === 0 && options.entrypoint === undefined;
  const home = await nodeForRun(context, swarm, { service, spec: specs.spec, services, isCopy }, signal);
  if (home) emit(context, { event: "note", message: home.note });
  const spec = runSpec(specs.spec, { name, owner, home }, options);
  const hasKeeper = options.stdin !== undefined || options.terminal !== undefined;
  const body = hasKeeper ? withKeeper(spec) : spec;
  signal.throwIfAborted();
  // An abort must not cut these calls short: the service could appear after its removal.
  const steady = new AbortController().signal;
  let stopped: (() => Promise<unknown>) | undefined;
  try {
    const own = { ...service, id: await createRun(context, calls, body, steady) };
    const started = await startedTask(context, swarm, { service: own, startTimeoutMs, hasKeeper }, signal);
    const isKnown = swarm.observed.nodes.some((node) => node.id === started.nodeId && node.status === "ready");
    const [task] = nameTasks([started], [own], (isKnown ? swarm : await openSwarm(context, signal)).observed);
    if (!task) throw new BeltError("internal", `${name} has a task of another service`);
    const node = await reach(context, machineOfTask(task), signal);
    const at = containerPath(task);
    const ended = (inner: AbortSignal) =>
      waitFor(
        context.deps,
        { ms: answerMs, what: `the task on ${task.nodeName} did not end` },
        inner,
        async (check) => {
          const { State } = await node.calls.get(`${at}/json`, containerSchema, check);
          return !State.Running && State;
        },
      );
    stopped = () => ended(steady);
    if (hasKeeper) {
      const argv = await commandOf(node.calls, at, spec, signal);
      const code = await execIn(context, { task, session: node }, { ...options, argv }, signal);
      const after = await node.calls.get(`${at}/json`, containerSchema, signal).catch(() => undefined);
      if (after?.State.OOMKilled) emit(context, outOfMemory);
      return code;
    }
    const output = new RunOutput(context, node.calls, task, options);
    const mayLackEnd = await output.read(true, signal);
    const { ExitCode, OOMKilled } = await ended(signal);
    stopped = undefined;
    if (mayLackEnd) await output.read(false, signal);
    if (OOMKilled) emit(context, outOfMemory);
    return ExitCode;
  } finally {
    await removeRun(context, calls, name, steady);
    await stopped?.().catch(() => {}); // its container may be gone, or its node
  }
}

/** Removes what earlier runs have left. Resolves with the label's value that makes this process the owner of a run. */
export async function prepareRun(
  context: LiveCluster,
  calls: Requests,
  startTimeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const { hostname: host, pid } = context.deps;
  const owner = {
    host,
    boot: await bootId(),
    pidNamespace: await pidNamespace(),
    pid,
    startTime: (await processStartTime(pid)) ?? "",
    startTimeoutMs,
  };
  await clearLeftovers(context, calls, owner, signal);
  return JSON.stringify(owner);
}

/** Creates a run's service, with the login for its image. Resolves with its id. */
export async function createRun(
  context: LiveCluster,
  calls: Requests,
  body: RunSpec,
  signal: AbortSignal,
): Promise<string> {
  const login = registryAuthFor(context.spec, body.TaskTemplate.ContainerSpec.Image);
  const headers = login ? { "X-Registry-Auth": login.reveal() } : {};
  const call = { method: "POST", path: "/services/create", body, headers } as const;
  return (await calls.send(call, z.object({ ID: z.string() }), signal)).ID;
}

/** Passes the log of a run on as its output, each byte once however often it is read. */
class RunOutput {
  readonly #context: Pick<LiveCluster, "deps">;
  readonly #calls: EngineCalls;
  readonly #task: NamedTask;
  readonly #command: TaskCommand;
  readonly #passedBytes = { onStdout: 0, onStderr: 0 };

  constructor(context: Pick<LiveCluster, "deps">, calls: EngineCalls, task: NamedTask, command: TaskCommand) {
    this.#context = context;
    this.#calls = calls;
    this.#task = task;
    this.#command = command;
  }

  /** Resolves with whether the end may be missing: Docker Engine 20.10 can close a followed log before its last bytes. */
  async read(follows: boolean, signal: AbortSignal): Promise<boolean> {
    const { nodeName } = this.#task;
    const path = `${containerPath(this.#task)}/logs?stdout=1&stderr=1&follow=${Number(follows)}`;
    const late = { ms: answerMs, what: `${nodeName} did not send the output` };
    const { body, headers } = await withDeadline(late, this.#context.deps.clock, signal, (inner) =>
      this.#calls.open({ method: "GET", path }, inner),
    );
    if (follows) this.#command.onStart?.();
    const output = { argv: [], onStdout: this.#newBytes("onStdout"), onStderr: this.#newBytes("onStderr") };
    const cause = await untilAborted(relay(body, false, output), signal).finally(() => body.destroy());
    signal.throwIfAborted();
    if (cause) throw new BeltError("task.failed", `the connection to ${nodeName} broke during the run`, { cause });
    return headers["api-version"] === "1.41";
  }

  #newBytes(stream: "onStdout" | "onStderr"): (chunk: Buffer) => unknown {
    let readBytes = 0;
    return (chunk) => {
      const fresh = chunk.subarray(this.#passedBytes[stream] - readBytes);
      readBytes += chunk.length;
      this.#passedBytes[stream] += fresh.length;
      return fresh.length > 0 && this.#command[stream]?.(fresh);
    };
  }
}

/** Waits until the task's command has started. @throws BeltError `task.failed`, `task.no-shell`, `timeout` */
export async function startedTask(
  { deps }: Pick<LiveCluster, "deps">,
  { calls, observed }: OpenSwarm,
  { service, startTimeoutMs, hasKeeper }: { service: SwarmService; startTimeoutMs: number; hasKeeper: boolean },
  signal: AbortSignal,
): Promise<TaskDetails> {
  let why = "";
  const what = (): string => `the task of ${service.name}${why && ` (${why})`} did not start`;
  const wait = { ms: startTimeoutMs, everyMs: 200, what, retryIf: (one: unknown) => isBeltError(one) && one.retryable };
  return await waitFor(deps, wait, signal, async (inner) => {
    const [task] = await listTasks(calls, { service: [service.id] }, inner);
    if (!task) return undefined;
    if (["running", "complete"].includes(task.state) || task.error.startsWith("task: non-zero exit")) return task;
    why = explainTask(task, { service, nodes: observed.nodes }) || task.state;
    if (!hasEnded(task)) return undefined;
    if (hasKeeper && task.error.includes(`exec: "${keeperShell}"`)) {
      const message = `the image of ${service.name} has no ${keeperShell}, which belt run needs for input or a terminal`;
      throw new BeltError("task.no-shell", message, {
        hint: `Leave out -i and -t, or run the command in a running task: belt exec ${service.name}`,
      });
    }
    throw new BeltError("task.failed", `the task of ${service.name} did not start: ${why}`, {
      hint: "Fix the cause, then run the same command again.",
    });
  });
}

/** Removes a run's service. A failure is a note: the run's result counts. */
export async function removeRun(
  context: LiveCluster,
  calls: Requests,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  await removeService(calls, name, signal).catch((error: unknown) => {
    const message = `Could not remove the temporary service ${name} (${messageOf(error)}). The next belt run removes it.`;
    emit(context, { event: "note", message });
  });
}

async function removeService(calls: Requests, nameOrId: string, signal: AbortSignal): Promise<void> {
  await calls.delete(`/services/${encodeURIComponent(nameOrId)}`, signal).catch(unlessMissing);
}

function unlessMissing(error: unknown): undefined {
  if (!isBeltError(error, "engine.missing")) throw error;
}

/** Removes the services of runs that nobody waits for any more. */
async function clearLeftovers(
  context: Pick<LiveCluster, "deps">,
  calls: Requests,
  self: Owner,
  signal: AbortSignal,
): Promise<void> {
  for (const { id, name, value } of await labelledServices(calls, runLabel, signal)) {
    const owner = ownerSchema.safeParse(parseJson(value)).data;
    if (!owner) continue;
    const isHere = self.boot !== "" && (await isProcessHere(owner, self.host));
    const tasks = isHere ? [] : await listTasks(calls, { service: [id] }, signal).catch(unlessMissing);
    const isLeft = isHere ? await processHasEnded(owner) : isAbandoned(tasks ?? [], owner, context.deps.clock.now());
    if (!isLeft) continue;
    await removeService(calls, id, signal);
    emit(context, { event: "note", message: `Removed the service ${name}, left over from an interrupted belt run.` });
  }
}

/** Whether a run is over whose owner cannot be asked. One whose task still runs never is. Pure. */
export function isAbandoned(
  tasks: readonly Pick<TaskDetails, "state" | "updatedMs">[],
  { startTimeoutMs }: Pick<Owner, "startTimeoutMs">,
  nowMs: number,
): boolean {
  const isOver = (task: (typeof tasks)[number]): boolean =>
    task.state !== "running" && nowMs - task.updatedMs > abandonedMs + (hasEnded(task) ? 0 : startTimeoutMs);
  return tasks.length > 0 && tasks.every(isOver);
}
