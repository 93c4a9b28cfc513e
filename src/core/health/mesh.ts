import type { Machine } from "../../providers/provider.ts";
import { findIngress, isMeshUsed, localIngress, outsideMesh } from "../../swarm/ingress.ts";
import { mapBounded } from "../../util/async/concurrency.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { poll } from "../../util/async/wait.ts";
import { belt, type Finding, problem, unknown } from "../../util/finding.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { type EngineContext, reach } from "../context.ts";
import { machinesIn, type Observed } from "../observe/observed.ts";
import { readingDeadlineMs } from "../observe/query-swarm.ts";
import type { Session } from "../sessions.ts";

/** How long an engine that has just started may take to join the ingress network, in milliseconds. */
const joinMs = 15_000;
const maxAtOnce = 32;

/** Finds the nodes that are outside of the routing mesh while a service uses it. The managers list them as ready, and no task fails. */
export class MeshCheck {
  readonly #context: EngineContext;
  readonly #observed: Observed;
  readonly #signal: AbortSignal;
  readonly #ingress: Promise<string | undefined>;
  readonly #outside = new Set<string>();
  readonly #unclear = new Set<string>();
  /** One end for all nodes, so that their waits do not add up. */
  #endMs: number | undefined;

  constructor(context: EngineContext, observed: Observed, signal: AbortSignal) {
    this.#context = context;
    this.#observed = observed;
    this.#signal = signal;
    this.#ingress = this.#usedIngress();
    this.#ingress.catch(() => {}); // no node may be asked
  }

  /** Asks a ready node. Rejects only if the signal aborts. */
  async ask(machine: Machine): Promise<void> {
    const { deps } = this.#context;
    try {
      const id = await this.#ingress;
      if (id === undefined || (await this.#hasEndpoint(machine, id))) return;
      this.#endMs ??= deps.clock.elapsed() + joinMs;
      const ms = Math.max(0, this.#endMs - deps.clock.elapsed());
      const wait = { ms, everyMs: 1000, what: `${machine.name} has not joined the ingress network` };
      if (await poll(deps, wait, this.#signal, () => this.#hasEndpoint(machine, id))) return;
      // It may have left the swarm since it was listed, or not have reached a manager yet.
      const { swarm } = await this.#on(machine, ({ engine }, signal) => engine.info(signal));
      (swarm.state === "active" ? this.#outside : this.#unclear).add(machine.name);
    } catch {
      this.#signal.throwIfAborted();
      this.#unclear.add(machine.name);
    }
  }

  /** What was found, except on the machines with one of these faults, which are to be fixed first. */
  findings(faults: readonly Finding[]): readonly Finding[] {
    const faulty = new Set(faults.flatMap(({ machines = [] }) => machines));
    const among = (names: ReadonlySet<string>): readonly string[] =>
      this.#observed.machines.flatMap(({ name }) => (names.has(name) && !faulty.has(name) ? name : []));
    const [outside, unclear] = [among(this.#outside), among(this.#unclear)];
    const missing = outsideMesh(compressNames(outside));
    const unasked = `cannot tell whether the routing mesh includes ${compressNames(unclear)}`;
    const restart = belt("restart --engine", compressNames(outside));
    return [
      ...(outside.length > 0 ? [problem("host.no-mesh", outside, missing, restart)] : []),
      ...(unclear.length > 0
        ? [unknown("host.mesh.unknown", unclear, unasked, belt("status --check --answer-timeout 60s"))]
        : []),
    ];
  }

  /** The id of the ingress network, if a service publishes a port on it. */
  async #usedIngress(): Promise<string | undefined> {
    const manager = machinesIn(this.#observed).get(this.#observed.by ?? "");
    if (!manager) return undefined;
    return await this.#on(manager, async ({ calls }, signal) => {
      const ingress = await findIngress(calls, signal);
      return ingress && (await isMeshUsed(calls, ingress, signal)) ? ingress.id : undefined;
    });
  }

  async #hasEndpoint(machine: Machine, id: string): Promise<boolean> {
    return (await this.#on(machine, ({ calls }, signal) => localIngress(calls, id, signal))).hasEndpoint;
  }

  #on<T>(machine: Machine, question: (session: Session, signal: AbortSignal) => Promise<T>): Promise<T> {
    const { deps, sessions } = this.#context;
    const ms = Math.max(this.#observed.timeoutMs ?? 0, readingDeadlineMs);
    const late = { ms: 2 * ms, what: "no answer", patienceMs: () => sessions.patienceMs([machine]) };
    return withDeadline(late, deps.clock, this.#signal, async (inner) =>
      question(await reach(this.#context, machine, inner, ms), inner),
    );
  }
}

/** {@link MeshCheck} for all ready nodes that have none of these faults. */
export async function meshFindings(
  context: EngineContext,
  observed: Observed,
  faults: readonly Finding[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const check = new MeshCheck(context, observed, signal);
  const ready = observed.machines.flatMap(({ machine, node }) => (node?.status === "ready" && machine) || []);
  await mapBounded(ready, maxAtOnce, (machine) => check.ask(machine));
  signal.throwIfAborted();
  return check.findings(faults);
}
