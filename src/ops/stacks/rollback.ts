import { emit, type LiveCluster } from "../../core/context.ts";
import type { Outcome } from "../../state/result.ts";
import { BeltError } from "../../util/errors.ts";
import { registryAuthFor } from "../images/login.ts";
import { applyStack, isSame } from "./apply.ts";
import { findStack } from "./deploy.ts";
import { type LiveStack, withConfigs } from "./live.ts";
import { planStack } from "./plan.ts";
import { contentOf, type Revision } from "./revisions.ts";
import { imageOf, nameOf } from "./spec.ts";
import type { StackOptions } from "./types.ts";

/** Returns a stack to an earlier revision. Services that later revisions have added are removed. */
export async function rollBackStack(
  context: LiveCluster,
  { name, to, ...wait }: StackOptions & { readonly name: string; readonly to?: number | undefined },
  signal: AbortSignal,
): Promise<Outcome> {
  const { managers, before, nodesOf, live: own } = await findStack(context, name, signal);
  const target = targetOf(own, to);
  const { services, networks, salt } = contentOf(target);
  const logins = new Map(
    services.flatMap((spec) => {
      const login = registryAuthFor(context.spec, imageOf(spec));
      return login ? [[nameOf(spec), login] as const] : [];
    }),
  );
  const live = await managers.call(signal, (manager) => withConfigs(manager, { live: own, services }, signal));
  const added = new Set(
    live.revisions.filter(({ by }) => by !== "").flatMap((one) => contentOf(one).services.map(nameOf)),
  );
  const desired = { salt, services, networks, logins, stored: [], pushes: [], credentials: [] };
  const plan = planStack(live, desired, (service) => added.has(service), nodesOf);
  emit(context, { event: "note", message: `returning to revision ${target.number} of ${target.at.slice(0, 19)}Z` });
  return await applyStack(context, { ...wait, managers, before, plan, restores: target.number }, signal);
}

/** The revision to return to: the last good one, or the one before if the stack is just that. Pure. */
export function targetOf({ name, revisions, services, content }: LiveStack, to: number | undefined): Revision {
  const [newest] = revisions;
  const good = revisions.filter(({ state }) => state === "good");
  const now = { services: [...services.values()].map(({ asDeployed }) => asDeployed) };
  const isAtNewest = newest?.state === "good" && isSame(content, now);
  // An interrupted rollback is finished by the same command.
  const resumed = newest?.state === "unfinished" && newest.restores !== undefined ? newest : undefined;
  const usual = (): Revision | undefined =>
    resumed ?? (isAtNewest ? good.find((one) => !isSame(contentOf(one), now)) : good[0]);
  const target = to === undefined ? usual() : revisions.find(({ number }) => number === to);
  if (target) return target;
  const lack = to === undefined ? "no earlier good revision" : `no revision ${to}`;
  throw new BeltError(
    "usage.invalid",
    services.size === 0 && !newest ? `the swarm has no stack ${name}` : `${name} has ${lack}`,
    {
      hint: newest
        ? `List its revisions: belt stack ls ${name}`
        : "Revisions begin with the first belt stack deploy. List the stacks: belt stack ls",
    },
  );
}
