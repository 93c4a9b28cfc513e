import { z } from "zod";
import { retry } from "../../util/async/retry.ts";
import { BeltError } from "../../util/errors.ts";
import { mayHaveHappened } from "../cloud/fault.ts";
import { untilNextLook } from "../cloud/together.ts";
import type { Machine } from "../provider.ts";
import type { Cloud } from "./cloud.ts";
import { codeOf } from "./errors.ts";
import { actionSchema, type Server } from "./servers.ts";

/** An action to repeat until the server is in the desired state. */
export interface Goal {
  /** The end of "Hetzner could not …": `power on node1`. */
  readonly doing: string;
  /** The action's name in its path: `poweron`. */
  readonly action: string;
  readonly body?: object;
  /** How long it may take. */
  readonly withinMs: number;
  isReached(server: Server): boolean;
}

/** How often an action is polled, how often it is started, and the pause before it is started again. */
const lookEveryMs = 3000;
const attempts = 12;
const pauseMs = 5000;

/** Does something once the server is no longer busy with another action. */
export async function patiently<T>(
  { clock, random }: Pick<Cloud, "clock" | "random">,
  signal: AbortSignal,
  work: () => Promise<T>,
): Promise<T> {
  const retryIf = (error: unknown): boolean => /^(locked|conflict)$/.test(codeOf(error) ?? "");
  const policy = { attempts, firstDelayMs: pauseMs, maxDelayMs: pauseMs, factor: 1, retryIf };
  return await retry(policy, { clock, random }, signal, work);
}

/**
 * Brings a server into the desired state. The server is checked before each action, in case a call with a lost reply, or someone
 * else, already did it.
 *
 * @throws BeltError `machine.missing`, `machine.failed`; the last refusal.
 */
export async function reach(cloud: Cloud, machine: Machine, goal: Goal, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; attempt <= 3; attempt += 1) {
    if (goal.isReached(await mustFind(cloud, machine, signal))) return;
    await act(cloud, machine, goal, signal);
  }
  if (goal.isReached(await mustFind(cloud, machine, signal))) return;
  throw new BeltError("machine.failed", `Hetzner could not ${goal.doing}`, {
    hint: "Check it in the project's console at https://console.hetzner.com, then run the same command again.",
  });
}

/** Starts an action, and waits until it ends. If the reply is lost, it may or may not have begun. */
export async function act(
  cloud: Cloud,
  { id }: Machine,
  { doing, action, body = {}, withinMs }: Omit<Goal, "isReached">,
  signal: AbortSignal,
): Promise<void> {
  const { client, clock, looks } = cloud;
  const schema = z.object({ action: actionSchema });
  const call = { method: "POST", path: `/servers/${id}/actions/${action}`, body } as const;
  const begun = await patiently(cloud, signal, () => client.send(call, schema, { doing }, signal)).catch(
    (error: unknown) => {
      signal.throwIfAborted();
      if (!mayHaveHappened(error)) throw error;
      return undefined;
    },
  );
  for (const until = clock.elapsed() + withinMs; begun; ) {
    await untilNextLook(clock, lookEveryMs, signal);
    const { status = "success" } = (await looks.actions.ask(begun.action.id, signal)) ?? {};
    if (status !== "running") return;
    if (clock.elapsed() >= until) throw tooSlow(doing, withinMs);
  }
}

/** The server of a machine as it is now. @throws BeltError `machine.missing`. */
export async function mustFind({ looks }: Cloud, machine: Machine, signal: AbortSignal): Promise<Server> {
  const server = await looks.servers.ask(machine, signal);
  if (server && server.status !== "deleting") return server;
  throw new BeltError("machine.missing", `the server of ${machine.name} is gone`, {
    hint: "If the cluster file names it, recreate it with: belt up",
  });
}

function tooSlow(doing: string, withinMs: number): BeltError {
  const message = `Hetzner did not ${doing} within ${Math.round(withinMs / 60_000)} minutes`;
  return new BeltError("timeout", message, { hint: "It keeps working on it. Run the same command again." });
}
