import type { ClusterContext } from "../../core/context.ts";
import type { Observed } from "../../core/observe/observed.ts";
import { optionalHoldings } from "../../core/resources/holdings.ts";
import { inspectResources } from "../../core/resources/inspect.ts";
import { hasReturned, watchedStanding } from "../../core/traffic/in-service.ts";
import type { Condition } from "../doctor/condition.ts";

/** How often the balancer and the records are read while no machine changes: a killed command may have left one out. */
const everyMs = 300_000;

/** Finds out, without the lock, whether the balancer, the DNS records or `hooks.afterReturn` lag behind the machines. */
export class Following {
  /** The machines as they were last compared, and when. */
  #last = { machines: "", atMs: 0, isSettled: false };
  /** The finding of a stopped HAProxy that was last acted on, and last seen. Each survey makes a new one. */
  #handled: Condition | undefined;
  #stopped: Condition | undefined;

  /** @throws what the balancer or the DNS service does. */
  async isDue(
    context: ClusterContext,
    { observed, conditions }: { readonly observed: Observed; readonly conditions: readonly Condition[] },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { spec, journal, deps } = context;
    this.#stopped = conditions.find(({ code }) => code === "balancer.proxy-stopped");
    if (this.#stopped && this.#stopped !== this.#handled) return true; // to follow the machines also starts HAProxy
    const standing = watchedStanding(spec, observed);
    const returned = observed.machines.filter((view) => {
      const reason = journal.state.away.get(view.name);
      return reason !== undefined && hasReturned(spec, view, reason);
    });
    const machines = JSON.stringify([
      standing.machines.map(({ id, publicAddress }) => [id, publicAddress, standing.service.get(id)]),
      returned.map(({ name }) => name),
      conditions.flatMap(({ name, kind, what }) => (name === "dns" && kind === "problem" ? what : [])),
    ]);
    const [last, atMs] = [this.#last, deps.clock.elapsed()];
    if (last.isSettled && last.machines === machines && atMs - last.atMs < everyMs) return false;
    const holdings = (await optionalHoldings(context)).filter(({ stage, isFormer }) => stage === "after" && !isFormer);
    const { shared } = await inspectResources(holdings, standing, signal);
    const isDue = returned.length > 0 || shared.some(({ resource }) => resource?.follows);
    this.#last = { machines, atMs, isSettled: !isDue };
    return isDue;
  }

  /** Notes that what was due has been done. */
  done(): void {
    this.#last.isSettled = true;
    this.#handled = this.#stopped;
  }
}
