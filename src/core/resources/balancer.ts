import type { AtBalancer, BalancerDriver } from "../../providers/resources/balancer.ts";
import type { BalancerKind } from "../../providers/resources/balancer-kind.ts";
import type { ResourceScope } from "../../providers/resources/resource.ts";
import { type ResourceContext, resourceScope, type Standing } from "./scope.ts";

/** The kind of the file's balancer: the cloud's own, or HAProxy. */
export async function balancerOf(context: ResourceContext): Promise<BalancerKind | undefined> {
  const { balancer, provider } = context.spec;
  if (!balancer) return undefined;
  if (balancer.on !== undefined) return await haproxyOn(context, balancer.on);
  const { isBalancerKind } = await import("../../providers/resources/balancer-kind.ts");
  return (await context.fleet.open(provider)).provider.resources?.find(isBalancerKind);
}

/** The kind of HAProxy on a group's machines. */
export async function haproxyOn(context: ResourceContext, group: string): Promise<BalancerKind> {
  return (await import("./haproxy/index.ts")).haproxyKind(context, group);
}

/** The scope of HAProxy on a group's machines. Its targets may be at any provider. */
export function haproxyScope(context: ResourceContext, group: string, standing: Standing): ResourceScope {
  const { balancer, provider } = context.spec;
  return { ...resourceScope(context, provider, standing), balancer: balancer?.on === group ? balancer : undefined };
}

/** The balancer of the file, with its driver; `undefined` if the file has none, or it does not exist yet. */
export async function findBalancer(
  context: ResourceContext,
  standing: Standing,
  signal: AbortSignal,
  own?: BalancerDriver,
): Promise<(AtBalancer & { readonly driver: BalancerDriver }) | undefined> {
  const driver = own ?? (await balancerOf(context))?.driver;
  if (!driver) return undefined;
  const { balancer: { on } = {}, provider } = context.spec;
  const scope = on === undefined ? resourceScope(context, provider, standing) : haproxyScope(context, on, standing);
  const balancer = await driver.find(scope, signal);
  return balancer && { scope, balancer, driver };
}
