import type { ResourceKind, ResourceScope } from "../../providers/resources/resource.ts";
import { kindsOf } from "../../providers/resources/shared.ts";
import { placeName, type ResourcePlace } from "../../state/journal/resource-place.ts";
import { providerNames } from "../context.ts";
import { providerSpec } from "../desired.ts";
import { haproxyOn, haproxyScope } from "./balancer.ts";
import { type ResourceContext, resourceScope, type Standing } from "./scope.ts";

/** A kind of resource that a cluster has or is to have, in one place. */
export interface Holding extends Pick<ResourceKind, "kind" | "needs" | "stage"> {
  /** Its name in the plan and the journal: the provider's, or the key of the cluster file that asks for it. */
  readonly owner: string;
  readonly resources: ResourceKind;
  scope(standing: Standing): ResourceScope;
  /** Set if a key of the file asks for it. The journal notes the place, so that it is still found once the key is gone. */
  readonly place?: ResourcePlace;
  /** Whether the file no longer asks for it. */
  readonly isFormer: boolean;
}

/** What every cluster has at its providers. */
export async function commonHoldings(context: ResourceContext): Promise<readonly Holding[]> {
  const all = providerNames(context.spec).map(async (provider) =>
    kindsOf((await context.fleet.open(provider)).provider)
      .filter(({ key }) => key === undefined)
      .map((kind) => holding(kind, provider, (standing) => resourceScope(context, provider, standing))),
  );
  return (await Promise.all(all)).flat();
}

/** What keys of the file ask for, or once did. */
export async function optionalHoldings(context: ResourceContext): Promise<readonly Holding[]> {
  const wanted = new Map((await placesInFile(context)).map((place) => [placeName(place), place]));
  const all = [...new Map([...context.journal.state.places, ...wanted])].map(async ([name, place]) => {
    const found = await holdingAt(context, place, wanted.has(name));
    return found ? [{ ...found, place, isFormer: !wanted.has(name) }] : [];
  });
  return (await Promise.all(all)).flat();
}

async function placesInFile(context: ResourceContext): Promise<readonly ResourcePlace[]> {
  const { balancer, dns } = context.spec;
  const ofProviders = providerNames(context.spec).map(async (provider) => {
    const keys = ((await context.fleet.open(provider)).provider.resources ?? []).flatMap(({ key }) => key ?? []);
    const asked = keys.length > 0 ? providerSpec(context, provider, []) : {};
    return keys.flatMap((key) => (Reflect.get(asked, key) ? [{ at: "provider", provider, key } as const] : []));
  });
  return [
    ...(await Promise.all(ofProviders)).flat(),
    ...(balancer?.on === undefined ? [] : [{ at: "haproxy", group: balancer.on } as const]),
    ...(dns ? [{ at: "dns", provider: dns.provider, zone: dns.zone, options: dns.options } as const] : []),
  ];
}

async function holdingAt(
  context: ResourceContext,
  place: ResourcePlace,
  isWanted: boolean,
): Promise<Holding | undefined> {
  const { spec, fleet } = context;
  switch (place.at) {
    case "provider": {
      const kind = (await fleet.open(place.provider)).provider.resources?.find(({ key }) => key === place.key);
      return kind && holding(kind, place.key, (standing) => resourceScope(context, place.provider, standing));
    }
    case "haproxy": {
      const kind = await haproxyOn(context, place.group);
      return holding(kind, "balancer", (standing) => haproxyScope(context, place.group, standing));
    }
    case "dns": {
      const { dnsKind } = await import("./dns/index.ts");
      const kind = await dnsKind(context, { ...place, options: place.options }, isWanted ? spec.dns : undefined);
      return holding(kind, "dns", (standing) => resourceScope(context, spec.provider, standing));
    }
  }
}

function holding(resources: ResourceKind, owner: string, scope: Holding["scope"]): Holding {
  const { kind, stage, needs = [] } = resources;
  return { kind, stage, needs, owner, resources, scope, isFormer: false };
}
