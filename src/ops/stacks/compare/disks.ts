import { z } from "zod";
import { answerDeadlineMs, type LiveCluster, reach } from "../../../core/context.ts";
import type { Holding } from "../../../core/data/holdings.ts";
import { dataOn, inspectFiles, maxQueriesAtOnce } from "../../../core/data/local-volumes.ts";
import type { OpenSwarm } from "../../../core/observe/open-swarm.ts";
import type { Session } from "../../../core/sessions.ts";
import type { Machine } from "../../../providers/provider.ts";
import type { EngineContainer, EngineVolume, SwarmNode, SwarmService } from "../../../swarm/engine.ts";
import { machineNameOf } from "../../../swarm/machine-name.ts";
import { Semaphore } from "../../../util/async/concurrency.ts";
import { withDeadline } from "../../../util/async/deadline.ts";
import { messageOf } from "../../../util/errors.ts";
import { belt, type Finding, unknown } from "../../../util/finding.ts";
import { nodeNames } from "./finding.ts";

/** What lies on the nodes. A node is reached only when it is asked; one that cannot be asked answers `undefined`, and is not tried again. */
export class Disks {
  readonly #context: LiveCluster;
  readonly #managers: OpenSwarm;
  readonly #signal: AbortSignal;
  readonly #slots = new Semaphore(maxQueriesAtOnce);
  readonly #volumes = new Map<SwarmNode, Promise<readonly EngineVolume[] | undefined>>();
  readonly #containers = new Map<SwarmNode, Promise<readonly EngineContainer[] | undefined>>();
  /** Why each of them could not be asked. */
  readonly #silent = new Map<SwarmNode, string>();
  #services: Promise<readonly SwarmService[]> | undefined;

  constructor(context: LiveCluster, managers: OpenSwarm, signal: AbortSignal) {
    this.#context = context;
    this.#managers = managers;
    this.#signal = signal;
  }

  /** The volumes that a node's engine lists. */
  volumes(node: SwarmNode): Promise<readonly EngineVolume[] | undefined> {
    const listing =
      this.#volumes.get(node) ??
      this.#ask(node, (machine) => this.#onEngine(machine, ({ engine }, signal) => engine.storage.volumes(signal)));
    this.#volumes.set(node, listing);
    return listing;
  }

  /** A service's running containers on one of these nodes: if possible, on one that is connected already. */
  async someTasks(nodes: readonly SwarmNode[], service: string): Promise<readonly EngineContainer[]> {
    const cost = (node: SwarmNode): number =>
      Number(machineNameOf(node) !== this.#managers.name && !this.#containers.has(node));
    const [node] = nodes.filter(({ status }) => status !== "down").sort((a, b) => cost(a) - cost(b));
    if (!node) return [];
    const listing =
      this.#containers.get(node) ??
      this.#ask(node, (machine) => this.#onEngine(machine, ({ engine }, signal) => engine.storage.containers(signal)));
    this.#containers.set(node, listing);
    return ((await listing) ?? []).filter(
      ({ isRunning, labels }) => isRunning && labels["com.docker.swarm.service.name"] === service,
    );
  }

  /** Those of the paths that a node does not have. */
  async missing(node: SwarmNode, paths: readonly string[]): Promise<readonly string[] | undefined> {
    const binds = paths.map((path): Holding => ({ kind: "bind", name: path, path, fileSystem: "", users: [] }));
    const seen = await this.inspect(node, binds, false);
    return seen?.filter(({ fileSystem }) => fileSystem === "missing").map(({ name }) => name);
  }

  /** What a node's file system tells of these volumes and folders. */
  inspect(node: SwarmNode, holdings: readonly Holding[], measures: boolean): Promise<readonly Holding[] | undefined> {
    return this.#ask(node, async (machine) => {
      const connection = await this.#context.sessions.connect(machine, answerDeadlineMs, this.#signal);
      return await inspectFiles(connection, holdings, measures, this.#signal);
    });
  }

  /** A service's running container on a node, and the paths that it has added to its image. */
  async added(
    node: SwarmNode,
    service: string,
  ): Promise<{ readonly container: string; readonly paths: readonly string[] } | undefined> {
    const changes = z.array(z.object({ Path: z.string(), Kind: z.number() })).nullable();
    const [own] = await this.someTasks([node], service);
    if (!own) return undefined;
    return await this.#ask(
      node,
      (machine) =>
        this.#onEngine(machine, async ({ calls }, signal) => {
          const all = (await calls.get(`/containers/${own.name}/changes`, changes, signal)) ?? [];
          return { container: own.name, paths: all.flatMap(({ Path, Kind }) => (Kind === 1 ? Path : [])) };
        }).catch(() => void this.#signal.throwIfAborted()), // a large container must not end the other questions
    );
  }

  /** Whether a question to a node has gone unanswered. */
  isSilent(node: SwarmNode): boolean {
    return this.#silent.has(node);
  }

  /** Those of a node's volumes and bind mounts that hold data; with their sizes if `measures`. */
  async data(
    node: SwarmNode,
    only: (holding: Holding) => boolean,
    measures = true,
  ): Promise<readonly Holding[] | undefined> {
    this.#services ??= this.#managers.services.list(this.#signal);
    const services = await this.#services;
    return await this.#ask(node, async (machine) => {
      const { data, unknown } = await dataOn(this.#context, { machine, node, services, only, measures }, this.#signal);
      if (unknown === undefined) return data;
      this.#silent.set(node, unknown);
      return undefined;
    });
  }

  /** The nodes that could not be asked so far, as a warning. */
  unknown(): readonly Finding[] {
    const nodes = [...this.#silent.keys()];
    if (nodes.length === 0) return [];
    const why = [...new Set(this.#silent.values())].slice(0, 3).join("; ");
    const found = `the volumes and paths on ${nodeNames(nodes)} could not be read, so they were not checked (${why})`;
    return [unknown("data.unknown", nodeNames(nodes), found, belt("status").explained("To see what is wrong: "))];
  }

  #onEngine<T>(machine: Machine, question: (session: Session, signal: AbortSignal) => Promise<T>): Promise<T> {
    const deadline = { ms: answerDeadlineMs, what: `${machine.name} did not answer` };
    return withDeadline(deadline, this.#context.deps.clock, this.#signal, async (inner) =>
      question(await reach(this.#context, machine, inner), inner),
    );
  }

  async #ask<T>(node: SwarmNode, question: (machine: Machine) => Promise<T>): Promise<T | undefined> {
    const { machine } = this.#managers.observed.machines.find((one) => one.node?.id === node.id) ?? {};
    if (node.status === "down") this.#silent.set(node, `${machineNameOf(node)} is down`);
    else if (!machine) this.#silent.set(node, `${machineNameOf(node)} is not a machine of this cluster`);
    if (!machine || this.#silent.has(node)) return undefined;
    try {
      return await this.#slots.run(this.#signal, () => question(machine));
    } catch (error) {
      this.#signal.throwIfAborted();
      this.#silent.set(node, messageOf(error));
      return undefined;
    }
  }
}

/** Asks all nodes at once, and gives each with its answer. */
export function askEach<T>(
  nodes: readonly SwarmNode[],
  question: (node: SwarmNode) => Promise<T>,
): Promise<readonly { readonly node: SwarmNode; readonly answer: T }[]> {
  return Promise.all(nodes.map(async (node) => ({ node, answer: await question(node) })));
}
