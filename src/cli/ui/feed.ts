import { isDeepStrictEqual } from "node:util";
import type { Cluster } from "../../api/types.ts";
import type { BalancerStatus } from "../../core/health/balancer.ts";
import { notAsked, type Observed } from "../../core/observe/observed.ts";
import { swarmHealth } from "../../core/plan/swarm-health.ts";
import type { Condition } from "../../ops/doctor/condition.ts";
import type { WatchDecision } from "../../ops/overview/types.ts";
import type { Clock } from "../../util/async/clock.ts";
import { BeltError } from "../../util/errors.ts";
import { forCluster } from "../for-cluster.ts";
import { withBriefNames } from "../render/many.ts";
import { warningsOf } from "../warnings.ts";
import type { Board } from "./board.ts";
import type { Note, Panels, PastDecision } from "./messages.ts";
import { Poll, type Source } from "./poll.ts";

/** The pause between two reads of each panel, in milliseconds. The providers set that of the machines and the balancer. */
const everyMs = { map: 1000, activity: 3000, health: 15_000, revisions: 15_000, backups: 30_000, dns: 60_000 };

/** How long the other polls leave the processor to the first picture, in milliseconds. */
const firstPictureMs = 50;

/** How many concluded decisions of the watchers are kept. */
const mostPast = 8;

/** What a cluster is followed with. */
export interface Following {
  readonly board: Board;
  readonly clock: Clock;
  /** The value of `--cluster`, for the commands that are shown. */
  readonly named: string | undefined;
}

/** Keeps a board up to date with a cluster, also when other commands change its file, its journal and its machines. */
export class Feed implements AsyncDisposable {
  readonly #first: Cluster;
  readonly #with: Following;
  #cluster: Cluster;
  #list: Awaited<ReturnType<Cluster["overview"]["list"]>>;
  #observed: Observed;
  #balancer: BalancerStatus | undefined;
  #open: readonly WatchDecision[] = [];
  #past: readonly PastDecision[] = [];
  readonly #polls = new Map<keyof Panels, Pick<Poll, "once" | "repeat" | "wake">>();
  readonly #holds = new Set<Promise<void>>();
  readonly #closing = new Set<Promise<void>>();
  readonly #causes = new Map<keyof Panels, string>();

  /** Lists the machines first, so that missing credentials and locked keys end the command. */
  static async of(cluster: Cluster, following: Following, signal: AbortSignal): Promise<Feed> {
    return new Feed(cluster, await cluster.overview.list(signal), following);
  }

  private constructor(cluster: Cluster, list: Awaited<ReturnType<Cluster["overview"]["list"]>>, following: Following) {
    this.#first = cluster;
    this.#cluster = cluster;
    this.#list = list;
    this.#observed = list.listed;
    this.#with = following;
    const listMs = (): number => this.#list.everyMs;
    const add = <Name extends keyof Panels>(
      panel: Name,
      ms: number | (() => number),
      work: Source<Name>["read"],
    ): void => {
      const read: typeof work = async (signal) => {
        using _held = this.hold();
        return await work(signal);
      };
      const source = { panel, everyMs: typeof ms === "number" ? () => ms : ms, read };
      this.#polls.set(panel, new Poll(source, following.board, following.clock));
    };
    add("cluster", listMs, (signal) => this.#readCluster(signal));
    add("map", everyMs.map, (signal) => this.#readMap(signal));
    add(
      "balancer",
      () => 2 * listMs(),
      (signal) => this.#readBalancer(signal),
    );
    add("health", everyMs.health, (signal) => this.#readHealth(signal));
    add("activity", everyMs.activity, (signal) => this.#readActivity(signal));
    add("revisions", everyMs.revisions, (signal) => this.#readRevisions(signal));
    add("backups", everyMs.backups, (signal) => this.#cluster.overview.backups(this.#observed, signal));
    following.board.show("cluster", this.#about(), 2 * listMs() + everyMs.health);
  }

  /** Polls until the signal aborts, and then rejects. */
  async run(signal: AbortSignal): Promise<void> {
    // The other panels need the swarm that the map has observed, and must not delay the first picture.
    const mapped = this.#polls.get("map")?.once(signal);
    const polls = [...this.#polls].map(async ([panel, poll]) => {
      const restMs = (await mapped) ?? 0;
      await this.#with.board.watched(signal);
      await this.#with.clock.sleep(firstPictureMs, signal);
      await poll.repeat(panel === "map" || panel === "cluster" ? restMs : await poll.once(signal), signal);
    });
    await Promise.allSettled(polls);
    signal.throwIfAborted();
  }

  /** The cluster as it is now, which stays open until this is disposed. */
  hold(): Disposable & { readonly cluster: Cluster } {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#holds.add(promise);
    const release = (): void => {
      this.#holds.delete(promise);
      resolve();
    };
    return { cluster: this.#cluster, [Symbol.dispose]: release };
  }

  /** Closes what it has opened, once that is no longer held. The cluster that it was given stays open. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([...this.#closing, this.#close(this.#cluster)]);
  }

  #about(): Panels["cluster"] {
    const { name, spec } = this.#cluster;
    return { name, provider: spec.provider, belt: forCluster("belt ps", this.#with.named).replace(/ ps$/, "") };
  }

  async #readCluster(signal: AbortSignal): Promise<Panels["cluster"]> {
    this.#list = await this.#cluster.overview.list(signal);
    return this.#about();
  }

  /**
   * Changes over to the cluster as its file and journal are now, and tells whether they had changed. That needs new connections, so it
   * waits for the end of a command that writes the journal. A file that is being edited may be unreadable: the old one stays then.
   */
  async #catchUp(isBusy: boolean): Promise<boolean> {
    const next = await this.#cluster.reopen().catch(() => undefined);
    if (!next) return false;
    const stateOf = ({ spec, state }: Cluster) => [spec, isBusy || state.journal().at(-1)];
    const isSame = isDeepStrictEqual(stateOf(next), stateOf(this.#cluster));
    const spare = isSame ? next : this.#cluster;
    if (!isSame) this.#cluster = next;
    const closing = Promise.all(isSame ? [] : this.#holds).then(() => this.#close(spare));
    this.#closing.add(closing);
    closing.catch(() => {}).finally(() => this.#closing.delete(closing));
    return !isSame;
  }

  async #close(cluster: Cluster): Promise<void> {
    if (cluster !== this.#first) await cluster[Symbol.asyncDispose]();
  }

  async #readMap(signal: AbortSignal): Promise<Panels["map"]> {
    const { observed, map } = await this.#cluster.overview.map(this.#list.listed, signal);
    this.#observed = observed;
    const health = swarmHealth(observed);
    const standing = map.machines.map(({ name, state, node, own }) => [name, state, node?.status, own?.hasAnswered]);
    const services = map.services.map(({ name, state, reason }) => [name, state, reason]);
    this.#wakeOnChange("health", [health, standing, services]);
    for (const panel of ["activity", "backups"] as const) this.#wakeOnChange(panel, health);
    const [managers, nodes] = ["managers" in health && health.managers, "nodes" in health && health.nodes];
    return { ...map, swarm: { kind: health.kind, ...(managers && { managers }), ...(nodes && { nodes }) } };
  }

  #wakeOnChange(panel: keyof Panels, cause: unknown): void {
    const [before, now] = [this.#causes.get(panel), JSON.stringify(cause)];
    this.#causes.set(panel, now);
    if (before !== undefined && before !== now) this.#polls.get(panel)?.wake();
  }

  async #readHealth(signal: AbortSignal): Promise<Panels["health"]> {
    const [cluster, observed] = [this.#cluster, this.#observed];
    if (observed.swarmError === notAsked) throw unavailable("the swarm has not been read yet");
    const [conditions, warnings] = await Promise.all([
      cluster.health(observed, { balancer: Promise.resolve(this.#balancer), dnsAgeMs: everyMs.dns }, signal),
      warningsOf(cluster, observed, { signal }),
    ]);
    const named = (text: string): string => forCluster(text, this.#with.named);
    return [
      ...conditions.map((condition) => noteOf(condition, named)),
      ...warnings.map((what) => noteOf({ kind: "warning", what }, named)),
    ];
  }

  async #readActivity(signal: AbortSignal): Promise<Panels["activity"]> {
    const read = () => this.#cluster.overview.activity(this.#observed, signal);
    const first = await read();
    // An old journal shows a command that has ended since as interrupted.
    const hasChanged = await this.#catchUp(first.lock !== undefined);
    if (hasChanged) this.#polls.get("cluster")?.wake();
    const activity = hasChanged ? await read() : first;
    const { lock, watch, rollout, interrupted } = activity;
    if (watch) {
      const ended = this.#open.filter(({ id }) => !watch.decisions.some((one) => one.id === id));
      const endedMs = this.#with.clock.now();
      this.#past = [...ended.map((one) => ({ ...one, endedMs })), ...this.#past].slice(0, mostPast);
      this.#open = watch.decisions;
    }
    this.#wakeOnChange("revisions", [this.#observed.by === undefined, lock ?? null]);
    const resumed = <Part extends { readonly next?: string | undefined }>(part: Part | undefined) =>
      part && { ...part, next: part.next && forCluster(part.next, this.#with.named) };
    const unfinished = (activity.unfinished ?? []).flatMap((one) => resumed(one) ?? []);
    return { ...activity, unfinished, rollout: resumed(rollout), interrupted: resumed(interrupted), past: this.#past };
  }

  async #readRevisions(signal: AbortSignal): Promise<Panels["revisions"]> {
    const revisions = await this.#cluster.overview.revisions(this.#observed, signal);
    if (!revisions) throw unavailable("no manager answers");
    return revisions;
  }

  async #readBalancer(signal: AbortSignal): Promise<Panels["balancer"] | undefined> {
    const status = await this.#cluster.balancer(signal);
    const proxiesOf = (one?: BalancerStatus) => (one?.kind === "found" ? one.proxies : undefined);
    const isNews = !isDeepStrictEqual(proxiesOf(status), proxiesOf(this.#balancer ?? status));
    this.#balancer = status;
    if (isNews) this.#polls.get("health")?.wake();
    if (!status) return undefined;
    if (status.kind !== "found") throw unavailable(status.kind === "missing" ? "it does not exist" : status.why);
    const { addresses, hostname, ports, targets } = status;
    return {
      addresses: hostname === undefined ? addresses : [hostname],
      ports,
      targets: targets.map(({ name, state, health }) => ({ name, state, health })),
    };
  }
}

function unavailable(why: string): BeltError {
  return new BeltError("engine.unreachable", why);
}

/** A finding with its command apart. Some have no `fix`, but end in a command. */
function noteOf(
  { kind, what, fix, byHand }: Pick<Condition, "byHand" | "fix" | "kind" | "what">,
  named: (text: string) => string,
): Note {
  const [, text = what, next = fix] = fix === undefined ? (/^(.*): (belt [^:;]+)$/.exec(what) ?? []) : [];
  const isCommand = !byHand && next?.startsWith("belt ");
  const step = next && named(next);
  return { kind, text: named(withBriefNames(text)), ...(isCommand ? { command: step } : { advice: step }) };
}
