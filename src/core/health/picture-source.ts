import type { Ending } from "../../swarm/tasks/endings.ts";
import { answerDeadlineMs, machinesByName } from "../context.ts";
import { observedFrom } from "../observe/observe.ts";
import type { Observed } from "../observe/observed.ts";
import { querySwarm } from "../observe/query-swarm.ts";
import type { Changes } from "./damage.ts";
import { OwnCrashes } from "./own-crashes.ts";
import { type Picture, type PictureContext, takePicture, whyUnseen } from "./picture.ts";
import { Relapses } from "./relapses.ts";

/** How long a wait uses one answer of a cloud's balancer or a DNS service, in milliseconds: they limit their calls. */
const reuseMs = 5000;

/** Takes pictures during a command. Unlike `observe`, it leaves the lock in the swarm alone, and reuses the command's list of machines. */
export class PictureSource {
  readonly #context: PictureContext;
  readonly #changes: Changes;
  readonly #endings = new Map<string, Ending>();
  readonly #ownCrashes = new OwnCrashes();
  readonly #relapses: Relapses;
  #earlier: Picture["services"] | undefined;

  constructor(context: PictureContext, changes: Changes) {
    this.#context = context;
    this.#changes = changes;
    this.#relapses = new Relapses(changes);
  }

  /** A picture without the DNS records. @param balancer its state, if that is not to be asked. */
  async take(withSwarm: boolean, signal: AbortSignal, balancer?: Picture["balancer"]): Promise<Picture> {
    const context = this.#context;
    const listed = context.fleet.lastList ?? (await machinesByName(context, signal));
    const machines = new Map([...listed].filter(([name]) => !this.#changes.hasRemoved(name)));
    const answer = withSwarm ? await querySwarm(context, machines, signal) : undefined;
    const { nodes, by, leaderNowMs, swarm } = answer?.kind === "answered" ? answer : {};
    const observed: Observed = {
      ...(await observedFrom(context, machines, { nodes })),
      nodes, // as the managers have them: the list of machines may be older
      ...(by && { by: by.machine.name, leaderNowMs, swarm: swarm?.settings }),
      ...(answer?.kind === "none" && { swarmError: answer.why }),
      at: context.deps.clock.now(),
      timeoutMs: answerDeadlineMs,
    };
    const known = { endings: this.#endings, earlier: this.#earlier, balancer: Promise.resolve(balancer) };
    const picture = await takePicture(context, observed, known, signal);
    if (whyUnseen(picture) !== undefined) return picture;
    this.#earlier = picture.services;
    return { ...picture, relapses: this.#relapses.in(picture) };
  }

  /** A picture to compare later ones with. It gets a second try, because an election may begin between its requests. */
  async baseline(withSwarm: boolean, signal: AbortSignal): Promise<Picture> {
    const first = await this.take(withSwarm, signal);
    const picture = first.services.error ? await this.take(withSwarm, signal) : first;
    return {
      ...picture,
      ownCrashes: this.#ownCrashes.in(picture, this.#changes, (task) => this.#relapses.explains(task)),
    };
  }

  async records(maxAgeMs: number, signal: AbortSignal): Promise<Picture["records"]> {
    const { dns } = this.#context.spec;
    return dns && (await import("./records.ts")).recordsStatus(this.#context, dns, maxAgeMs, signal);
  }

  /** Takes the pictures of one wait, with the parts that an earlier one has. */
  series(
    before: Picture,
    asks: Readonly<Record<"balancer" | "records", boolean>>,
    signal: AbortSignal,
  ): () => Promise<Picture> {
    const { deps, spec } = this.#context;
    let last: { readonly atMs: number; readonly picture: Picture } | undefined;
    return async () => {
      const recent = last && deps.clock.elapsed() - last.atMs < reuseMs ? last.picture : undefined;
      const known = !asks.balancer ? before : spec.balancer?.on === undefined ? recent : undefined;
      const [picture, records] = await Promise.all([
        this.take(before.observed.nodes !== undefined, signal, known?.balancer),
        asks.records && before.records?.names.length ? this.records(last ? reuseMs : 0, signal) : undefined,
      ]);
      if (!recent) last = { atMs: deps.clock.elapsed(), picture };
      return { ...picture, records };
    };
  }
}
