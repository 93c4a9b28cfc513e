import { retry } from "../../../util/async/retry.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { untilNextLook } from "../../cloud/together.ts";
import type { Machine } from "../../provider.ts";
import type { Cloud } from "../cloud.ts";
import type { Droplet } from "../droplets.ts";
import { actionSchema } from "../polling.ts";
import type { Client } from "./client.ts";
import { isBusy } from "./fault.ts";

/** How an action ended. */
type Ending = "completed" | "errored";

/** The SDK, whose methods start actions. */
export type Sdk = Parameters<Parameters<Client["change"]>[1]>[0];

/** A droplet action that takes time. */
export interface Act {
  /** The end of "DigitalOcean could not …": `power on node1`. */
  readonly doing: string;
  begin(sdk: Sdk, id: number): Promise<unknown>;
  /** How long it may take. */
  readonly withinMs: number;
}

/** An action to repeat until the droplet is in the desired state. */
export interface Goal extends Act {
  isReached(droplet: Droplet): boolean;
}

/** How often an action is polled, how often it is started, and the pause before it is started again. */
const lookEveryMs = 3000;
const attempts = 12;
const pauseMs = 5000;

/**
 * Brings a droplet into the desired state. The droplet is checked before each action, in case a call with a lost reply, or
 * someone else, already did it. If the droplet is busy, waits for it.
 *
 * @throws BeltError `machine.missing`, `machine.failed`; the last refusal.
 */
export async function reach(cloud: Cloud, machine: Machine, goal: Goal, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    if (goal.isReached(await mustFind(cloud, machine, signal))) return;
    try {
      await actOnce(cloud, machine, goal, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (attempt >= attempts || !isBeltError(error) || !error.retryable) throw error;
      await cloud.clock.sleep(pauseMs, signal);
      continue;
    }
    if (goal.isReached(await mustFind(cloud, machine, signal))) return;
    if (attempt >= attempts) throw failed(goal);
  }
}

/** Starts an action and waits until it completes or fails. @throws BeltError also if it takes too long. */
export async function actOnce(cloud: Cloud, machine: Machine, act: Act, signal: AbortSignal): Promise<Ending> {
  const { client, clock, looks } = cloud;
  const about = { doing: act.doing, scope: "droplet:update" };
  const begun = await client.change(actionSchema, (sdk) => act.begin(sdk, Number(machine.id)), about, signal);
  const one = { dropletId: machine.id, id: begun.id, doing: act.doing };
  for (const until = clock.elapsed() + act.withinMs; ; ) {
    await untilNextLook(clock, lookEveryMs, signal);
    const { status = "in-progress" } = (await looks.actions.ask(one, signal)) ?? {};
    if (status !== "in-progress") return status;
    if (clock.elapsed() >= until) throw tooSlow(act);
  }
}

/** Like {@link actOnce}, but waits for a droplet that is busy. */
export async function actWithRetries(cloud: Cloud, machine: Machine, act: Act, signal: AbortSignal): Promise<Ending> {
  const policy = { attempts, firstDelayMs: pauseMs, maxDelayMs: pauseMs, factor: 1, retryIf: isBusy };
  return await retry(policy, { clock: cloud.clock, random: () => 1 }, signal, () =>
    actOnce(cloud, machine, act, signal),
  );
}

/** The droplet of a machine as it is now. @throws BeltError `machine.missing`. */
export async function mustFind({ looks }: Cloud, machine: Machine, signal: AbortSignal): Promise<Droplet> {
  const droplet = await looks.droplets.ask(machine, signal);
  if (droplet) return droplet;
  throw new BeltError("machine.missing", `the droplet of ${machine.name} is gone`, {
    hint: "If the cluster file names it, recreate it with: belt up",
  });
}

function failed({ doing }: Goal): BeltError {
  return new BeltError("machine.failed", `DigitalOcean could not ${doing}`, {
    hint: "Check its recovery console at https://cloud.digitalocean.com/droplets, then run the same command again.",
  });
}

function tooSlow({ doing, withinMs }: Act): BeltError {
  const message = `DigitalOcean did not ${doing} within ${Math.round(withinMs / 60_000)} minutes`;
  return new BeltError("timeout", message, { hint: "The host keeps working on it. Run the same command again." });
}
