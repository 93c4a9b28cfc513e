import { type ClusterContext, emit, type LiveCluster, machinesByName, reach } from "../../core/context.ts";
import { meshFindings } from "../../core/health/mesh.ts";
import { probeContainer } from "../../core/hosts/probe-container.ts";
import { judgeServices, readEvidence } from "../../core/observe/judge-services.ts";
import { leaderAmong } from "../../core/observe/leader.ts";
import { observe } from "../../core/observe/observe.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { canLead } from "../../core/run/node-wait.ts";
import type { PhaseResult, RunResults } from "../../core/run/results.ts";
import type { Machine } from "../../providers/provider.ts";
import type { StoredObject } from "../../swarm/engine.ts";
import { isTransient, noManager } from "../../swarm/managers.ts";
import { longestLoop, loopText } from "../../swarm/tasks/crash-loop.ts";
import { isShort, unclearText } from "../../swarm/tasks/judge.ts";
import { BeltError, messageOf } from "../../util/errors.ts";
import { findingLine } from "../../util/finding.ts";
import { unlockManager } from "../membership/unlock-swarm.ts";
import { managerPortError } from "../membership/verify-ports.ts";
import { demotedManagers, desiredManagers, extraManagers, faultsAfter } from "./repair.ts";
import { reuniteOverlays } from "./reunite-overlays.ts";

/** How the end of a recovery is watched. */
export interface Watching {
  /** How long the swarm may take to be complete, in milliseconds. */
  readonly verifyMs: number;
  /** How long it must then stay complete, if anything was changed, in milliseconds. */
  readonly steadyMs: number;
  /** Called once the swarm is complete. Aborting the signal ends the watching, and nothing else. */
  readonly onComplete?: (() => Disposable & { readonly signal: AbortSignal }) | undefined;
}

/** What to watch. */
export interface Watch extends Watching {
  readonly results: RunResults;
  /** Managers that are not expected back. */
  readonly givenUp: ReadonlySet<string>;
  /** The secrets and configs that the swarm had before; absent if nobody knows. */
  readonly kept: readonly StoredObject[] | undefined;
}

const pollMs = 2000;

/**
 * Watches a swarm until it is complete: every manager of the file has a vote and its machine's address, every running machine's node
 * is ready, and every service has its tasks. If anything was changed, it must also stay so for a while. A failure goes to the results.
 * Missing tasks, secrets and configs, nodes outside of the routing mesh, and managers that the file does not have, are only reported:
 * another try would not help.
 */
export async function watchSwarm(context: LiveCluster, watch: Watch, signal: AbortSignal): Promise<void> {
  const [first] = desiredManagers(context.spec, watch.givenUp);
  if (!first) return;
  await watch.results
    .phase(first.name, "verify", () => untilSteady(context, watch, signal))
    .catch(() => signal.throwIfAborted());
}

/** Checks what "ready" does not tell of the manager that the swarm was started from: containers, and overlay networks. A failure goes to the results. */
export async function probeManager(
  context: LiveCluster,
  { machine, results }: { readonly machine: Machine; readonly results: RunResults },
  signal: AbortSignal,
): Promise<void> {
  const probe = async (): Promise<PhaseResult> => {
    const hasRun = await probeContainer((await reach(context, machine, signal)).connection, signal);
    const deaf = await managerPortError(context, machine, signal);
    if (deaf) throw deaf;
    await reuniteOverlays(context, machine, signal);
    return {
      effect: "unchanged",
      detail: hasRun ? "runs containers" : "has no docker command, so no test container was run",
    };
  };
  await results.phase(machine.name, "verify", probe).catch(() => signal.throwIfAborted());
}

async function untilSteady(context: LiveCluster, watch: Watch, signal: AbortSignal): Promise<PhaseResult> {
  const { clock } = context.deps;
  const { changed } = watch.results;
  const end = clock.elapsed() + watch.verifyMs;
  let seen = await untilComplete(context, watch, { end, waitsForTasks: changed }, signal);
  if (changed && watch.steadyMs > 0) seen = await staysComplete(context, watch, seen, signal);
  const ofMesh = seen.observed ? await meshFindings(context, seen.observed, [], signal) : [];
  for (const message of [...seen.notes, ...ofMesh.map(findingLine)]) emit(context, { event: "note", message });
  if (watch.kept) await reportLost(context, watch.kept, signal);
  return { effect: "unchanged", detail: "all nodes are ready" };
}

/** Polls until nothing is wrong. @throws BeltError `swarm.unverified` at the end of the time. */
async function untilComplete(
  context: LiveCluster,
  { givenUp }: Pick<Watch, "givenUp">,
  { end, waitsForTasks }: { readonly end: number; readonly waitsForTasks: boolean },
  signal: AbortSignal,
): Promise<Check> {
  const { clock } = context.deps;
  using waiting = new ShownWait(context);
  for (;;) {
    const seen = await check(context, givenUp, signal);
    const isLate = clock.elapsed() >= end;
    if (seen.faults.length === 0 && (isLate || !waitsForTasks || seen.short.length === 0)) return seen;
    if (isLate) throw unverified(seen.faults.join("; "));
    waiting.show(seen.faults.length > 0 ? `wait: ${seen.faults.join("; ")}` : `wait for the tasks of ${namesOf(seen)}`);
    if (seen.faults.length > 0) await unlockWaiting(context, givenUp, signal);
    await clock.sleep(pollMs, signal);
  }
}

/** Services in a few words. */
function namesOf({ short }: Pick<Check, "short">): string {
  return short.length > 3 ? `${short.length} services` : short.join(", ");
}

/** Watches a complete swarm until nothing has changed for a while, or until the user has seen enough. */
async function staysComplete(context: LiveCluster, watch: Watch, first: Check, outer: AbortSignal): Promise<Check> {
  const { clock } = context.deps;
  using watching = watch.onComplete?.();
  const signal = watching ? AbortSignal.any([outer, watching.signal]) : outer;
  let [seen, since] = [first, clock.elapsed()];
  const end = since + watch.verifyMs + watch.steadyMs;
  try {
    while (clock.elapsed() - since < watch.steadyMs) {
      await clock.sleep(pollMs, signal);
      const next = await untilComplete(context, watch, { end, waitsForTasks: false }, signal);
      if (next.state !== seen.state) since = clock.elapsed();
      if (since + watch.steadyMs > end) throw unverified("the nodes' states keep changing");
      seen = next;
    }
  } catch (error) {
    outer.throwIfAborted();
    if (!watching?.signal.aborted) throw error;
    seen = await untilComplete(context, watch, { end: clock.elapsed(), waitsForTasks: false }, outer);
  }
  return seen;
}

function unverified(message: string): BeltError {
  const hint = "Run the same command again, or look for the cause: belt status";
  return new BeltError("swarm.unverified", message, { hint, retryable: true });
}

/** A lost manager that returns is locked once more, after the leader has told it that it was removed. */
async function unlockWaiting(context: LiveCluster, givenUp: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
  if ((await context.unlockKeys.read()).length === 0) return;
  const managers = runningManagers(context, givenUp, await machinesByName(context, signal));
  await Promise.allSettled(managers.map((machine) => unlockManager(context, machine, signal)));
  signal.throwIfAborted();
}

function runningManagers(
  { spec }: LiveCluster,
  givenUp: ReadonlySet<string>,
  machines: ReadonlyMap<string, Machine>,
): readonly Machine[] {
  const managers = desiredManagers(spec, givenUp).flatMap(({ name }) => machines.get(name) ?? []);
  return managers.filter(({ state }) => state.kind === "running");
}

interface Check {
  /** Absent if no manager answered. */
  readonly observed?: Observed;
  readonly faults: readonly string[];
  /** What another check would not change: services that lack tasks or keep crashing, and managers that differ from the file. */
  readonly notes: readonly string[];
  /** The names of the services whose missing tasks the swarm may still start. */
  readonly short: readonly string[];
  /** The same text as long as nothing changes. */
  readonly state: string;
}

async function check(context: LiveCluster, givenUp: ReadonlySet<string>, signal: AbortSignal): Promise<Check> {
  try {
    const observed = await observe(context, true, signal);
    if (observed.trouble?.kind === "expired")
      throw new BeltError("swarm.half-joined", observed.swarmError ?? "", {
        hint: "To renew the certificate: belt recover",
      });
    const machine = machinesIn(observed).get(observed.by ?? "");
    if (!machine) throw noManager(observed.swarmError ?? "");
    const { engine } = await reach(context, machine, signal);
    const work = { ...(await readEvidence(engine, signal)), machines: () => observed };
    const judged = await judgeServices(context, work, signal);
    const short = judged.filter((one) => isShort(one) && !one.service.goal.awaits);
    const tasks = Map.groupBy(work.tasks, ({ serviceId }) => serviceId);
    const nowMs = observed.leaderNowMs ?? context.deps.clock.now();
    const nodes = (observed.nodes ?? []).map(({ id, status, manager }) => `${id} ${status} ${manager?.reachability}`);
    const faults = faultsAfter(context.spec, observed, givenUp);
    return {
      observed,
      faults: faults.length > 0 ? faults : await cutOff(context, givenUp, observed, signal),
      notes: [
        ...demotedManagers(context.spec, new Map(observed.machines.map((view) => [view.name, view]))),
        ...short.map(({ service, ready, desired }) => `service ${service.name}: ${ready} of ${desired} tasks run`),
        ...judged.flatMap((one) => {
          const loop = isShort(one) ? [] : longestLoop(one, tasks.get(one.service.id) ?? [], work.nodes, nowMs);
          return loop.length > 0 ? loopText(one.service.name, loop) : [];
        }),
        ...judged.flatMap(({ service, unclear }) => (unclear.length > 0 ? unclearText(service.name) : [])),
        ...extraManagers(context.spec, observed).map(
          (name) => `${name} is a manager, but not in the cluster file: see what belt up would do with belt plan`,
        ),
      ],
      short: short.flatMap(({ service, down }) => (down.length > 0 || service.waitsFor ? [] : service.name)),
      state: nodes.toSorted().join("\n"),
    };
  } catch (error) {
    if (signal.aborted || !isTransient(error)) throw error;
    return { faults: [error.message], notes: [], short: [], state: error.message };
  }
}

/** The managers that have no leader by their own report: the list of nodes may still be from before they were off. */
async function cutOff(
  context: LiveCluster,
  givenUp: ReadonlySet<string>,
  observed: Observed,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const workers = new Set(observed.machines.filter(({ node }) => node?.role === "worker").map(({ name }) => name));
  const managers = runningManagers(context, givenUp, machinesIn(observed)).filter(({ name }) => !workers.has(name));
  const hasLeader = await Promise.all(
    managers.map(async (machine) => canLead((await reach(context, machine, signal)).engine, signal)),
  );
  return managers.filter((_, index) => !hasLeader[index]).map(({ name }) => `${name} has not found a leader yet`);
}

/** Shows what a command waits for, for as long as it does. */
class ShownWait implements Disposable {
  readonly #context: Pick<ClusterContext, "deps">;
  #shown: string | undefined;

  constructor(context: Pick<ClusterContext, "deps">) {
    this.#context = context;
  }

  /** Shows this instead of what was shown before. */
  show(work: string | undefined): void {
    if (work === this.#shown) return;
    if (this.#shown !== undefined)
      emit(this.#context, { event: "work-finished", work: this.#shown, effect: "unchanged" });
    if (work !== undefined) emit(this.#context, { event: "work-started", work });
    this.#shown = work;
  }

  [Symbol.dispose](): void {
    this.show(undefined);
  }
}

/** The secrets and configs that a swarm has now. Resolves with `undefined`, and says why, if nobody can tell. */
export async function keptNow(context: LiveCluster, signal: AbortSignal): Promise<readonly StoredObject[] | undefined> {
  try {
    const { managers } = await leaderAmong(context, await machinesByName(context, signal), signal);
    return await managers.swarm.stored(signal);
  } catch (error) {
    signal.throwIfAborted();
    emit(context, { event: "note", message: `secrets and configs could not be compared: ${messageOf(error)}` });
    return undefined;
  }
}

/** Says which secrets and configs a swarm had before and has no more. */
async function reportLost(context: LiveCluster, before: readonly StoredObject[], signal: AbortSignal): Promise<void> {
  if (before.length === 0) return;
  const now = await keptNow(context, signal);
  const ids = new Set(now?.map(({ id }) => id));
  for (const { kind, name, id } of now ? before : [])
    if (!ids.has(id))
      emit(context, { event: "note", message: `the ${kind} ${name} (${id}) is missing from the recovered swarm` });
}
