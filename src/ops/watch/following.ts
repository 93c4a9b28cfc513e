import type { ClusterContext } from "../../core/context.ts";
import { machinesIn, type Observed } from "../../core/observe/observed.ts";
import { proxiesIn, survey } from "../../core/resources/haproxy/survey.ts";
import { optionalHoldings } from "../../core/resources/holdings.ts";
import { inspectResources } from "../../core/resources/inspect.ts";
import { hasReturned, watchedStanding } from "../../core/traffic/in-service.ts";
import { trafficOf } from "../../core/traffic/traffic-of.ts";
import type { Condition } from "../doctor/condition.ts";
import type { News } from "./alerts.ts";

/** How often the balancer and the records are read while no machine changes: a killed command may have left one out. */
const everyMs = 300_000;

/** Finds out, without the lock, whether the balancer, the DNS records or `hooks.afterReturn` lag behind the machines. */
export class Following {
  /** The machines as they were last compared, and when. */
  #last = { machines: "", atMs: 0, isSettled: false };
  /** The finding of a stopped HAProxy that was last acted on, and last seen. Each survey makes a new one. */
  #handled: Condition | undefined;
  #stopped: Condition | undefined;

  /** Whether what is due includes a stopped HAProxy. */
  get startsProxies(): boolean {
    return this.#stopped !== undefined;
  }

  /** @throws what the balancer or the DNS service does. */
  async isDue(
    context: ClusterContext,
    { observed, conditions }: { readonly observed: Observed; readonly conditions: readonly Condition[] },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { spec, journal, deps } = context;
    const mayStart = spec.watch?.heal[spec.balancer?.on ?? ""] !== "off";
    this.#stopped = conditions.find(({ code }) => mayStart && code === "balancer.proxy-stopped");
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

  /** Catches up, under the lock. Resolves with the alerts about each HAProxy that this has started. */
  async follow(context: ClusterContext, observed: Observed, signal: AbortSignal): Promise<readonly News[]> {
    const own = [...machinesIn(observed).values()].filter(({ group }) => group === context.spec.balancer?.on);
    const { hosts } = await survey(context, own, signal);
    const stopped = hosts.flatMap(({ machine, reading }) => (reading.running === undefined ? machine : []));
    await trafficOf(context)?.follow(signal);
    const started = proxiesIn(await survey(context, stopped, signal)).filter(({ state }) => state === "running");
    return started.flatMap(({ name }): readonly News[] => {
      const alert = { key: `haproxy ${name}`, condition: `HAProxy does not run on ${name}` };
      return [
        { ...alert, state: "begins" },
        { ...alert, state: "ends", outcome: `HAProxy on ${name} was started, and runs` },
      ];
    });
  }

  /** Notes that what was due has been done. */
  done(): void {
    this.#last.isSettled = true;
    this.#handled = this.#stopped;
  }
}
