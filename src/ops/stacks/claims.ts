import { guardLabelOf, mountsOf } from "../../core/data/mounts.ts";
import type { RawObject } from "../../swarm/engine.ts";
import type { LiveService, LiveStack } from "../../swarm/stacks/live.ts";
import { listAt, nameOf } from "../../swarm/stacks/spec.ts";
import { dataLabel, moveLabel } from "../../swarm/tasks/moving.ts";

/** Something that a service cannot take over while another one runs with it. */
export interface Claim {
  /** `port` is in the routing mesh, `host port` on each task's own node. */
  readonly kind: "port" | "host port" | "data";
  /** Such as `port 80/tcp` or `volume shop_data`. */
  readonly title: string;
  /** What two services compete for: a port is the same in both modes, and a folder under any volume's name. */
  readonly key: string;
}

/** A service's ports, and the volumes and bind mounts that it may keep data in. */
export function claimsOf(spec: RawObject): readonly Claim[] {
  const ports = listAt(spec, "EndpointSpec", "Ports").flatMap(({ PublishMode, PublishedPort, Protocol }) => {
    const kind = PublishMode === "host" ? "host port" : "port";
    const key = `${PublishedPort}/${Protocol || "tcp"}`;
    return PublishedPort ? [{ kind, key, title: `${kind} ${key}` } as const] : [];
  });
  const data = mountsOf(spec)
    .filter(({ kind, isReadOnly, isLocal, hostPath }) => !isReadOnly && (hostPath ? isLocal : kind === "volume"))
    .map(({ title, place }) => ({ kind: "data", key: place, title }) as const);
  return [...ports, ...data];
}

/** The claims of a spec that its service does not have yet. */
export function newClaims({ services }: Pick<LiveStack, "services">, spec: RawObject): readonly Claim[] {
  const had = new Set(claimsOf(services.get(nameOf(spec))?.spec ?? {}).map(({ kind, key }) => `${kind} ${key}`));
  return claimsOf(spec).filter(({ kind, key }) => !had.has(`${kind} ${key}`));
}

/** Those of the claims that another spec has too. */
export function sharedClaims(claims: readonly Claim[], other: RawObject): readonly Claim[] {
  const keys = new Set(claimsOf(other).map(({ key }) => key));
  return claims.filter(({ key }) => keys.has(key));
}

/** Whether a service's labels say that it can do without its data, and do not forbid a second writer. */
export function toleratesWriters(spec: RawObject): boolean {
  const order = guardLabelOf(spec, moveLabel) ?? "start-first";
  return guardLabelOf(spec, dataLabel) === "disposable" && order === "start-first";
}

/** The first port that the swarm refuses beside another service. Only in host mode can two have the same, on different nodes. */
export function refusedPort(
  claims: readonly Claim[],
  { spec, endpoint }: Pick<LiveService, "spec" | "endpoint">,
): { readonly ours: Claim; readonly theirs: Claim } | undefined {
  const held = Map.groupBy([...claimsOf(spec), ...claimsOf({ EndpointSpec: endpoint })], ({ key }) => key);
  for (const ours of claims) {
    const theirs = held.get(ours.key)?.find(({ kind }) => kind === "port" || ours.kind === "port");
    if (theirs) return { ours, theirs };
  }
  return undefined;
}

/** Writes in rounds, so that a service gives up a port before another takes it. Those in `circle` wait for each other. Pure. */
export function inRounds<T extends { readonly spec: RawObject }>(
  live: Pick<LiveStack, "services">,
  writes: readonly T[],
): { readonly rounds: readonly (readonly T[])[]; readonly circle: readonly T[] } {
  const waits = (one: T, among: readonly T[]): boolean => {
    const claims = newClaims(live, one.spec).filter(({ kind }) => kind !== "data");
    const others = among.flatMap((other) => (other !== one && live.services.get(nameOf(other.spec))) || []);
    return claims.length > 0 && others.some((other) => refusedPort(claims, other));
  };
  const rounds: (readonly T[])[] = [];
  for (let left = writes; ;) {
    const among = left;
    const ready = among.filter((one) => !waits(one, among));
    if (ready.length === 0) return { rounds, circle: among };
    rounds.push(ready);
    left = among.filter((one) => !ready.includes(one));
  }
}
