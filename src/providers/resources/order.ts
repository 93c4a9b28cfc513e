import { BeltError } from "../../util/errors.ts";
import type { ResourceKind } from "./resource.ts";

type Ordered = Pick<ResourceKind, "kind" | "needs">;

/**
 * Works on each kind as soon as those that it needs are done; on `removal`, as soon as those that need it are. After a failure nothing
 * that depends on it starts, and the first error is thrown once the rest has ended. Results are in the order of `kinds`.
 *
 * @throws BeltError `usage.plugin` before any work, if kinds need each other in a circle.
 */
export async function inOrder<Kind extends Ordered, T>(
  kinds: readonly Kind[],
  direction: "creation" | "removal",
  work: (kind: Kind) => Promise<T>,
): Promise<readonly T[]> {
  const earlier = (one: Kind): readonly Kind[] =>
    kinds.filter((other) => (direction === "creation" ? needs(one, other) : needs(other, one)));
  refuseCircles(kinds, earlier, []);
  const started = new Map<Kind, Promise<T>>();
  const start = (kind: Kind): Promise<T> => {
    return started.getOrInsertComputed(kind, () => Promise.all(earlier(kind).map(start)).then(() => work(kind)));
  };
  const all = kinds.map(start);
  await Promise.allSettled(all);
  return await Promise.all(all);
}

function needs(one: Ordered, other: Ordered): boolean {
  return one.needs?.includes(other.kind) ?? false;
}

function refuseCircles<Kind extends Ordered>(
  kinds: readonly Kind[],
  earlier: (kind: Kind) => readonly Kind[],
  path: readonly Kind[],
): void {
  for (const kind of kinds) {
    if (path.includes(kind)) {
      const circle = [...path.slice(path.indexOf(kind)), kind].map((one) => one.kind).join(", ");
      throw new BeltError("usage.plugin", `the provider's resources need each other in a circle: ${circle}`, {
        hint: "Report this to the provider's author.",
      });
    }
    refuseCircles(earlier(kind), earlier, [...path, kind]);
  }
}
