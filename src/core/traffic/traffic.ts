import type { Machine } from "../../providers/provider.ts";
import type { AwayReason } from "../../state/journal/records.ts";
import type { ManagerApi } from "../../swarm/engine.ts";
import { forAll, Mutex, mapBounded } from "../../util/async/concurrency.ts";
import { poll, withProgress } from "../../util/async/wait.ts";
import { BeltError, isBeltError, messageOf } from "../../util/errors.ts";
import { findingLine } from "../../util/finding.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { compressNames } from "../../util/ranges/ranges.ts";
import { emit, machinesByName } from "../context.ts";
import { proxyFinding } from "../health/proxies.ts";
import { queryOwnNode } from "../observe/identity.ts";
import { managersVia } from "../observe/managers.ts";
import { observedFrom } from "../observe/observe.ts";
import type { MachineView, Observed } from "../observe/observed.ts";
import { querySwarm, readingDeadlineMs } from "../observe/query-swarm.ts";
import { isPresent, type PresentView } from "../plan/pick.ts";
import { findBalancer } from "../resources/balancer.ts";
import type { ProxyStatus } from "../resources/haproxy/survey.ts";
import { followMachines } from "../resources/keep.ts";
import { type ResourceContext, type Standing, standingIn } from "../resources/scope.ts";
import { runTrafficHook } from "./hooks.ts";
import { hasReturned, isInRecords, isTarget, portsText, watchedStanding } from "./in-service.ts";
import { checksMs, type Placed, Targets } from "./targets.ts";

/** How long a target may take to become healthy: its node may have to pull images first. */
const healthyMs = 300_000;
/** How long a node that is back may take to report to the managers. */
const readyMs = 90_000;
/** The longest wait for resolvers to forget an address, whatever `dns.ttl` is. */
const longestTtlMs = 300_000;
const hooksAtOnce = 8;

/** The commands that are the way out of a failure, so that neither a hook nor the balancer may stop them. */
const repairs: ReadonlySet<string> = new Set(["recover", "restore", "rollout undo"]);

/** Machines that are about to leave service. */
export interface Leaving {
  /** The machines, or their nodes. */
  readonly of: readonly { readonly id: string }[];
  readonly reason: Exclude<AwayReason, "join" | "start">;
  /** Whether to go on if a hook, the balancer or the DNS service fails. */
  readonly force?: boolean;
  /** Whether their tasks start elsewhere next. The last healthy targets then serve on, until a call without this. */
  readonly movesTasks?: boolean;
}

/** The cluster at one moment, and the manager that answered. */
interface Seen extends Pick<Observed, "machines" | "nodes"> {
  readonly manager: ManagerApi | undefined;
}

/** Why machines did not come back well, by name. */
type Errors = ReadonlyMap<string, BeltError>;

interface Admission {
  /** The machines, by name, that get longer to become healthy, and whose errors are returned. Those of others get a note. */
  readonly required?: readonly string[];
  /** The machines that are about to leave. */
  readonly except?: readonly Machine[];
}

/** A machine that this command keeps out of service. */
interface Absence {
  readonly view: PresentView;
  /** Whether a failure of the balancer or the DNS service only gets a note. */
  readonly isLenient: boolean;
  /** `announced` until it is drained; `kept` if it stays a target, because it is the last one. */
  stage: "announced" | "kept" | "out";
  /** The ports on which it was healthy. */
  ports: readonly number[];
}

/**
 * Takes machines out of the balancer and the DNS records before their tasks stop, and puts them back when they serve again, with the
 * user's hooks around that. Only one command's absences are in memory: everything else is read from the swarm and the balancer, so
 * the next command puts back what a killed one left out.
 */
export class Traffic {
  readonly #context: ResourceContext;
  readonly #command: string;
  readonly #turns = new Mutex();
  /** The machines that are kept out, by id, as in the next four. */
  readonly #absent = new Map<string, Absence>();
  /** Those that may come back, and have yet to. */
  readonly #released = new Map<string, Absence>();
  readonly #removed = new Set<string>();
  /** Machines that did not come back well: this command does not wait for them again. */
  readonly #failed = new Set<string>();
  /** The names of the balancer's own machines that this command has taken out. */
  readonly #takenProxies = new Set<string>();
  /** Machines that are not new, if `hooks.afterReturn` needs to know. */
  #known: Set<string> | undefined;

  constructor(context: ResourceContext, command: string) {
    this.#context = context;
    this.#command = command;
  }

  /** Notes which machines are out of service already, or yet to be made: `hooks.afterReturn` is due for those that the command brings in. */
  async begin(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { spec, journal } = this.#context;
    if (spec.hooks?.afterReturn === undefined) return;
    const { machines, nodes } = await this.#look(signal, readingDeadlineMs);
    this.#known = new Set(machines.flatMap(({ machine }) => machine?.id ?? []));
    const isSure = nodes !== undefined || journal.state.swarmId === undefined;
    const away = new Map(names.map((name): [string, AwayReason | undefined] => [name, "join"]));
    for (const view of machines) {
      const isOff = view.machine?.state.kind === "stopped";
      const isAway = !hasReturned(spec, view, "start") && (isSure || view.machine?.state.kind !== "running");
      away.set(view.name, !isAway ? undefined : isOff || view.node ? "start" : "join");
    }
    const due = [...away].filter(([name, reason]) => reason && !journal.state.away.has(name));
    await Promise.all(due.map(([name, reason]) => this.#markAway(name, reason)));
  }

  /**
   * Runs `hooks.beforeDrain`, stops new connections to these machines, and waits for the open ones. Does nothing for those that are
   * out already. They stay out until {@link putBack} or {@link end}.
   *
   * @throws BeltError `hook.failed`; `provider.unavailable` if the balancer or the DNS service fails. No task was stopped then.
   */
  async takeOut(leaving: Leaving, signal: AbortSignal): Promise<void> {
    await this.#turns.run(async () => {
      const out = [...this.#absent.values()].flatMap(({ view, stage }) => (stage === "announced" ? [] : idsOf(view)));
      const ids = new Set(leaving.of.map(({ id }) => id)).difference(new Set(out));
      if (ids.size === 0) return;
      const seen = await this.#look(signal, repairs.has(this.#command) ? readingDeadlineMs : undefined);
      const views = seen.machines.filter(isPresent).filter((view) => idsOf(view).some((id) => ids.has(id)));
      const isConcerned = views.some((view) => this.#concerns(view));
      const fresh = views.map(machineOf).filter(({ id }) => !this.#absent.has(id));
      // Those that stand in come first. If that fails, the drain finds out whether it matters.
      if (fresh.length > 0 && (isConcerned || this.hasAbsences))
        await this.#admit(seen, { except: fresh }, signal).catch(() => signal.throwIfAborted());
      await this.#guardProxies(seen, fresh, leaving, signal);
      const due = await this.#announce(seen, views, leaving, signal);
      if (isConcerned) await this.#withWayOut(due, signal, () => this.#drain(seen, due, leaving, signal));
      if (!leaving.movesTasks) for (const one of due) if (one.stage === "announced") one.stage = "out";
    });
  }

  /** {@link takeOut} for machines that are about to be destroyed; the balancer and the records forget them. */
  async remove(machines: readonly Machine[], signal: AbortSignal): Promise<void> {
    await this.takeOut({ of: machines, reason: "remove" }, signal);
    const { spec } = this.#context;
    await this.#turns.run(async () => {
      const due = machines.flatMap(({ id }) => this.#absent.get(id) ?? []);
      const seen = await this.#look(signal);
      const ids = new Set(machines.map(({ id }) => id));
      const standing = this.#standing(seen);
      const rest = { ...standing, machines: standing.machines.filter(({ id }) => !ids.has(id)) };
      if (due.some(({ view }) => this.#concerns(view)))
        await this.#withWayOut(due, signal, async () => void (await followMachines(this.#context, rest, signal)));
      for (const id of ids) {
        this.#absent.delete(id);
        this.#removed.add(id); // a provider may list it a while longer
      }
      for (const { name } of machines)
        if (spec.machines.some((one) => one.name === name)) await this.#markAway(name, "join"); // for its successor
    });
  }

  /**
   * Lets connections reach these machines again, or for the first time, waits until they are healthy, and runs `hooks.afterReturn`.
   *
   * @returns the errors of those that did not come back well, by name; none for a command that repairs, which only notes them.
   */
  async putBack(names: readonly string[], signal: AbortSignal): Promise<Errors> {
    return await this.#turns.run(async () => {
      this.release(names);
      let seen = await this.#look(signal);
      const late = () =>
        seen.machines.filter(
          (view) => isLate(view) && (names.includes(view.name) || this.#released.has(view.machine?.id ?? "")),
        );
      const what = () => `the managers do not list ${compressNames(late().map(({ name }) => name))} as ready`;
      if (late().length > 0)
        await poll(this.#context.deps, { ms: readyMs, everyMs: 1000, what }, signal, async () => {
          seen = await this.#look(signal);
          return late().length === 0;
        });
      const required = this.#onlyWarns ? [] : names;
      const lenient = [...this.#released.values()].flatMap(({ view, isLenient }) => (isLenient ? view.name : []));
      const errors = await this.#admit(seen, { required }, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        const failure = notPutBack(error);
        const concerned = seen.machines.filter(
          (view) => required.includes(view.name) && !lenient.includes(view.name) && this.#concerns(view),
        );
        if (concerned.length === 0) this.#note(failure.message);
        return new Map(concerned.map(({ name }) => [name, failure]));
      });
      // `up` refuses a taken port beforehand, unless it is about to give that port up.
      const back = this.#command === "up" ? [] : seen.machines.filter(({ name }) => required.includes(name));
      const blocked = (await this.#proxies(seen, back, signal)).flatMap((proxy, _, all) => {
        const found = proxy.state === "blocked" && required.includes(proxy.name) && proxyFinding(proxy, all);
        return found
          ? [[proxy.name, new BeltError("guard.unhealthy", found.message, { hint: `${found.fix}` })] as const]
          : [];
      });
      return new Map([...errors, ...blocked]);
    });
  }

  /**
   * Makes an edit of the file that turns clients away from machines. The balancer's new targets are healthy before the former ones are
   * drained, and those are quiet afterwards.
   *
   * @param forgotten machines that are about to go, and that resolvers must have forgotten by then.
   * @throws BeltError `guard.unhealthy` before the edit.
   */
  async redirect<T>(edit: () => Promise<T>, forgotten: readonly PresentView[], signal: AbortSignal): Promise<T> {
    const { spec } = this.#context;
    const seen = await this.#look(signal);
    const targets = await this.#targets(seen, signal);
    const serving = () => seen.machines.filter(isPresent).filter(({ machine }) => targets?.of(machine)?.state === "in");
    const former = serving().filter((view) => !isTarget(spec, view));
    if (targets && former.length > 0) {
      await followMachines(this.#context, this.#standing(seen), signal);
      const [placed] = await Promise.all([this.#placed(seen, signal), targets.read(signal)]);
      const coming = serving().flatMap((view) => (former.includes(view) || isDead(view) ? [] : { view, ports: [] }));
      const [error] = (await targets.untilHealthy(coming, { placed, msFor: () => healthyMs }, signal)).values();
      if (error) throw error;
    }
    const result = await edit();
    await Promise.all([
      spec.balancer && former.length > 0 && targets?.untilQuiet(former.map(machineOf), spec.balancer.drainMs, signal),
      spec.dns && forgotten.length > 0 && this.#waitOutTtl(spec.dns.ttl * 1000, forgotten, signal),
    ]);
    return result;
  }

  /** Puts back whatever is out and should serve, also what an earlier command left out. @throws what the balancer or DNS service does. */
  async follow(signal: AbortSignal): Promise<void> {
    await this.#turns.run(async () => {
      this.release([...this.#absent.values()].map(({ view }) => view.name));
      const seen = await this.#look(signal, this.#released.size > 0 ? undefined : readingDeadlineMs);
      await this.#admit(seen, {}, signal);
      const names = new Set(seen.machines.map(({ name }) => name));
      for (const name of [...this.#context.journal.state.away.keys()])
        if (!names.has(name)) await this.#markAway(name, undefined);
    });
  }

  /** {@link follow} at the end of a command, where a failure only gets a note. */
  async end(signal: AbortSignal): Promise<void> {
    await this.follow(signal).catch((error: unknown) => {
      const { message, hint } = notPutBack(error);
      this.#note(`${message}. ${hint}`);
    });
  }

  /** Whether the command has taken a machine out, or the hook for a return may be due. */
  get hasAbsences(): boolean {
    return this.#absent.size + this.#released.size + this.#context.journal.state.away.size > 0;
  }

  /** Whether this command keeps a machine out. */
  keepsOut(name: string): boolean {
    return this.#absent.values().some(({ view }) => view.name === name);
  }

  /** Stops keeping machines out, after a failure: they are put back before the next one is taken out. */
  release(names: readonly string[]): void {
    for (const [id, absence] of this.#absent)
      if (names.includes(absence.view.name) && this.#absent.delete(id)) this.#released.set(id, absence);
  }

  /** Whether clients reach a machine, through the balancer or directly. */
  reaches(view: MachineView): boolean {
    return this.#concerns(view) || this.#context.spec.balancer?.on === view.group;
  }

  /** A batch without its last machine that clients reach, if no other would be left in that one's place. */
  sparingOne(batch: readonly PresentView[], seen: Pick<Observed, "machines" | "nodes">): readonly PresentView[] {
    const { spec } = this.#context;
    const { service } = standingIn(spec, seen);
    const staying = seen.machines.filter(
      ({ name, machine }) => service.get(machine?.id ?? "") === "in" && batch.every((view) => view.name !== name),
    );
    const hasPeer = (view: PresentView): boolean =>
      staying.some((other) => (isTarget(spec, view) ? isTarget(spec, other) : other.group === view.group));
    const last = batch.length > 1 && batch.findLast((view) => this.reaches(view) && !hasPeer(view));
    return batch.filter((view) => view !== last);
  }

  /** Whether a machine that does not come back well only gets a note. A watcher would otherwise repair it again. */
  get #onlyWarns(): boolean {
    return repairs.has(this.#command) || this.#command === "watch";
  }

  #concerns(view: Pick<PresentView, "name" | "group">): boolean {
    return isTarget(this.#context.spec, view) || isInRecords(this.#context.spec, view);
  }

  /** The state of all machines with HAProxy, if one of them is among these. */
  async #proxies(
    seen: Seen,
    among: readonly Pick<Machine, "group">[],
    signal: AbortSignal,
  ): Promise<readonly ProxyStatus[]> {
    const on = this.#context.spec.balancer?.on;
    if (on === undefined || among.every(({ group }) => group !== on)) return [];
    const { Haproxy } = await import("../resources/haproxy/driver.ts");
    return await new Haproxy(this.#context, on).statuses(this.#standing(seen), signal);
  }

  /** Announces that the last working HAProxy goes. @throws BeltError `guard.unhealthy` if one that went before it has not come back. */
  async #guardProxies(
    seen: Seen,
    machines: readonly Machine[],
    { force }: Leaving,
    signal: AbortSignal,
  ): Promise<void> {
    const read = async () => {
      const all = (await this.#proxies(seen, machines, signal)).filter(({ name }) => !this.keepsOut(name));
      const { going = [], staying = [] } = Object.groupBy(all, ({ name }) =>
        machines.some((one) => one.name === name) ? "going" : "staying",
      );
      const served = staying.flatMap(({ ports }) => ports);
      return {
        going,
        staying,
        unserved: [...new Set(going.flatMap(({ ports }) => ports))].filter((port) => !served.includes(port)),
      };
    };
    let now = await read();
    const isClear = (): boolean => now.unserved.length === 0 || now.staying.every(({ state }) => state !== "running");
    const wait = { ms: checksMs, everyMs: 1000, what: "no other HAProxy has a healthy target" };
    if (!isClear())
      await poll(this.#context.deps, wait, signal, async () => {
        now = await read();
        return isClear();
      });
    for (const { name } of now.going) this.#takenProxies.add(name);
    if (now.unserved.length === 0) return;
    const message = `no HAProxy besides that on ${compressNames(now.going.map(({ name }) => name))} serves ${portsText(now.unserved)}`;
    const lost = now.staying.find(({ name }) => this.#takenProxies.has(name));
    if (!lost || force || this.#onlyWarns) return this.#note(`${message}: requests will fail until one does`);
    const found = proxyFinding(lost, now.staying);
    throw new BeltError("guard.unhealthy", message, { hint: found ? findingLine(found) : "To see why: belt status" });
  }

  /** Runs `hooks.beforeDrain` for those that have not had it. If it fails, no machine counts as out. */
  async #announce(
    seen: Seen,
    views: readonly PresentView[],
    { reason, force = false }: Leaving,
    signal: AbortSignal,
  ): Promise<readonly Absence[]> {
    const { journal, spec } = this.#context;
    const { service } = standingIn(spec, seen);
    const mustPass = force || repairs.has(this.#command) || (!seen.nodes && journal.state.swarmId !== undefined);
    const all = await forAll(
      views,
      async (view): Promise<Absence> => {
        const { name, machine } = view;
        const known = this.#absent.get(machine.id);
        if (known) return known;
        const isLenient = mustPass || isDead(view);
        await this.#markAway(name, reason); // first: a hook that fails or is killed may have done half of its work
        const call = { hook: "beforeDrain", machine, reason, command: this.#command } as const;
        await runTrafficHook(this.#context, call, signal).catch((error: unknown) => {
          if (signal.aborted || !isLenient) throw error;
          this.#note(`${messageOf(error)}; continuing anyway`);
        });
        // What was drained before this command has no requests to lose.
        return { view, isLenient: isLenient || service.get(machine.id) === "out", stage: "announced", ports: [] };
      },
      hooksAtOnce,
    );
    for (const one of all) {
      this.#absent.set(one.view.machine.id, one);
      this.#released.delete(one.view.machine.id);
    }
    return all;
  }

  async #drain(seen: Seen, due: readonly Absence[], { movesTasks }: Leaving, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { balancer, dns } = context.spec;
    const targets = await this.#targets(seen, signal);
    const alive = due.flatMap(({ view }) => (isDead(view) ? [] : view.machine));
    const names = compressNames(alive.map(({ name }) => name));
    if (targets && targets.without(alive).unserved.length > 0) {
      if (movesTasks) return; // they serve on until their tasks run elsewhere
      const staying = seen.machines.filter(isPresent).filter((view) => !this.#absent.has(view.machine.id));
      const others = { staying: staying.filter((view) => !isDead(view)), placed: await this.#placed(seen, signal) };
      await targets.untilRelieved(alive, { ...others, ms: due.some(isStrict) ? healthyMs : checksMs }, signal);
    }
    const { unserved = [], hasOthers = true } = targets?.without(alive) ?? {};
    if (unserved.length > 0)
      this.#note(`no target besides ${names} is healthy on ${portsText(unserved)}: requests will fail until one is`);
    for (const one of due) {
      one.ports = targets?.healthyPorts(one.view.machine) ?? [];
      // To drain the last target would only make the outage longer.
      one.stage = hasOthers || !isTarget(context.spec, one.view) ? "out" : "kept";
    }
    const out = due.flatMap(({ view, stage }) => (stage === "out" ? view.machine : []));
    const serving = out.filter((machine) => targets?.of(machine)?.state === "in");
    if (serving.length > 0) await targets?.drain(serving, signal);
    for (const { name } of serving) this.#note("gets no new connections from the balancer", name);
    const listed = due.filter(({ view, stage }) => stage === "out" && isInRecords(context.spec, view));
    const hasLeft = listed.length > 0 && (await followMachines(context, this.#standing(seen), signal));
    const live = listed.flatMap(({ view }) => (isDead(view) ? [] : view));
    const { service } = standingIn(context.spec, seen);
    for (const { name, machine } of hasLeft ? [] : live)
      if (service.get(machine.id) === "in") this.#note("stays in DNS: its records have no other address", name);
    // One that a killed command has drained may have connections, too.
    const busy = alive.filter((one) => out.includes(one) && (targets?.of(one)?.state ?? "out") !== "out");
    await Promise.all([
      balancer && busy.length > 0 && targets?.untilQuiet(busy, balancer.drainMs, signal),
      dns && hasLeft && live.length > 0 && this.#waitOutTtl(dns.ttl * 1000, live, signal),
    ]);
  }

  async #waitOutTtl(ttlMs: number, views: readonly PresentView[], signal: AbortSignal): Promise<void> {
    const { deps } = this.#context;
    const ms = Math.min(ttlMs, longestTtlMs);
    const what = `resolvers may still answer with ${compressNames(views.map(({ name }) => name))}`;
    this.#note(`waiting ${ms / 1000} s${ms < ttlMs ? ", which is less than dns.ttl" : " (dns.ttl)"}: ${what}`);
    await withProgress(deps, { ms, what }, signal, () => deps.clock.sleep(ms, signal));
  }

  /** Runs work at the balancer or the DNS service. Its failure holds back only machines that work. */
  async #withWayOut(due: readonly Absence[], signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (cause) {
      if (signal.aborted || isBeltError(cause, "guard.lock")) throw cause;
      const names = compressNames(due.map(({ view }) => view.name));
      const message = `cannot take the traffic off ${names}: ${messageOf(cause)}`;
      const answers = await Promise.all(due.filter(isStrict).map(({ view }) => this.#answers(view, signal)));
      if (answers.includes(true)) {
        for (const one of due) one.stage = "announced";
        const again = (isBeltError(cause) && cause.hint) || "Run the same command again when that is fixed.";
        const force = ` To go on at the cost of requests, first run: ${quoteCommand(["belt", "evacuate", names, "--force"])}`;
        throw new BeltError("provider.unavailable", message, {
          hint: due.every(({ view }) => view.node) ? again + force : again,
          retryable: true,
          cause,
        });
      }
      this.#note(`${message}; continuing anyway`);
      for (const one of due) one.stage = "out";
    }
  }

  /**
   * Makes the balancer and the records follow the machines, and completes the return of those that are in service again.
   */
  async #admit(seen: Seen, { required = [], except = [] }: Admission, signal: AbortSignal): Promise<Errors> {
    const context = this.#context;
    const released = this.#released;
    const standing = this.#standing(seen, except);
    const views = seen.machines
      .filter(isPresent)
      .filter(({ machine }) => !except.includes(machine))
      .filter(({ machine: { id } }) => !(this.#absent.has(id) || this.#removed.has(id) || this.#failed.has(id)));
    for (const { name, machine } of views)
      if (this.#known?.has(machine.id) === false) {
        this.#known.add(machine.id);
        await this.#markAway(name, "join");
      }
    const targets = await this.#targets(seen, signal);
    const own = views.filter((view) => targets && isTarget(context.spec, view));
    const lacking = own.filter(({ machine }) => targets?.of(machine)?.state !== "in");
    // The state of its node is not known, and no command may run when it is: the balancer's checks decide.
    const doubtful = lacking.filter(({ machine: { id } }) => released.has(id) && !standing.service.has(id));
    if (doubtful.length > 0) await targets?.add(doubtful.map(machineOf), signal);
    if (context.spec.balancer || context.spec.dns) await followMachines(context, standing, signal);
    const returned = views.filter((view) => this.#awaitsHook(view));
    const wasAway = (view: PresentView): boolean => returned.includes(view) || released.has(view.machine.id);
    const coming = own
      .filter(({ machine }) => standing.service.get(machine.id) === "in")
      .filter((view) => lacking.includes(view) || wasAway(view))
      .map((view) => ({ view, ports: released.get(view.machine.id)?.ports ?? [], hasStayed: !wasAway(view) }));
    const errors = new Map<string, BeltError>();
    if (targets && coming.length > 0) {
      const msFor = (name: string): number => (required.includes(name) ? healthyMs : checksMs);
      const [placed] = await Promise.all([this.#placed(seen, signal), targets.read(signal)]);
      for (const [name, error] of await targets.untilHealthy(coming, { placed, msFor }, signal))
        errors.set(name, error);
    }
    await mapBounded(returned, hooksAtOnce, async (view) => {
      if (errors.has(view.name)) return;
      await this.#welcome(view, signal).catch((error: unknown) => errors.set(view.name, asBeltError(error)));
    });
    signal.throwIfAborted();
    released.clear();
    for (const { name, machine } of views) {
      const error = errors.get(name);
      if (error) this.#failed.add(machine.id);
      if (error && !required.includes(name) && errors.delete(name)) this.#note(error.message);
    }
    return errors;
  }

  #awaitsHook(view: PresentView): boolean {
    const { journal, spec } = this.#context;
    const reason = journal.state.away.get(view.name);
    // A new machine outside the swarm runs long before it is set up.
    const isUnfinished = reason === "join" && !view.node && journal.state.open.some(({ on }) => on === view.name);
    return reason !== undefined && !isUnfinished && hasReturned(spec, view, reason);
  }

  /** The managers notice late that a node is away, so its own engine is asked. */
  async #welcome(view: PresentView, signal: AbortSignal): Promise<void> {
    const reason = this.#context.journal.state.away.get(view.name);
    if (!reason || !(await this.#answers(view, signal))) return;
    const call = { hook: "afterReturn", machine: view.machine, reason, command: this.#command } as const;
    await runTrafficHook(this.#context, call, signal);
    await this.#markAway(view.name, undefined);
  }

  async #answers({ machine, node }: PresentView, signal: AbortSignal): Promise<boolean> {
    if (node) return (await queryOwnNode(this.#context, machine, signal)).kind === "node";
    const connection = await this.#context.sessions
      .connect(machine, readingDeadlineMs, signal)
      .catch(() => signal.throwIfAborted());
    return connection !== undefined;
  }

  async #markAway(machine: string, reason: AwayReason | undefined): Promise<void> {
    const { journal, spec } = this.#context;
    if ((reason === undefined || spec.hooks?.afterReturn !== undefined) && journal.state.away.get(machine) !== reason)
      await journal.record({ kind: "away", machine, reason });
  }

  /** Who should get traffic, with this command's absences. The machines in `except` stay as they are. */
  #standing(seen: Seen, except: readonly Machine[] = []): Standing {
    const { spec } = this.#context;
    const { machines, service: usual } = (this.#command === "watch" ? watchedStanding : standingIn)(spec, seen);
    const service = new Map(usual);
    for (const [id, { stage }] of this.#absent)
      if (stage === "out") service.set(id, "out");
      else service.delete(id);
    for (const { id } of except) service.delete(id);
    return { machines: machines.filter(({ id }) => !this.#removed.has(id)), service };
  }

  async #targets(seen: Seen, signal: AbortSignal): Promise<Targets | undefined> {
    const found = await findBalancer(this.#context, this.#standing(seen), signal);
    return await (found && new Targets(this.#context, found).read(signal));
  }

  async #placed({ manager }: Seen, signal: AbortSignal): Promise<Placed> {
    if (!manager) return { services: [], tasks: [] };
    const [services, tasks] = await Promise.all([manager.services.list(signal), manager.tasks.list(undefined, signal)]);
    return { services, tasks };
  }

  /** Unlike `observe`, it leaves the lock in the swarm alone: a command that stops all managers has given that up. */
  async #look(signal: AbortSignal, deadlineMs?: number): Promise<Seen> {
    const machines = await machinesByName(this.#context, signal);
    const answer = await querySwarm(this.#context, machines, signal, deadlineMs);
    const [nodes, manager] = answer.kind === "answered" ? [answer.nodes, managersVia(this.#context, answer)] : [];
    return { ...(await observedFrom(this.#context, machines, { nodes })), manager };
  }

  #note(message: string, machine?: string): void {
    emit(this.#context, { event: "note", message, ...(machine !== undefined && { machine }) });
  }
}

function idsOf({ machine, node }: PresentView): readonly string[] {
  return node ? [machine.id, node.id] : [machine.id];
}

function machineOf({ machine }: PresentView): Machine {
  return machine;
}

function isDead({ machine, node }: PresentView): boolean {
  return machine.state.kind !== "running" || node?.status === "down";
}

function isLate({ machine, node }: Seen["machines"][number]): boolean {
  return machine?.state.kind === "running" && node !== undefined && node.status !== "ready";
}

function isStrict({ isLenient }: Absence): boolean {
  return !isLenient;
}

function asBeltError(error: unknown): BeltError {
  return isBeltError(error) ? error : new BeltError("internal", messageOf(error), { cause: error });
}

function notPutBack(cause: unknown): BeltError {
  return new BeltError(
    "provider.unavailable",
    `cannot update the balancer's targets or the DNS records: ${messageOf(cause)}`,
    {
      hint: "The next command that changes the cluster tries again, such as: belt up",
      retryable: true,
      cause,
    },
  );
}
