/** Stops the services of volumes, and starts them where the volumes are. */

import { emit, type LiveCluster } from "../../core/context.ts";
import { readEvidence } from "../../core/observe/judge-services.ts";
import type { OpenSwarm } from "../../core/observe/open-swarm.ts";
import type { RawObject, ServiceSpecs, SwarmNode, SwarmTask } from "../../swarm/engine.ts";
import { machineNameOf } from "../../swarm/machine-name.ts";
import { nameOf, replicasOf } from "../../swarm/stacks/spec.ts";
import { haltedSpec, haltOf, namesNode, pinnedSpec, resumedSpec } from "../../swarm/tasks/data-spec.ts";
import { type Judged, judgeAll } from "../../swarm/tasks/judge.ts";
import { isOwnerUpdating, roomOn } from "../../swarm/tasks/moving.ts";
import { fits } from "../../swarm/tasks/placement.ts";
import { hasPlatform, nodePlatform } from "../../swarm/tasks/platforms.ts";
import { isSameSpec } from "../../swarm/tasks/previous-spec.ts";
import { keepingPrevious, releasedSpec } from "../../swarm/tasks/temporary-spec.ts";
import { poll, waitFor } from "../../util/async/wait.ts";
import { BeltError } from "../../util/errors.ts";
import { belt } from "../../util/finding.ts";
import { confirmScaledDown } from "../drain/scaled-down.ts";
import { ofService, rewriteAll, stopwatch } from "../drain/service-specs.ts";
import type { Mounter, Survey } from "./survey.ts";
import type { VolumeHost } from "./volume-host.ts";

/** For how long a new task must keep running, and for how long it may find no room, in milliseconds. */
const [steadyMs, unplacedMs] = [5000, 15_000];
/** After so many failed tasks a service counts as not coming up. It may only have been waiting for another. */
const mostFailures = 3;

/** How long services may take to run again by default, in milliseconds. */
export const usualStartMs = 300_000;

/** Why a service cannot be stopped on one node and started again, if it cannot. */
export function whyUnstoppable(
  { name, service, tasks, good, unclear }: Mounter,
  { node }: VolumeHost,
): string | undefined {
  if (service.isGlobal) return `${name} is a global service`;
  if (!service.isReplicated) return `${name} is a job, which any update runs again`;
  if (service.goal.replicas > 0 && [...good, ...unclear].some(({ state }) => state === "complete"))
    return `${name} has finished, and would run again unless you scale it to 0`;
  if (tasks.some(({ nodeId }) => nodeId !== node?.id))
    return `${name} has tasks on other nodes too, each with a volume of its own`;
  if (service.note === "current" || (isOwnerUpdating(service) && service.update === "running"))
    return `${name} is being updated`;
  return undefined;
}

/** The hint for a refusal that {@link whyUnstoppable} has caused. */
export function unstoppableHint({ name }: Mounter): string {
  return `It must be a replicated service on one node, with no update under way. To see its tasks: ${belt("ps", name)}`;
}

/** Why services cannot run together on a node, if they cannot. Constraints that name their present node do not count. */
export function whyMisfit(
  { services: all }: Pick<Survey, "services">,
  coming: readonly Mounter[],
  node: SwarmNode,
): string | undefined {
  const tasks: { nodeId: string; serviceId: string }[] = all.flatMap((one) => (coming.includes(one) ? [] : one.tasks));
  const services = all.map(({ service }) => service);
  for (const { name, service } of coming) {
    const unmet = service.constraints.find((one) => !namesNode(one) && !fits(one, node));
    if (unmet) return `${machineNameOf(node)} does not meet the constraint ${unmet} of ${name}`;
    if (!hasPlatform(node, service.platforms))
      return `${machineNameOf(node)} is ${nodePlatform(node)?.architecture}, and the image of ${name} is not built for that`;
    if (roomOn(node, service, { services, tasks }) < service.goal.replicas)
      return `${machineNameOf(node)} lacks the free ports, CPU or memory that ${name} asks for`;
    tasks.push(...Array.from({ length: service.goal.replicas }, () => ({ nodeId: node.id, serviceId: service.id })));
  }
  return undefined;
}

/** Services that are stopped and started together, by their names. One that was removed meanwhile is left out. */
export class ServiceGroup {
  readonly #context: LiveCluster;
  readonly #managers: OpenSwarm;
  readonly #names: readonly string[];
  #judged: readonly Judged[] = [];

  constructor(context: LiveCluster, managers: OpenSwarm, names: readonly string[]) {
    [this.#context, this.#managers, this.#names] = [context, managers, names];
  }

  /** Scales them to 0, and waits until the machine itself says that none of them runs with these volumes. */
  async halt(
    host: VolumeHost,
    { volumes, command }: { readonly volumes: readonly string[]; readonly command: string },
    signal: AbortSignal,
  ): Promise<void> {
    const tasks = await this.#managers.tasks.list(host.node?.id, signal);
    await this.scaleDown((spec) => haltedSpec(spec, { command, node: host.node?.hostname ?? host.name }), signal);
    await this.awaitStopped(host, { volumes, tasks }, signal);
  }

  /** The writes of {@link halt}, which need the lock. */
  async scaleDown(halted: (spec: RawObject) => RawObject, signal: AbortSignal): Promise<void> {
    await this.change(halted, signal);
    await confirmScaledDown(this.#context, { manager: this.#managers, names: this.#names }, signal);
  }

  /** The wait of {@link halt}, which needs no lock. `tasks` are those that the node had before. */
  async awaitStopped(
    host: VolumeHost,
    { volumes, tasks }: { readonly volumes: readonly string[]; readonly tasks: readonly SwarmTask[] },
    signal: AbortSignal,
  ): Promise<void> {
    const running = () =>
      host
        .usersOf(volumes)
        .filter(
          ({ isRunning, labels }) => isRunning && this.#names.includes(labels["com.docker.swarm.service.name"] ?? ""),
        );
    const wait = {
      ms: 60_000 + tasks.reduce((most, { stopGraceMs = 0 }) => Math.max(most, stopGraceMs), 0),
      everyMs: 100,
      what: () => `${running()[0]?.name ?? this.#names.join(", ")} on ${host.name} did not stop`,
    };
    await waitFor(this.#context.deps, wait, signal, async (inner) => {
      await host.read(inner);
      if (running().length > 0) return false;
      // A task that was about to start has no container yet.
      const [services, left] = await Promise.all([
        this.#managers.services.list(inner),
        this.#managers.tasks.list(undefined, inner),
        host.read(inner),
      ]);
      const ids = services.flatMap(({ id, name }) => (this.#names.includes(name) ? id : []));
      return running().length === 0 && !left.some(({ serviceId, isEnding }) => ids.includes(serviceId) && !isEnding);
    });
  }

  /** Gives them their replicas back, on this node alone from now on. */
  async startOn({ name, node }: Pick<VolumeHost, "name" | "node">, signal: AbortSignal): Promise<void> {
    const idle = new Set<string>();
    await this.change((spec) => {
      const own = resumedSpec(releasedSpec(spec));
      if (replicasOf(own) === 0) idle.add(nameOf(own));
      return pinnedSpec(own, node?.hostname ?? name);
    }, signal);
    const note = (message: string): void => emit(this.#context, { event: "note", message });
    const starting = this.#names.filter((one) => !idle.has(one));
    if (starting.length > 0) note(`starting ${starting.join(", ")} on ${name}`);
    for (const one of idle)
      note(`${one} stays at 0 replicas. To start it on ${name}: ${belt("service scale", `${one}=1`)}`);
  }

  /**
   * Waits until the services that are `expected` to have run steadily for a few seconds.
   *
   * @returns why one does not; or else since when they all do, by the clock's `elapsed`.
   */
  async judge(expected: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<string | number> {
    const verdict = await this.awaitSteady(expected, timeoutMs, signal);
    await this.settle(signal);
    return verdict;
  }

  /** The wait of {@link judge}, which needs no lock. */
  async awaitSteady(expected: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<string | number> {
    const { deps } = this.#context;
    const lasted = stopwatch(deps);
    let earlier: ReadonlySet<string> | undefined;
    let lacking = "";
    const verdict = await poll(
      deps,
      { ms: timeoutMs + steadyMs, everyMs: 250, what: () => lacking },
      signal,
      async () => {
        this.#judged = judgeAll(await readEvidence(this.#managers, signal));
        const own = this.#judged.filter(({ service }) => expected.includes(service.name));
        if (own.length === 0) return deps.clock.elapsed();
        earlier ??= new Set(own.flatMap(({ failures }) => failures.map(({ id }) => id)));
        lacking = `${expected.join(", ")} must keep running for ${steadyMs / 1000} s`;
        for (const { service, state, failures, reason } of own.filter((one) => one.state !== "done")) {
          lacking = `${service.name} does not run: ${reason}`;
          const hasFailed = failures.filter(({ id }) => !earlier?.has(id)).length >= mostFailures;
          if (hasFailed || lasted(service.id, state === "unplaced" || state === "stuck") >= unplacedMs) return lacking;
        }
        const ranMs = lasted(
          own.flatMap(({ good }) => good.map(({ id }) => id)).join(),
          own.every(({ state }) => state === "done"),
        );
        return ranMs >= steadyMs && deps.clock.elapsed() - ranMs;
      },
    );
    return verdict ?? lacking;
  }

  /** One more write, or Docker's own rollback would stop them again. But the scheduler would forget a task that waits for a node. */
  async settle(signal: AbortSignal): Promise<void> {
    const isSettled = ({ id, previous = {} }: ServiceSpecs) =>
      haltOf(previous) && this.#judged.some(({ service, state }) => service.id === id && state === "done");
    await this.#write((now) => (isSettled(now) ? keepingPrevious(now) : undefined), signal);
    await this.#context.journal.closeOpen(({ on }) => this.#names.some((name) => on === `${ofService}${name}`));
  }

  /** Rewrites their specs, and keeps what `belt rollback` returns to. */
  async change(next: (spec: RawObject) => RawObject, signal: AbortSignal): Promise<void> {
    await this.#write((now) => (isSameSpec(next(now.spec), now.spec) ? undefined : next(keepingPrevious(now))), signal);
  }

  async #write(next: (now: ServiceSpecs) => RawObject | undefined, signal: AbortSignal): Promise<void> {
    if (this.#names.length === 0) return;
    const manager = this.#managers;
    const services = (await manager.services.list(signal)).filter(({ name }) => this.#names.includes(name));
    const skipped = new Set(services.map(({ name }) => name));
    const noting = (now: ServiceSpecs): RawObject | undefined => {
      skipped.delete(now.name);
      return next(now);
    };
    await rewriteAll(this.#context, { manager, services }, noting, signal);
    if (skipped.size > 0)
      throw new BeltError("guard.changed", `${[...skipped].join(", ")} was just updated by someone else`, {
        hint: "Run the same command again.",
      });
  }
}
