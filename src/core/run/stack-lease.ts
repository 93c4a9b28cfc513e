/** A command that gives the cluster's lock up while it waits for tasks, or copies their files, keeps its stack with a lease, which is a config of the stack. */

import { z } from "zod";
import { hasEnded, LockHeld } from "../../state/lock/folder-lock.ts";
import type { Holder } from "../../state/store.ts";
import { despiteConflicts } from "../../swarm/conflict.ts";
import type { ManagerApi, SwarmConfig } from "../../swarm/engine.ts";
import type { LiveStack } from "../../swarm/stacks/live.ts";
import { stackLabel } from "../../swarm/stacks/spec.ts";
import { swarmLockExpiryMs } from "../../swarm/swarm-lock.ts";
import { withDeadline } from "../../util/async/deadline.ts";
import { randomHex } from "../../util/random.ts";
import { isReadOnly } from "../../util/read-only.ts";
import { parseJson } from "../../util/text/json.ts";
import type { LiveCluster } from "../context.ts";
import type { OpenSwarm } from "../observe/open-swarm.ts";
import type { Keep } from "./lock-turn.ts";
import type { Held } from "./under-lock.ts";

/** The label of the configs that are leases. */
export const leaseLabel = "belt.lease-of-stack";
const renewEveryMs = 20_000;
const releaseMs = 3000;

const leaseSchema = z.object({
  command: z.string(),
  user: z.string(),
  host: z.string(),
  pid: z.number(),
  startTime: z.string(),
  boot: z.string(),
  pidNamespace: z.string().optional(),
  since: z.string(),
  /** The last renewal, by a manager's clock: those of the operators may be far apart. */
  beatMs: z.number(),
});

type Lease = z.infer<typeof leaseSchema>;
type Leased = Pick<SwarmConfig, "id" | "labels" | "name">;
type Context = Pick<LiveCluster, "deps">;

/** Removes the leases that killed commands have left. @throws LockHeld if another command is at work on the stack. */
export async function requireUnleased(
  context: Context,
  {
    managers,
    live,
  }: { readonly managers: OpenSwarm; readonly live: Pick<LiveStack, "name"> & { readonly objects: readonly Leased[] } },
  signal: AbortSignal,
): Promise<void> {
  if (isReadOnly()) return;
  for (const config of live.objects.filter(({ labels }) => leaseLabel in labels)) {
    const holder = await holderOf(context, managers, config, signal);
    const isReleased = async (inner: AbortSignal): Promise<boolean> => {
      const now = await findLease(managers, config.name, inner);
      return !(now && (await holderOf(context, managers, now, inner)));
    };
    if (holder) throw new LockHeld(holder, { name: `the stack ${live.name}`, isReleased });
    await managers.configs.remove(config.id, signal);
  }
}

/** A command's `aside`, with which it keeps its stack until it ends. A command that never waits for long writes no lease. */
export function keepingStack(
  context: Context,
  { managers, stack, aside }: Pick<Held, "aside"> & { readonly managers: OpenSwarm; readonly stack: string },
  outer: AbortSignal,
): Pick<Held, "aside"> & AsyncDisposable {
  const lease = stackLease(context, { managers, stack }, outer);
  return { aside: (waiting) => aside(waiting, lease.take), [Symbol.asyncDispose]: lease[Symbol.asyncDispose] };
}

/** A lease that is renewed from `take` until it is disposed. */
export function stackLease(
  context: Context,
  { managers, stack }: { readonly managers: OpenSwarm; readonly stack: string },
  outer: AbortSignal,
): { readonly name: string; readonly take: Keep } & AsyncDisposable {
  const { clock } = context.deps;
  const name = `belt-${stack.slice(0, 40)}-lease-${randomHex(3)}`;
  const ended = new AbortController();
  const signal = AbortSignal.any([outer, ended.signal]);
  let renewing: Promise<void> | undefined;
  const renew = (holder: Holder): Promise<void> =>
    despiteConflicts(async () => {
      const { configs } = managers;
      const [own, beatMs] = await Promise.all([findLease(managers, name, signal), timeOf(context, managers, signal)]);
      const labels = { [stackLabel]: stack, [leaseLabel]: JSON.stringify(leaseSchema.parse({ ...holder, beatMs })) };
      if (own) await configs.setLabels(own, labels, signal);
      else await configs.create({ name, labels, data: Buffer.from(stack) }, signal);
    });
  const keepRenewing = async (holder: Holder): Promise<void> => {
    for (;;) {
      await clock.sleep(renewEveryMs, signal);
      await renew(holder).catch(() => {}); // the wait for the tasks reports managers that do not answer
    }
  };
  const take = async (holder: Holder): Promise<void> => {
    if (renewing) return;
    await renew(holder);
    renewing = keepRenewing(holder).catch(() => {}); // it ends with the command
  };
  const release = async (inner: AbortSignal): Promise<void> => {
    const own = await findLease(managers, name, inner);
    if (own) await managers.configs.remove(own.id, inner);
  };
  return {
    name,
    take,
    [Symbol.asyncDispose]: async () => {
      ended.abort();
      if (!renewing) return;
      await renewing;
      const deadline = { ms: releaseMs, what: `the lease of ${stack} was not released` };
      await withDeadline(deadline, clock, new AbortController().signal, release).catch(() => {}); // it expires
    },
  };
}

/** The lease of this name, alive or not. */
export async function findLease(
  manager: ManagerApi,
  name: string,
  signal: AbortSignal,
): Promise<SwarmConfig | undefined> {
  return (await manager.configs.list(leaseLabel, signal)).find((one) => one.name === name);
}

/** Who has a lease; `undefined` if it has expired, or its process has ended. */
export async function holderOf(
  context: Context,
  manager: ManagerApi,
  { labels }: Pick<SwarmConfig, "labels">,
  signal: AbortSignal,
): Promise<Lease | undefined> {
  const lease = leaseSchema.safeParse(parseJson(labels[leaseLabel])).data;
  if (!lease || (await hasEnded(lease, context.deps))) return undefined;
  return Math.abs((await timeOf(context, manager, signal)) - lease.beatMs) <= swarmLockExpiryMs ? lease : undefined;
}

async function timeOf({ deps }: Context, manager: ManagerApi, signal: AbortSignal): Promise<number> {
  return (await manager.info(signal)).nowMs ?? deps.clock.now();
}
